//! A lane that turns [cases](Case) into faults, one after another.
//!
//! For example, the leader n1 is cut off from 1.0 s to 2.4 s. The next case is a power failure of the node that has
//! returned, during its recovery. So at 2.4 s the lane arms a trigger for a rare call of n1, which fires as n1 truncates its
//! log. Without such a call, the power would have failed a second later.

use tracing::debug;
use tribunal_core::draw::Draw;
use tribunal_histories::NodeId;

use super::allowed::AllowedFaults;
use super::calls::{CallFilter, CallTrigger, Sites, SystemCall};
use super::cases::{Case, Cases, Length, Role, Start};
use super::fault_types::{Action, FaultType, Kind};
use super::lengths::Lengths;
use super::outage_limit::OutageLimit;
use super::rounds::Round;
use super::victim::QUICK_RESTART_US;
use crate::plan::ablation::Technique;
use crate::plan::nemesis::FamilyKind;
use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::family::{Plan, delayed};
use crate::plan::nemesis::fault::DiskLoss;
use crate::plan::nemesis::pace::{SHORTEST_US, log_uniform};
use crate::util::log::NEMESIS;

/// The lead time with which a timed round is planned. The nemesis is asked at least this often.
pub(super) const AHEAD_US: u64 = 25_000;

/// The number of successful operations that count as progress.
const PROGRESS: u64 = 10;

/// The times for which a thread may be held before its node is hit. The node's other threads continue meanwhile.
const LEADS_US: [u64; 5] = [1_000, 1_000, 2_000, 8_000, 32_000];

/// The delays of other faults. A partition drops the messages that were just sent, unless it comes a little later.
const DELAYS_US: [u64; 4] = [0, 0, 0, 1_000];

/// The time by which a hold outlasts the fault that it waits for, so that it still does in a shrunk run.
const SLACK_US: u64 = 2_000;

/// The share of triggers that fire after their call instead of before it.
const AFTER_CALL_PPM: u32 = 250_000;

/// The share of power failures that wait for a write that can be torn.
const TEAR_PPM: u32 = 300_000;

/// The state that the lanes of a run share.
#[derive(Clone, Debug)]
pub(super) struct Shared {
    pub(super) allowed: AllowedFaults,
    pub(super) lengths: Lengths,
    pub(super) limit: OutageLimit,
    /// The kinds of power failures in this run.
    pub(super) losses: Vec<DiskLoss>,
    /// The target of all faults, if the run has only one.
    pub(super) only: Option<NodeId>,
    /// A type for each family that must still occur.
    pub(super) missing: Vec<FaultType>,
    /// True while the cluster has nothing at stake.
    pub(super) awaits_update: bool,
    pub(super) rng: Draw,
}

impl Shared {
    /// Draws how long a fault lasts. The user's own faults keep the durations of the subject file.
    fn duration_us(&mut self, fault: &FaultType, length: Length, begin_us: u64) -> u64 {
        if fault.family.is_user_defined() {
            let (shortest, longest) = self.allowed.own_fault_us;
            return self.rng.between(shortest, longest).max(SHORTEST_US);
        }
        self.lengths
            .draw(length, begin_us, &mut self.allowed, &mut self.rng)
    }

