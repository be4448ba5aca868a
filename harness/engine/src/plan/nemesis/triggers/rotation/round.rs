//! Draws the rounds of a rotation. A round is plain data, so a shrinker can remove or change it.

use serde::{Deserialize, Serialize};
use tribunal_histories::{NodeId, NodeSet};

use crate::plan::nemesis::FamilyKind;
use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::family::{Plan, delayed};
use crate::plan::nemesis::fault::{DiskLoss, Fault};
use crate::plan::nemesis::pace::{SHORTEST_US, log_uniform};
use crate::plan::nemesis::shape::Shape;
use crate::plan::nemesis::triggers::allowed::AllowedFaults;
use crate::plan::nemesis::triggers::case_lane::Shared;
use crate::plan::nemesis::triggers::cases::Length;
use crate::plan::nemesis::triggers::fault_types::{FaultType, Kind};

/// The chances that the minority is cut off in one direction only, is also paused, or is also down.
const ONE_WAY_PPM: u32 = 150_000;
const PAUSE_PPM: u32 = 150_000;
const KILL_PPM: u32 = 30_000;

/// The chance that its clocks jump, and the largest jump in time scales.
const JUMP_PPM: u32 = 500_000;
const JUMP_SCALES: u64 = 16;

/// The chance that the returning nodes lose the messages that their cut has held back.
const RESET_PPM: u32 = 500_000;

/// The chances that a node of both majorities crashes, and that any node crashes at a rare call of its disk.
const CRASH_PPM: u32 = 80_000;
const AIMED_CRASH_PPM: u32 = 200_000;

/// The chance that a node crashes while it drops a burst of stranded updates.
const REPAIR_CRASH_PPM: u32 = 666_000;

/// The chances of an operator's action, and of a fault of another kind.
const OPERATOR_PPM: u32 = 300_000;
const OTHER_PPM: u32 = 40_000;

/// The most times that one of the user's faults is repeated in a round.
const REPEATS_MAX: u64 = 3;

/// The chances that the minority gets updates, and that updates come in a burst of this size.
const STRANDED_PPM: u32 = 300_000;
const BURST_PPM: u32 = 200_000;
const BURST: (u64, u64) = (4, 40);

/// The chance that a leader in the minority gets this many updates, while the majority makes only one. The leader must
/// later drop them from its log, and is not so far behind that a snapshot would replace that.
const LONG_TAIL_PPM: u32 = 300_000;
pub(super) const LONG_TAIL: (u64, u64) = (10, 24);

/// The chance of a long round, and its length in time scales. Its minority gets a flood of updates, so an old leader
/// builds a long uncommitted log. Meanwhile connections time out, and the majority may take a snapshot.
const LONG_PPM: u32 = 25_000;
const LONG_SCALES: (u64, u64) = (5, 16);
pub(super) const FLOOD: u64 = BURST.1 + 1;

/// The most messages after which a round ends early.
const MESSAGES_MAX: u64 = 14;

/// One step of a rotation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RotationRound {
    /// The minority. It returns as the next round begins.
    pub away: NodeSet,
    /// The faults that take it away, and any others, with their times since the beginning of the round.
    pub faults: Vec<(u64, Fault)>,
    /// The number of concurrent updates at the majority, and at the minority.
    pub updates: u64,
    pub stranded: u64,
    pub ending: Ending,
    /// The data that a node loses if it crashes at a rare call of its disk. That ends the round too.
    pub aimed_crash: Option<DiskLoss>,
    /// Selects the nodes for its updates, and the call at which a node crashes during a repair.
    pub turn: usize,
}

/// The progress of the majority after which the next round begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ending {
    /// It sends a message after this many others.
    Messages(u64),
    /// The same, but the count begins once it has been without a leader for a while. Any update that succeeds shows that
    /// it has one, and also ends the round.
    Election(u64),
    /// This many microseconds have passed.
    Time(u64),
    /// Any update succeeds at one of its nodes.
    Acknowledgement,
    /// An update of this round succeeds, and each of its nodes then answers a read.
    #[default]
    ReadBack,
}

impl RotationRound {
    /// Returns a round without faults, which lasts until the cluster serves.
    pub(super) fn healed() -> Self {
        Self {
            updates: 1,
            ..Self::default()
        }
    }

    /// Returns a round that only takes a minority away, in the gentlest way, until the others serve.
    pub(crate) fn look(
        minority: &[NodeId],
        allowed: &AllowedFaults,
        context: &NemesisContext,
    ) -> Self {
        let away = NodeSet::from_iter(minority.iter().copied());
        let nodes = away.iter().collect();
        let fault = if allowed.can_hit_one(FamilyKind::Partition) {
            Fault::Partition(Shape::One.cut(away, context.nodes))
        } else if allowed.can_hit_one(FamilyKind::Pause) {
            Fault::Pause { nodes }
        } else {
            let loss = DiskLoss::Nothing;
            Fault::Kill { nodes, loss }
        };

        Self {
            away,
            faults: vec![(0, fault)],
            ..Self::healed()
        }
    }

