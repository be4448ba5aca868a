//! The fault scheduler of every kind of test.

use std::collections::BTreeSet;
use std::ops::Range;

use tracing::debug;
use tribunal_histories::{NodeId, NodeSet};

use super::context::{NemesisContext, Outcome};
use super::fault::{DiskLoss, Fault};
use super::lane::{Lane, LeaderRounds, NextFault};
use super::leases::LeftOut;
use super::members::Members;
use super::pacing::Pacing;
use super::triggers::{
    AllowedFaults, CallTrigger, OverlappingLanes, Rotation, RoundScript, StepTriggers, Trigger,
};
use crate::plan::nemesis::StepClass;
use crate::plan::stream::Stream;
use crate::util::log::NEMESIS;

/// Decides which faults happen. It is a pure value: a clone behaves identically.
///
/// The orchestrator takes every fault from [`poll`](Self::poll), and calls [`end_all`](Self::end_all) at the end. A runtime
/// that sees the steps or the system calls of its nodes also reports triggers to [`trigger`](Self::trigger).
#[derive(Clone, Debug, Default)]
pub struct Nemesis {
    pub(super) lanes: Vec<Lane>,
    /// The ends of the current faults.
    remedies: BTreeSet<Fault>,
    /// The nodes that the current partition cuts off from a majority.
    pub(crate) cut_off: BTreeSet<NodeId>,
    pub members: Members,
    left_out: LeftOut,
    /// The nodes that stay down when all other faults end.
    stay_down: NodeSet,
    leader_rounds: LeaderRounds,
    step_triggers: Option<StepTriggers>,
    overlapping: Option<OverlappingLanes>,
    /// Absent if faults follow only the clock.
    pub(crate) pacing: Option<Pacing>,
    /// True while no drawn fault may begin.
    is_suspended: bool,
    /// The remaining faults of triggered, overlapping and added rounds.
    pending: Lane,
    /// The times at which the runtime must poll, even if no fault is due.
    wake_times_us: BTreeSet<u64>,
}

impl Nemesis {
    /// Injects these faults at these times, if they are possible then. This repeats the faults of a run, or some of
    /// them.
    pub fn from_script(faults: impl IntoIterator<Item = (u64, Fault)>) -> Self {
        let mut plan: Vec<(u64, Fault)> = faults.into_iter().collect();
        plan.sort_by_key(|(at_us, _)| *at_us);
        Self::of([Lane::scripted(plan)])
    }

    pub(super) fn of(lanes: impl IntoIterator<Item = Lane>) -> Self {
        Self {
            lanes: lanes.into_iter().collect(),
            ..Self::default()
        }
    }

    /// Returns how many rounds were meant for the leader, and in how many of these a leader was known.
    pub(crate) fn aimed(&self) -> (u64, u64) {
        (self.leader_rounds.all, self.leader_rounds.known)
    }

    /// Leaves out these faults. All others stay the same.
    #[must_use]
    pub fn without(self, left_out: LeftOut) -> Self {
        Self { left_out, ..self }
    }

    /// Lets these nodes stay down when all other faults end.
    #[must_use]
    pub fn leaving_down(self, stay_down: NodeSet) -> Self {
        Self { stay_down, ..self }
    }

    /// Keeps only a few families of a swarm, or none, for a guided run. With many, the cluster is down most of the time,
    /// and never takes the steps that would trigger faults.
    #[must_use]
    pub fn thinned(mut self, seed: u64) -> Self {
        let mut draw = Stream::THINNING.of(seed);
        draw.shuffle(&mut self.lanes);
        self.lanes
            .truncate(*draw.pick(&[0, 0, 1, 1, 2, usize::MAX]));
        self
    }

    /// Lets the steps of a guided run trigger faults.
    #[must_use]
    pub fn with_step_triggers(self, step_triggers: Option<StepTriggers>) -> Self {
        Self {
            step_triggers,
            ..self
        }
    }

    /// Adds lanes of short, overlapping faults, some of which system calls trigger. The runtime must call
    /// [`plan_ahead`](Self::plan_ahead).
    #[must_use]
    pub fn with_overlap(self, allowed: Option<AllowedFaults>, seed: u64) -> Self {
        let overlapping = allowed.map(|allowed| OverlappingLanes::new(allowed, seed, 0));
        Self {
            overlapping,
            ..self
        }
    }

    /// Makes most outages wait until the cluster has acknowledged an update.
    #[must_use]
    pub fn with_pacing(self, pacing: Option<Pacing>) -> Self {
        Self { pacing, ..self }
    }

