//! The operations of a run from which its recovery is judged, and the results of that judgement.

use std::collections::{BTreeMap, VecDeque};

use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::baseline::{Baseline, KindCounts, Samples};
use super::stray_errors::StrayErrors;
use super::unused::UnusedCalls;
use super::work::{Blame, Part, Stall, Work};
use super::workload::{Ended, Reply, Workload};
use crate::judge::evidence::Omission;
use crate::plan::generator::Call;

/// Without a fresh copy, the baseline comes from this many operations of each kind at each node.
const EARLY_ROUNDS: usize = 5;

/// The number of failed calls that are kept for a worn copy. A system may refuse some arguments and accept others.
const FAILED_CALLS_MAX: usize = 8;

/// A kind of operation, on one key or on any.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Service {
    pub(super) kind: String,
    pub(super) key: Option<Value>,
}

impl Service {
    pub(super) fn new(kind: &str, key: Option<&Value>) -> Self {
        Self {
            kind: kind.to_owned(),
            key: key.cloned(),
        }
    }
}

/// The successes of one kind of operation before the faults ended.
#[derive(Debug, Default)]
pub(super) struct Successes {
    pub(super) is_update: bool,
    /// The time of the last one, and the number of faults before it.
    pub(super) last_us: u64,
    pub(super) faults: usize,
    /// The number of successes with each key, and the time of the last.
    pub(super) keys: BTreeMap<Value, (u32, u64)>,
}

/// The attempts at one service at one node, after the faults.
#[derive(Debug, Default)]
pub(super) struct Attempts {
    pub(super) best: Reply,
    pub(super) last: Reply,
    /// True if the last may have had a reply, although its error sounds like silence.
    pub(super) only_seems_silent: bool,
    /// The number of successes since the last failure.
    pub(super) streak: u32,
    /// True if any had a known outcome.
    pub(super) is_definite: bool,
    /// The last error, and when the node began to give it.
    pub(super) error: Value,
    pub(super) error_since_us: u64,
    /// The last calls that failed, with their times, the latest first.
    pub(super) failed_calls: VecDeque<(u64, Call)>,
    /// The compare-and-sets that were refused, although they ran alone and expected the value just read.
    pub(super) wrong_refusals: u32,
}

impl Attempts {
    fn add(&mut self, ended: &Ended) {
        self.last = ended.reply();
        self.best = self.best.max(self.last);
        self.is_definite |= ended.kind != Kind::Info;
        self.only_seems_silent = ended.only_seems_silent();
        if ended.kind == Kind::Ok {
            self.streak += 1;
            return;
        }

        self.streak = 0;

        if self.failed_calls.is_empty() || self.error != ended.value {
            (self.error, self.error_since_us) = (ended.value.clone(), ended.at_us);
        }
        self.failed_calls
            .push_front((ended.at_us, ended.call.clone()));
        self.failed_calls.truncate(FAILED_CALLS_MAX);
    }
}

#[derive(Default)]
pub struct Record {
    pub workload: Workload,
    /// The source of probes. A run without clients has none, and a Rust test repeats its own operations.
    pub calls: Option<UnusedCalls>,
    pub baseline: Baseline,
    early: BTreeMap<&'static str, Samples>,

    pub(super) worked: BTreeMap<&'static str, Successes>,
    /// The last success at each node, and the last successful update.
    served_us: BTreeMap<NodeId, u64>,
    updated_us: BTreeMap<NodeId, u64>,
    /// The user's own updates that may have taken effect. A worn copy repeats them.
    pub(super) updates: Vec<Ended>,
    pub ended_before_heal: usize,
    pub(super) stray_errors: StrayErrors,

    /// The beginning of the first fault, and the end of the last.
    pub first_fault_us: Option<u64>,
    pub healed_us: Option<u64>,
    /// The number of faults before that, including their ends.
    pub(super) faults: usize,
    pub after_heal: Vec<Ended>,
    attempts: BTreeMap<Service, BTreeMap<NodeId, Attempts>>,