    /// Draws the round after one whose minority was `returning`. The `spared` nodes stay in the majority if they can.
    pub(super) fn draw(
        returning: NodeSet,
        spared: NodeSet,
        run: &mut Shared,
        context: &NemesisContext,
    ) -> Self {
        let members = NodeSet::all(context.nodes).without(run.allowed.members.spares);
        let mut nodes = Vec::from_iter(members.iter());
        run.rng.shuffle(&mut nodes);
        // One node must return. In a larger minority, the others may stay away.
        let first = nodes.iter().copied().find(|it| returning.contains(*it));
        let is_limited = run.allowed.longest_us < u64::MAX;
        nodes.sort_by_key(|it| {
            (
                Some(*it) == first || is_limited && returning.contains(*it),
                spared.contains(*it),
            )
        });

        let (minority, majority) = nodes.split_at(run.allowed.minority_of(nodes.len()));
        let mut round = Self {
            away: minority.iter().copied().collect(),
            updates: draw_updates(run),
            stranded: u64::from(run.rng.chance(STRANDED_PPM)) * draw_updates(run),
            ending: draw_ending(run),
            turn: run.rng.index(nodes.len() * majority.len()),
            ..Self::default()
        };
        if let Some(reset) = run.allowed.reset_of_one()
            && run.rng.chance(RESET_PPM)
        {
            round
                .faults
                .extend(first.map(|it| (0, reset.at([it].into()))));
        }
        round.take_away(run, context);

        let pivot = majority.iter().find(|it| !returning.contains(**it));
        round.add_other_faults(*pivot.unwrap_or(&nodes[0]), run, context);
        let has_leader = minority.iter().any(|it| context.leaders.contains(it));
        let can_log = has_leader && round.has_cut() && !round.has_pause();
        if run.allowed.time_scale_us.is_some() && run.rng.chance(LONG_PPM) {
            round.prolong(run);
        } else if can_log && run.rng.chance(LONG_TAIL_PPM) {
            round.strand_long_tail(run);
        }
        round
    }

    fn strand_long_tail(&mut self, run: &mut Shared) {
        (self.updates, self.stranded) = (1, run.rng.between(LONG_TAIL.0, LONG_TAIL.1));
        if !self.is_timed() {
            (self.ending, self.aimed_crash) = (Ending::Acknowledgement, None);
        }
    }

    fn prolong(&mut self, run: &mut Shared) {
        let scale_us = run.lengths.scale_us;
        let length_us = log_uniform(
            &mut run.rng,
            LONG_SCALES.0 * scale_us,
            LONG_SCALES.1 * scale_us,
        );
        let last_fault_us = self.faults.iter().map(|it| it.0).max().unwrap_or(0);

        self.ending = Ending::Time(length_us.max(last_fault_us));
        self.updates = log_uniform(&mut run.rng, BURST.0, BURST.1);
        (self.stranded, self.aimed_crash) = (FLOOD, None);
    }

    fn take_away(&mut self, run: &mut Shared, context: &NemesisContext) {
        let Shared {
            allowed,
            rng,
            lengths,
            ..
        } = run;
        let nodes = || self.away.iter().collect();

        let is_cut = allowed.can_hit_one(FamilyKind::Partition);
        if is_cut {
            let is_one_way = allowed.has(FamilyKind::Partition) && rng.chance(ONE_WAY_PPM);
            let shape = if is_one_way {
                *rng.pick(&[Shape::Outgoing, Shape::Incoming])
            } else {
                Shape::One
            };
            // A node with an old list of members may take former ones for a majority.
            let spares = *rng.pick(&[allowed.members.spares, NodeSet::EMPTY]);
            let side = if allowed.has(FamilyKind::Partition) {
                self.away.or(spares)
            } else {
                self.away
            };
            self.faults
                .push((0, Fault::Partition(shape.cut(side, context.nodes))));
        }

        if allowed.can_hit_one(FamilyKind::Pause) && (!is_cut || rng.chance(PAUSE_PPM)) {
            self.faults.push((0, Fault::Pause { nodes: nodes() }));
        } else if allowed.can_hit_one(FamilyKind::Kill) && (!is_cut || rng.chance(KILL_PPM)) {
            self.faults.push((
                0,
                Fault::Kill {
                    nodes: nodes(),
                    loss: DiskLoss::Nothing,
                },
            ));
        }

        if allowed.has(FamilyKind::Clock) && rng.chance(JUMP_PPM) {
            let jump_us = log_uniform(rng, lengths.scale_us, JUMP_SCALES * lengths.scale_us);
            let ahead_us = jump_us.min(allowed.jump_max_us).cast_signed() * rng.pick(&[1, -1, -1]);
            self.faults.push((
                0,
                Fault::ClockBump {
                    nodes: nodes(),
                    ahead_us,
                },
            ));
        }
    }