    /// Lets clocks jump by up to this time, instead of half a second.
    #[must_use]
    pub fn with_jump_max(mut self, jump_max_us: u64) -> Self {
        for lane in &mut self.lanes {
            lane.jump_max_us = Some(jump_max_us);
        }
        self
    }

    /// Replaces all later rounds by overlapping ones. The current faults end as planned.
    pub fn begin_overlap(&mut self, allowed: AllowedFaults, seed: u64) {
        for lane in &mut self.lanes {
            lane.due_us = None;
        }
        let now_us = allowed.begin_us;
        self.overlapping = Some(OverlappingLanes::new(allowed, seed, now_us));
    }

    /// Injects the rounds of a script.
    pub(crate) fn follow_rounds(&mut self, allowed: AllowedFaults, script: &RoundScript) {
        self.overlapping = Some(OverlappingLanes::following(allowed, script));
        self.wake_at(script.begin_us);
    }

    /// Brings the recording of this run's rounds up to date.
    pub fn record_rounds(&self, recording: &mut Option<RoundScript>) {
        if let Some(lanes) = &self.overlapping {
            lanes.record_rounds(recording);
        }
    }

    /// Delays the rounds that have not begun, and the end of the faults.
    pub fn postpone(&mut self, by_us: u64) {
        for lane in &mut self.lanes {
            lane.due_us = lane.due_us.map(|it| it + by_us);
            if let Some(turns) = &mut lane.turns {
                turns.delay_us += by_us;
            }
        }
        if let Some(lanes) = &mut self.overlapping {
            lanes.postpone(by_us);
        }
    }

    /// Returns the nodes that the current partition cuts off from a majority.
    pub fn cut_off(&self) -> NodeSet {
        self.cut_off.iter().copied().collect()
    }

    pub(crate) fn end_overlap_at(&mut self, end_us: u64) {
        if let Some(lanes) = &mut self.overlapping {
            lanes.end_at(end_us);
        }
    }

    /// Makes later overlapping faults follow the timers that the programs have set.
    pub fn learn_timers(&mut self, seen_us: &[u64]) {
        if let Some(lanes) = &mut self.overlapping {
            lanes.learn_timers(seen_us);
        }
    }

    /// Returns the periods by which long faults and waits have extended the run since the last call.
    pub(crate) fn take_extensions(&mut self) -> Vec<Range<u64>> {
        self.overlapping
            .as_mut()
            .map_or_else(Vec::new, OverlappingLanes::take_extensions)
    }

    /// Returns whether the overlapping faults leave out families or nodes on purpose.
    pub(crate) fn is_narrow(&self) -> bool {
        self.overlapping.as_ref().is_some_and(|it| it.is_narrow)
    }

    /// Records that the cluster has acknowledged an update.
    pub fn note_update(&mut self) {
        if let Some(pacing) = &mut self.pacing {
            pacing.note_update();
        }
    }

    /// Records a fault that the system has taken, or the end of one.
    pub(crate) fn note_injected(&mut self, fault: &Fault) {
        if let Some(pacing) = &mut self.pacing {
            pacing.note_fault(fault);
        }
    }

    /// Lets all drawn faults wait, and a rotation too, because they could hide a failure that is about to show.
    pub fn suspend(&mut self, is_suspended: bool) {
        self.is_suspended = is_suspended;
        if let Some(lanes) = &mut self.overlapping {
            lanes.is_suspended = is_suspended;
        }
    }

    fn awaits_update(&self) -> bool {
        self.is_suspended || self.pacing.as_ref().is_some_and(Pacing::awaits_update)
    }

    /// Returns the time by which waits for updates have extended the run.
    pub(crate) fn waited_us(&self) -> u64 {
        self.pacing.as_ref().map_or(0, Pacing::extension_us)
    }

    /// Postpones the faults by the time that they have waited for an update since the last call.
    fn follow_pacing(&mut self, now_us: u64) {
        let Some(pacing) = &mut self.pacing else {
            return;
        };

        let lanes = self.lanes.iter().chain([&self.pending]);
        let has_outage = (lanes.flat_map(|it| &it.plan))
            .any(|(_, it)| it.is_end() && it.kind().outage.is_some());
        let waited_us = pacing.advance(now_us, !has_outage);
        self.postpone(waited_us);
    }

