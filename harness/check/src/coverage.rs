//! Says what a valid history has tested, and what it lacks.
//!
//! ```text
//! covered    model cas-register; successful: 20 read, 25 write
//! not tried  a successful cas, a recorded fault
//! ```

use tribunal_checkers::CheckerEntry;
use tribunal_engine::util::quantity::grouped;
use tribunal_histories::{History, Kind, Process};
use tribunal_report::{Fact, NEXT, NOT_TRIED};

/// The most kinds of operations that are named.
const NAMED_MAX: usize = 6;

/// Returns what to do after a check has passed. A recorded history cannot be continued, so that is no command.
pub fn next() -> Fact {
    Fact::new(
        NEXT,
        "check more runs under faults; `tribunal init` sets up an audit that records them",
    )
}

/// Returns the facts about a history that this checker has accepted.
pub(crate) fn facts(history: &History, checker: &str) -> Vec<Fact> {
    let mut successes = vec![0_u64; history.functions().len()];
    let (mut open, mut has_overlap, mut has_fault) = (0_u64, false, false);
    for event in history.events() {
        match event.kind {
            _ if event.process() == Process::Nemesis => has_fault = true,
            Kind::Invoke => {
                has_overlap |= open > 0;
                open += 1;
            }
            // Such an operation may still take effect later.
            Kind::Info => {}
            Kind::Ok | Kind::Fail => {
                open = open.saturating_sub(1);
                successes[event.function.number()] += u64::from(event.kind == Kind::Ok);
            }
        }
    }
    let successes = history.functions().iter().zip(successes);
    let successes = Vec::from_iter(successes.filter(|(_, count)| *count > 0));

    let mut counts = Vec::from_iter(
        successes
            .iter()
            .map(|(name, count)| format!("{} {name}", grouped(*count))),
    );
    if counts.len() > NAMED_MAX {
        counts.splice(NAMED_MAX.., ["…".to_owned()]);
    }
    let mut covered = format!("model {checker}");
    if !counts.is_empty() {
        covered += &format!("; successful: {}", counts.join(", "));
    }

    let names = Vec::from_iter(successes.iter().map(|(name, _)| &***name));
    let mut lacking = lacking_operations(checker, &names);
    lacking.extend(
        (!has_overlap && !history.is_untimed()).then(|| "concurrent operations".to_owned()),
    );
    lacking.extend((!has_fault).then(|| "a recorded fault".to_owned()));

    let mut facts = vec![Fact::new("covered", covered)];
    facts.extend((!lacking.is_empty()).then(|| Fact::new(NOT_TRIED, lacking.join(", "))));
    facts
}

/// Lists the operations of a model that are not among those that succeeded.
fn lacking_operations(checker: &str, succeeded: &[&str]) -> Vec<String> {
    let shapes = CheckerEntry::named(checker).map_or(&[][..], |entry| entry.operations);
    // Some checkers recognise an operation by its value, whatever its name is.
    let is_known = |name: &&str| shapes.iter().any(|it| it.names.contains(name));
    if !succeeded.iter().all(is_known) {
        return Vec::new();
    }

    let lacking = shapes
        .iter()
        .filter(|it| !it.names.iter().any(|name| succeeded.contains(name)));
    lacking
        .map(|it| format!("a successful {}", it.names[0]))
        .collect()
}

#[cfg(test)]
mod tests {
    use tribunal_engine::judge::history_of;
    use tribunal_histories::{EventRecord, Value};

    use super::*;

    fn texts(events: &[(Process, Kind, &str)]) -> Vec<String> {
        let record = |(process, kind, function): &(Process, Kind, &str)| {
            EventRecord::new(*process, *kind, function, Value::Nil, Value::Nil)
        };
        let facts = facts(
            &history_of(events.iter().map(record).collect()),
            "cas-register",
        );
        facts.into_iter().map(|fact| fact.text).collect()
    }

    #[test]
    fn a_history_lacks_only_what_it_does_not_have() {
        let [one, other] = [0, 1].map(Process::Client);
        let mut events = vec![
            (one, Kind::Invoke, "write"),
            (one, Kind::Ok, "write"),
            (other, Kind::Invoke, "cas"),
            (other, Kind::Fail, "cas"),
        ];
        let lacking = "a successful read, a successful cas";

        assert_eq!(
            texts(&events),
            [
                "model cas-register; successful: 1 write",
                &format!("{lacking}, concurrent operations, a recorded fault")
            ]
        );

        events.swap(1, 2);
        events.push((Process::Nemesis, Kind::Info, "kill"));
        assert_eq!(texts(&events)[1], lacking);
    }
}
