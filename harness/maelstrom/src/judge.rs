//! The verdict on a run. It depends on what clients saw, on nodes that violated the protocol, and on how the run ended.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tribunal_audit::ending::{cut_short, ending, judge_availability};
use tribunal_audit::events::{self, JudgedEvents};
use tribunal_audit::omissions::mismatch_unexplained;
use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_checkers::{Answer, CheckRequest, Verdict};
use tribunal_engine::judge::evidence::{Evidence, Symptom};
use tribunal_engine::judge::level::{self, Objects};
use tribunal_engine::judge::obligation::{EventSource, Obligation};
use tribunal_engine::judge::{Judged, RunResult, RunStats, history_of, refusals};
use tribunal_engine::plan::nemesis::Fault;
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::run::system::drive::Driven;
use tribunal_engine::subject::Observed;
use tribunal_histories::{Digest, EventRecord, History, Kind, NodeId, NodeSet, Process, Trace};

use super::cluster::Cluster;
use super::convergence::mark_settled;
use super::error_code::{PRECONDITION_FAILED, TIMEOUT, code_of, is_absent};
use super::exam::ExamResult;
use super::plan::Plan;
use super::setup::{Config, WorldSetup};
use super::world::{EarlyEnd, MaelstromWorld};
use crate::omissions::ABSENCE_UNCHECKED;

/// A run whose programs have ended, and that was not judged yet.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct EndedRun {
    /// What clients saw, and what the nemesis did.
    events: Vec<EventRecord>,
    /// The finding about a node that violated the protocol or an assertion, if one did.
    violation: Option<Verdict>,
    pub(super) printed: JudgedEvents,
    #[serde(default)]
    recovery: ExamResult,
    /// Whether the run was completed, or why not.
    ending: Verdict,
    took_us: u64,
    digest: Digest,
    stats: RunStats,
    coverage: Coverage,
    evidence: Evidence,
}

impl EndedRun {
    pub(super) fn new(cluster: &mut Cluster, mut driven: Driven) -> Self {
        let out_of_events = cluster.out_of_events();
        for node in cluster.world.members().all() {
            cluster.world.poll_assertions(node);
        }
        cluster.evidence.assertions = cluster.world.assertions.assertions.clone();
        let took_us = cluster.now_ns() / 1_000;
        // Overlapping faults are short on purpose.
        if cluster.steering.warm_up.is_some() {
            driven
                .coverage
                .faults
                .values_mut()
                .for_each(|it| it.too_short = 0);
        }

        let world = &mut cluster.world;
        let ending = match world.failure() {
            Some(failure) => cut_short(failure.to_owned()),
            None => out_of_events.unwrap_or_else(|| ending(&driven)),
        };

        world.events.end(took_us);
        let printed = world.events.judged();
        let replicas = Vec::from_iter(world.members().all());
        printed.add_evidence(EventSource::Output, &[replicas], &mut cluster.evidence);

        for omission in world.recovery.omissions.drain(..) {
            cluster.evidence.omit(omission);
        }

        Self {
            printed,
            recovery: world.recovery.clone(),
            events: world.run_log.events().to_vec(),
            violation: violation(world),
            ending,
            took_us,
            digest: world.run_log.digest(),
            stats: std::mem::take(&mut world.stats),
            coverage: driven.coverage,
            evidence: std::mem::take(&mut cluster.evidence),
        }
    }

    /// Judges the run of a seed that has no recorded steps.
    pub(super) fn judge(self, plan: &Plan, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        let (events, violation) = (self.events.clone(), self.violation.clone());
        let (history, mut judged) =
            judge_events(&plan.world, events, violation, &self.printed, stop);
        self.recovery.add_verdicts(&mut judged);
        self.outcomes(plan, seed, (history, judged), |_| None)
    }

    /// Returns the outcomes of a run whose history was judged. The trace is created last, because it contains the
    /// verdict.
    pub(super) fn outcomes(
        self,
        plan: &Plan,
        seed: u64,
        (history, mut judged): (History, Judged),
        trace: impl FnOnce(&Judged) -> Option<Trace>,
    ) -> Observed {
        if self.ending.answer() != Answer::Valid
            && self.violation.is_none()
            && !self.printed.is_violated()
        {
            // If a run was cut short, what is missing at its end is not lost.
            judged.parts.retain(|part| part.answer() != Answer::Invalid);
            judged.violated = String::new();
            judged.parts.insert(0, self.ending);
        }

        judge_availability(plan.availability, &history, &mut judged);
        let probes = plan.world.codec.workload().probes.iter();
        let probes = probes.map(|probe| (probe.name, u64::from(probe.seen_in(&history))));
        let outcomes = RunResult {
            digest: self.digest,
            probes: probes.collect(),
            trace: trace(&judged),
            violated: judged.violated,
            stats: self.stats,
            coverage: self.coverage,
            exercised: events::exercised(&self.evidence).collect(),
            simulated_us: self.took_us,
            ..RunResult::new(seed, history, Verdict::merge("run", judged.parts))
        };

        // All nodes run the same program, so if one reports events, each must.
        let mut evidence = self.evidence;
        if evidence.events.is_some() {
            for node in plan.world.config.members().all() {
                let node = node.to_string();
                evidence.counts.add(Obligation::NodeEvents { node }, 0);
            }
        }
        if outcomes.verdict.answer() == Answer::Valid {
            evidence.omit_all(false_refusals(plan, &outcomes.history));
        }
        if let Some(count) = answers_after_restart(&self.events, &plan.world.config) {
            let any_of = vec!["operation".to_owned()];
            evidence
                .counts
                .add(Obligation::AfterRestart { any_of }, count);
        }
        level::add_evidence(&outcomes.history, &outcomes.verdict, &mut evidence);
        Observed::new(outcomes, evidence)
    }
}

