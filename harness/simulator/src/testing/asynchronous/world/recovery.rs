//! Applies the [rule of recovery](tribunal_engine::recovery) to an async service.
//!
//! For example, each node of a fresh copy accepts `Put`, but n2 keeps refusing it after its restart. The same operations
//! are then made without faults. If no node refuses `Put` there, nothing was used up, and the run is invalid.
//!
//! The last client makes the probes when all others are done. They are not in the history, so seeds keep their runs.

use std::collections::BTreeSet;
use std::time::Duration;

use madsim::time::sleep;
use tribunal_checkers::{Spec, Verdict};
use tribunal_engine::plan::generator::Call;
use tribunal_engine::plan::nemesis::Selection;
use tribunal_engine::plan::script::{Script, ScriptedOperation};
use tribunal_engine::recovery::operations::pending_kinds;
use tribunal_engine::recovery::progress::{Step, Watch};
use tribunal_engine::recovery::{Ended, Part, Record, Stall, Workload};
use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::clients::DRAWS_MAX;
use super::{Log, World, now_us, simulate};
use crate::testing::asynchronous::callbacks::Failed;
use crate::testing::asynchronous::liveness::kind_of;
use crate::testing::asynchronous::plan::{FreshCopy, Plan, Rerun};

/// The rounds of probes in a fresh copy. The baseline counts five, from the first success on.
const FRESH_ROUNDS: usize = 6;

/// The time within which each node must serve again, in multiples of the patience. It may back off for long.
const LIMIT_PATIENCES: u32 = 200;

/// An operation or a probe that has ended.
#[derive(Debug)]
pub(super) struct Response {
    pub(super) operation: ScriptedOperation,
    pub(super) kind: String,
    pub(super) node: NodeId,
    pub(super) failure: Option<Failed>,
}

impl Response {
    /// Converts it for the engine, if it is of one of these kinds.
    fn ended(&self, kinds: &[&'static str]) -> Option<Ended> {
        let name = kinds.iter().find(|it| **it == name_of(&self.kind))?;
        let (kind, value) = match &self.failure {
            None => (Kind::Ok, Value::Nil),
            Some(Failed { why, is_sure: true }) => (Kind::Fail, Value::text(why)),
            Some(Failed { why, .. }) => (Kind::Info, Value::text(why)),
        };
        Some(Ended {
            thread: self.operation.thread,
            node: self.node,
            call: Call::new(name, Value::Nil, Value::Nil),
            kind,
            value,
            is_timeout: false,
            has_reply: None,
            at_us: self.operation.at_us,
            faults: 0,
        })
    }
}

/// Names a kind of operation, even that of plain values.
fn name_of(kind: &str) -> &str {
    if kind.is_empty() { "Op" } else { kind }
}

/// Examines a fresh copy of the service, unless an earlier run has done so.
pub(super) fn examine_fresh_copy<S: Spec>(plan: &Plan<S>) {
    plan.fresh_copy.get_or_init(|| {
        if matches!(plan.faults, Selection::None) {
            return FreshCopy::default();
        }
        let copy = Plan {
            faults: Selection::None,
            ..plan.clone()
        };
        simulate(&copy, 0, None, |world| world.plan.fresh_copy.get().cloned()).unwrap_or_default()
    });
}

impl<S: Spec> World<S> {
    /// Makes the probes of a fresh copy or of a run with faults. `numbers` are the unused ones of this client.
    pub(super) async fn examine(&self, numbers: &mut impl Iterator<Item = u64>) {
        let is_due = {
            let log = self.log();
            !log.script.faults.is_empty() && !log.liveness.is_violated()
        };
        match self.plan.fresh_copy.get() {
            None => _ = self.plan.fresh_copy.set(self.count_nodes(numbers).await),
            Some(copy) if is_due => self.log().stalls = self.await_recovery(copy, numbers).await,
            Some(_) => {}
        }
    }

    fn successful_kinds(&self) -> BTreeSet<String> {
        let log = self.log();
        let successes = log.responses.iter().filter(|it| it.failure.is_none());
        successes.map(|it| name_of(&it.kind).to_owned()).collect()
    }

    /// Counts the nodes that serve each kind. The names are never freed, but a test has only one fresh copy.
    async fn count_nodes(&self, numbers: &mut impl Iterator<Item = u64>) -> FreshCopy {
        let kinds = Vec::from_iter(self.successful_kinds().into_iter().map(|it| &*it.leak()));
        let mut record = Record::new(Workload::default(), self.plan.nodes);
        for _ in 0..FRESH_ROUNDS {
            self.probe(&kinds, numbers, &mut record, true).await;
            sleep(self.plan.patience / 2).await;
        }
        FreshCopy {
            kinds,
            baseline: record.baseline,
        }
    }