    /// The work that was not completed, and what could not be tried.
    pub stalls: Vec<Stall>,
    pub omissions: Vec<Omission>,
}

impl Record {
    /// Begins the record of a run in which this many nodes have clients.
    pub fn new(workload: Workload, nodes: usize) -> Self {
        Self {
            workload,
            baseline: Baseline {
                nodes,
                ..Baseline::default()
            },
            ..Self::default()
        }
    }

    /// Records the end of all faults, of which there were this many, including their ends.
    pub fn heal(&mut self, now_us: u64, faults: usize) {
        (self.healed_us, self.faults) = (Some(now_us), faults);
    }

    /// Returns whether all faults have ended.
    pub fn has_begun(&self) -> bool {
        self.healed_us.is_some()
    }

    /// Records an operation from before the workload. It only shows which nodes serve.
    pub fn add_setup(&mut self, ended: &Ended) {
        if ended.kind == Kind::Ok {
            self.served_us.insert(ended.node, 0);
        }
        self.sample(ended);
    }

    pub fn add(&mut self, ended: Ended) {
        let is_update = self.workload.is_update(&ended.call);
        if ended.kind == Kind::Ok {
            self.served_us.insert(ended.node, ended.at_us);
            self.updated_us
                .extend(is_update.then_some((ended.node, ended.at_us)));
        }
        if is_update && self.workload.is_own && ended.kind != Kind::Fail {
            self.updates.push(ended.clone());
        }
        let operation = self.workload.declarations.of(ended.call.function);
        if ended.kind == Kind::Ok || !operation.may_be_refused() {
            let kind = self.workload.kind_of(&ended.call);
            self.stray_errors.add(&ended, kind);
        }

        if self.has_begun() {
            self.update_attempts(&ended, |it| it.add(&ended));
            return self.after_heal.push(ended);
        }

        self.ended_before_heal += 1;
        self.sample(&ended);
        if ended.kind == Kind::Ok {
            let worked = self
                .worked
                .entry(self.workload.kind_of(&ended.call))
                .or_default();
            (worked.last_us, worked.faults) = (ended.at_us, ended.faults);
            worked.is_update |= is_update;
            for key in self.workload.keys_of(&ended.call) {
                let (count, last_us) = worked.keys.entry(key).or_default();
                (*count, *last_us) = (*count + 1, ended.at_us);
            }
        }
    }

    /// Without a fresh copy, adds an operation between the first success of its kind and the first fault to the baseline.
    fn sample(&mut self, ended: &Ended) {
        let kind = self.workload.kind_of(&ended.call);
        let has_worked = ended.kind == Kind::Ok || self.early.contains_key(kind);
        if self.baseline.is_fresh || self.first_fault_us.is_some() || !has_worked {
            return;
        }
        let samples = self.early.entry(kind).or_default();
        let replies = samples.0.entry(ended.node).or_default();
        if replies.len() == EARLY_ROUNDS {
            return;
        }
        replies.push(ended.reply());

        let baseline = &mut self.baseline;
        baseline.nodes = baseline.nodes.max(samples.0.len());
        baseline.kinds.retain(|it| it.kind != kind);
        baseline.kinds.push(KindCounts {
            kind: kind.to_owned(),
            is_update: self.workload.is_update(&ended.call),
            serving: samples.usual_count(Reply::Done, EARLY_ROUNDS),
            answering: samples.usual_count(Reply::Indefinite, EARLY_ROUNDS),
            untried: baseline.nodes - samples.0.len(),
            is_flaky: samples.is_flaky(),
            successes: samples.presumed_successes(),
            ..KindCounts::default()
        });
    }

    /// Makes the successes so far count for no streak, because they are long ago.
    pub fn end_streaks(&mut self) {
        for attempts in self.attempts.values_mut().flat_map(BTreeMap::values_mut) {
            attempts.streak = 0;
        }
    }

