//! Explains reads of aborted writes: a result that only a failed operation can explain.
//!
//! For example, `write 85` fails because no majority took it, and a later read returns 85. The read is not wrong by
//! itself: had the write ended in `info`, there would be an order. So every failed operation is allowed to have taken
//! effect. Those without which there would still be no order are to blame.

use rustc_hash::FxHashSet;
use tribunal_histories::{History, Operation, Outcome};

use super::partition::{calls, in_doubt, known_at};
use super::parts;
use super::search::{self, search};
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Call, Calls};
use crate::request::{Limits, Stop};

/// In longer histories, only the operations of the core are considered.
const LONG: usize = 2_000;

/// The most states of each search. If no culprit is found, the verdict stands without one.
const STATES_MAX: u64 = 50_000;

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
    let begun = history
        .operations()
        .take_while(|operation| operation.invoked < impossible.prefix);
    let begun: Vec<_> = begun
        .filter(|operation| operation.key == last.key)
        .collect();
    if begun.iter().all(|one| one.outcome != Outcome::Fail) {
        return Vec::new();
    }

    // Each suspect costs a search. In a long history only the core is searched.
    let positions: Vec<usize> = if begun.len() <= LONG {
        begun.iter().map(|operation| operation.invoked).collect()
    } else {
        impossible.core.to_vec()
    };
    let known = calls(model, history, positions.into_iter());
    // A failed operation with a known result is already one of the calls, so it is not a suspect.
    let says_something = |operation: &Operation| {
        let invoked = |call: &Call| call.invoked();
        let known = known.as_slice();
        known
            .binary_search_by_key(&operation.invoked, invoked)
            .is_ok()
    };
    let failed = begun
        .into_iter()
        .filter(|operation| operation.outcome == Outcome::Fail && !says_something(operation));
    let failed: Vec<_> = failed.collect();
    let trial = Trial {
        model,
        history,
        known: known_at(model, history, &known, impossible.prefix),
        last: impossible.last,
        limits: Limits {
            states_max: limits.states_max.min(STATES_MAX),
            ..limits
        },
        stop,
    };
    trial.blame(failed)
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
        let part = parts::split(self.model, all).into_iter().find(has_last)?;
        if self.finds_unwritten(&part) {
            return None;
        }

        let found = search(self.model, part, self.limits, self.stop);
        let search::Outcome::Order(order) = found.outcome else {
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

#[cfg(test)]
mod tests {
    use tribunal_histories::format::read_history;
    use tribunal_histories::{BuildOptions, Format};

    use crate::check::check_history;
    use crate::request::CheckRequest;

    /// Judges sequential operations, each with its outcome, and returns the explanation.
    fn explained(model: &str, operations: &[(&str, &str, &str, &str)]) -> String {
        let mut lines = String::new();
        for (process, (function, input, ended, output)) in operations.iter().enumerate() {
            for (kind, value) in [("invoke", input), (ended, output)] {
                lines += &format!(
                    r#"{{"process":{process},"type":"{kind}","f":"{function}","value":{value}}}"#
                );
                lines.push('\n');
            }
        }
        let format = Format::Jsonl;
        let loaded = read_history(lines.as_bytes(), Some(format), BuildOptions::default());
        let history = loaded.unwrap().history;
        let request = CheckRequest::new(model).of_format(format);
        let verdict = check_history(&history, &request, &|| false).unwrap();
        verdict.sentences.join(" ")
    }

    #[test]
    fn the_operation_is_named_that_was_seen_although_it_failed() {
        let cases = [
            (
                "register",
                [("write", "85", "fail", "85"), ("read", "null", "ok", "85")],
                "write 85",
            ),
            (
                "kv",
                [
                    ("put", r#""a""#, "fail", r#""a""#),
                    ("get", "null", "ok", r#""a""#),
                ],
                "put \"a\"",
            ),
            (
                "linearizable-set",
                [("add", "7", "fail", "7"), ("read", "null", "ok", "[7]")],
                "add 7",
            ),
            (
                "fifo-queue",
                [
                    ("enqueue", "7", "fail", "7"),
                    ("dequeue", "null", "ok", "7"),
                ],
                "enqueue 7",
            ),
            (
                "stack",
                [("push", "7", "fail", "7"), ("pop", "null", "ok", "7")],
                "push 7",
            ),
            (
                "multi-register",
                [
                    ("txn", r#"[["w",1,7]]"#, "fail", r#"[["w",1,7]]"#),
                    ("txn", r#"[["r",1,null]]"#, "ok", r#"[["r",1,7]]"#),
                ],
                "txn [[\"w\" 1 7]]",
            ),
            (
                "linearizable-bank",
                [
                    (
                        "transfer",
                        r#"{"from":"a","to":"b","amount":5}"#,
                        "fail",
                        "null",
                    ),
                    ("read", "null", "ok", r#"{"a":95,"b":105}"#),
                ],
                "transfer {",
            ),
            (
                "linearizable-counter",
                [("add", "3", "fail", "3"), ("read", "null", "ok", "3")],
                "add 3",
            ),
        ];
        for (model, operations, culprit) in cases {
            let sentences = explained(model, &operations);
            assert!(
                sentences.contains(culprit) && sentences.contains("`fail`"),
                "{model}: {sentences}"
            );
        }
    }

    #[test]
    fn of_failed_operations_only_those_are_blamed_that_explain_something() {
        let write = |value, ended| ("write", value, ended, value);
        let sentences = explained(
            "register",
            &[
                write("1", "ok"),
                write("3", "fail"),
                write("2", "fail"),
                ("read", "null", "ok", "2"),
            ],
        );
        assert!(sentences.contains("Client 2's write 2 ended in `fail`"));
        assert!(!sentences.contains("write 3"), "{sentences}");

        let stale = [
            write("1", "ok"),
            write("2", "ok"),
            write("3", "fail"),
            ("read", "null", "ok", "1"),
        ];
        let sentences = explained("register", &stale);
        assert!(!sentences.contains("`fail`"), "{sentences}");
    }
}
