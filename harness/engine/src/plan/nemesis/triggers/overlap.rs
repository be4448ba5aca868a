//! Overlapping faults. They run in independent lanes, which the [profile](super::profiles) of a seed lists.
//!
//! For example, a seed has the profile `chains`, and may get a time scale of 400 ms and two lanes:
//!
//! | lane | faults |
//! |---|---|
//! | outages | the leader cannot send for 0.7 s; as that ends, its successor loses power; … |
//! | slow work | a thread is held before a rare `rename`; … |
//!
//! A [warm run](crate::run::warm) has measured its time scale, and other seeds guess one.

use std::ops::Range;

use tracing::debug;
use tribunal_core::draw::Draw;
use tribunal_histories::{Kind, NodeId, NodeSet};

use super::allowed::{AllowedFamily, AllowedFaults, Topology};
use super::calls::{CallTrigger, Sites, SystemCall};
use super::case_lane::{AHEAD_US, CaseLane, Shared};
use super::cases::{Cases, Length, Mix};
use super::fault_types::FaultType;
use super::lengths::Lengths;
use super::outage_limit::OutageLimit;
use super::profiles::{
    AT_TIMES, FaultProfile, HELD_AT_LOCKS, NO_UPGRADE_PPM, OPERATIONS, ROTATION, SMALL_JUMPS_PPM,
};
use super::rotation::{Rotation, RotationRound, RoundScript};
use crate::plan::ablation::Technique;
use crate::plan::choices::{SeedChoices, is_narrow_mix, is_narrow_rotation};
use crate::plan::nemesis::FamilyKind;
use crate::plan::nemesis::context::{NemesisContext, Outcome};
use crate::plan::nemesis::family::{Plan, PlanRound, delayed};
use crate::plan::nemesis::fault::{Fault, PacketRates};
use crate::plan::nemesis::members::Members;
use crate::plan::nemesis::pace::{SHORTEST_US, log_uniform};
use crate::plan::nemesis::shape::Shape;
use crate::plan::stream::Stream;
use crate::util::log::NEMESIS;

/// The number of minorities that a look takes away. Every follower is then part of a bare majority at least once.
const LOOKS: usize = 2;

#[derive(Clone, Debug)]
pub(crate) struct OverlappingLanes {
    seed: u64,
    profile: &'static FaultProfile,
    run: Shared,
    lanes: Vec<CaseLane>,
    pub(crate) rotation: Option<Rotation>,
    /// True if the run leaves out families or nodes on purpose.
    pub(crate) is_narrow: bool,
    /// The remaining rounds of a rolling upgrade.
    upgrades: Vec<Plan>,
    slow_network: Option<SlowNetwork>,
    /// The length of the last quarter of the run, without extensions.
    quarter_us: u64,
    /// False until the lanes are used. A warm-up or a script discards those of its seed.
    has_begun: bool,
    pub(crate) is_held_back: bool,
    pub(crate) is_suspended: bool,
    /// When a race is given up for other lanes, because no node has shown a second thread.
    gives_up_us: Option<u64>,
}

/// A network that is slow for the whole run, so that messages cross and are repeated.
#[derive(Clone, Copy, Debug)]
struct SlowNetwork {
    delay_us_max: u64,
    due_us: u64,
}