    /// Adds the faults that accompany the outage. The `pivot` is the only node that must know what was last committed.
    fn add_other_faults(&mut self, pivot: NodeId, run: &mut Shared, context: &NemesisContext) {
        if let Some(fault) = draw_type(&[Kind::Crash], CRASH_PPM, run) {
            self.add(
                run.round(&fault, pivot, Length::Instant, context)
                    .plan(&fault),
            );
        }
        if let Some(fault) = draw_type(&[Kind::Noise, Kind::DiskError], OTHER_PPM, run) {
            self.add(
                run.round(&fault, pivot, Length::Failover, context)
                    .plan(&fault),
            );
        }

        if let Some(fault) = draw_type(&[Kind::Operator], OPERATOR_PPM, run) {
            let node = self.away.iter().next().unwrap_or(pivot);
            let repeats = if fault.family.is_user_defined() {
                run.rng.between(1, REPEATS_MAX)
            } else {
                1
            };
            let mut at_us = SHORTEST_US;
            for _ in 0..repeats {
                let plan = delayed(
                    run.round(&fault, node, Length::Failover, context)
                        .plan(&fault),
                    at_us,
                );
                at_us = plan.iter().map(|it| it.0).fold(at_us, u64::max) + SHORTEST_US;
                self.add(plan);
            }
            self.ending = Ending::Time(at_us);
        }

        if run.allowed.has_aimed && run.rng.chance(AIMED_CRASH_PPM) {
            self.aimed_crash = draw_loss(run);
        }
    }

    /// With some chance, aims a crash at the repair that follows a burst of stranded updates.
    pub(super) fn disturb_repair(&mut self, run: &mut Shared) {
        if run.allowed.has_aimed && !self.is_timed() && run.rng.chance(REPAIR_CRASH_PPM) {
            (self.aimed_crash, self.ending) = (draw_loss(run), Ending::ReadBack);
        }
    }

    /// Adds faults, except those that would change the cut.
    fn add(&mut self, mut plan: Plan) {
        plan.retain(|it| !matches!(it.1, Fault::Partition(_) | Fault::Heal));
        self.faults.extend(plan);
    }

    fn is_timed(&self) -> bool {
        matches!(self.ending, Ending::Time(_))
    }

    pub(super) fn has_cut(&self) -> bool {
        self.faults
            .iter()
            .any(|it| matches!(it.1, Fault::Partition(_)))
    }

    pub(super) fn has_pause(&self) -> bool {
        self.faults
            .iter()
            .any(|it| matches!(it.1, Fault::Pause { .. }))
    }

    /// Returns whether the minority can still disturb the majority, or hear it.
    pub(super) fn is_one_way(&self) -> bool {
        self.faults.iter().any(|it| matches!(&it.1, Fault::Partition(grudge) if grudge.links().any(|(at, from)| !grudge.drops(from, at))))
    }
}

/// Draws what a node loses in a crash, unless it may not crash.
fn draw_loss(run: &mut Shared) -> Option<DiskLoss> {
    let loss = run.losses.get(run.rng.index(run.losses.len())).copied();
    let can_kill = run.allowed.can_hit_one(FamilyKind::Kill);
    loss.or(can_kill.then_some(DiskLoss::Nothing))
}

fn draw_updates(run: &mut Shared) -> u64 {
    if run.rng.chance(BURST_PPM) {
        log_uniform(&mut run.rng, BURST.0, BURST.1)
    } else {
        1
    }
}

fn draw_ending(run: &mut Shared) -> Ending {
    let rng = &mut run.rng;
    let (early, election) = if run.allowed.has_aimed {
        let count = rng.below(MESSAGES_MAX);
        (Ending::Messages(count), Ending::Election(count))
    } else {
        let length_us = log_uniform(rng, SHORTEST_US, run.lengths.scale_us);
        (Ending::Time(length_us), Ending::Acknowledgement)
    };

    let endings = [
        (early, 2),
        (election, 3),
        (Ending::Acknowledgement, 2),
        (Ending::ReadBack, 3),
    ];
    endings[rng.weighted(&endings.map(|it| it.1))].0
}

/// With some chance, draws an allowed type of fault of one of these kinds.
fn draw_type(kinds: &[Kind], chance_ppm: u32, run: &mut Shared) -> Option<FaultType> {
    if !run.rng.chance(chance_ppm) {
        return None;
    }

    let mut types = run.allowed.fault_types();
    types.retain(|it| kinds.contains(&it.kind));
    let weights = Vec::from_iter(types.iter().map(|it| it.weight));
    (!types.is_empty()).then(|| types[run.rng.weighted(&weights)])
}
