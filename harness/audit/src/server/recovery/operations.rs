//! Tracks which kinds of operations and which keys worked before the faults ended, and which of them work again.
//!
//! For example, `read` succeeded at n1 and n2, and `write` only at n1. After the faults, reads succeed at both, and n1
//! refuses a write. If n2 accepts one, n1 has become a standby, and all is well. But n1 must still answer reads, because
//! both nodes did that at the same time.

mod record;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::judge::evidence::Omission;
use tribunal_engine::plan::declarations::defaults::{CRASH, usual_name};
use tribunal_engine::plan::declarations::{Declarations, Effect, is_read_step};
use tribunal_engine::plan::generator::Call;
use tribunal_engine::run::coverage::WRITING_TRANSACTION;
use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use self::record::{Attempts, Record};
use super::work::text_of;
use super::{Blame, Ended, Part, Work};
use crate::output::shown;

/// Attempt limit for one of the user's operations that is only refused as it was before the faults.
const REFUSALS_MAX: u32 = 20;

/// The updates of one key.
#[derive(Debug, Default)]
struct KeyRecord {
    successes: u32,
    worked_us: u64,
    /// The nodes that updated it before the faults ended, and not since.
    unconfirmed: NodeSet,
    attempts: Attempts,
}

#[derive(Debug, Default)]
pub(crate) struct Operations {
    declarations: Declarations,
    /// True if the user has defined the operations, so that only the run shows which errors are refusals.
    is_own: bool,
    kinds: BTreeMap<&'static str, Record>,
    keys: BTreeMap<Value, KeyRecord>,
    /// The nodes at which any operation has succeeded, and the members that were added since.
    pub(crate) served: NodeSet,
    /// The nodes that completed an update between two faults, by the number of faults before it.
    pub(crate) updated: BTreeMap<usize, NodeSet>,
}

impl Operations {
    pub(crate) fn new(declarations: Declarations, is_own: bool) -> Self {
        Self {
            declarations,
            is_own,
            ..Self::default()
        }
    }

    /// Returns the kind of a call. A final read is a read. If the workload has only one name for transactions, those that
    /// write are a kind of their own.
    pub(crate) fn kind_of(&self, call: &Call) -> &'static str {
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

    /// Lists the keys that a call updates.
    pub(crate) fn keys_of(&self, call: &Call) -> Vec<Value> {
        let operation = self.declarations.of(call.function);
        if let Some(steps) = operation.steps(&call.value) {
            let writes = steps.iter().filter(|it| !is_read_step(it));
            return writes
                .filter_map(|it| it.as_items()?.get(1).cloned())
                .collect();
        }
        let has_key = operation.is_update(&call.value) && !call.key.is_nil();
        Vec::from_iter(has_key.then(|| call.key.clone()))
    }

    fn entry(&mut self, ended: &Ended) -> &mut Record {
        if ended.kind == Kind::Ok {
            self.served.insert(ended.node);
        }
        let operation = self.declarations.of(ended.call.function);
        let record = self.kinds.entry(self.kind_of(&ended.call)).or_default();
        record.is_update |= operation.is_update(&ended.call.value);
        record.refusable = operation.refusable;
        record
    }

    /// Records an operation from before the workload. It only shows which nodes serve.
    pub(crate) fn record_setup(&mut self, ended: &Ended) {
        self.entry(ended).track_sharing(ended);
    }

    /// Records an operation of the workload.
    pub(crate) fn record(&mut self, ended: &Ended) {
        if ended.call.function == CRASH {
            return;
        }
        let record = self.entry(ended);
        record.add(ended);
        if ended.kind != Kind::Ok || !record.is_update {
            return;
        }

        let is_refusable = record.refusable == Some(true);
        if !ended.spans_fault {
            self.updated
                .entry(ended.faults)
                .or_default()
                .insert(ended.node);
        }
        for key in self
            .keys_of(&ended.call)
            .into_iter()
            .filter(|_| !is_refusable)
        {
            let record = self.keys.entry(key).or_default();
            (record.successes, record.worked_us) = (record.successes + 1, ended.at_us);
            record.unconfirmed.insert(ended.node);
        }
    }