impl OverlappingLanes {
    /// Returns the lanes of a seed, which begin now.
    pub(crate) fn new(mut allowed: AllowedFaults, seed: u64, now_us: u64) -> Self {
        let mut rng = Stream::OVERLAP_LANES.of(seed);
        let profile = allowed.profile(seed);
        let scale_us = match allowed.time_scale_us {
            None => allowed.guess_time_scale_us(&mut rng),
            Some(measured_us) => measured_us >> u32::from(rng.chance(profile.half_scale_ppm)),
        };
        let scale_us = scale_us.max(SHORTEST_US);

        // After a jump of hours, a hang proves nothing. So most runs of a search have smaller ones.
        if allowed.time_scale_us.is_some() && rng.chance(SMALL_JUMPS_PPM) {
            allowed.jump_max_us = allowed.jump_max_us.min(16 * scale_us);
        }

        let has_one_target =
            allowed.topology == Topology::Services && rng.chance(profile.one_service_ppm);
        let turn = allowed.turn(seed);
        let has_few_families = narrow(&mut allowed, profile.name, seed, &mut rng);

        let mut lanes = Self {
            seed,
            profile,
            lanes: Vec::new(),
            rotation: profile
                .rotates
                .then(|| Rotation::new(profile.name == Technique::Simple)),
            is_narrow: has_one_target || has_few_families,
            upgrades: Vec::new(),
            slow_network: None,
            quarter_us: allowed.end_us.saturating_sub(allowed.begin_us) / 4,
            has_begun: false,
            is_held_back: false,
            is_suspended: false,
            gives_up_us: (profile.name == Technique::Race)
                .then_some(now_us.max(scale_us) + scale_us),
            run: Shared {
                lengths: Lengths::new(&allowed, scale_us, seed, &mut rng),
                limit: OutageLimit::default(),
                losses: rng.subset(allowed.losses()),
                only: has_one_target.then(|| NodeId::from_index(turn % allowed.nodes)),
                missing: Vec::new(),
                awaits_update: false,
                rng: Stream::OVERLAP_ROUNDS.of(seed),
                allowed,
            },
        };
        lanes.draw_lanes(now_us, &mut rng);
        lanes
    }

    /// Returns lanes that have only the faults of a script.
    pub(crate) fn following(mut allowed: AllowedFaults, script: &RoundScript) -> Self {
        (allowed.time_scale_us, allowed.recovery_us) = (Some(script.scale_us), script.recovery_us);
        allowed.needs_all = false;
        let mut lanes = Self {
            profile: &ROTATION,
            lanes: Vec::new(),
            rotation: Some(Rotation::following(script.clone())),
            upgrades: Vec::new(),
            slow_network: script.delay_us_max.map(|delay_us_max| SlowNetwork {
                delay_us_max,
                due_us: script.begin_us,
            }),
            gives_up_us: None,
            ..Self::new(allowed.clone(), script.seed, 0)
        };
        (lanes.run.allowed, lanes.run.lengths.scale_us) = (allowed, script.scale_us);

        let types = lanes.run.allowed.fault_types();
        for (mixes, _) in ROTATION.lanes.iter().filter(|_| script.has_holds) {
            lanes.add_lane(mixes, &types, script.begin_us);
        }
        if script.has_holds && lanes.run.allowed.has_locks {
            lanes.add_lane(&[HELD_AT_LOCKS], &types, script.begin_us);
        }
        let is_wanted = |name: &str| script.families.iter().any(|it| it == name);
        lanes
            .run
            .allowed
            .families
            .retain(|it| is_wanted(it.0.base_name()));
        lanes.run.losses = lanes.run.allowed.losses();
        lanes
    }

    /// Adds the new rounds to a recording. A run with another profile has none, but is recorded if it could rotate.
    pub(crate) fn record_rounds(&self, recording: &mut Option<RoundScript>) {
        let allowed = &self.run.allowed;
        let may_rotate = || {
            allowed.topology == Topology::Replicas
                && allowed.uses(Technique::Rotation)
                && allowed.can_rotate()
        };
        if recording.is_none() && !may_rotate() {
            return;
        }

        let script = recording.get_or_insert_default();
        (script.scale_us, script.recovery_us) = (self.run.lengths.scale_us, allowed.recovery_us);
        script.delay_us_max = self.slow_network.map(|it| it.delay_us_max);
        for (at_us, round) in self
            .rotation
            .iter()
            .flat_map(|it| &it.rounds)
            .skip(script.rounds.len())
        {
            script.times_us.push(*at_us);
            script.rounds.push(round.clone());
        }
    }

