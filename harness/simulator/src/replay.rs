//! Replays a trace in a `Cluster`, and judges it again.
//!
//! For example, the trace says `deliver n1→n2 Append t3 …`. One of the packets in flight has that name, so the next
//! step delivers it. If there is no such packet, the protocol has changed since the trace was written, and the replay
//! ends with a [`ReplayError`].

use std::collections::BTreeMap;

use tribunal_checkers::properties::{Monitor, PropertyInfo, properties_for};
use tribunal_checkers::{Answer, Limits, Verdict};
use tribunal_exploration::{LOOP_BEGINS, PATIENCES, Recovery, SETTLED, ending, loop_of, recovery};
use tribunal_histories::{
    Digest, EventRecord, History, Trace, TraceEnd, TraceHeader, TraceLine, trace::TRACE_VERSION,
};
use tribunal_protocols::any::Implementation;
use tribunal_protocols::cluster::{NoSuchStep, Setup, SharedPacket};
use tribunal_protocols::{Cluster, Step};

pub use tribunal_engine::run::events::{NodeSnapshot, StepReport};

use tribunal_engine::judge::{Judged, LIVENESS, history_of, holds, violated_by};

use crate::runtime::sim::RunObserver;

/// Why a trace cannot be replayed.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// The configuration in the header does not fit this protocol.
    #[error("the trace's configuration does not fit {protocol}: {source}")]
    Config {
        /// The protocol.
        protocol: &'static str,
        /// What is wrong with it.
        source: serde_json::Error,
    },
    /// There is no such step. The number counts from 1.
    #[error(
        "step {0}: {1}; the protocol has changed since the trace was written, or the trace was edited"
    )]
    Step(usize, #[source] NoSuchStep),
    /// The step is not possible at this point. The number counts from 1.
    #[error(
        "step {0}, `{1}`, is not enabled here; the protocol has changed since the trace was written, or the trace was edited"
    )]
    NotEnabled(usize, String),
}

/// The result of a replay.
#[derive(Debug)]
pub struct Replayed {
    /// The digest of all steps.
    pub digest: Digest,
    /// The history that clients saw.
    pub history: History,
    /// The verdict of the checkers.
    pub verdict: Verdict,
    /// The violated property; empty if there is none.
    pub violated: String,
    /// True if the clients' events and the digest are the same as in the trace.
    pub faithful: bool,
}

/// A cluster that takes steps one by one, with an observer that judges them, and a trace that is written.
pub struct ObservedCluster {
    /// The cluster.
    pub cluster: Cluster,
    /// The observer, which judges every step and collects the clients' history.
    pub observer: RunObserver,
    digest: Digest,
    lines: Vec<TraceLine>,
}

impl ObservedCluster {
    /// Starts a cluster with its observer. `properties` says whether cluster properties are judged.
    pub fn new(setup: &Setup, properties: bool) -> Self {
        let mut observer = RunObserver::of(setup.protocol.name(), properties);
        if let Some(monitor) = &mut observer.monitor {
            *monitor = Monitor::new(&enabled_properties(setup));
        }

        Self {
            cluster: setup.start(&mut observer),
            observer,
            digest: Digest::default(),
            lines: Vec::new(),
        }
    }

    /// Takes a step. Returns false if it is not possible.
    pub fn take(&mut self, step: &Step) -> bool {
        let seen = self.observer.events.len();
        let taken = self.cluster.take(step, &mut self.observer).is_ok();
        if taken {
            self.digest = step.fold(self.digest);
            self.lines.push(TraceLine::Step(step.to_string()));
            let events = self.observer.events[seen..].iter().cloned();
            self.lines.extend(events.map(TraceLine::Event));
        }
        taken
    }

    /// Takes the step with this name. `step` is its number in the trace, for error messages.
    pub fn take_named(&mut self, step: usize, name: &str) -> Result<Step, ReplayError> {
        let found = self.cluster.find(name);
        let found = found.map_err(|source| ReplayError::Step(step, source))?;
        if self.take(&found) {
            Ok(found)
        } else {
            Err(ReplayError::NotEnabled(step, name.to_owned()))
        }
    }

    /// Judges the cluster and the clients' history. Returns the history and the verdicts.
    pub(crate) fn judge(
        &self,
        model: &str,
        limits: Limits,
        stop: &dyn Fn() -> bool,
    ) -> (History, Judged) {
        let history = history_of(self.observer.events.clone());
        let monitor = self.observer.monitor.as_ref();
        let judged = Judged::of(monitor, &history, model, limits, stop);
        (history, judged)
    }

    /// Returns the trace of the steps that were taken.
    pub(crate) fn into_trace(self, header: TraceHeader, judged: &Judged) -> Trace {
        trace_of(header, self.lines, self.digest, judged)
    }

