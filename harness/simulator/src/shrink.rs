//! Shrinks a failing trace: steps are left out as long as the rest fails for the same reason.
//!
//! For example, 300 steps end in a stale read. The first half alone does not fail. But without steps 150 to 225, the
//! rest still fails, so these steps are removed. This continues with smaller and smaller parts, until each of the last
//! 15 steps is needed: a write, its two deliveries, the timeout of another node, its votes, and the read.
//!
//! This is [delta debugging](delta) with named steps. Without an earlier step, a packet may never be sent. Then the
//! most similar packet in flight is delivered, or the step is skipped. So the result is always a trace that really
//! happened.
//!
//! # What a correct cluster does
//!
//! A trace has no clock. Without the step in which a lease expires, even a correct leader answers a stale read, and the
//! trace explains nothing. So if there are planted bugs, a cluster without them takes the same steps, and must not
//! fail.
//!
//! Without planted bugs, there is no correct cluster to compare with. Some checkers judge the final state: for example,
//! all nodes must agree after gossip. For these, everything stays that happened after the last change by a client.

use serde::Serialize;
use tribunal_checkers::{Answer, CheckRequest, Limits};
use tribunal_engine::judge::{Judged, broken_isolation, judges_ends, violated_by};
use tribunal_engine::plan::declarations::defaults::is_named_read;
use tribunal_exploration::{Cut, MessageScope, Progress};
use tribunal_histories::{EventRecord, Trace, TraceHeader};
use tribunal_protocols::any::Implementation;
use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_protocols::{Bugs, CrashLoss, Step};

use crate::replay::{ObservedCluster, ReplayError, header, setup_of};
pub use tribunal_engine::investigate::delta;
use tribunal_engine::investigate::delta::{DeltaDebugging, groups};
use tribunal_engine::investigate::finding::Shrinking;

/// A search for shorter traces around a known one, in one scope.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SearchReport {
    /// Which messages could be delivered.
    pub scope: MessageScope,
    /// The longest path that was searched, in steps.
    pub depth: usize,
    /// The length of the shortest failing path, if there is one.
    pub found: Option<usize>,
    /// The progress of the search.
    pub progress: Progress,
    /// Why it is not complete; `None` if it is.
    pub cut: Option<Cut>,
}

/// The result of shrinking a trace.
#[derive(Debug)]
pub struct Shrunk {
    /// The remaining trace. It fails for the same reason as the original one.
    pub trace: Trace,
    /// The number of steps of the original trace.
    pub from: usize,
    /// The number of steps after shrinking, before the search for shorter traces.
    pub shrunk: usize,
    /// The number of steps that are left.
    pub to: usize,
    /// How many candidates were tried.
    pub tried: usize,
    /// True if no single step can be left out any more, false if shrinking was stopped.
    pub minimal: bool,
    /// The searches for shorter traces, narrowest scope first. One that was cut short is the last.
    pub searches: Vec<SearchReport>,
}

impl Shrunk {
    /// Describes a trace that remains of `from` steps.
    pub fn of(from: usize, trace: Trace, tried: usize, minimal: bool) -> Self {
        Self {
            from,
            shrunk: trace.end.steps,
            to: trace.end.steps,
            tried,
            minimal,
            trace,
            searches: Vec::new(),
        }
    }

    /// Returns the trace and how it was shrunk, or `None` if its steps alone did not show the failure.
    pub fn into_result(self) -> Option<(Trace, Shrinking)> {
        let shrinking = Shrinking::from(&self);
        (self.minimal || self.tried > 1).then_some((self.trace, shrinking))
    }
}

impl From<&Shrunk> for Shrinking {
    fn from(shrunk: &Shrunk) -> Self {
        Self {
            from: shrunk.from,
            to: shrunk.to,
            tried: shrunk.tried,
            minimal: shrunk.minimal,
            run: None,
        }
    }
}

/// The steps of a candidate that were possible, and their result.
pub(crate) struct TakenSteps {
    pub(crate) steps: Vec<Step>,
    cluster: ObservedCluster,
    judged: Judged,
    /// The number of steps up to the last event of a client's change.
    steps_to_last_change: usize,
    /// True if a node looked at its clock, and the step that sets it was left out.
    misses_clock: bool,
}

/// Finds out whether steps fail for the same reason as a known failure.
pub(crate) struct Shrinker<'a> {
    pub(crate) setup: Setup,
    pub(crate) violated: String,
    pub(crate) model: String,
    pub(crate) properties: bool,
    /// True if a cluster without the planted bugs takes the same steps, and must not fail.
    has_control: bool,
    /// The steps that must stay at the end, because a correct cluster would need that time.
    required_end: Vec<String>,
    limits: Limits,
    stop: &'a dyn Fn() -> bool,
    tried: usize,
    /// The steps that all further candidates may have together.
    steps_left: u64,
}