    fn draw_lanes(&mut self, now_us: u64, rng: &mut Draw) {
        let (allowed, scale_us) = (self.run.allowed.clone(), self.run.lengths.scale_us);
        let mut types = allowed.fault_types();
        if self.run.only.is_some() {
            types.retain(|it| !matches!(it.shape(), Some(Shape::Several | Shape::All)));
        }

        if allowed.uses(Technique::Overlap) {
            for family in &allowed.families {
                self.plan_upgrade(family, now_us);
            }
            if allowed.nodes > 1
                && allowed.has(FamilyKind::Packet)
                && rng.chance(self.profile.slow_network_ppm)
            {
                types.retain(|it| !(it.family.kind == FamilyKind::Packet && it.family.is_whole()));
                self.slow_network = Some(SlowNetwork {
                    delay_us_max: log_uniform(rng, scale_us / 16, scale_us / 2),
                    due_us: now_us.max(scale_us),
                });
            }
            if allowed.needs_all {
                self.run.missing.clone_from(&types);
                self.run.missing.dedup_by_key(|it| it.family.name);
            }
        }

        for (mixes, chance_ppm) in self.profile.lanes {
            if rng.chance(*chance_ppm) {
                self.add_lane(mixes, &types, now_us);
            }
        }
        let needs_lane = self.rotation.is_none() && (allowed.needs_all || self.lanes.is_empty());
        if needs_lane || rng.chance(self.profile.operator_ppm) {
            self.add_lane(&[OPERATIONS], &types, now_us);
        }
        if self.profile.ends_mixed {
            self.add_lane(&[AT_TIMES], &types, allowed.end_us - self.quarter_us);
        }

        let is_race = self.profile.name == Technique::Race;
        let holds_locks = is_race || SeedChoices::of(self.seed).holds_locks;
        if holds_locks && allowed.has_locks {
            self.add_lane(&[HELD_AT_LOCKS], &types, now_us);
        }
    }

    /// Adds a lane, if the selection has faults for it.
    fn add_lane(&mut self, mixes: &'static [Mix], types: &[FaultType], begin_us: u64) {
        let rng = Stream::CASES.of(self.seed).fork(self.lanes.len() as u64);
        let cases = Cases::new(mixes, types.to_vec(), &self.run.allowed, rng);
        self.lanes
            .extend(CaseLane::new(cases, begin_us, &mut self.run));
    }

    /// Spreads a rolling upgrade over most runs, so that the other faults meet mixed versions.
    fn plan_upgrade(&mut self, (family, _): &AllowedFamily, now_us: u64) {
        let Some(PlanRound::Rolling(fault, nodes)) = family.variants.first().map(|it| it.plan)
        else {
            return;
        };
        if !self.run.allowed.needs_all && self.run.rng.chance(NO_UPGRADE_PPM) {
            return;
        }

        let mut nodes = nodes.to_vec();
        self.run.rng.shuffle(&mut nodes);
        let slot_us = self.run.allowed.end_us.saturating_sub(now_us) / nodes.len() as u64;
        for (slot, node) in (0..).zip(nodes) {
            let at_us = now_us + slot * slot_us + self.run.rng.below(slot_us / 2);
            let down_us = log_uniform(
                &mut self.run.rng,
                SHORTEST_US,
                self.run.lengths.scale_us.min(slot_us / 2),
            );
            let nodes = [node].into();
            self.upgrades.push(vec![
                (at_us, fault.at(nodes)),
                (at_us + down_us, Fault::ServerEnd(fault)),
            ]);
        }
    }

    pub(crate) fn follow(&mut self, members: Members) {
        self.run.allowed.members = members;
    }

    pub(crate) fn end_at(&mut self, end_us: u64) {
        self.run.allowed.end_us = end_us;
    }

    pub(crate) fn postpone(&mut self, by_us: u64) {
        self.run.allowed.end_us += by_us;
        for lane in &mut self.lanes {
            lane.postpone(by_us);
        }
        for (at_us, _) in self.upgrades.iter_mut().flatten() {
            *at_us += by_us;
        }
    }

    pub(crate) fn learn_timers(&mut self, seen_us: &[u64]) {
        self.run.allowed.timers.seen_us = seen_us.to_vec();
    }

    pub(crate) fn take_extensions(&mut self) -> Vec<Range<u64>> {
        std::mem::take(&mut self.run.lengths.extensions)
    }

    pub(crate) fn note_outcome(&mut self, outcome: Outcome) {
        if let Some(rotation) = &mut self.rotation {
            rotation.note_outcome(outcome, self.run.lengths.scale_us);
        }
        if outcome.kind == Kind::Ok {
            for lane in &mut self.lanes {
                lane.note_success(outcome.ended_us);
            }
        }
    }