    /// Probes until each kind that is reliable in the fresh copy works at as many nodes, or has stalled.
    async fn await_recovery(
        &self,
        copy: &FreshCopy,
        numbers: &mut impl Iterator<Item = u64>,
    ) -> Vec<Stall> {
        let FreshCopy { kinds, baseline } = copy;
        let mut record = Record::new(Workload::default(), self.plan.nodes);
        record.baseline = baseline.clone();
        record.heal(self.plan.healed_us(), 0);
        for response in self
            .log()
            .responses
            .iter()
            .filter(|it| it.operation.is_last)
        {
            response
                .ended(kinds)
                .into_iter()
                .for_each(|it| record.add(it));
        }

        let mut owed = self.successful_kinds();
        owed.retain(|it| baseline.serving(it) > 0 && !baseline.is_flaky(it));

        let limit_us = (self.plan.patience * LIMIT_PATIENCES).as_micros() as u64;
        let (mut watch, mut repeats) = (Watch::new(now_us(), limit_us), false);
        loop {
            let began_us = now_us();
            for exhausted in self.probe(kinds, numbers, &mut record, repeats).await {
                owed.remove(exhausted);
            }

            let mut pending = pending_kinds(&record, NodeId::all(self.plan.nodes).collect());
            pending.retain(|it| matches!(&it.part, Part::Operation(kind) if owed.contains(kind)));
            match watch.observe(began_us, now_us(), &pending) {
                Step::End(stalls) => return stalls,
                Step::Wait { pause_us, .. } => sleep(Duration::from_micros(pause_us)).await,
            }
            // One kind may only work after another.
            repeats = true;
        }
    }

    /// Tries each kind at each node, but a second time only if it `repeats`. Returns the kinds that could not be drawn.
    async fn probe(
        &self,
        kinds: &[&'static str],
        numbers: &mut impl Iterator<Item = u64>,
        record: &mut Record,
        repeats: bool,
    ) -> Vec<&'static str> {
        let mut exhausted = Vec::new();
        for &kind in kinds {
            for node in NodeId::all(self.plan.nodes) {
                let mut earlier = record.after_heal.iter();
                if !repeats && earlier.any(|it| (it.call.function, it.node) == (kind, node)) {
                    continue;
                }

                let mut drawn = numbers
                    .take(DRAWS_MAX * self.plan.nodes)
                    .map(|it| (it, self.plan.operation(self.seed, it)));
                let Some((number, (client, op))) = drawn.find(|(_, (client, op))| {
                    client.node == node.index() && name_of(&kind_of(op)) == kind
                }) else {
                    exhausted.push(kind);
                    break;
                };

                _ = self.call(number, client, op).await;
                if let Some(ended) = self.log().responses.last().and_then(|it| it.ended(kinds)) {
                    record.add(ended);
                }
            }
        }
        exhausted
    }

    /// Returns the verdict on the first stall that no worn copy excuses.
    pub(super) fn judge_stalls(&self, log: &Log) -> Option<Verdict> {
        log.stalls.first()?;
        let baseline = &self.plan.fresh_copy.get()?.baseline;

        // An operation that failed under faults may have used something up, or may be what the others are missing.
        let copies = [true, false].map(|repeats_failures| {
            let all = log.responses.iter();
            self.worn_copy(
                all.filter(|it| repeats_failures || it.operation.is_last || it.failure.is_none()),
            )
        });
        let doubt = copies
            .iter()
            .any(Option::is_none)
            .then_some("the same operations cause a panic without faults");

        let works_if_worn = |stall: &&Stall| match &stall.work.part {
            Part::Operation(kind) => copies
                .iter()
                .flatten()
                .all(|it| reliable_nodes(it, kind).len() >= baseline.serving(kind)),
            _ => false,
        };
        Some(
            log.stalls
                .iter()
                .find(works_if_worn)?
                .verdict(|it| it.to_string(), doubt),
        )
    }

    /// Repeats operations at their times, without faults. Returns `None` if the copy panics.
    fn worn_copy<'a>(
        &self,
        responses: impl Iterator<Item = &'a Response>,
    ) -> Option<Vec<Response>> {
        let rerun = Rerun {
            script: Script {
                operations: responses.map(|it| it.operation.clone()).collect(),
                ..Script::default()
            },
            variation: 0,
            checks_liveness: false,
        };
        simulate(&self.plan, self.full_seed, Some(&rerun), |world| {
            let mut log = world.log();
            log.is_over.then(|| std::mem::take(&mut log.responses))
        })
    }
}

/// Returns the nodes at which all final operations of a kind have succeeded.
fn reliable_nodes(responses: &[Response], kind: &str) -> NodeSet {
    let finals = responses
        .iter()
        .filter(|it| it.operation.is_last && name_of(&it.kind) == kind);
    let failed = finals.clone().filter(|it| it.failure.is_some());
    NodeSet::from_iter(finals.map(|it| it.node)).without(failed.map(|it| it.node).collect())
}
