//! Probes: facts that show how much of a workload was tested.
//!
//! For example, "a cas failed" is hit if the history of some run has a failed compare-and-set. Without that, a valid
//! answer is weaker. What a valid answer really needs is listed in [`Entry::evidence`](super::Entry::evidence).

use tribunal_histories::{History, Kind, Operation, Outcome, Process, SortedMap, ValueId};

use crate::plan::unsent::was_sent;

/// A fact that some run should show.
#[derive(Clone, Copy, Debug)]
pub struct Probe {
    /// The fact, as a sentence.
    pub name: &'static str,
    /// True if it can only occur with faults.
    pub needs_faults: bool,
    condition: Condition,
}

/// How to recognise a fact in a history.
#[derive(Clone, Copy, Debug)]
enum Condition {
    /// An operation with this name ended like this.
    Ended(&'static str, Outcome),
    /// An operation with this name returned a value.
    Found(&'static str),
    Shown(fn(&History) -> bool),
}

impl Probe {
    /// Makes a probe that is hit when `seen` returns true.
    pub const fn new(name: &'static str, seen: fn(&History) -> bool) -> Self {
        Self::by(name, Condition::Shown(seen))
    }

    const fn by(name: &'static str, condition: Condition) -> Self {
        Self {
            name,
            needs_faults: false,
            condition,
        }
    }

    /// Returns whether the history shows the fact.
    pub fn seen_in(&self, history: &History) -> bool {
        let mut operations = history.operations();
        let is = |operation: &Operation, name| history.function(operation.function) == name;
        match self.condition {
            Condition::Ended(function, outcome) => operations
                .any(|it| it.outcome == outcome && is(&it, function) && was_sent(history, &it)),
            Condition::Found(function) => operations.any(|operation| {
                operation.outcome == Outcome::Ok
                    && !operation.output.is_nil()
                    && is(&operation, function)
            }),
            Condition::Shown(seen) => seen(history),
        }
    }
}

/// Makes a probe that is hit when an operation of that name succeeds.
pub(super) const fn succeeded(name: &'static str, function: &'static str) -> Probe {
    Probe::by(name, Condition::Ended(function, Outcome::Ok))
}

/// Makes a probe that is hit when an operation of that name fails.
pub(super) const fn failed(name: &'static str, function: &'static str) -> Probe {
    Probe::by(name, Condition::Ended(function, Outcome::Fail))
}

/// Makes a probe that is hit when an operation of that name returns a value.
pub(super) const fn found(name: &'static str, function: &'static str) -> Probe {
    Probe::by(name, Condition::Found(function))
}

pub(super) const CAS_SUCCEEDED: Probe = succeeded("a cas succeeded", "cas");
pub(super) const CAS_FAILED: Probe = failed("a cas failed", "cas");
pub(super) const READ_SAW_A_VALUE: Probe = found("a read saw a value", "read");

/// A read was concurrent with a change of the same object.
pub(super) const READ_OVERLAPPED_A_CHANGE: Probe =
    Probe::new("a read overlapped a change", read_overlapped_a_change);

/// The outcome of some operation is unknown.
pub(super) const ENDED_IN_INFO: Probe = Probe {
    needs_faults: true,
    ..Probe::new("an operation ended in info", |history| {
        let mut operations = history.operations();
        operations.any(|operation| operation.outcome == Outcome::Info)
    })
};

fn read_overlapped_a_change(history: &History) -> bool {
    // For each key, the reads and changes in flight. An operation that ended in `info` stays in flight for ever.
    let mut in_flight: SortedMap<ValueId, [i64; 2]> = SortedMap::new();
    history.events().iter().any(|event| {
        if event.process() == Process::Nemesis || event.kind == Kind::Info {
            return false;
        }
        let is_change = history.function(event.function) != "read";
        let counts = in_flight.entry(event.key).or_default();
        counts[usize::from(is_change)] += if event.kind == Kind::Invoke { 1 } else { -1 };
        counts.iter().all(|count| *count > 0)
    })
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{BuildOptions, EventRecord, Value};

    use super::*;

    fn history(events: &[(u32, Kind, &str, i64)]) -> History {
        let records = events.iter().map(|(process, kind, function, key)| {
            let process = Process::Client(*process);
            EventRecord::new(process, *kind, function, Value::Int(*key), Value::Nil)
        });
        History::from_records(records, BuildOptions::default()).expect("it is well-formed")
    }

    #[test]
    fn reads_overlap_changes_of_their_own_key() {
        use Kind::{Info, Invoke, Ok};
        let overlap = |events: &[_]| READ_OVERLAPPED_A_CHANGE.seen_in(&history(events));
        assert!(overlap(&[(0, Invoke, "write", 1), (1, Invoke, "read", 1)]));
        assert!(overlap(&[(1, Invoke, "read", 1), (0, Invoke, "cas", 1)]));
        assert!(!overlap(&[(0, Invoke, "write", 2), (1, Invoke, "read", 1)]));
        let writes = |end| [(0, Invoke, "write", 1), (0, end, "write", 1)];
        let reads_after = |end| overlap(&[&writes(end)[..], &[(1, Invoke, "read", 1)]].concat());
        assert!(!reads_after(Ok) && reads_after(Info));
    }

    #[test]
    fn outcomes_are_told_apart() {
        use Kind::{Fail, Info, Invoke};
        let seen = |kind| {
            let history = history(&[(0, Invoke, "cas", 1), (0, kind, "cas", 1)]);
            let other = failed("a write failed", "write");
            let probes = [CAS_FAILED, CAS_SUCCEEDED, ENDED_IN_INFO, other];
            probes.map(|probe| probe.seen_in(&history))
        };
        assert_eq!(seen(Fail), [true, false, false, false]);
        assert_eq!(seen(Info), [false, false, true, false]);
    }
}