    /// Moves the rotation on, and returns its next faults.
    pub(crate) fn rotate(&mut self, context: &NemesisContext) -> Plan {
        let may_move = self.may_rotate();
        let rotation = self
            .rotation
            .as_mut()
            .filter(|it| may_move && (it.has_begun() || !self.is_held_back));
        rotation.map_or_else(Plan::new, |it| it.poll(&mut self.run, context))
    }

    /// Returns whether a rotation may begin its next round. One whose outages have a limit always does.
    fn may_rotate(&self) -> bool {
        !self.is_suspended || self.run.allowed.longest_us < u64::MAX
    }

    /// Makes outages wait until there is something at stake, or lets them go on.
    pub(crate) fn await_update(&mut self, awaits_update: bool) {
        self.run.awaits_update = awaits_update;
    }

    /// Returns whether all new faults wait.
    fn are_held_back(&self) -> bool {
        self.is_held_back
            || self.is_suspended
            || self.rotation.as_ref().is_some_and(Rotation::has_stalled)
    }

    /// Ends the lanes, and then makes the cluster depend on each follower in turn, with hardly any updates. More of them
    /// would bring a new snapshot, which repairs a follower that is stuck. Returns false if no node may be taken away.
    pub(crate) fn look(&mut self, begin_us: u64, context: &NemesisContext) -> bool {
        let allowed = &self.run.allowed;
        if allowed.topology != Topology::Replicas || !allowed.can_rotate() {
            return false;
        }

        // A new leader may have another snapshot, so the present one goes last.
        let members = NodeSet::all(context.nodes).without(allowed.members.spares);
        let mut nodes = Vec::from_iter(members.iter());
        nodes.sort_by_key(|it| context.leaders.contains(it));
        let minorities = nodes.chunks(allowed.minority_of(nodes.len())).take(LOOKS);
        let rounds = minorities.map(|it| RotationRound::look(it, allowed, context));

        self.rotation = Some(Rotation::following(RoundScript {
            begin_us,
            rounds: rounds.collect(),
            ..RoundScript::default()
        }));
        self.lanes.clear();
        self.run.missing.clear();
        (self.slow_network, self.gives_up_us) = (None, None);
        self.run.allowed.end_us = begin_us + ROTATION.length * self.run.lengths.scale_us;
        true
    }

    /// Continues under another seed. A rotation goes on, and so do the lanes of half of the other branches.
    pub(crate) fn branch(&mut self, seed: u64, now_us: u64) {
        if !SeedChoices::of(seed).redraws_lanes || self.rotation.is_some() {
            self.run.rng = Stream::OVERLAP_ROUNDS.of(seed);
            for (number, lane) in (0..).zip(&mut self.lanes) {
                lane.branch(Stream::CASES.of(seed).fork(number), now_us);
            }
        } else {
            self.redraw(seed, now_us);
        }
    }

    /// Replaces the lanes. The outages of the old ones still count.
    fn redraw(&mut self, seed: u64, now_us: u64) {
        let limit = std::mem::take(&mut self.run.limit);
        *self = Self::new(self.run.allowed.clone(), seed, now_us);
        self.run.limit = limit;
    }

    /// Plans the timed rounds that begin soon, with their times since the start.
    pub(crate) fn timed_rounds(&mut self, context: &NemesisContext) -> Vec<Plan> {
        let now_us = context.time_us;
        let mut rounds = Vec::from_iter(self.slow_round(now_us));
        rounds.extend(
            self.upgrades
                .extract_if(.., |it| it[0].0 <= now_us + AHEAD_US),
        );
        if self.are_held_back() {
            return rounds;
        }

        for lane in &mut self.lanes {
            rounds.extend(lane.timed_rounds(&mut self.run, context));
        }
        rounds.extend(self.missing_round(context));
        rounds
    }