    pub(crate) fn note_outcome(&mut self, outcome: Outcome) {
        if let Some(lanes) = &mut self.overlapping {
            lanes.note_outcome(outcome);
        }
    }

    /// Schedules the next faults of the rotation, and returns it if the run has one.
    pub(crate) fn rotate(&mut self, context: &NemesisContext) -> Option<&mut Rotation> {
        let lanes = self.overlapping.as_mut()?;
        lanes.follow(self.members);
        let faults = lanes.rotate(context);
        if !faults.is_empty() {
            self.pending.plan.extend(faults);
            self.pending.plan.make_contiguous().sort_by_key(|it| it.0);
        }
        lanes.rotation.as_mut()
    }

    /// Keeps the minority of a rotation away for as long as a majority that has stalled `must_serve`.
    pub fn insist(&mut self, must_serve: impl FnOnce() -> bool) {
        if let Some(rotation) = self
            .overlapping
            .as_mut()
            .and_then(|it| it.rotation.as_mut())
        {
            rotation.insist(must_serve);
        }
    }

    /// Replaces the overlapping faults from this time on by a [look](OverlappingLanes::look) at the followers. Returns
    /// false if that is impossible.
    pub(crate) fn look(&mut self, begin_us: u64, context: &NemesisContext) -> bool {
        let lanes = self.overlapping.as_mut();
        lanes.is_some_and(|it| it.look(begin_us, context))
    }

    /// Lets new overlapping faults wait, or go on.
    pub(crate) fn hold_back(&mut self, is_held_back: bool) {
        if let Some(lanes) = &mut self.overlapping {
            lanes.is_held_back = is_held_back;
        }
    }

    /// Returns when a node resumes, if an overlapping fault has paused it or is about to.
    pub(crate) fn resume_us(&self, node: NodeId) -> Option<u64> {
        let resumes =
            |fault: &Fault| matches!(fault, Fault::Resume { nodes } if nodes.contains(&node));
        self.pending
            .plan
            .iter()
            .find(|it| resumes(&it.1))
            .map(|it| it.0)
    }

    /// Makes the runtime ask again at this time.
    pub fn wake_at(&mut self, at_us: u64) {
        self.wake_times_us.insert(at_us);
    }

    /// Returns whether overlapping faults may still begin.
    pub fn has_overlap(&self) -> bool {
        self.overlapping.is_some()
    }

    /// Draws all later overlapping faults from another seed.
    pub fn branch(&mut self, seed: u64, now_us: u64) {
        if let Some(lanes) = &mut self.overlapping {
            lanes.branch(seed, now_us);
        }
    }

    /// Schedules the overlapping rounds of the next 25 ms. Returns the new triggers that the runtime must watch for.
    pub fn plan_ahead(&mut self, context: &NemesisContext) -> Vec<CallTrigger> {
        self.rotate(context);
        let awaits_update = self.awaits_update();
        let Some(lanes) = &mut self.overlapping else {
            return Vec::new();
        };

        lanes.await_update(awaits_update);
        let triggers = lanes.triggers(context);
        for round in lanes.timed_rounds(context) {
            self.schedule(round);
        }
        triggers
    }

    /// Decides whether a step is a trigger.
    pub fn is_triggered_by(&mut self, step: StepClass, now_us: u64) -> bool {
        let triggers = self.step_triggers.as_mut();
        triggers.is_some_and(|triggers| triggers.is_due(step, now_us))
    }

    /// Schedules the round of a trigger. Returns its first fault with its time, unless it has none.
    pub fn trigger(&mut self, trigger: Trigger, context: &NemesisContext) -> Option<(u64, Fault)> {
        let rounds = match trigger {
            Trigger::Step(node) => vec![self.step_triggers.as_mut()?.plan(node, context)],
            Trigger::Call(call) => self.overlapping.as_mut()?.fire(&call, context),
        };

        // The requests that a rotation has made at the call must get to the clients in time.
        let rotation = self
            .overlapping
            .as_ref()
            .and_then(|it| it.rotation.as_ref());
        if rotation.is_some_and(|it| !it.requests.is_empty()) {
            self.wake_at(context.time_us + 1);
        }

        let first = rounds.first()?.first().cloned();
        if let Some((due_us, fault)) = &first {
            debug!(target: NEMESIS, at_us = context.time_us, due_us, "triggered: {fault}");
        }
        for round in rounds {
            self.schedule(round);
        }
        first
    }

