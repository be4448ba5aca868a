//! Sends some writes to *witness* keys, because the workload's own keys are overwritten several times a second.
//!
//! For example, a recovery ignores its snapshot. The newest entries of the log have the values of x, y and z, so nothing
//! seems lost. But `write w259 3` is only in the snapshot, because an *old* witness is never overwritten.
//!
//! If reads may be stale, the same hides a recent loss: a crash loses `write x 6`, and `write x 9` follows. So half of the
//! writes then go to witnesses that are used in turn. As `write w3 6`, the loss shows when the replicas have settled.

use std::cmp::Reverse;
use std::sync::Arc;

use tribunal_histories::{History, Kind, Process, Value};

use crate::plan::generator::{Call, Context, Generator, Next, Update};

/// One write in this many goes to a witness that is used in turn.
const SHARE: i64 = 2;

/// The number of those witnesses, which bounds the data of a long run.
const KEYS: i64 = 256;

/// The first witness if keys are numbers.
const FIRST_NUMBER: i64 = 1_000_000;

/// The fewest writes that are acknowledged between two old witnesses.
const GAP_WRITES: usize = 2;

/// Each old witness makes the pause before the next this much longer. Ten seconds then add 100 keys, and an hour 1,900.
const GAP_STEP_US: u64 = 2_000;

/// The share of reads that go to an old witness. Half of them are for the newest.
const OLD_READS_PPM: u32 = 125_000;

/// Returns a witness of the same type as another key.
fn witness(like: &Value, number: i64) -> Value {
    match like {
        Value::Int(_) => Value::Int(FIRST_NUMBER + number),
        _ => Value::text(&format!("w{number}")),
    }
}

/// Returns a key of the same type as another, which no built-in workload uses.
pub fn spare_key(like: &Value) -> Value {
    witness(like, KEYS)
}

/// Returns the number of a write that has a key.
fn number_of(call: &Call) -> Option<i64> {
    let is_write = call.function == "write" && !call.key.is_nil();
    call.value.as_int().filter(|_| is_write)
}

/// Redirects some writes of a built-in workload with keys to the witnesses that are used in turn.
pub fn with_witnesses(operations: Box<dyn Generator>) -> Box<dyn Generator> {
    Box::new(Witnessed(operations))
}

#[derive(Clone)]
struct Witnessed(Box<dyn Generator>);

impl Generator for Witnessed {
    fn op(&mut self, context: &mut Context) -> Next {
        let mut next = self.0.op(context);
        if let Next::Operation(invocation) = &mut next
            && let call = &mut invocation.call
            && let Some(number) = number_of(call).filter(|it| it % SHARE == 0)
        {
            call.key = witness(&call.key, number / SHARE % KEYS);
        }
        next
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        self.0.update(context, event);
    }
}

/// Redirects a few writes of a built-in workload with keys to old witnesses, and some reads too.
pub fn with_old_witnesses(operations: Box<dyn Generator>) -> Box<dyn Generator> {
    Box::new(OldWitnesses {
        operations,
        written: Arc::default(),
        newest: None,
        writes_left: 1,
        due_us: 0,
    })
}

#[derive(Clone)]
struct OldWitnesses {
    operations: Box<dyn Generator>,
    /// The witnesses whose writes were acknowledged. Generators are copied for each draw.
    written: Arc<Vec<Value>>,
    /// The witness that was last sent, until its write ends.
    newest: Option<Value>,
    /// The number of writes to acknowledge before the next witness, and its earliest time.
    writes_left: usize,
    due_us: u64,
}

impl Generator for OldWitnesses {
    fn op(&mut self, context: &mut Context) -> Next {
        let mut next = self.operations.op(context);
        let Next::Operation(invocation) = &mut next else {
            return next;
        };

        let call = &mut invocation.call;
        let is_due =
            self.writes_left == 0 && self.newest.is_none() && context.time_us >= self.due_us;
        if let Some(number) = number_of(call).filter(|_| is_due || context.wants_new_key) {
            call.key = witness(&call.key, KEYS + number);
            self.newest = Some(call.key.clone());
        } else if call.function == "read"
            && let Some(newest) = self.written.last()
            && context.draw.chance(OLD_READS_PPM)
        {
            let any = context.draw.pick(&self.written);
            call.key = (*context.draw.pick(&[newest, any])).clone();
        }
        next
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        self.operations.update(context, event);
        let call = &event.invocation.call;
        if event.kind == Kind::Invoke || call.function != "write" {
            return;
        }

        match (self.newest.take_if(|it| *it == call.key), event.kind) {
            (Some(key), Kind::Ok) => {
                Arc::make_mut(&mut self.written).push(key);
                self.writes_left = GAP_WRITES;
                self.due_us = context.time_us + GAP_STEP_US * self.written.len() as u64;
            }
            // It may have added a key, so the next waits for a success.
            (Some(_), Kind::Info) => self.writes_left = 1,
            (None, Kind::Ok) => self.writes_left = self.writes_left.saturating_sub(1),
            _ => {}
        }
    }
}

