//! Tracks which kinds of operations worked before the faults ended, and which of them work again.
//!
//! For example, `read` succeeded at n1 and n2, and `write` only at n1. After the faults, reads succeed at both, and n1
//! refuses a write. So `write` is tried at n2 as well. If it succeeds there, n1 has become a standby, and all is well.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::plan::declarations::defaults::{CRASH, usual_name};
use tribunal_engine::plan::declarations::{Declarations, Effect};
use tribunal_engine::plan::generator::Call;
use tribunal_engine::run::coverage::WRITING_TRANSACTION;
use tribunal_histories::{Kind, NodeId, Value};

/// How many attempts must fail after the deadline. The first may have begun before it, and the second may have met a
/// stale connection.
const LATE_FAILURES: u32 = 3;

/// How often one of the user's operations is tried if it is only refused as it was before the faults.
const REFUSALS_MAX: u32 = 20;

/// An operation that has ended.
pub(in crate::server) struct Ended<'a> {
    pub(in crate::server) node: NodeId,
    pub(in crate::server) call: &'a Call,
    pub(in crate::server) kind: Kind,
    /// Its result or its error.
    pub(in crate::server) value: &'a Value,
    /// True if its client never replied.
    pub(in crate::server) is_timeout: bool,
    pub(in crate::server) at_us: u64,
    /// The number of faults so far, and of their ends.
    pub(in crate::server) faults: usize,
}

/// Why a kind of operation is not known to work again.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::server) enum Problem {
    /// It failed until the deadline, and a healthy system could not have done that. Without a node, it failed at all.
    Stuck { node: Option<NodeId>, error: Value },
    /// It did not succeed, but that may have another cause.
    Failing { node: Option<NodeId>, error: Value },
    /// It was only refused, with errors that it also had before the first fault.
    Refused { error: Value },
    /// The workload had none left.
    NotTried { has_other_update: bool },
}

/// The attempts at one kind of operation and one node, after the faults.
#[derive(Debug, Default)]
struct Attempts {
    count: u32,
    has_succeeded: bool,
    timeouts: u32,
    /// The attempts without a known outcome, including the timeouts.
    unknown: u32,
    /// The failures that a healthy system may have too.
    refusals: u32,
    late_failures: u32,
    error: Value,
}

impl Attempts {
    fn is_overdue(&self) -> bool {
        self.late_failures >= LATE_FAILURES
    }

    fn is_silent(&self) -> bool {
        self.timeouts == self.count
    }

    fn is_refused(&self) -> bool {
        self.count > 0 && self.refusals == self.count
    }
}

#[derive(Debug, Default)]
struct Record {
    is_update: bool,
    /// True if the workload declares that a healthy system never refuses it.
    is_never_refused: bool,
    /// The nodes at which it succeeded before the faults had ended, and before they began.
    worked: BTreeSet<NodeId>,
    worked_at_first: BTreeSet<NodeId>,
    /// Its errors before the faults began.
    usual_errors: BTreeSet<Value>,
    /// The number of faults when it last succeeded.
    faults: usize,
    attempts: BTreeMap<NodeId, Attempts>,
}

impl Record {
    /// Returns the number of nodes at which it works again.
    fn successes(&self) -> usize {
        self.attempts.values().filter(|it| it.has_succeeded).count()
    }

    /// Returns whether every node must accept it, because several do at a time. Otherwise there may be one primary.
    fn is_expected_everywhere(&self) -> bool {
        self.worked_at_first.len().max(self.successes()) > 1
    }

    /// Returns whether a node fails it in a way that neither the data nor its role explains. A standby may refuse an
    /// update, but it must answer.
    fn is_lagging(&self, attempts: &Attempts) -> bool {
        let is_unanswered = self.attempts.values().all(|it| it.unknown == it.count);
        !attempts.has_succeeded
            && attempts.refusals == 0
            && (attempts.is_silent() || is_unanswered || self.is_expected_everywhere())
    }
}

#[derive(Debug, Default)]
pub(in crate::server) struct Kinds {
    pub(super) declarations: Declarations,
    /// True if the user has defined the operations, so that only the run shows which errors are refusals.
    pub(super) is_own: bool,
    /// The number of faults, once they have ended.
    pub(super) healed_faults: Option<usize>,
    /// When all kinds must work again, once that is known.
    pub(super) deadline_us: Option<u64>,
    records: BTreeMap<&'static str, Record>,
}

impl Kinds {
    pub(super) fn new(declarations: Declarations) -> Self {
        Self {
            declarations,
            ..Self::default()
        }
    }