    /// Records an operation after the faults.
    pub(crate) fn record_attempt(&mut self, ended: &Ended) {
        if ended.call.function == CRASH {
            return;
        }
        let is_own = self.is_own;
        let record = self.entry(ended);
        let is_refusal = match record.refusable {
            Some(is_refusable) => is_refusable && ended.kind == Kind::Fail,
            None => is_own && record.usual_errors.contains(&ended.value),
        };
        record
            .attempts
            .entry(ended.node)
            .or_default()
            .add(ended, is_refusal);

        if ended.kind == Kind::Ok {
            record.keys_after.insert(ended.call.key.clone());
        }
        if record.refusable != Some(true) || ended.kind == Kind::Ok {
            for key in self.keys_of(&ended.call) {
                let record = self.keys.entry(key).or_default();
                record.attempts.add(ended, is_refusal);
                if ended.kind == Kind::Ok {
                    record.unconfirmed.remove(ended.node);
                }
            }
        }
    }

    /// Requires an attempt at a kind, although the workload may not have drawn it.
    pub(crate) fn expect(&mut self, kind: &'static str) {
        self.kinds.entry(kind).or_default().is_described = true;
    }

    /// Drops a kind that no node ever gets.
    pub(crate) fn forget(&mut self, kind: &str) {
        self.kinds.remove(kind);
    }

    /// Lists the nodes and the keys at which a kind worked, and has not yet again, although it works elsewhere.
    pub(crate) fn unconfirmed(&self, kind: &str) -> (NodeSet, Vec<Value>) {
        let Some(record) = self.kinds.get(kind).filter(|it| it.works()) else {
            return Default::default();
        };
        let is_refused = |node: &NodeId| {
            record
                .attempts
                .get(node)
                .is_some_and(|it| it.successes == 0 && it.refusals > 0)
        };
        let nodes = NodeSet::from_iter(record.worked_us.keys().copied().filter(is_refused));
        (
            nodes.and(self.peers()),
            record
                .keys
                .difference(&record.keys_after)
                .cloned()
                .collect(),
        )
    }

    /// Returns the nodes that accept updates again, if all nodes once accepted them at the same time.
    fn peers(&self) -> NodeSet {
        let is_symmetric = self
            .kinds
            .values()
            .any(|it| it.is_update && it.sharing == self.served);
        if is_symmetric {
            self.updating()
        } else {
            NodeSet::EMPTY
        }
    }

    /// Records that a compare-and-set has failed, although it ran alone and expected the value just read.
    pub(crate) fn note_wrong_refusal(&mut self, kind: &'static str) {
        self.kinds.entry(kind).or_default().wrong_refusals += 1;
    }

    /// Returns the nodes that have served a kind at the same time as others. Unlike a leader, they must all do so again.
    pub(crate) fn sharing(&self, kind: &str) -> NodeSet {
        self.kinds.get(kind).map_or(NodeSet::EMPTY, |it| it.sharing)
    }

    pub(crate) fn has_worked_at(&self, kind: &str, node: NodeId) -> bool {
        self.kinds
            .get(kind)
            .is_some_and(|it| it.worked_us.contains_key(&node))
    }

    /// Returns whether the workload had a successful call of this kind and key.
    pub(crate) fn has_worked(&self, call: &Call) -> bool {
        self.kinds
            .get(self.kind_of(call))
            .is_some_and(|it| it.keys.contains(&call.key))
    }

    /// Returns the time of the last success at any of these nodes, before the faults ended.
    pub(crate) fn worked_us(&self, nodes: NodeSet) -> Option<u64> {
        let all = self.kinds.values().flat_map(|it| &it.worked_us);
        all.filter(|it| nodes.contains(*it.0)).map(|it| *it.1).max()
    }

    /// Returns whether a call is an update that works again, and that the state of the data cannot prevent.
    pub(crate) fn is_reliable_update(&self, call: &Call) -> bool {
        self.kinds.get(self.kind_of(call)).is_some_and(|it| {
            let may_be_refused = it
                .refusable
                .unwrap_or(self.is_own && !it.usual_errors.is_empty());
            it.is_update && it.works() && !may_be_refused
        })
    }

    /// Returns the nodes that have completed an update after the faults.
    pub(crate) fn updating(&self) -> NodeSet {
        let attempts = self
            .kinds
            .values()
            .filter(|it| it.is_update)
            .flat_map(|it| &it.attempts);
        attempts
            .filter(|it| it.1.successes > 0)
            .map(|it| *it.0)
            .collect()
    }