/// Shrinks a failing trace. When `stop` returns true, returns the smallest trace so far.
///
/// Returns the same trace if it does not fail, or if the failure shows only with a clock, as with liveness and planted
/// bugs of leases.
pub fn shrink(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    limits: Limits,
    stop: &dyn Fn() -> bool,
) -> Result<Shrunk, ReplayError> {
    shrink_within(protocol, trace, limits, stop, u64::MAX)
}

/// Like [`shrink`], but also stops when the candidates have had `steps_max` steps in total.
pub(crate) fn shrink_within(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    limits: Limits,
    stop: &dyn Fn() -> bool,
    steps_max: u64,
) -> Result<Shrunk, ReplayError> {
    let (mut shrinker, steps) = Shrinker::of(protocol, trace, limits, stop)?;
    shrinker.steps_left = steps_max;
    let failing = if shrinker.needs_clock() {
        None
    } else {
        shrinker.fails(&steps)
    };
    let Some(mut best) = failing else {
        return Ok(Shrunk::of(steps.len(), trace.clone(), 1, false));
    };

    // The smaller trace must break an isolation level that is at least as weak, because a violation of read-committed
    // says more than one of serializable.
    if let Some(broken) = best.judged.parts.iter().find_map(broken_isolation) {
        let checker = CheckRequest::new(shrinker.model.as_str()).checker;
        shrinker.model = format!("{checker} at {broken}");
    }

    shrinker.sync_at_once(&mut best);
    // Removes whole clients, nodes and operations first, then smaller and smaller groups of neighbouring steps.
    let minimal = shrinker.until_minimal(&mut best, |shrinker, best| {
        shrinker.without_clients(best);
        let nodes = groups(&best.steps, Step::node);
        shrinker.without_groups(best, nodes.into_iter().rev(), Step::node);
        let operations = groups(&best.steps, Step::operation);
        shrinker.without_groups(best, operations.into_iter().rev(), Step::operation);
        shrinker.without_runs(best)
    });
    let smallest = shrinker.trace_of(best, trace);
    Ok(Shrunk::of(steps.len(), smallest, shrinker.tried, minimal))
}

impl<'a> Shrinker<'a> {
    /// Takes the steps of a trace, and records how it fails. Returns the shrinker and the steps.
    pub(crate) fn of(
        protocol: &'static dyn Implementation,
        trace: &Trace,
        limits: Limits,
        stop: &'a dyn Fn() -> bool,
    ) -> Result<(Self, Vec<Step>), ReplayError> {
        let setup = setup_of(protocol, &trace.header)?;
        let mut cluster = ObservedCluster::new(&setup, trace.header.properties);
        let names = (1..).zip(trace.steps());
        let steps = names.map(|(number, name)| cluster.take_named(number, name));
        let steps: Vec<_> = steps.collect::<Result<_, _>>()?;
        let mut shrinker = Self {
            setup,
            has_control: false,
            required_end: Vec::new(),
            violated: trace.end.violated.clone(),
            model: trace.header.model.clone().unwrap_or_default(),
            properties: trace.header.properties,
            limits,
            stop,
            tried: 0,
            steps_left: u64::MAX,
        };

        let has_bugs = !shrinker.setup.config.bugs().is_empty();
        shrinker.has_control = has_bugs && shrinker.is_right_without_bugs(&steps);
        if judges_ends(&shrinker.violated) && !shrinker.has_control {
            let taken = shrinker.take(&shrinker.setup, &steps);
            let end = taken.steps[taken.steps_to_last_change..].iter();
            shrinker.required_end = end.filter_map(name_without_contents).collect();
        }
        Ok((shrinker, steps))
    }

    /// Returns whether the planted bug differs from a correct cluster only in time. For example, a lease lasts too
    /// long. In a trace, a lease ends in a step, and if that step comes late, every leader answers a stale read.
    fn needs_clock(&self) -> bool {
        let config = &self.setup.config;
        config.trusts_clocks() && !config.bugs().is_empty() && !self.has_control
    }

    /// Returns whether a cluster without the planted bugs takes the same steps without failing.
    fn is_right_without_bugs(&self, steps: &[Step]) -> bool {
        let mut setup = self.setup.clone();
        setup.config = setup.config.with_bugs(Bugs::NONE);
        self.take(&setup, steps).judged.answer() != Answer::Invalid
    }

    /// Returns whether these steps end with those that must stay.
    fn has_required_end(&self, steps: &[Step]) -> bool {
        let last = steps.iter().rev().filter_map(name_without_contents);
        last.take(self.required_end.len())
            .eq(self.required_end.iter().rev().cloned())
    }

    /// Returns failing steps as a trace, with the command and the seed of the original one.
    pub(crate) fn trace_of(&self, failing: TakenSteps, from: &Trace) -> Trace {
        let header = TraceHeader {
            command: from.header.command.clone(),
            ..header(&self.setup, from.header.seed, &self.model, self.properties)
        };
        failing.cluster.into_trace(header, &failing.judged)
    }

