//! Allows a restarted server to deliver its messages again.
//!
//! A client reads `[1 2 3]` from n1, n1 is killed, and the client then reads `[1]` while n1 replays its log. The checker
//! requires the reads of a client to grow, so the second read is recorded as failed. `[2]` would still be a violation.

use std::collections::BTreeMap;

use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::nemesis::{Fault, NodeNames};
use tribunal_histories::{EventRecord, Kind, Process, Value};

/// Fails the reads that only repeat a prefix after a restart. `events` end before the final reads.
pub(super) fn excuse(events: &mut [EventRecord], declarations: Declarations) {
    // For each client, its longest read, and whether a node has restarted since.
    let mut longest: BTreeMap<Process, (Value, bool)> = BTreeMap::new();
    for event in events {
        if let Some(Fault::Kill { .. } | Fault::Restart { .. }) =
            Fault::of_event(event, NodeNames::FromOne)
        {
            longest
                .values_mut()
                .for_each(|(_, has_restarted)| *has_restarted = true);
        }
        if event.kind != Kind::Ok || !declarations.of(&event.function).is_local {
            continue;
        }

        let (before, has_restarted) = longest.entry(event.process).or_default();
        let [old, new] = [&*before, &event.value].map(|read| read.as_items().unwrap_or_default());
        if *has_restarted && new.len() < old.len() && old.starts_with(new) {
            (event.kind, event.value) = (Kind::Fail, Value::Nil);
        } else {
            (*before, *has_restarted) = (event.value.clone(), false);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_prefix_after_a_restart_is_excused() {
        let outcome = |fault: &str, message: i64| {
            let read = |items: &[i64]| {
                let value = Value::list(items.iter().copied().map(Value::Int));
                EventRecord::new(
                    Process::Client(0),
                    Kind::Ok,
                    "local-read",
                    Value::Nil,
                    value,
                )
            };
            let fault =
                EventRecord::new(Process::Nemesis, Kind::Info, fault, Value::Nil, Value::Nil);
            let mut events = [read(&[1, 2]), fault, read(&[message])];
            excuse(&mut events, Declarations::default());
            events[2].kind
        };

        assert_eq!(outcome("kill", 1), Kind::Fail);
        assert_eq!(outcome("kill", 2), Kind::Ok);
        assert_eq!(outcome("pause", 1), Kind::Ok);
    }
}
