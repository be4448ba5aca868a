//! Runs rounds of faults with pauses between them, until all faults have to end.

use std::collections::{BTreeSet, VecDeque};

use tribunal_histories::{NodeId, NodeSet, SortedSet};
use tribunal_protocols::draw::{Domain, Draw};

use super::families::PRIMARIES;
use super::patience::{Choice, TICK_US, Turns};
use super::scheduled::{ScheduledRound, exactly};
use super::{DiskLoss, Fault, LeftOut, NemesisContext, Pace, RoundContext, Strikes, Variant};
use crate::guide::Situation;

/// What a nemesis answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NextFault {
    /// Inject this fault now, and ask again.
    Inject(Fault),
    /// Nothing at the moment. Ask again at this time in microseconds, if there is one.
    Wait(Option<u64>),
}

/// Decides which faults happen. It is a pure value: a clone behaves identically.
#[derive(Clone, Debug, Default)]
pub struct Nemesis {
    pub(super) lanes: Vec<Lane>,
    /// What ends the current faults.
    remedies: SortedSet<Fault>,
    left_out: LeftOut,
    /// The nodes that stay down when all other faults end.
    stay_down: NodeSet,
    leader_rounds: LeaderRounds,
    /// The faults of a guided run that wait for a situation, and not for a time.
    strikes: Option<Strikes>,
    /// The remaining faults of the last strike.
    strike: Lane,
}

/// How many rounds were meant for the leader, and in how many of these a leader was known.
#[derive(Clone, Copy, Debug, Default)]
struct LeaderRounds {
    all: u64,
    known: u64,
}

impl Nemesis {
    /// Injects these faults at these times, if they are possible then. This repeats the faults of a run, or some of
    /// them.
    pub fn scripted(faults: impl IntoIterator<Item = (u64, Fault)>) -> Self {
        let mut plan: Vec<(u64, Fault)> = faults.into_iter().collect();
        plan.sort_by_key(|(at_us, _)| *at_us);
        Self::of([Lane {
            plan: plan.into(),
            ..Lane::default()
        }])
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
    /// and never gets into the situations at which strikes aim.
    #[must_use]
    pub fn thinned(mut self, seed: u64) -> Self {
        let mut draw = Draw::keyed(seed, Domain::Swarm, 0, 9);
        draw.shuffle(&mut self.lanes);
        self.lanes
            .truncate(*draw.pick(&[0, 0, 1, 1, 2, usize::MAX]));
        self
    }

    /// Adds the strikes of a guided run.
    #[must_use]
    pub fn striking(self, strikes: Option<Strikes>) -> Self {
        Self { strikes, ..self }
    }

    /// Returns whether a node in this situation is to be [hit](Self::strike).
    pub fn is_strike_due(&mut self, situation: Situation, now_us: u64) -> bool {
        let strikes = self.strikes.as_mut();
        strikes.is_some_and(|strikes| strikes.is_due(situation, now_us))
    }

    /// Plans the faults that hit a node. They come from [`next`](Self::next).
    pub fn strike(&mut self, node: NodeId, context: &NemesisContext) {
        if let Some(strikes) = &mut self.strikes {
            self.strike.plan.extend(strikes.plan(node, context));
        }
    }

    /// Adds faults with their times, which may overlap with those that were added before. A partition replaces the
    /// current one, so the end of that one is dropped.
    pub(crate) fn add_round(&mut self, round: Vec<(u64, Fault)>) {
        let plan = &mut self.strike.plan;
        if let Some((from_us, Fault::Partition(_))) = round.first() {
            plan.retain(|(at_us, fault)| *fault != Fault::Heal || at_us <= from_us);
        }
        plan.extend(round);
        plan.make_contiguous().sort_by_key(|(at_us, _)| *at_us);
    }

    /// Returns whether faults are prolonged until the other nodes have continued.
    pub(crate) fn is_patient(&self) -> bool {
        self.lanes.iter().any(|lane| lane.turns.is_some())
    }

    /// Returns the fault to inject now, or when to ask again.
    pub fn next(&mut self, context: &NemesisContext) -> NextFault {
        let mut earliest_us: Option<u64> = None;
        for lane in self.lanes.iter_mut().chain([&mut self.strike]) {
            match lane.next(context, self.left_out, &mut self.leader_rounds) {
                NextFault::Inject(fault) => {
                    self.remedies.remove(&fault);
                    self.remedies.extend(fault.remedy());
                    return NextFault::Inject(fault);
                }
                NextFault::Wait(until_us) => {
                    earliest_us = earliest_us.into_iter().chain(until_us).min();
                }
            }
        }
        NextFault::Wait(earliest_us)
    }

    /// Ends all faults for good, except that some nodes may [stay down](Self::leaving_down). Returns what has to be
    /// injected for that, in order.
    pub fn heal(&mut self, context: &NemesisContext) -> Vec<Fault> {
        self.lanes.clear();
        (self.strikes, self.strike) = (None, Lane::default());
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
            .collect()
    }
}

/// The rounds of one family, or a script.
#[derive(Clone, Debug, Default)]
pub(super) struct Lane {
    /// The remaining faults of the current round, with their times in microseconds since the start of the run.
    plan: VecDeque<(u64, Fault)>,
    /// When the next round begins; `None` if there is none.
    due_us: Option<u64>,
    /// The number of the next round, from 1.
    number: u64,
    variants: Vec<&'static Variant>,
    pace: Pace,
    seed: u64,
    key: u64,
    /// The families that take turns, if the run is in real time.
    turns: Option<Turns>,
    /// The only round, if it was scheduled in advance.
    scheduled: Option<ScheduledRound>,
    /// The duration of the current round.
    duration_us: u64,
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

    /// Runs rounds in real time, in which families take turns.
    pub(super) fn patient(seed: u64, turns: Turns) -> Self {
        let usual = Self::of(seed, 0, turns.pace(), Vec::new());
        Self {
            turns: Some(turns),
            ..usual
        }
    }

    /// Returns a lane that has only this round.
    pub(super) fn scheduled(seed: u64, key: u64, round: ScheduledRound) -> Self {
        Self {
            due_us: Some(round.at_us),
            scheduled: Some(round),
            seed,
            key,
            ..Self::default()
        }
    }

    /// Returns the fault to inject now, or when to ask again.
    fn next(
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
                    && !left_out.has(fault.kind())
                {
                    return NextFault::Inject(fault);
                }
            }

            let Some(due_us) = self.due_us.filter(|due_us| *due_us <= now_us) else {
                return NextFault::Wait(self.due_us);
            };
            if let Some(turns) = &self.turns {
                // The nodes have not recovered from the last cut.
                if turns.is_early(due_us, context) {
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
            None => variant.name == PRIMARIES,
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
        });
        if let Some(round) = &scheduled {
            round.aim(&mut plan, &seen.leaders);
            exactly(&mut plan, duration_us);
        }

        let now_us = context.time_us;
        let plan = plan
            .into_iter()
            .map(|(at_us, fault)| (now_us + at_us, fault));
        self.plan = plan.collect();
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