    /// Adds faults with their times, which may overlap with those that were added before. A partition replaces the
    /// current one, so the end of that one is dropped. A fault of servers never overlaps with itself.
    pub fn schedule(&mut self, round: Vec<(u64, Fault)>) {
        let plan = &mut self.pending.plan;
        if let Some((from_us, first @ Fault::Server { .. })) = round.first()
            && plan
                .iter()
                .any(|(at_us, end)| end.ends(first) && at_us > from_us)
        {
            return;
        }
        if let Some((from_us, Fault::Partition(_))) = round.first() {
            // Overlapping lanes plan ahead, and a partition that has not begun yet still needs its end.
            let is_ahead = |(at_us, fault): &&(u64, Fault)| {
                self.overlapping.is_some()
                    && at_us > from_us
                    && matches!(fault, Fault::Partition(_))
            };
            let replaced = from_us + 1..=plan.iter().find(is_ahead).map_or(u64::MAX, |it| it.0);
            plan.retain(|(at_us, fault)| *fault != Fault::Heal || !replaced.contains(at_us));
        }
        plan.extend(round);
        plan.make_contiguous().sort_by_key(|(at_us, _)| *at_us);
    }

    /// Replaces all later faults by these. The current ones end at `calm_us`, apart from crashes.
    pub(crate) fn replace_plans(&mut self, mut faults: Vec<(u64, Fault)>, calm_us: u64) {
        let ends = self.remedies.iter().cloned();
        let ends = ends.filter(|it| !matches!(it, Fault::Restart { .. }));
        faults.extend(ends.map(|it| (calm_us, it)));
        faults.sort_by_key(|it| it.0);

        self.lanes.clear();
        self.overlapping = None;
        self.pending = Lane::scripted(faults);
    }

    /// Returns whether faults are prolonged until the other nodes have continued.
    pub(crate) fn is_patient(&self) -> bool {
        self.lanes.iter().any(|lane| lane.turns.is_some())
    }

    /// Returns the fault to inject now, or when to ask again.
    pub fn poll(&mut self, context: &NemesisContext) -> NextFault {
        self.wake_times_us.retain(|at_us| *at_us > context.time_us);
        self.follow_pacing(context.time_us);

        let mut earliest_us = self.wake_times_us.first().copied();
        let awaits_update = self.awaits_update();
        for lane in self.lanes.iter_mut().chain([&mut self.pending]) {
            (lane.members, lane.awaits_update) = (self.members, awaits_update);
            match lane.next(context, self.left_out, &mut self.leader_rounds) {
                NextFault::Inject(fault) => {
                    debug!(target: NEMESIS, at_us = context.time_us, "inject: {fault}");
                    self.remedies.remove(&fault);
                    self.remedies.extend(fault.remedy());
                    if matches!(fault, Fault::Partition(_) | Fault::Heal) {
                        self.cut_off = fault.absent(context.nodes, self.members.spares);
                    }
                    return NextFault::Inject(fault);
                }
                NextFault::Wait(until_us) => {
                    earliest_us = earliest_us.into_iter().chain(until_us).min();
                }
            }
        }

        let is_later = earliest_us.is_none_or(|at_us| at_us > context.time_us);
        assert!(is_later, "the nemesis waits for a time that has passed");
        NextFault::Wait(earliest_us)
    }

    /// Ends all faults for good, except that some nodes may [stay down](Self::leaving_down). Returns what has to be
    /// injected for that, in order.
    pub fn end_all(&mut self, context: &NemesisContext) -> Vec<Fault> {
        self.lanes.clear();
        self.step_triggers = None;
        self.overlapping = None;
        self.pending = Lane::default();
        self.wake_times_us.clear();

        // A node that has lost its disk recovers only with the help of the others.
        let stay_down = if context.recovering.is_empty() {
            self.stay_down
        } else {
            NodeSet::EMPTY
        };
        self.stay_down = stay_down;
        let (down, up): (BTreeSet<_>, BTreeSet<_>) =
            NodeId::all(context.nodes).partition(|node| stay_down.contains(*node));

        let remedies = std::mem::take(&mut self.remedies).into_iter();
        let remedies = remedies.chain([
            Fault::Resume {
                nodes: context.paused.clone(),
            },
            Fault::Restart { nodes: up },
            Fault::Kill {
                nodes: down,
                loss: DiskLoss::Nothing,
            },
        ]);
        remedies
            .filter_map(|fault| fault.possible(context))
            .inspect(
                |fault| debug!(target: NEMESIS, at_us = context.time_us, "end of faults: {fault}"),
            )
            .collect()
    }
}