/// Picks up to `count` keys of all ages, among them the oldest and the newest. Each has the position of its last update.
pub fn of_all_ages(mut keys: Vec<(&Value, usize)>, count: usize) -> Vec<Value> {
    keys.sort_by_key(|it| it.1);
    let count = count.min(keys.len());
    let indexes = (0..count).map(|it| it * (keys.len() - 1) / (count - 1).max(1));
    indexes.map(|it| keys[it].0.clone()).collect()
}

/// Picks the `count` keys that were updated last.
pub fn newest(mut keys: Vec<(&Value, usize)>, count: usize) -> Vec<Value> {
    keys.sort_by_key(|it| Reverse(it.1));
    keys.iter().take(count).map(|it| it.0.clone()).collect()
}

/// Sorts keys, each with the position of its last update, by how likely a fault has lost that update. The last one
/// before each beginning or end of a fault comes first, then the last but one, and so on.
pub fn most_exposed(history: &History, mut keys: Vec<(&Value, usize)>) -> Vec<Value> {
    keys.sort_by_key(|it| it.1);
    let events = history.events().iter().enumerate();
    let faults = Vec::from_iter(
        events
            .filter(|it| it.1.process() == Process::Nemesis)
            .map(|it| it.0),
    );

    let periods =
        keys.chunk_by(|one, next| faults.binary_search(&one.1) == faults.binary_search(&next.1));
    let mut ranked = Vec::from_iter(periods.flat_map(|it| it.iter().rev().enumerate()));
    // The oldest update is the first to depend on a snapshot.
    ranked.sort_by_key(|(rank, it)| (keys.first() != Some(it), *rank));
    ranked.into_iter().map(|(_, it)| it.0.clone()).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::plan::generator::Interpreter;
    use crate::plan::workload::{Entry, Options};

    /// Lists the calls on witnesses among 10,000 of `kv` in ten seconds, with their positions. Every other write is refused.
    fn calls_on_witnesses() -> Vec<(u64, Call, Kind)> {
        let operations = (Entry::find("kv").unwrap().operations)(&Options::default());
        let mut clients = Interpreter::new(with_old_witnesses(operations), 1, 0);

        let (mut calls, mut writes) = (Vec::new(), 0);
        for position in 0..10_000 {
            let now_us = 1_000 * position;
            let Next::Operation(it) = clients.next(now_us) else {
                panic!("the workload has no end");
            };
            writes += usize::from(it.call.function == "write");
            let kind = [Kind::Fail, Kind::Ok][writes % 2];
            clients.complete(now_us, it.thread, kind, &Value::Nil);
            if it.call.key.as_name().unwrap().starts_with('w') {
                calls.push((position, it.call, kind));
            }
        }
        calls
    }

    #[test]
    fn old_witnesses_are_written_once_throughout_a_run_and_read_later() {
        let (reads, mut writes): (Vec<_>, Vec<_>) = calls_on_witnesses()
            .into_iter()
            .partition(|it| it.1.function == "read");
        let keys = BTreeSet::from_iter(writes.iter().map(|it| it.1.key.clone()));
        assert_eq!(keys.len(), writes.len());

        writes.retain(|it| it.2 == Kind::Ok);
        assert!((70..=100).contains(&writes.len()), "{}", writes.len());
        assert!(writes[0].0 < 30 && writes.last().unwrap().0 > 9_000);
        assert!(reads.iter().all(|it| keys.contains(&it.1.key)));
        let mut late = reads.iter().filter(|it| it.0 > 5_000);
        assert!(late.any(|it| it.1.key == writes[0].1.key));
    }

    #[test]
    fn a_sample_has_the_oldest_and_the_newest_key() {
        let keys = Vec::from_iter((0..10).map(Value::Int));
        let sample = |length: usize, count| {
            let aged = keys[..length].iter().zip(0..length).rev().collect();
            Vec::from_iter(of_all_ages(aged, count).iter().filter_map(Value::as_int))
        };

        assert_eq!(sample(10, 4), [0, 3, 6, 9]);
        assert_eq!(sample(1, 4), [0]);
        assert_eq!(sample(0, 4), [0; 0]);
    }
}
