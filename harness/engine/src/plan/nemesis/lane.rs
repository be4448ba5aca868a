//! A lane of the scheduler: timed rounds of faults, with pauses between them.

use std::collections::VecDeque;

use tracing::debug;
use tribunal_core::draw::{Domain, Draw};

use super::family::delayed;
use super::patience::{Choice, TICK_US, Turns};
use super::scheduled::{ScheduledRound, Target, exactly};
use super::{Fault, LeftOut, Members, NemesisContext, Pace, Plan, RoundContext, Variant};
use crate::util::log::NEMESIS;

/// The limit on new draws of a scheduled round that hits no node. Some never hit one, such as `kill:minority` on one node.
const REDRAWS_MAX: u64 = 16;

/// The next action of a nemesis.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextFault {
    /// Inject this fault now, and ask again.
    Inject(Fault),
    /// Nothing at the moment. Ask again at this time in microseconds, if there is one.
    Wait(Option<u64>),
}

/// The number of rounds that were meant for the leader, and of those in which a leader was known.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LeaderRounds {
    pub(super) all: u64,
    pub(super) known: u64,
}

/// The rounds of one family, or a script.
#[derive(Clone, Debug, Default)]
pub(super) struct Lane {
    /// The remaining faults of the current round, with their times in microseconds since the start of the run.
    pub(super) plan: VecDeque<(u64, Fault)>,
    /// When the next round begins; `None` if there is none.
    pub(super) due_us: Option<u64>,
    /// The number of the next round, from 1.
    number: u64,
    variants: Vec<&'static Variant>,
    pace: Pace,
    seed: u64,
    key: u64,
    /// The families that take turns, if the run is in real time.
    pub(super) turns: Option<Turns>,
    /// The only round, if it was scheduled in advance.
    scheduled: Option<ScheduledRound>,
    /// The duration of the current round.
    duration_us: u64,
    pub(super) jump_max_us: Option<u64>,
    pub(super) members: Members,
    /// True while the cluster has nothing at stake.
    pub(super) awaits_update: bool,
}

impl Lane {
    /// Runs rounds of these variants. Each lane has its own key for random numbers.
    pub(super) fn of(seed: u64, key: u64, pace: Pace, variants: Vec<&'static Variant>) -> Self {
        let mut lane = Self {
            variants,
            pace,
            seed,
            key,
            ..Self::default()
        };
        lane.due_us = Some(lane.next_calm_us());
        lane
    }

    /// Injects these faults, which are sorted by time.
    pub(super) fn scripted(plan: Plan) -> Self {
        Self {
            plan: plan.into(),
            ..Self::default()
        }
    }

    /// Runs rounds in real time, in which families take turns.
    pub(super) fn patient(seed: u64, turns: Turns) -> Self {
        let default = Self::of(seed, 0, turns.pace(), Vec::new());
        Self {
            turns: Some(turns),
            ..default
        }
    }

    /// Returns a lane that has only this round.
    pub(super) fn scheduled(seed: u64, key: u64, round: ScheduledRound) -> Self {
        Self {
            due_us: Some(round.at.as_micros() as u64),
            scheduled: Some(round),
            seed,
            key,
            ..Self::default()
        }
    }

    /// Returns the fault to inject now, or when to ask again.
    pub(super) fn next(
        &mut self,
        context: &NemesisContext,
        left_out: LeftOut,
        leader_rounds: &mut LeaderRounds,
    ) -> NextFault {
        let now_us = context.time_us;

        loop {
            while let Some((planned_us, fault)) = self.plan.pop_front() {
                let at_us = self.turns.as_ref().map_or(planned_us, |turns| {
                    turns.moment_us(planned_us, self.duration_us, &fault, &context.progress)
                });
                // In real time, the end of a fault may be postponed until it has shown something.
                if at_us > now_us {
                    self.plan.push_front((planned_us, fault));
                    return NextFault::Wait(Some(self.ask_at_us(at_us, now_us)));
                }
                if at_us > planned_us {
                    self.postpone(now_us - planned_us);
                }
                // The node may have crashed by itself since the round was planned. The rest of the fault is injected,
                // if there is any.
                if let Some(fault) = fault.possible(context)
                    && !left_out.has(fault.name())
                {
                    return NextFault::Inject(fault);
                }
            }

            let Some(due_us) = self.due_us.filter(|due_us| *due_us <= now_us) else {
                return NextFault::Wait(self.due_us);
            };
            if let Some(turns) = &self.turns {
                let is_ready = context.progress.is_recovered && !self.awaits_update;
                if !is_ready && now_us < due_us + turns.longest_wait_us() {
                    return NextFault::Wait(Some(now_us + TICK_US));
                }
                if turns.is_late(self.number, now_us) {
                    self.due_us = None;
                    return NextFault::Wait(None);
                }
            }
            self.begin(context, leader_rounds);
        }
    }