    /// In the last quarter, plans a round of a family that the user has named and that has not occurred.
    fn missing_round(&mut self, context: &NemesisContext) -> Option<Plan> {
        let left_us = self.run.allowed.end_us.checked_sub(context.time_us)?;
        if left_us > self.quarter_us {
            return None;
        }

        let running = Vec::from_iter(
            NodeId::all(context.nodes)
                .filter(|it| context.up.contains(it) && !context.paused.contains(it)),
        );
        let node = *running.get(self.run.rng.index(running.len()))?;
        let fault = *self.run.missing.last()?;
        let round = self
            .run
            .round(&fault, node, Length::ShortTimer, context)
            .plan(&fault);
        let round = delayed(round, context.time_us + 1);

        if !self
            .run
            .limit
            .admit(std::slice::from_ref(&round), &self.run.allowed)
        {
            return None;
        }
        self.run.missing.pop();
        Some(round)
    }

    /// Keeps a slow network slow, in rounds that are no longer than any other fault may be.
    fn slow_round(&mut self, now_us: u64) -> Option<Plan> {
        let SlowNetwork {
            delay_us_max,
            due_us,
        } = self.slow_network?;
        if due_us > now_us + AHEAD_US || due_us >= self.run.allowed.end_us {
            return None;
        }

        let duration_us = self.run.allowed.limited(u64::MAX, due_us);
        self.slow_network.as_mut()?.due_us += duration_us + 1;
        let rates = PacketRates {
            delay_us_max,
            ..PacketRates::default()
        };
        let round = vec![(0, Fault::Packet(rates)), (duration_us, Fault::PacketCalm)];
        Some(delayed(round, due_us))
    }

    /// Returns the triggers to arm now.
    pub(crate) fn triggers(&mut self, context: &NemesisContext) -> Vec<CallTrigger> {
        let now_us = context.time_us;
        if self.gives_up_us.is_some_and(|at_us| at_us <= now_us) {
            self.run.allowed.can_race = false;
            self.redraw(self.seed, now_us);
        }

        if !std::mem::replace(&mut self.has_begun, true) {
            debug!(target: NEMESIS, at_us = now_us, profile = ?self.profile.name, time_scale_us = self.run.lengths.scale_us, "overlapping faults");
        }

        let mut triggers = Vec::from_iter(
            self.rotation
                .iter_mut()
                .flat_map(|it| it.triggers.drain(..)),
        );
        if self.are_held_back() {
            self.gives_up_us = self
                .gives_up_us
                .and(Some(now_us + self.run.lengths.scale_us));
            return triggers;
        }

        let lanes = self.lanes.iter_mut().enumerate();
        triggers.extend(
            lanes.filter_map(|(number, lane)| lane.trigger(number, &mut self.run, context)),
        );
        triggers
    }

    /// Plans the rounds for a trigger that has fired at a node, with their times since the start.
    pub(crate) fn fire(&mut self, call: &SystemCall, context: &NemesisContext) -> Vec<Plan> {
        self.gives_up_us.take_if(|_| call.sites == Sites::OTHER);
        let may_rotate = self.may_rotate();
        match self.lanes.get_mut(call.lane) {
            Some(lane) if context.time_us < self.run.allowed.end_us => {
                lane.fire(call, &mut self.run, context)
            }
            Some(_) => Vec::new(),
            None => Vec::from_iter(
                self.rotation
                    .as_mut()
                    .filter(|_| may_rotate)
                    .map(|it| it.fire(call, &mut self.run, context)),
            ),
        }
    }
}

/// Limits the families of a warm run, if its profile has only a few. Returns whether it did.
fn narrow(allowed: &mut AllowedFaults, profile: Technique, seed: u64, rng: &mut Draw) -> bool {
    let names = match profile {
        Technique::Simple => allowed.simple_families(seed),
        Technique::Rotation if allowed.time_scale_us.is_some() => {
            let is_narrow =
                allowed.uses(Technique::Simple) && is_narrow_rotation(allowed.turn(seed));
            allowed.families_without_restarts(rng).filter(|_| is_narrow)
        }
        Technique::Mixed
            if allowed.time_scale_us.is_some() && is_narrow_mix(allowed.turn(seed)) =>
        {
            allowed.few_families(rng)
        }
        _ => return false,
    };

    // The other runs of the search have the families that this one lacks.
    allowed.needs_all = false;
    if let Some(names) = &names {
        allowed.families.retain(|it| names.contains(&it.0.name));
    }
    names.is_some()
}