    /// Changes the attempts at each service that an operation belongs to.
    pub(super) fn update_attempts(&mut self, ended: &Ended, change: impl Fn(&mut Attempts)) {
        let (kind, keys) = (
            self.workload.kind_of(&ended.call),
            self.workload.keys_of(&ended.call),
        );
        for key in keys.iter().map(Some).chain([None]) {
            let nodes = self.attempts.entry(Service::new(kind, key)).or_default();
            change(nodes.entry(ended.node).or_default());
        }
    }

    pub(super) fn attempts(&self, service: &Service, node: NodeId) -> Option<&Attempts> {
        self.attempts.get(service)?.get(&node)
    }

    /// Returns the nodes whose attempts at a service after the faults meet a condition.
    pub(super) fn nodes_where(
        &self,
        service: &Service,
        holds: impl Fn(&Attempts) -> bool,
    ) -> NodeSet {
        let nodes = self.attempts.get(service).into_iter().flatten();
        nodes.filter(|it| holds(it.1)).map(|it| *it.0).collect()
    }

    /// Returns the nodes at which a service has succeeded after the faults.
    pub(super) fn providers(&self, service: &Service) -> NodeSet {
        self.nodes_where(service, |it| it.best == Reply::Done)
    }

    /// Sorts nodes by their last successful update, the latest first.
    pub(super) fn by_last_update(&self, nodes: NodeSet) -> Vec<NodeId> {
        let mut nodes = Vec::from_iter(nodes.iter());
        nodes.sort_by_key(|it| std::cmp::Reverse(self.updated_us.get(it)));
        nodes
    }

    pub(super) fn last_update_us(&self) -> Option<u64> {
        self.updated_us.values().copied().max()
    }

    /// Returns the time of the last success at any of these nodes.
    pub(super) fn served_us(&self, nodes: NodeSet) -> Option<u64> {
        nodes
            .iter()
            .filter_map(|it| self.served_us.get(&it).copied())
            .max()
    }

    /// Picks the failing nodes that have served before, or else all. The others may be witnesses.
    pub(super) fn suspects(&self, failing: NodeSet) -> NodeSet {
        let served = failing.and(self.served_us.keys().copied().collect());
        if served.is_empty() { failing } else { served }
    }

    /// Returns whether anything has ever succeeded, in this run or in a fresh copy.
    pub(super) fn has_served(&self) -> bool {
        !self.served_us.is_empty() || !self.baseline.kinds.is_empty()
    }

    /// Returns whether a call of this kind and key succeeded before the faults ended, or in a fresh copy.
    pub fn has_worked(&self, call: &Call) -> bool {
        let (kind, key) = (self.workload.kind_of(call), &call.key);
        self.worked
            .get(kind)
            .is_some_and(|it| key.is_nil() || it.keys.contains_key(key))
            || self
                .baseline
                .of(kind)
                .is_some_and(|it| key.is_nil() || it.keys.iter().any(|it| it.0 == *key))
    }

    /// Returns whether a kind that has succeeded is an update.
    pub(super) fn is_update(&self, kind: &str) -> bool {
        self.baseline.of(kind).is_some_and(|it| it.is_update)
            || self.worked.get(kind).is_some_and(|it| it.is_update)
    }

    /// Returns whether the whole cluster has stopped serving, so that further probes would only fail too.
    pub fn is_down(&self) -> bool {
        self.failures().any(|it| {
            it.nodes.is_empty() && matches!(it.part, Part::FinalReads | Part::Operation(_))
        })
    }

    /// Returns the nodes that have failed already.
    pub fn stalled(&self) -> NodeSet {
        self.failures().flat_map(|it| it.nodes.iter()).collect()
    }

    /// Lists the work whose failure prevents a pass.
    pub fn failures(&self) -> impl Iterator<Item = &Work> {
        let all = self.stalls.iter().map(|it| &it.work);
        all.filter(|it| matches!(it.blame, Blame::Certain | Blame::Possible))
    }
}