    /// Judges what happens if there are no more faults: whether the cluster answers this operation or, if each node
    /// answers for itself, whether all answers are right.
    fn judge_recovery(
        &self,
        operation: &str,
        (seen, model): (&History, &str),
        judged: &mut Judged,
    ) {
        let protocol = self.cluster.protocol();
        let unknown = |why: String| Verdict::unknown(LIVENESS, why, vec![LIVENESS.to_owned()]);
        let recovered = match protocol.request(operation) {
            None => {
                let name = protocol.name();
                let why = format!("{name} does not understand the operation `{operation}`");
                return judged.parts.push(unknown(why));
            }
            // With gossip, each node answers for itself, and a single answer says nothing: all nodes have to agree in
            // the end.
            Some(request) if protocol.is_local(&request) => {
                let seen: Vec<_> = seen.records().collect();
                ending(&self.cluster, &request, &seen, model)
            }
            Some(request) => Err(recovery(&self.cluster, &request)),
        };

        let verdict = match recovered {
            Ok(mut verdict) => {
                if verdict.answer() == Answer::Invalid {
                    if judged.violated.is_empty() {
                        violated_by(&verdict.checker).clone_into(&mut judged.violated);
                    }
                    verdict.sentences.push(format!(
                        "Every node was asked `{operation}` after {SETTLED} of the longest timeouts without a fault."
                    ));
                }
                verdict
            }
            Err(Recovery::Answered { .. }) => {
                let answers = "the cluster answers when all faults have ended";
                holds(LIVENESS, answers, 1)
            }
            Err(Recovery::Silent { for_us }) => {
                judged.not_live(&format!("`{operation}`"), for_us, PATIENCES)
            }
            Err(Recovery::Endless) => {
                unknown("the healed cluster did not settle within the step limit".to_owned())
            }
        };
        judged.parts.push(verdict);
    }

    fn snapshots(&self) -> Vec<NodeSnapshot> {
        let nodes = self.cluster.nodes();
        nodes
            .map(|node| NodeSnapshot::of(&self.cluster.view(node), self.cluster.is_up(node)))
            .collect()
    }
}

/// Returns the properties of a cluster's protocol that are on.
pub(crate) fn enabled_properties(setup: &Setup) -> Vec<&'static PropertyInfo> {
    let all = properties_for(setup.protocol.name()).unwrap_or_default();
    all.iter()
        .copied()
        .filter(|info| setup.checks(info.id))
        .collect()
}

/// Reads the cluster's setup from the header of a trace.
pub fn setup_of(
    protocol: &'static dyn Implementation,
    header: &TraceHeader,
) -> Result<Setup, ReplayError> {
    let setup = Setup::from_json(protocol, header.config.clone());
    let setup = setup.map(|setup| setup.seeded(header.seed));
    setup.map_err(|source| ReplayError::Config {
        protocol: protocol.name(),
        source,
    })
}

/// Builds the header of a trace of this cluster.
pub(crate) fn header(
    setup: &Setup,
    seed: Option<u64>,
    model: &str,
    properties: bool,
) -> TraceHeader {
    let config = setup.to_json().unwrap_or_default();
    TraceHeader {
        tribunal: "trace".to_owned(),
        version: TRACE_VERSION,
        tool_version: env!("CARGO_PKG_VERSION").to_owned(),
        protocol: setup.protocol.name().to_owned(),
        config_digest: Trace::config_digest(&config),
        config,
        seed,
        command: None,
        model: Some(model.to_owned()),
        properties,
        finally: None,
    }
}

/// Repeats steps that were taken in an equal cluster. Returns them as a trace, with the explanation of the verdict.
/// With `finally`, the cluster must also answer that operation in the end.
pub(crate) fn record(
    setup: &Setup,
    steps: &[Step],
    model: &str,
    finally: Option<&str>,
    limits: Limits,
) -> (Trace, Vec<String>) {
    let mut observed = ObservedCluster::new(setup, true);
    for step in steps {
        let is_taken = observed.take(step);
        // The search started from the same state, so every step must be possible again.
        assert!(is_taken, "{step} was taken once, in an equal cluster");
    }

    let (history, mut judged) = observed.judge(model, limits, &|| false);
    let mut header = header(setup, None, model, true);
    if is_lasso(steps) {
        judge_lasso(setup, steps, &mut judged);
    } else if let Some(operation) = finally.filter(|_| judged.violated.is_empty()) {
        observed.judge_recovery(operation, (&history, model), &mut judged);
        header.finally = Some(operation.to_owned());
    }
    let trace = observed.into_trace(header, &judged);
    (trace, Verdict::merge("run", judged.parts).sentences)
}

fn is_lasso(steps: &[Step]) -> bool {
    steps
        .iter()
        .any(|step| matches!(step, Step::Remark(text) if text == LOOP_BEGINS))
}