    /// Takes these steps, skips those that are not possible, and stops at the first violation.
    fn take(&self, setup: &Setup, steps: &[Step]) -> TakenSteps {
        let mut cluster = ObservedCluster::new(setup, self.properties);
        let (mut taken, mut steps_to_last_change) = (Vec::with_capacity(steps.len()), 0);
        let mut misses_clock = false;
        for step in steps {
            // Without an earlier step, the packet may have another content, such as `AppendEntries t3` instead of `t4`.
            // It still is the same message between the same nodes.
            let step = cluster.cluster.like(step);
            let seen = cluster.observer.events.len();
            if !cluster.take(&step) {
                continue;
            }
            taken.push(step);
            if cluster.observer.events[seen..].iter().any(is_of_change) {
                steps_to_last_change = taken.len();
            }
            // Steps after the violation explain nothing.
            let node = taken.last().and_then(Step::node);
            misses_clock = node.is_some_and(|node| cluster.cluster.node(node).misses_clock());
            if misses_clock || cluster.observer.has_seen_enough() {
                break;
            }
        }

        let (_, judged) = cluster.judge(&self.model, self.limits, self.stop);
        TakenSteps {
            steps: taken,
            cluster,
            judged,
            steps_to_last_change,
            misses_clock,
        }
    }

    /// Tries the failure with writes that reach the disk at once. If it still fails, half of the steps are not needed.
    fn sync_at_once(&mut self, best: &mut TakenSteps) {
        if self.setup.sync == SyncMode::Immediate {
            return;
        }
        let mut steps = best.steps.clone();
        steps.retain(|step| !matches!(step, Step::Sync { .. } | Step::Remark(_)));
        for step in &mut steps {
            if let Step::Crash { loss, .. } = step {
                *loss = CrashLoss::All;
            }
        }
        self.setup.sync = SyncMode::Immediate;
        match self.fails(&steps) {
            Some(failing) => *best = failing,
            None => self.setup.sync = SyncMode::Explicit,
        }
    }

    /// Removes two steps at a time, neighbours or not, as long as there are such pairs.
    pub(crate) fn without_pairs(&mut self, best: &mut TakenSteps) {
        let mut second = best.steps.len();
        while second > 0 {
            second = second.min(best.steps.len()) - 1;
            let smaller = (0..second).rev().find_map(|first| {
                let mut rest = best.steps.clone();
                rest.remove(second);
                rest.remove(first);
                self.fails(&rest)
                    .filter(|failing| failing.steps.len() < best.steps.len())
            });
            if let Some(smaller) = smaller {
                *best = smaller;
                second = best.steps.len();
            }
        }
    }

    /// Removes all clients, or else one client after another. Violations of cluster properties rarely need any.
    fn without_clients(&mut self, best: &mut TakenSteps) {
        let is_of_history = self.violated == violated_by(&self.model);
        if !is_of_history && self.keep(best, |step| step.client().is_none()) {
            return;
        }
        let clients = groups(&best.steps, Step::client);
        self.without_groups(best, clients.into_iter(), Step::client);
    }
}

impl DeltaDebugging for Shrinker<'_> {
    type Step = Step;
    type Failing = TakenSteps;

    fn steps(failing: &TakenSteps) -> &[Step] {
        &failing.steps
    }

    fn is_stopped(&self) -> bool {
        self.steps_left == 0 || (self.stop)()
    }

    /// Takes these steps, as far as they are possible. Returns `None` if they do not fail for the same reason, or if a
    /// correct cluster would fail, too.
    fn fails(&mut self, steps: &[Step]) -> Option<TakenSteps> {
        if !self.has_required_end(steps) {
            return None;
        }
        self.tried += 1;
        self.steps_left = self.steps_left.saturating_sub(steps.len() as u64);
        let taken = self.take(&self.setup, steps);
        let fails =
            taken.judged.answer() == Answer::Invalid && taken.judged.violated == self.violated;
        let is_fair = fails
            && !taken.misses_clock
            && self.has_required_end(&taken.steps)
            && (!self.has_control || self.is_right_without_bugs(&taken.steps));
        is_fair.then_some(taken)
    }
}

/// Returns the name of a step without the content of its message. Returns `None` for steps of clients, for writes,
/// which reach the disk sooner or later, and for copies of messages.
fn name_without_contents(step: &Step) -> Option<String> {
    if step.client().is_some() {
        return None;
    }
    match step {
        Step::Deliver(packet) => Some(format!("deliver {}→{}", packet.from, packet.to)),
        Step::Fire { node, timer, .. } => Some(format!("fire {node} {timer}")),
        Step::Crash { .. } | Step::CrashDuring { .. } => Some(format!("crash {:?}", step.node())),
        Step::Cut { .. } => Some("cut".to_owned()),
        Step::Restart { .. } | Step::Heal => Some(step.to_string()),
        _ => None,
    }
}

/// Returns whether an event belongs to a change.
fn is_of_change(event: &EventRecord) -> bool {
    !is_named_read(&event.function)
}