    /// Prepares the round of a fault.
    pub(super) fn round<'a>(
        &'a mut self,
        fault: &FaultType,
        node: NodeId,
        length: Length,
        context: &'a NemesisContext,
    ) -> Round<'a> {
        Round {
            duration_us: self.duration_us(fault, length, context.time_us),
            allowed: &self.allowed,
            context,
            node,
            scale_us: self.lengths.scale_us,
            losses: &self.losses,
            rng: &mut self.rng,
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct CaseLane {
    cases: Cases,
    case: Case,
    /// When the case begins or is armed. Once it is armed, when the lane stops waiting for its call.
    due_us: u64,
    armed: Option<Armed>,
    /// The target of a crash whose time has come, and which now waits for the next calls of that node.
    aim: Option<NodeId>,
    /// The targets of the last fault and of the one before it.
    last: Option<NodeId>,
    earlier: Option<NodeId>,
    last_end_us: u64,
    /// The operations that have succeeded since then.
    successes: u64,
}

#[derive(Clone, Copy, Debug)]
struct Armed {
    filter: CallFilter,
    /// The delay of the fault after the call.
    lead_us: u64,
}

impl CaseLane {
    /// Returns a lane that begins at this time, unless it has no cases.
    pub(super) fn new(mut cases: Cases, begin_us: u64, run: &mut Shared) -> Option<Self> {
        let scale_us = run.lengths.scale_us;
        let case = cases.next()?;
        let delay_us = match case.start {
            // At the beginning of a run, every call is new.
            start if start.needs_call() => scale_us.saturating_sub(begin_us),
            _ => run
                .rng
                .below(scale_us.min(run.allowed.end_us.saturating_sub(begin_us) / 2)),
        };

        // Regression files of async services name seeds, whose runs depend on this draw.
        log_uniform(&mut run.rng, scale_us / 16, scale_us / 2);

        Some(Self {
            cases,
            case,
            due_us: begin_us + delay_us,
            armed: None,
            aim: None,
            last: None,
            earlier: None,
            last_end_us: begin_us,
            successes: 0,
        })
    }

    pub(super) fn postpone(&mut self, by_us: u64) {
        self.due_us += by_us;
    }

    pub(super) fn note_success(&mut self, now_us: u64) {
        self.successes += u64::from(now_us >= self.last_end_us);
    }

    /// Draws the current trigger and all later cases anew.
    pub(super) fn branch(&mut self, rng: Draw, now_us: u64) {
        self.cases.reseed(rng);
        if self.armed.take().is_some() {
            self.due_us = now_us;
        }
    }

    fn awaits_call(&self, run: &Shared) -> bool {
        match self.case.start {
            Start::Failover | Start::Recovery => {
                run.allowed.has_aimed && self.last.is_some() && self.armed.is_none()
            }
            Start::Progress => self.aim.is_some() && self.armed.is_none(),
            start => start.needs_call(),
        }
    }

    /// Plans the case if its time comes soon. Times are since the start of the run.
    pub(super) fn timed_rounds(&mut self, run: &mut Shared, context: &NemesisContext) -> Vec<Plan> {
        let now_us = context.time_us;
        let begin_us = self.due_us.max(now_us + 1);
        if context.up.len() < context.nodes {
            self.successes = 0;
        }

        let patience_us = 3 * run.lengths.scale_us + run.allowed.recovery_us;
        let awaits_progress = self.case.start == Start::Progress
            && self.aim.is_none()
            && self.successes < PROGRESS
            && now_us < self.due_us + patience_us;
        if awaits_progress
            || run.awaits_update && self.case.needs_stake()
            || self.awaits_call(run)
            || begin_us > now_us + AHEAD_US
            || begin_us >= run.allowed.end_us
        {
            return Vec::new();
        }

        let node = self
            .aim
            .unwrap_or_else(|| self.target(self.case.role, None, run, context));
        // A crash by the clock would hardly ever meet a write.
        let can_aim = run.allowed.has_aimed
            && self.case.start == Start::Progress
            && self.case.fault.kind == Kind::Crash;
        if can_aim && self.aim.replace(node).is_none() {
            return Vec::new();
        }

        self.armed = None;
        self.inject(node, begin_us, false, run, context)
    }

    /// Returns the trigger of the case, if it is time to arm one.
    pub(super) fn trigger(
        &mut self,
        lane: usize,
        run: &mut Shared,
        context: &NemesisContext,
    ) -> Option<CallTrigger> {
        let now_us = context.time_us;
        if self.due_us > now_us || now_us >= run.allowed.end_us {
            return None;
        }
        if self.case.start.needs_call() && self.armed.take().is_some() {
            self.case = self.cases.next()?;
        }
        if !self.awaits_call(run) || run.awaits_update && self.case.needs_stake() {
            return None;
        }

        let Case {
            fault,
            start,
            role,
            length,
            ..
        } = self.case;
        let (filter, timeout_us) = self.filter(run, now_us);
        let lead_us = match start {
            _ if fault.stops_caller() => *run.rng.pick(&LEADS_US),
            Start::CallSite | Start::Lock => 0,
            _ => *run.rng.pick(&DELAYS_US),
        };
        self.armed = Some(Armed { filter, lead_us });
        self.due_us = now_us + timeout_us;

        let (thread_us, connection_us) = match fault.kind {
            Kind::HeldThread => (run.duration_us(&fault, length, now_us), 0),
            Kind::HeldConnection => (0, run.duration_us(&fault, length, now_us)),
            _ if fault.stops_caller() => (lead_us + SLACK_US, 0),
            _ => (0, 0),
        };
        Some(CallTrigger {
            lane,
            filter,
            spares: None,
            only: run.only.or(self.aim).or(match (role, start) {
                (Role::Returned, _) => self.returned(),
                (Role::Leader, Start::Lock) => context.leaders.first().copied(),
                _ => None,
            }),
            is_after: connection_us == 0
                && start != Start::CallSite
                && run.rng.chance(AFTER_CALL_PPM),
            thread_us,
            connection_us,
        })
    }

    /// Returns the calls that trigger the case, and how long to wait for one.
    fn filter(&self, run: &mut Shared, now_us: u64) -> (CallFilter, u64) {
        let sites = self.sites(run);
        let (scale_us, rng) = (run.lengths.scale_us, &mut run.rng);
        let reaction = CallFilter::Nth {
            sites,
            silence_us: scale_us / 2,
            ordinal: self.case.ordinal,
        };

        let filter = match self.case.start {
            Start::Progress => {
                let next_calls = CallFilter::Nth {
                    sites,
                    silence_us: 0,
                    ordinal: self.case.ordinal / 2,
                };
                return (next_calls, scale_us / 2);
            }
            Start::Failover => return (reaction, self.last_end_us.saturating_sub(now_us)),
            Start::Recovery => return (reaction, scale_us / 2 + run.allowed.recovery_us),
            Start::CallSite => CallFilter::Any {
                sites: Sites::OTHER | Sites::IO,
                mean_us: run.lengths.hold_every_us,
            },
            Start::Lock => CallFilter::Any {
                sites: Sites::LOCK,
                mean_us: scale_us,
            },
            Start::RareCall => CallFilter::Rare {
                sites,
                silence_us: log_uniform(rng, scale_us / 2, 4 * scale_us),
                odds: 1 << rng.below(4),
            },
            _ => CallFilter::Any {
                sites,
                mean_us: scale_us / 4,
            },
        };
        (filter, 2 * scale_us)
    }

    /// Draws the kinds of calls at which the fault can make a difference.
    fn sites(&self, run: &mut Shared) -> Sites {
        let Case { fault, start, .. } = self.case;
        let loses_power = matches!(fault.action, Action::PowerFailure(_));
        let can_tear =
            loses_power && start.needs_call() && run.allowed.losses().contains(&DiskLoss::Torn);
        let choices: &[Sites] = match fault.kind {
            Kind::Partition | Kind::HeldConnection => &[Sites::PEER, Sites::PEER, Sites::MESSAGES],
            Kind::DiskError => &[Sites::DISK],
            Kind::Crash if can_tear && run.rng.chance(TEAR_PPM) => &[Sites::TEAR],
            Kind::Crash if loses_power && !start.needs_call() => &[Sites::DISK],
            Kind::Crash if loses_power || !start.needs_call() => {
                &[Sites::DISK, Sites::DISK, Sites::DISK, Sites::MESSAGES]
            }
            _ => &[
                Sites::DISK,
                Sites::DISK,
                Sites::PEER,
                Sites::CLIENT,
                Sites::IO,
            ],
        };

        match *run.rng.pick(choices) {
            Sites::PEER if run.allowed.nodes == 1 => Sites::DISK | Sites::CLIENT,
            sites => sites,
        }
    }

    /// Plans the case whose trigger has fired.
    pub(super) fn fire(
        &mut self,
        call: &SystemCall,
        run: &mut Shared,
        context: &NemesisContext,
    ) -> Vec<Plan> {
        let Some(Armed { filter, lead_us }) = self.armed.take() else {
            return Vec::new();
        };

        let role = if self.case.fault.stops_caller() {
            Role::Caller
        } else {
            self.case.role
        };
        let node = self.target(role, Some(call), run, context);
        let tears = matches!(filter, CallFilter::Rare { sites, .. } | CallFilter::Any { sites, .. } if sites == Sites::TEAR);
        self.inject(node, context.time_us + lead_us, tears, run, context)
    }

    fn returned(&self) -> Option<NodeId> {
        match self.case.start {
            Start::Overlap | Start::Failover => self.earlier,
            _ => self.last,
        }
    }

    /// Returns the node with a role. If there is none, picks a follower that the last fault has not hit.
    fn target(
        &self,
        role: Role,
        call: Option<&SystemCall>,
        run: &mut Shared,
        context: &NemesisContext,
    ) -> NodeId {
        // A node that is cut off may still believe that it leads.
        let is_away =
            |node: &NodeId| Some(*node) == self.last && context.time_us < self.last_end_us;
        let known = match role {
            Role::Leader => context.leaders.iter().copied().find(|it| !is_away(it)),
            Role::Follower => None,
            Role::Returned => self.returned(),
            Role::Caller => call.map(|it| it.node),
            Role::Peer => call.and_then(|it| it.peer),
        };

        run.only.or(known).unwrap_or_else(|| {
            let mut nodes = Vec::from_iter(NodeId::all(context.nodes));
            run.rng.shuffle(&mut nodes);
            nodes.sort_by_key(|it| {
                (
                    run.allowed.members.spares.contains(*it),
                    context.leaders.contains(it),
                    Some(*it) == self.last,
                )
            });
            nodes[0]
        })
    }

    /// Plans the case at a node with the faults that accompany it, and moves on to the next case.
    fn inject(
        &mut self,
        mut node: NodeId,
        begin_us: u64,
        tears: bool,
        run: &mut Shared,
        context: &NemesisContext,
    ) -> Vec<Plan> {
        let Case {
            mix,
            fault,
            start,
            role,
            length,
            ..
        } = self.case;
        let can_cut = run.only.is_none()
            && run.allowed.has(FamilyKind::Partition)
            && run.allowed.uses(Technique::BareMajority);
        let mut round = run.round(&fault, node, length, context);
        if tears {
            round.losses = &[DiskLoss::Torn];
        }

        let mut rounds = Vec::new();
        if can_cut
            && fault.kind == Kind::Crash
            && round.rng.chance(mix.bare_majority_ppm)
            && let Some((cut, outside)) = round.bare_majority(self.last)
        {
            round.duration_us = QUICK_RESTART_US;
            rounds.push(cut);
            node = outside;
        }
        rounds.insert(0, round.plan(&fault));
        let duration_us = rounds.iter().flatten().map(|it| it.0).max().unwrap_or(0);

        rounds.extend(round.clock_jump(&rounds[rounds.len() - 1]));

        let rounds = Vec::from_iter(rounds.into_iter().map(|it| delayed(it, begin_us)));
        if !run.limit.admit(&rounds, &run.allowed) {
            self.advance(begin_us, 2 * AHEAD_US, run);
            return Vec::new();
        }

        if let Some((_, first)) = rounds[0].first() {
            debug!(target: NEMESIS, at_us = begin_us, duration_us, ?start, ?role, ?length, "plan: {first}");
            if !start.needs_call() && first.clone().possible(context).is_some() {
                run.missing.retain(|it| it.family.name != fault.family.name);
            }
        }

        self.earlier = self.last.replace(node);
        self.advance(begin_us, duration_us, run);
        rounds
    }

    /// Chooses the case after a fault, and its time.
    fn advance(&mut self, begin_us: u64, duration_us: u64, run: &mut Shared) {
        let (scale_us, end_us) = (run.lengths.scale_us, begin_us + duration_us);
        self.case = self.cases.next().unwrap_or(self.case);
        self.aim = None;
        self.last_end_us = end_us;
        self.successes = 0;

        let rest_us = scale_us * self.case.mix.rest_percent / 100;
        self.due_us = match self.case.start {
            Start::Failover if run.allowed.has_aimed => begin_us,
            Start::Recovery if run.allowed.has_aimed => end_us,
            Start::Overlap | Start::Failover => begin_us + run.rng.below(duration_us),
            Start::Recovery => end_us + log_uniform(&mut run.rng, SHORTEST_US, scale_us),
            // A partition replaces the last one just before that would heal.
            Start::Handover if self.case.fault.kind == Kind::Partition => end_us.saturating_sub(1),
            Start::Progress | Start::Handover => end_us,
            Start::Calm => end_us + log_uniform(&mut run.rng, scale_us / 2, 4 * scale_us),
            Start::Timer => {
                end_us
                    + run
                        .lengths
                        .draw(Length::LongTimer, end_us, &mut run.allowed, &mut run.rng)
            }
            Start::RareCall | Start::AnyCall => {
                begin_us + log_uniform(&mut run.rng, rest_us / 8, rest_us)
            }
            Start::CallSite | Start::Lock => begin_us,
        };
    }
}