/// Adds a violation of liveness if the steps end in a cycle.
fn judge_lasso(setup: &Setup, steps: &[Step], judged: &mut Judged) {
    let Some(remark) = loop_of(setup.start(&mut ()), steps) else {
        return;
    };
    let cycle = if remark + 1 == steps.len() {
        "After the last step nothing more can happen".to_owned()
    } else {
        format!(
            "Steps {} to {} can repeat forever: they lead back to the same state, apart from growing counters",
            remark + 2,
            steps.len()
        )
    };
    let verdict = judged.unanswered(format!("{cycle}. The last operation never completes."));
    judged.parts.push(verdict);
}

/// Builds the trace of a run from its steps and verdicts.
pub fn trace_of(
    header: TraceHeader,
    lines: Vec<TraceLine>,
    digest: Digest,
    judged: &Judged,
) -> Trace {
    let is_step = |line: &&TraceLine| matches!(line, TraceLine::Step(_));
    let end = TraceEnd {
        digest,
        verdict: judged.answer().name().to_owned(),
        violated: judged.violated.clone(),
        steps: lines.iter().filter(is_step).count(),
    };
    Trace { header, lines, end }
}

/// Replays a trace, and calls `watch` for each step.
pub fn replay(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    limits: Limits,
    watch: &mut dyn FnMut(&StepReport<'_>),
) -> Result<Replayed, ReplayError> {
    let replayed = replay_until(protocol, trace, limits, Some(watch), &|| false)?;
    Ok(replayed.expect("nothing has stopped it"))
}

/// Like [`replay`], but returns `None` if `stop` returns true first.
#[expect(
    clippy::mutable_key_type,
    reason = "a packet only caches what it derives from its content"
)]
pub(crate) fn replay_until(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    limits: Limits,
    mut watch: Option<&mut dyn FnMut(&StepReport<'_>)>,
    stop: &dyn Fn() -> bool,
) -> Result<Option<Replayed>, ReplayError> {
    let setup = setup_of(protocol, &trace.header)?;
    let mut observed = ObservedCluster::new(&setup, trace.header.properties);
    let mut before = observed.snapshots();
    // For each packet in flight, the step that sent it. Packets that were sent at the start are missing.
    let mut sent: BTreeMap<SharedPacket, usize> = BTreeMap::new();
    observed.cluster.take_sent();
    let mut steps = Vec::new();

    for (number, name) in (1..).zip(trace.steps()) {
        let seen = observed.observer.events.len();
        let was_wrong = observed.observer.has_seen_enough();
        let step = observed.take_named(number, name)?;
        if stop() {
            return Ok(None);
        }
        steps.extend((trace.end.violated == LIVENESS).then(|| step.clone()));
        let Some(watch) = &mut watch else {
            observed.cluster.take_sent();
            continue;
        };

        let packet = step.packet();
        let was_sent = packet.map(|packet| (packet.from, sent.get(packet).copied().unwrap_or(1)));
        if matches!(step, Step::Crash { .. } | Step::CrashDuring { .. }) {
            // A message of a node to itself is delivered in the same step.
            let network = observed.cluster.network();
            let left = network.filter_map(|(packet, _)| Some((packet.clone(), *sent.get(packet)?)));
            sent = left.collect();
        } else if let Some(packet) = packet
            && !{ observed.cluster.between(packet.from, packet.to) }.any(|other| other == packet)
        {
            sent.remove(packet);
        }
        for packet in observed.cluster.take_sent() {
            // Of several equal packets, any may be the one that arrives. The last one is the most likely, because
            // others may be lost.
            sent.insert(packet, number);
        }

        let after = observed.snapshots();
        watch(&StepReport {
            protocol: protocol.name(),
            step: number,
            name,
            before: &before,
            after: &after,
            events: &observed.observer.events[seen..],
            is_wrong: !was_wrong && observed.observer.has_seen_enough(),
            at: step.place(),
            sent: was_sent,
        });
        before = after;
    }

    let timeless = |event: &EventRecord| EventRecord {
        time_ns: None,
        ..event.clone()
    };
    let events = trace.events().map(timeless);
    // A trace has no times, so events are compared without them.
    let is_same = events.eq(observed.observer.events.iter().cloned());
    let model = trace.header.model.as_deref().unwrap_or_default();
    let (history, mut judged) = observed.judge(model, limits, stop);
    if let Some(operation) = &trace.header.finally {
        observed.judge_recovery(operation, (&history, model), &mut judged);
    } else if is_lasso(&steps) {
        judge_lasso(&setup, &steps, &mut judged);
    } else if trace.end.violated == LIVENESS && judged.violated.is_empty() {
        let why = "a trace has no clock, so it cannot show a liveness failure; run the seed again";
        let unknown = Verdict::unknown(LIVENESS, why, vec![LIVENESS.to_owned()]);
        judged.parts.push(unknown);
    }

    Ok(Some(Replayed {
        digest: observed.digest,
        history,
        faithful: is_same && observed.digest == trace.end.digest,
        verdict: Verdict::merge("run", judged.parts),
        violated: judged.violated,
    }))
}