/// Finds the errors of `lin-kv` that deny what a key must have held. Maelstrom counts them only as refusals.
fn false_refusals(plan: &Plan, history: &History) -> Vec<Symptom> {
    let (request, level) = (
        CheckRequest::new(plan.world.codec.workload().model),
        plan.world.config.level(),
    );
    let stop = &|| false;
    let mut symptoms = Vec::new();

    let answered = refusals::with_absences(history, is_absent);
    if answered.is_some_and(|it| {
        level::check(&it, &request, level.as_ref(), stop).answer() == Answer::Invalid
    }) {
        symptoms.push(ABSENCE_UNCHECKED.with(
            "a read got error 20 for a key that must have had a value, so a write may be lost: \
                reply `read_ok` with a null value for an absent key, and error 11 for a refusal",
        ));
    }

    let is_mismatch = |end: &EventRecord| code_of(end) == Some(PRECONDITION_FAILED);
    if !plan.allows_stale_reads()
        && refusals::has_false_mismatch(history, &request, is_mismatch, stop)
    {
        symptoms.push(mismatch_unexplained(
            "cas",
            &format!("error {PRECONDITION_FAILED}"),
        ));
    }
    symptoms
}

/// Counts the answers of nodes after their restarts, if any has restarted. Each client stays at one node.
fn answers_after_restart(events: &[EventRecord], config: &Config) -> Option<u64> {
    let (mut restarted, mut late_clients, mut answers) = (NodeSet::EMPTY, BTreeSet::new(), 0);
    for event in events {
        match (event.process, event.kind) {
            (Process::Client(client), Kind::Invoke) => {
                let node = NodeId::from_index(client as usize % config.concurrency % config.nodes);
                late_clients.extend(restarted.contains(node).then_some(client));
            }
            (Process::Client(client), kind) => {
                let is_answer = kind == Kind::Ok || code_of(event).is_some_and(|it| it != TIMEOUT);
                answers += u64::from(late_clients.remove(&client) && is_answer);
            }
            _ => {
                if let Some(Fault::Restart { nodes }) =
                    Fault::of_event(event, config.members().names())
                {
                    restarted = restarted.or(nodes.into_iter().collect());
                }
            }
        }
    }
    (!restarted.is_empty()).then_some(answers)
}

/// Returns the finding about a node that violated the protocol or an assertion, if one did.
fn violation(world: &MaelstromWorld) -> Option<Verdict> {
    let Some(EarlyEnd::Violation {
        node,
        property,
        sentences,
    }) = &world.end
    else {
        return None;
    };
    let counterexample = Counterexample::Cluster {
        step: world.run_log.steps() as u64,
        nodes: vec![node.id],
    };
    let judgement = Judgement::Invalid { counterexample };
    Some(Verdict::new(property, judgement, sentences.clone()))
}

/// Returns the history of these events, and what is wrong with it. A violation of the protocol counts in any case.
fn judge_events(
    setup: &WorldSetup,
    mut events: Vec<EventRecord>,
    violation: Option<Verdict>,
    printed: &JudgedEvents,
    stop: &dyn Fn() -> bool,
) -> (History, Judged) {
    let model = setup.codec.workload().model;
    if Objects::supports(model) {
        mark_settled(&setup.config, &mut events);
    }

    let history = history_of(events);
    let verdict = level::check(
        &history,
        &CheckRequest::new(model),
        setup.config.level().as_ref(),
        stop,
    );
    let mut judged = Judged::with_verdict(None, model, verdict);
    if let Some(violation) = violation {
        judged.violated.clone_from(&violation.checker);
        judged.parts.insert(0, violation);
    }
    printed.add_verdicts(&mut judged);
    (history, judged)
}

/// Returns the history that clients saw in a world, and what is wrong with the history and the nodes.
pub(super) fn judge(world: &MaelstromWorld, stop: &dyn Fn() -> bool) -> (History, Judged) {
    let events = world.run_log.events().to_vec();
    let (history, mut judged) = judge_events(
        &world.setup,
        events,
        violation(world),
        &world.events.judged(),
        stop,
    );
    world.recovery.add_verdicts(&mut judged);

    let is_complete = world.end.is_none() && !world.has_given_up;
    let timer = world.timer().filter(|_| world.setup.is_stepped());
    if let Some(timer) = timer.filter(|_| !world.is_violated())
        && !(judged.answer() == Answer::Valid && is_complete)
    {
        judged.parts.retain(|part| part.answer() != Answer::Invalid);
        judged.violated = String::new();
        let why = format!(
            "{timer}, and a stepped run does not advance timers; rerun with `--virtual-time` or `--real-time`"
        );
        let left = vec!["what the program does when its timers fire".to_owned()];
        let verdict = Verdict::unknown("virtual-time", why, left);
        judged.parts.insert(0, verdict);
    }
    (history, judged)
}