    /// Returns the kind of a call. A final read is a read. If the workload has only one name for transactions, those that
    /// write are a kind of their own.
    pub(super) fn kind_of(&self, call: &Call) -> &'static str {
        let operation = self.declarations.of(call.function);
        if operation.is_writing_transaction(&call.value)
            && !self
                .declarations
                .any(|it| it.effect == Effect::Transaction && it != operation)
        {
            WRITING_TRANSACTION
        } else {
            usual_name(call.function)
        }
    }

    pub(super) fn record(&mut self, ended: &Ended<'_>) {
        if ended.call.function == CRASH {
            return;
        }
        let (name, is_late) = (self.kind_of(ended.call), self.is_late(ended.at_us));
        let operation = self.declarations.of(ended.call.function);
        let record = self.records.entry(name).or_default();
        record.is_update |= operation.is_update(&ended.call.value);
        record.is_never_refused = operation.refusable == Some(false);

        if self.healed_faults.is_none() {
            if ended.kind == Kind::Ok {
                record.worked.insert(ended.node);
                record.faults = ended.faults;
            }
            if ended.faults == 0 && ended.kind == Kind::Ok {
                record.worked_at_first.insert(ended.node);
            } else if ended.faults == 0 && self.is_own && !record.is_never_refused {
                record.usual_errors.insert(ended.value.clone());
            }
            return;
        }

        let attempts = record.attempts.entry(ended.node).or_default();
        attempts.count += 1;
        if ended.kind == Kind::Ok {
            attempts.has_succeeded = true;
            return;
        }

        let is_refusal = if self.is_own {
            record.usual_errors.contains(ended.value)
        } else {
            ended.kind == Kind::Fail && operation.may_be_refused()
        };
        attempts.refusals += u32::from(is_refusal);
        attempts.unknown += u32::from(ended.kind == Kind::Info);
        attempts.timeouts += u32::from(ended.is_timeout);
        attempts.late_failures += u32::from(is_late);
        attempts.error.clone_from(ended.value);
    }

    pub(super) fn is_late(&self, now_us: u64) -> bool {
        self.deadline_us.is_some_and(|it| now_us >= it)
    }

    /// Returns whether a call may have failed because of the state of the data.
    pub(super) fn is_conditional(&self, call: &Call) -> bool {
        self.declarations
            .of(call.function)
            .refusable
            .unwrap_or(self.is_own)
    }

    pub(super) fn has_worked_at(&self, name: &str, node: NodeId) -> bool {
        let record = self.records.get(name);
        record.is_some_and(|it| it.worked.contains(&node))
    }

    pub(in crate::server) fn has_never_worked(&self, name: &str) -> bool {
        let record = self.records.get(name);
        record.is_some_and(|it| it.worked.is_empty() && it.successes() == 0)
    }

    /// Lists the kinds that a node must still try, each with the number of its attempts so far.
    pub(super) fn wanted(&self, node: NodeId) -> impl Iterator<Item = (&'static str, u32)> {
        self.required().filter_map(move |(name, record)| {
            let works = record.successes() > 0;
            let Some(attempts) = record.attempts.get(&node) else {
                // The user's list of operations may be short, so none is spent without need.
                let is_due = !self.is_own
                    || !works
                    || record.worked.contains(&node)
                    || record.is_expected_everywhere();
                return is_due.then_some((name, 0));
            };

            let is_settled = if works || record.worked.is_empty() {
                !record.is_lagging(attempts)
            } else {
                self.is_own && attempts.refusals >= REFUSALS_MAX
            };
            let is_over = attempts.has_succeeded || attempts.is_overdue() || is_settled;
            (!is_over).then_some((name, attempts.count))
        })
    }

    /// Lists the kinds that are not known to work again. `nodes` is the number of nodes with clients.
    pub(in crate::server) fn problems(&self, nodes: usize) -> Vec<(&'static str, Problem)> {
        let problem = |(name, record): (&'static str, &Record)| {
            let problem = if record.successes() > 0 || record.worked.is_empty() {
                self.problem_of_node(record, nodes)
            } else {
                self.problem_of_cluster(record)
            };
            Some((name, problem?))
        };
        self.required().filter_map(problem).collect()
    }

    fn required(&self) -> impl Iterator<Item = (&'static str, &Record)> {
        let records = self.records.iter().map(|(name, record)| (*name, record));
        records.filter(|(name, record)| {
            !record.worked.is_empty() || !self.is_own && self.declarations.of(name).is_always_probed
        })
    }

    /// Judges a kind that has succeeded at no node.
    fn problem_of_cluster(&self, record: &Record) -> Option<Problem> {
        let attempts = || record.attempts.values();
        // The error of a former primary says more than that of a standby.
        let rank = |(node, it): &(&NodeId, &Attempts)| (record.worked.contains(node), it.count);
        let Some((_, most)) = record.attempts.iter().max_by_key(rank) else {
            let mut others = self.required();
            let has_other_update = others.any(|(_, it)| it.is_update && it.successes() > 0);
            // It may have succeeded between the last fault and the end of the workload.
            return (Some(record.faults) != self.healed_faults)
                .then_some(Problem::NotTried { has_other_update });
        };

        let (node, error) = (None, most.error.clone());
        let knows_refusals = !self.is_own || record.is_never_refused;
        let is_certain = |it: &Attempts| {
            it.is_overdue() && it.refusals == 0 && (knows_refusals || it.is_silent())
        };
        Some(if attempts().all(is_certain) {
            Problem::Stuck { node, error }
        } else if self.is_own && attempts().all(Attempts::is_refused) {
            Problem::Refused { error }
        } else {
            Problem::Failing { node, error }
        })
    }

    /// Judges a kind that has succeeded at some nodes, or that the system may lack.
    fn problem_of_node(&self, record: &Record, nodes: usize) -> Option<Problem> {
        let (node, attempts) = record
            .attempts
            .iter()
            .find(|(_, it)| record.is_lagging(it))?;

        let is_alone = record.successes() + 1 == nodes && nodes > 2;
        let is_silent = attempts.is_overdue() && attempts.is_silent();
        // The coverage already reports a node at which nothing succeeds.
        let mut all = self.records.values().filter_map(|it| it.attempts.get(node));
        let serves = all.any(|it| it.has_succeeded);

        let has_worked = record.worked.contains(node);
        let (node, error) = (Some(*node), attempts.error.clone());
        if is_alone && is_silent && has_worked {
            Some(Problem::Stuck { node, error })
        } else {
            serves.then_some(Problem::Failing { node, error })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nodes answer writes in these ways before and after the faults: `o` is ok, `f` a failure, `t` a timeout, and
    /// `e` an error that leaves the outcome unknown.
    fn problems(function: &'static str, before: &str, after: &str) -> Vec<Problem> {
        let call = Call::new(function, Value::Nil, 1);
        let read = Call::new("read", Value::Nil, Value::Nil);
        let end = |kinds: &mut Kinds, call, node: NodeId, answer| {
            kinds.record(&Ended {
                node,
                call,
                kind: match answer {
                    b'o' => Kind::Ok,
                    b'f' => Kind::Fail,
                    _ => Kind::Info,
                },
                value: &Value::Nil,
                is_timeout: answer == b't',
                at_us: 0,
                faults: 0,
            });
        };

        let mut kinds = Kinds::default();
        let nodes = || NodeId::all(before.len());
        for node in nodes() {
            end(&mut kinds, &call, node, before.as_bytes()[node.index()]);
        }
        (kinds.healed_faults, kinds.deadline_us) = (Some(2), Some(0));
        nodes().for_each(|node| end(&mut kinds, &read, node, b'o'));
        while let Some(node) = nodes().find(|node| kinds.wanted(*node).next().is_some()) {
            end(&mut kinds, &call, node, after.as_bytes()[node.index()]);
        }
        let problems = kinds.problems(before.len());
        problems.into_iter().map(|(_, problem)| problem).collect()
    }

    #[test]
    fn a_primary_may_become_a_standby() {
        assert_eq!(problems("write", "off", "fof"), []);
    }

    #[test]
    fn only_some_failures_are_certain() {
        let stuck = |node| {
            [Problem::Stuck {
                node,
                error: Value::Nil,
            }]
        };
        let failing = |node| {
            [Problem::Failing {
                node,
                error: Value::Nil,
            }]
        };

        assert_eq!(problems("write", "off", "fff"), stuck(None));
        assert_eq!(problems("cas", "ooo", "ttt"), stuck(None));
        assert_eq!(problems("cas", "ooo", "fff"), failing(None));
        assert_eq!(problems("write", "ooo", "oto"), stuck(Some(NodeId(1))));
        assert_eq!(problems("write", "ooo", "ofo"), failing(Some(NodeId(1))));
        assert_eq!(problems("write", "ofo", "ofo"), failing(Some(NodeId(1))));
        assert_eq!(problems("write", "oto", "oto"), failing(Some(NodeId(1))));
        assert_eq!(problems("cas", "ooo", "ofo"), []);
        assert_eq!(problems("delete", "fff", "fff"), []);
        assert_eq!(problems("cas", "fee", "fee"), []);
        assert_eq!(problems("cas", "eee", "eee"), failing(Some(NodeId(0))));
        assert_eq!(problems("delete", "ttt", "ttt"), failing(Some(NodeId(0))));
        assert_eq!(problems("write", "ott", "ott"), failing(Some(NodeId(1))));
        assert_eq!(problems("cas", "off", "oft"), failing(Some(NodeId(2))));
        assert_eq!(problems("write", "off", "tof"), failing(Some(NodeId(0))));
    }
}