    /// Returns whether only one node serves each key at a time.
    pub(crate) fn has_one_server(&self) -> bool {
        self.kinds
            .values()
            .all(|it| !self.has_peers(it) && it.sharing.is_empty())
    }

    /// Returns whether a node refuses everything after the faults, as a follower does while another node serves.
    pub(crate) fn is_standby(&self, node: NodeId) -> bool {
        let attempts = || self.kinds.values().filter_map(|it| it.attempts.get(&node));
        self.has_one_server()
            && !self.updating().is_empty()
            && attempts().all(Attempts::is_turned_away)
    }

    /// Lists the kinds that are only refused so far, which a change of the data may cure.
    pub(crate) fn refused_kinds(&self) -> Vec<&'static str> {
        let refused = self.required().filter(|(_, it)| {
            let is_expected = it.is_described || !it.worked_us.is_empty();
            is_expected && !it.works() && it.attempts.values().any(|it| it.refusals > 0)
        });
        refused.map(|it| it.0).collect()
    }

    /// Lists the kinds that a node should try in the next round. While a kind is pending, all nodes try it, because its
    /// leader may change.
    pub(crate) fn wanted(&self, node: NodeId) -> BTreeSet<&'static str> {
        let wanted = self.required().filter(|(kind, record)| {
            // The user's list of operations may be short, so none is spent without need.
            let needs_first_attempt = !record.attempts.contains_key(&node)
                && (!self.is_own
                    || !record.works()
                    || record.worked_us.contains_key(&node)
                    || record.has_several_servers());
            needs_first_attempt || !self.work_of(kind, record).is_empty()
        });
        wanted.map(|it| it.0).collect()
    }

    /// Lists the kinds that were tried, and do not work again at all nodes that should serve them.
    pub(crate) fn pending_kinds(&self) -> Vec<(&'static str, Work)> {
        let work = |(kind, record)| {
            self.work_of(kind, record)
                .into_iter()
                .map(move |it| (kind, it))
        };
        self.required().flat_map(work).collect()
    }

    /// Lists the keys that were updated before the faults ended, and not since: at all, or at one of several peers.
    pub(crate) fn pending_keys(&self) -> BTreeMap<Value, Work> {
        // A key of the user's workload may be meant for a single update.
        let successes_min = 1 + u32::from(self.is_own);
        let has_undeclared = self.is_own
            && self
                .kinds
                .values()
                .any(|it| it.is_update && it.refusable.is_none());
        let peers = if self.is_own {
            NodeSet::EMPTY
        } else {
            self.peers()
        };
        let pending = self.keys.iter().filter(|(_, it)| {
            let is_open = it.attempts.successes == 0 || !it.unconfirmed.and(peers).is_empty();
            it.successes >= successes_min && is_open && it.attempts.refusals == 0
        });

        let work = |(key, record): (&Value, &KeyRecord)| {
            let attempts = &record.attempts;
            let nodes = if attempts.successes == 0 {
                NodeSet::EMPTY
            } else {
                record.unconfirmed.and(peers)
            };
            let blame = Blame::certain_if(!has_undeclared || attempts.unknown == attempts.count);
            let work = Work {
                detail: (attempts.count > attempts.successes).then(|| text_of(&attempts.error)),
                worked_us: Some(record.worked_us),
                ..Work::new(Part::Key(text_of(key)), nodes, blame)
            };
            (key.clone(), work)
        };
        pending.map(work).collect()
    }

    /// Lists the kinds that worked before, and about which the probes say nothing. The run had this many `faults`.
    pub(crate) fn omissions(&self, faults: usize) -> Vec<Omission> {
        let open = self
            .required()
            .filter(|(_, it)| !it.worked_us.is_empty() && !it.works());
        let omission = |(kind, record): (&str, &Record)| {
            let operation = shown(kind);
            match record.telling_attempts() {
                // It may have succeeded between the last fault and the end of the workload.
                None => (record.faults != faults).then(|| Omission::OperationNotRetried {
                    operation,
                    has_other_update: !self.updating().is_empty(),
                }),
                Some(attempts) => {
                    self.is_refused_as_usual(record)
                        .then(|| Omission::OperationRefused {
                            operation,
                            error: text_of(&attempts.error),
                        })
                }
            }
        };
        open.filter_map(omission).collect()
    }

    fn required(&self) -> impl Iterator<Item = (&'static str, &Record)> {
        let records = self.kinds.iter().map(|(kind, record)| (*kind, record));
        records.filter(|(kind, record)| {
            !record.worked_us.is_empty()
                || record.is_described
                || !self.is_own && self.declarations.of(kind).is_always_probed
        })
    }

    /// Returns whether several nodes serve a kind now. Only the probes of a built-in workload share their keys.
    fn has_peers(&self, record: &Record) -> bool {
        if self.is_own {
            record.has_several_servers()
        } else {
            record.has_servers_of_one_key()
        }
    }

    fn is_refused_as_usual(&self, record: &Record) -> bool {
        let is_usual = |it: &Attempts| it.refusals > 0 && record.usual_errors.contains(&it.error);
        self.is_own && record.wrong_refusals == 0 && record.attempts.values().any(is_usual)
    }

    fn work_of(&self, kind: &str, record: &Record) -> Vec<Work> {
        if !record.works() && !record.worked_us.is_empty() {
            return Vec::from_iter(self.work_of_cluster(kind, record));
        }
        let nodes = record.attempts.keys();
        nodes
            .filter_map(|node| self.work_of_node(kind, record, *node))
            .collect()
    }

    /// Judges a kind that has stopped working at all nodes.
    fn work_of_cluster(&self, kind: &str, record: &Record) -> Option<Work> {
        let attempts = record.telling_attempts()?;
        let refusals: u32 = record.attempts.values().map(|it| it.refusals).sum();
        let mut detail = text_of(&attempts.error);
        let blame = if self.is_refused_as_usual(record) {
            (attempts.count < REFUSALS_MAX).then_some(Blame::Deferred)?
        } else if record.is_wrongly_refused() {
            detail += ", even with the value just read";
            Blame::Certain
        } else if refusals > 0 && record.refusable == Some(true) {
            gap(kind, record, None, attempts)
        } else {
            let may_be_normal = self.is_own
                && record.refusable.is_none()
                && record.early_errors.contains(&attempts.error);
            Blame::certain_if(refusals == 0 && !may_be_normal)
        };

        Some(Work {
            detail: Some(detail),
            worked_us: record.worked_us.values().copied().max(),
            ..Work::new(Part::Operation(shown(kind)), NodeSet::EMPTY, blame)
        })
    }

    /// Judges a node for a kind that works at others, or that the system may lack.
    fn work_of_node(&self, kind: &str, record: &Record, node: NodeId) -> Option<Work> {
        let attempts = &record.attempts[&node];
        if attempts.successes > 0 || attempts.refusals > 0 {
            return None;
        }

        let worked_us = record.worked_us.get(&node).copied();
        let is_active = !self.is_own && record.works() && self.peers().contains(node);
        // A standby may refuse an operation, but must answer if standbys do.
        let is_expected = record.sharing.contains(node)
            || worked_us.is_some() && (record.has_servers_of_one_key() || is_active)
            || attempts.is_silent() && record.works() && record.expects_answer_from(node);
        let is_odd = attempts.is_silent()
            || self.has_peers(record)
            || is_active
            || record.attempts.values().all(|it| it.unknown == it.count);

        let blame = if is_expected {
            Blame::Certain
        } else if worked_us.is_some() && self.has_peers(record) {
            Blame::Possible
        } else if is_odd && self.served.contains(node) {
            gap(kind, record, Some(node), attempts)
        } else {
            return None;
        };
        Some(Work {
            detail: Some(text_of(&attempts.error)),
            worked_us,
            ..Work::new(Part::Operation(shown(kind)), NodeSet::of(node), blame)
        })
    }
}

fn gap(kind: &str, record: &Record, node: Option<NodeId>, attempts: &Attempts) -> Blame {
    Blame::Gap(Omission::OperationNotRecovered {
        operation: shown(kind),
        node: node.map(|it| it.to_string()),
        error: text_of(&attempts.error),
        has_never_worked: record.worked_us.is_empty() && !record.works(),
    })
}
