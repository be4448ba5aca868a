//! Explains reads of aborted writes: a result that only a failed operation can explain.
//!
//! For example, `write 85` fails because no majority took it, and a later read returns 85. The read is not wrong by
//! itself: had the write ended in `info`, there would be an order. So every failed operation is allowed to have taken
//! effect. Those without which there would still be no order are to blame.

use rustc_hash::FxHashSet;
use tribunal_histories::{History, Operation, Outcome};

use crate::linearizability::exact::{self, search};
use crate::linearizability::partition::{calls, in_doubt, known_at};
use crate::linearizability::parts;
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Call, Calls};
use crate::request::{Limits, Stop};

/// In longer histories, only the operations of the core are considered.
const LONG: usize = 2_000;

/// The most work of each search. If no culprit is found, the verdict stands without one.
const WORK_MAX: u64 = 400_000;
const STATES_MAX: u64 = 50_000;

/// Each state tries every suspect, so it counts once more for this many of them.
const SUSPECTS_PER_STATE: u64 = 128;

/// If there are more suspects than this, all are named instead of being tested one by one.
const SUSPECTS_MAX: usize = 8;

/// Operations without a legal order, as they were known at some event.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Impossible<'a> {
    /// The operation that made an order impossible, by the position of its invocation.
    pub(crate) last: usize,
    /// The operations of the core, including `last`.
    pub(crate) core: &'a [usize],
    /// The number of events up to the return of `last`.
    pub(crate) prefix: usize,
}

/// Finds failed operations that would make a legal order possible, had they taken effect. Returns none if there is no
/// such order, or if it is too expensive to find.
pub(crate) fn culprits(
    model: &AnyModel,
    history: &History,
    impossible: Impossible<'_>,
    limits: Limits,
    stop: Stop<'_>,
) -> Vec<Operation> {
    let Some(last) = history.operation(impossible.last) else {
        return Vec::new();
    };
    // A history may have millions of operations, so they are not collected.
    let begun = || {
        let begun = history.operations();
        let begun = begun.take_while(|operation| operation.invoked < impossible.prefix);
        begun.filter(|operation| operation.key == last.key)
    };
    let mut failed: Vec<_> = begun().filter(|one| one.outcome == Outcome::Fail).collect();
    failed.retain(|operation| !is_unsupported(history, operation));
    if failed.is_empty() {
        return Vec::new();
    }

    // Each suspect costs a search. In a long history only the core is searched.
    let mut positions: Vec<_> = begun().take(LONG + 1).map(|one| one.invoked).collect();
    if positions.len() > LONG {
        positions = impossible.core.to_vec();
    }
    let known = calls(model, history, &positions);
    // A failed operation with a known result is already one of the calls, so it is not a suspect.
    let says_something = |operation: &Operation| {
        let invoked = |call: &Call| call.invoked();
        let known = known.as_slice();
        known
            .binary_search_by_key(&operation.invoked, invoked)
            .is_ok()
    };
    failed.retain(|operation| !says_something(operation));
    let trial = Trial {
        model,
        history,
        known: known_at(model, history, &known, impossible.prefix),
        last: impossible.last,
        limits: Limits {
            states_max: limits
                .states_max
                .min(STATES_MAX / (1 + failed.len() as u64 / SUSPECTS_PER_STATE)),
            ..limits
        },
        stop,
    };
    trial.blame(failed)
}

/// Returns whether the error of an operation says that the system or its client does not have it.
fn is_unsupported(history: &History, operation: &Operation) -> bool {
    const PHRASES: [&str; 5] = [
        "has no [operation.",
        "unsupported",
        "not supported",
        "unimplemented",
        "not implemented",
    ];

    operation.returned.is_some_and(|position| {
        let error = history.record(position).error.to_string().to_lowercase();
        PHRASES.iter().any(|it| error.contains(it))
    })
}

/// An attempt to explain a core by failed operations.
struct Trial<'a> {
    model: &'a AnyModel,
    history: &'a History,
    known: Calls<AnyOp>,
    last: usize,
    limits: Limits,
    stop: Stop<'a>,
}

impl Trial<'_> {
    /// Reduces the suspects to those without which there is no order.
    fn blame(&self, suspects: Vec<Operation>) -> Vec<Operation> {
        let Some(mut needed) = self.explained_by(&suspects) else {
            return Vec::new();
        };
        if needed.len() > SUSPECTS_MAX {
            return needed;
        }

        // Each suspect is cleared if there is an order without it.
        let mut next = 0;
        while next < needed.len() {
            let mut fewer = needed.clone();
            fewer.remove(next);
            if self.explained_by(&fewer).is_some() {
                needed = fewer;
            } else {
                next += 1;
            }
        }
        needed
    }

    /// Looks for an order in which suspects may have taken effect, and returns those that did.
    fn explained_by(&self, suspects: &[Operation]) -> Option<Vec<Operation>> {
        let mut all = self.known.with(Vec::new());
        let mut known = self.known.as_slice().iter().peekable();
        // Calls are sorted by invocation, so each suspect is inserted at its position.
        for suspect in suspects {
            let is_before = |call: &&Call| call.invoked() < suspect.invoked;
            while let Some(call) = known.next_if(is_before) {
                all.push(call.op, *call);
            }
            if let Some((op, call)) = in_doubt(self.model, self.history, suspect) {
                let op = all.add_op(op);
                all.push(op, call);
            }
        }
        for call in known {
            all.push(call.op, *call);
        }

        // Only the part of the object that the last operation touches matters: other elements of a set cannot help.
        let has_last = |part: &Calls<AnyOp>| {
            let mut calls = part.as_slice().iter();
            calls.any(|call| call.invoked() == self.last)
        };
        let parts = parts::split(self.model, &all).unwrap_or_else(|| vec![all]);
        let part = parts.into_iter().find(has_last)?;
        if self.finds_unwritten(&part) {
            return None;
        }

        let found = search(self.model, part, self.limits, WORK_MAX, self.stop);
        let exact::Outcome::Order(order) = found.outcome else {
            return None;
        };
        let took_effect = suspects.iter().filter(|suspect| {
            let is_it = |position: &u32| *position as usize == suspect.invoked;
            order.iter().any(is_it)
        });
        Some(took_effect.copied().collect())
    }

    /// Returns whether the last operation found something in a register that none of these calls stores. With hundreds of
    /// failed compare-and-sets, a search takes thirty times as long as the verdict to show that.
    fn finds_unwritten(&self, calls: &Calls<AnyOp>) -> bool {
        let last = calls.iter().find(|(_, call)| call.invoked() == self.last);
        let last = last.filter(|(_, call)| call.required);
        let Some(last) = last.and_then(|(op, _)| self.model.registers_op(op)) else {
            return false;
        };

        let mut unwritten = last.found;
        unwritten.retain(|(register, value)| {
            let first = self.model.first_held(register);
            first.is_some_and(|first| first != *value)
        });
        let mut is_seen = FxHashSet::default();
        for (op, _) in calls.iter().filter(|(_, call)| is_seen.insert(call.op)) {
            let Some(effect) = self.model.registers_op(op) else {
                return false;
            };
            unwritten.retain(|found| !effect.stored.contains(found));
        }
        !unwritten.is_empty()
    }
}