    /// Returns when to ask again, if the next fault is planned for `at_us`. A patient nemesis is asked often, because
    /// its faults may end sooner.
    fn ask_at_us(&self, at_us: u64, now_us: u64) -> u64 {
        match self.turns {
            Some(_) => at_us.min(now_us + TICK_US),
            None => at_us,
        }
    }

    /// Delays all remaining faults.
    fn postpone(&mut self, by_us: u64) {
        if let Some(turns) = &mut self.turns {
            turns.prolonged(by_us);
        }
        let times = self.plan.iter_mut().map(|(at_us, _)| at_us);
        times
            .chain(&mut self.due_us)
            .for_each(|at_us| *at_us += by_us);
    }

    /// Plans a round that begins now.
    fn begin(&mut self, context: &NemesisContext, leader_rounds: &mut LeaderRounds) {
        assert!(self.plan.is_empty(), "two rounds of one lane overlap");
        let mut draw = Draw::keyed(self.seed, Domain::Nemesis, self.key, self.number);

        let scheduled = self.scheduled.take();
        let choice = match (&scheduled, &self.turns) {
            (Some(round), _) => round.choose(&mut draw, context),
            (None, Some(turns)) => turns.choose(self.number, &mut draw, context),
            (None, None) => {
                let (shortest, longest) = self.pace.fault_us;
                let duration_us = draw.between(shortest, longest).max(1);
                let variant = *draw.pick(&self.variants);
                Choice {
                    duration_us,
                    variant,
                    context: context.clone(),
                }
            }
        };
        let Choice {
            variant,
            duration_us,
            context: seen,
        } = choice;

        let is_for_leaders = match &scheduled {
            Some(round) => round.is_for_leaders(),
            None => variant.is_for_leaders(),
        };

        // The report says in how many of these rounds the leader was known.
        if is_for_leaders {
            leader_rounds.all += 1;
            leader_rounds.known += u64::from(!context.leaders.is_empty());
        }

        let mut plan = variant.plan(&mut RoundContext {
            context: &seen,
            draw,
            duration_us,
            jump_max_us: self.jump_max_us,
            members: self.members,
            is_aimed: scheduled
                .as_ref()
                .is_some_and(|it| it.target != Target::Drawn),
        });
        if let Some(round) = &scheduled
            && self.number < REDRAWS_MAX
            && round.has_drawn_nobody(&mut plan)
        {
            (self.scheduled, self.number) = (scheduled, self.number + 1);
            return self.begin(context, leader_rounds);
        }
        if let Some(round) = &scheduled
            && !round.family.changes_members()
        {
            round.aim(&mut plan, &seen.leaders);
            exactly(&mut plan, duration_us);
        }

        let now_us = context.time_us;
        if let Some((_, fault)) = plan.first() {
            debug!(target: NEMESIS, at_us = now_us, duration_us, variant = variant.name, "plan: {fault}");
        }
        self.plan = delayed(plan, now_us).into();
        self.duration_us = duration_us;

        // The pause begins at the end of the last fault, not at the beginning of the round.
        let end_us = self.plan.back().map_or(now_us, |(at_us, _)| *at_us);
        self.due_us = match scheduled {
            Some(_) => None,
            None => Some(end_us + self.next_calm_us()),
        };
    }

    /// Moves on to the next round, and draws the pause before it. That is at least 1 µs, so that time passes.
    fn next_calm_us(&mut self) -> u64 {
        self.number += 1;
        let mut draw = Draw::keyed(self.seed, Domain::Nemesis, self.key, self.number).fork(0);
        let (shortest, longest) = self.pace.calm_us;
        draw.between(shortest, longest).max(1)
    }
}
