//! Compares the attempts at one service with the baseline. This is the rule for every kind of subject.
//!
//! | serving nodes in the baseline | after the faults | |
//! |---|---|---|
//! | 1 of 3 | none | invalid |
//! | 3 of 3 | 2 | invalid |
//! | 2 of 3 | 1 | unknown: a read replica may have become the leader |

use tribunal_histories::{NodeId, NodeSet};

use super::baseline::Quota;
use super::record::{Attempts, Record, Service};
use super::work::{
    Acceptors, Blame, Part, Question, Work, error_pattern, text_of, with_rarest_error,
};
use super::workload::Reply;
use crate::judge::omission::kinds::OPERATION_NOT_RECOVERED;
use crate::plan::declarations::Effect;
use crate::util::text::shown;

/// The number of exact compare-and-sets that must fail. A read may be stale for a while.
const WRONG_REFUSALS_MIN: u32 = 3;

/// The state of one service after the faults.
pub(super) struct Shortfall<'a> {
    pub(super) record: &'a Record,
    pub(super) service: &'a Service,
    /// The nodes that have clients.
    pub(super) nodes: NodeSet,
}

impl Shortfall<'_> {
    fn nodes_where(&self, holds: impl Fn(&Attempts) -> bool) -> NodeSet {
        self.record.nodes_where(self.service, holds).and(self.nodes)
    }

    fn attempts(&self, nodes: NodeSet) -> impl Iterator<Item = &Attempts> + Clone {
        let nodes = self.record.by_last_update(nodes).into_iter();
        nodes.filter_map(|it| self.record.attempts(self.service, it))
    }

    fn is_refusable(&self) -> bool {
        self.record
            .workload
            .declarations
            .of(&self.service.kind)
            .may_be_refused()
    }

    fn has_worked(&self) -> bool {
        let kind = &*self.service.kind;
        self.record.baseline.of(kind).is_some() || self.record.worked.contains_key(kind)
    }

    fn works(&self) -> bool {
        !self.record.providers(self.service).is_empty()
    }

    /// Returns the nodes that do not serve it, if too few do. Once it works somewhere, a proper refusal counts too. A
    /// compare-and-set has none, because it can expect the value just read.
    fn unserving(&self) -> NodeSet {
        let effect = self
            .record
            .workload
            .declarations
            .of(&self.service.kind)
            .effect;
        let accepts_refusals =
            self.is_refusable() && effect != Effect::CompareAndSet && self.works();
        let serving = self.nodes_where(|it| {
            it.best == Reply::Done || accepts_refusals && it.best == Reply::Refused
        });

        let is_met = if self.has_worked() {
            serving.len() >= self.quota().nodes || self.works() && self.quota().nodes == 1
        } else {
            // The system may lack the operation, but must then say so.
            !self.nodes_where(|it| it.is_definite).is_empty()
        };
        if is_met {
            NodeSet::EMPTY
        } else {
            self.nodes.without(serving)
        }
    }

    fn quota(&self) -> Quota {
        let Service { kind, key } = self.service;
        self.record
            .baseline
            .serving_quota(kind, key.as_ref(), self.nodes.len())
    }

    /// Returns the nodes that do not even refuse it, if too few answer. Also returns whether all must.
    fn silent(&self) -> (NodeSet, bool) {
        let baseline = &self.record.baseline;
        let Some(counts) = baseline
            .of(&self.service.kind)
            .filter(|_| self.service.key.is_none())
        else {
            return (NodeSet::EMPTY, false);
        };

        let quota = baseline.quota(counts.answering, self.nodes.len());
        let answering = self.nodes_where(|it| it.best > Reply::Silent);
        // Beside a leader and a read replica, a single node that refuses may be a witness, and not a follower.
        let shows_followers = counts.serving <= 1 || counts.serving + 1 != baseline.nodes;
        let is_met = answering.len() >= quota.nodes;
        (
            if is_met {
                NodeSet::EMPTY
            } else {
                self.nodes.without(answering)
            },
            quota.is_all && shows_followers,
        )
    }

    /// Returns whether an attempt at this node could make up for something that is missing.
    pub(super) fn needs(&self, node: NodeId) -> bool {
        self.unserving().or(self.silent().0).contains(node)
    }

    /// Returns whether it is only refused so far, and a change of the data may cure that.
    pub(super) fn may_depend_on_data(&self) -> bool {
        let is_refusal = |it: &Attempts| it.last > Reply::Silent && it.wrong_refusals == 0;
        (self.is_refusable() || self.record.workload.is_own)
            && self.attempts(self.unserving()).any(is_refusal)
    }

    /// Lists what is missing, as far as it was tried.
    pub(super) fn work(&self) -> Vec<Work> {
        let tried = self.nodes_where(|_| true);
        let split = |nodes: NodeSet, is_all| match is_all {
            true => Vec::from_iter(nodes.and(tried).iter().map(NodeSet::of)),
            false => vec![self.record.suspects(nodes.and(tried))],
        };

        let (unserving, (silent, must_all_answer)) = (self.unserving(), self.silent());
        let is_all = self.quota().is_all;
        let mut pending = Vec::new();
        if self.works() {
            pending.extend(
                split(unserving, is_all)
                    .into_iter()
                    .filter_map(|it| self.work_at(it, is_all)),
            );
        } else {
            pending.extend(self.work_at(unserving, true).map(|it| Work {
                nodes: NodeSet::EMPTY,
                ..it
            }));
        }

        if pending.iter().all(|it| it.blame != Blame::Certain) && self.has_worked() {
            let silent = split(silent, must_all_answer).into_iter();
            let is_owed =
                |nodes| must_all_answer && !self.attempts(nodes).any(|it| it.only_seems_silent);
            for work in silent.filter_map(|it| self.work_at(it, is_owed(it))) {
                pending.retain(|it| it.nodes != work.nodes);
                pending.push(work);
            }
        }
        pending
    }

    /// Returns the work of some nodes that have failed. `is_owed` is false if another placement of roles may explain that.
    fn work_at(&self, nodes: NodeSet, is_owed: bool) -> Option<Work> {
        let (record, Service { kind, key }) = (self.record, self.service);
        let telling = with_rarest_error(self.attempts(nodes), |it| &it.error)?;

        let mut detail = text_of(&telling.error);
        if telling.wrong_refusals >= WRONG_REFUSALS_MIN {
            detail += ", even with the value just read";
        }
        let part = match key.as_ref().map(text_of) {
            None => Part::Operation(shown(kind)),
            Some(key) if record.is_update(kind) => Part::Key(key),
            Some(key) => Part::FinalOperation(format!("{} {key}", shown(kind))),
        };
        let worked_us = record.worked.get(&**kind).and_then(|it| match key {
            Some(key) => Some(it.keys.get(key)?.1),
            None => Some(it.last_us),
        });

        let blame = self.blame(nodes, is_owed, telling);
        Some(Work {
            detail: Some(detail),
            worked_us: worked_us.min(record.served_us(nodes)),
            ..Work::new(part, nodes, blame)
        })
    }

    fn blame(&self, nodes: NodeSet, is_owed: bool, telling: &Attempts) -> Blame {
        let (workload, kind) = (&self.record.workload, &self.service.kind);
        let (operation, error) = (shown(kind), text_of(&telling.error));
        let text = if self.has_worked() {
            format!(
                "`{operation}` did not succeed at the end of the run ({error}): waive that if it is expected, or \
                 raise faults.recovery_ms"
            )
        } else {
            format!(
                "`{operation}` did not succeed once in a whole run ({error}): check the client, which must answer \
                 `fail` if the subject lacks this operation"
            )
        };

        let gap = Blame::gap(OPERATION_NOT_RECOVERED.with(text));
        if !self.has_worked() {
            return gap;
        }

        let mut attempts = self.attempts(nodes);
        let is_wrong = attempts
            .clone()
            .any(|it| it.wrong_refusals >= WRONG_REFUSALS_MIN);
        let is_refused = attempts
            .clone()
            .next()
            .is_some_and(|it| it.last == Reply::Refused || it.only_seems_silent);
        if attempts.all(|it| {
            it.last == Reply::Silent
                && !it.only_seems_silent
                && (!workload.is_own || it.best == Reply::Silent)
        }) {
            return Blame::certain_if(is_owed);
        }

        let counts = self.record.baseline.of(kind);
        let may_be_used_up =
            workload.is_own && workload.declarations.of(kind).refusable != Some(false) && !is_wrong;
        let is_reliable = match counts {
            Some(counts) => {
                !(counts.is_flaky
                    && may_be_used_up
                    && counts.errors.contains(&error_pattern(&telling.error)))
            }
            None => !self.record.baseline.is_fresh,
        };
        let may_have_moved = workload.lacks_clients && !self.quota().is_all;

        let blame = if self.is_refusable() && is_refused && !is_wrong {
            gap
        } else {
            Blame::certain_if(is_owed && is_reliable && !may_have_moved)
        };
        if may_be_used_up {
            blame.unless_worn(self.question(nodes, telling))
        } else {
            blame
        }
    }

    /// Returns the question whether a copy without faults refuses the same calls, in the state of the last refusal.
    fn question(&self, nodes: NodeSet, telling: &Attempts) -> Question {
        let refused_us = telling.failed_calls.front().map_or(0, |it| it.0);
        let last_update = self
            .record
            .updates
            .iter()
            .rfind(|it| it.reply() == Reply::Done && it.at_us <= refused_us);
        let updated_us = last_update.map_or(0, |it| it.at_us);
        let calls = telling
            .failed_calls
            .iter()
            .filter(|it| it.0 >= updated_us)
            .map(|it| &it.1);

        let acceptors = match (self.works(), self.quota()) {
            (false, _) => Acceptors::Any(1),
            (true, Quota { is_all: true, .. }) => Acceptors::OneOf(nodes),
            (true, quota) => Acceptors::Any(quota.nodes),
        };
        Question::about(
            telling.error_since_us.max(updated_us),
            calls,
            &telling.error,
            acceptors,
        )
    }
}
