//! Reads at a leader that is cut off, in the first moment at which its answer would be stale.
//!
//! For example, n1 leads, and is cut off at 1.0 s. Its own clients rest, so that none waits for an update. The other nodes
//! are asked for updates every 10 ms. n2 acknowledges one at 1.63 s, and n1 is asked for that key at once. If its lease has
//! no margin, it still answers. Then the network heals, and the next leader is cut off in another [way](Isolation).

use std::collections::VecDeque;

use tribunal_histories::{NodeId, NodeSet};

use super::load::Load;
use crate::plan::ablation::Technique;
use crate::plan::nemesis::{
    AllowedFaults, FamilyKind, Fault, Nemesis, NemesisContext, Request, Shape,
};

/// The number of steps in a failover time. A node that refuses updates at once is asked at each.
const STEPS_PER_SCALE: u64 = 64;

/// A node that keeps its requests waiting is asked only at one of this many.
const BUSY_EVERY: u64 = 8;

/// The longest isolation, in failover times.
const PATIENCE_SCALES: u64 = 3;

/// The reads that wait for a paused leader. One of them must overtake its overdue timers.
const QUEUED_READS: u64 = 3;

/// A way to cut a leader off. Each breaks another assumption of a careless lease.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Isolation {
    Plain,
    /// It still hears the others, whose election may pass for their support.
    OneWay,
    /// It is also paused, and so has not noticed that time has passed.
    Paused,
    /// Its time of day is also set back by this many microseconds.
    ClockSetBack(u64),
}

impl Isolation {
    fn allowed(faults: &AllowedFaults, scale_us: u64) -> VecDeque<Self> {
        let back_us = faults.jump_max_us.min(PATIENCE_SCALES * scale_us);
        let all = [
            (Self::Plain, true),
            (Self::OneWay, faults.uses(Technique::Shapes)),
            (Self::Paused, faults.can_hit_one(FamilyKind::Pause)),
            (Self::ClockSetBack(back_us), faults.has(FamilyKind::Clock)),
        ];
        all.into_iter().filter(|it| it.1).map(|it| it.0).collect()
    }

    fn faults(self, leader: NodeId, count: usize) -> Vec<Fault> {
        let cut = |shape: Shape| Fault::Partition(shape.cut(NodeSet::of(leader), count));
        let nodes = [leader].into();
        match self {
            Self::Plain => vec![cut(Shape::One)],
            Self::OneWay => vec![cut(Shape::Outgoing)],
            Self::Paused => vec![cut(Shape::One), Fault::Pause { nodes }],
            Self::ClockSetBack(back_us) => {
                let ahead_us = -back_us.cast_signed();
                vec![cut(Shape::One), Fault::ClockBump { nodes, ahead_us }]
            }
        }
    }

    fn reads(self) -> u64 {
        if self == Self::Paused {
            QUEUED_READS
        } else {
            1
        }
    }
}

pub(super) struct Leases {
    scale_us: u64,
    patience_us: u64,
    /// The first is the current one.
    isolations: VecDeque<Isolation>,
    /// The time of the next step, and the number of steps so far.
    due_us: u64,
    steps: u64,
    phase: Phase,
}

#[derive(Clone, Copy)]
enum Phase {
    /// Waits for an update, which shows who leads. This many had succeeded when the nodes were asked last.
    Healthy { updates: Option<u64> },
    /// A node is cut off since this time.
    Isolated { node: NodeId, since_us: u64 },
    /// It is to get this many more reads.
    Asking { node: NodeId, reads: u64 },
    /// It has time to answer them.
    Answering,
}

impl Leases {
    pub(super) fn new(faults: &AllowedFaults, scale_us: u64, now_us: u64) -> Self {
        Self {
            scale_us,
            patience_us: faults.longest_us.min(PATIENCE_SCALES * scale_us),
            isolations: Isolation::allowed(faults, scale_us),
            due_us: now_us + scale_us / 2,
            steps: 0,
            phase: Phase::Healthy { updates: Some(0) },
        }
    }

    pub(super) fn poll(
        &mut self,
        load: &mut Load,
        nemesis: &mut Nemesis,
        context: &NemesisContext,
    ) {
        let now_us = context.time_us;
        load.is_placed = true;

        if let Phase::Isolated { node, since_us } = self.phase {
            // An update that began earlier may still have gone through the old leader.
            let last = load.placement.last_update;
            let has_failed_over = last.is_some_and(|it| it.1 > since_us && it.0 != node);
            if has_failed_over || now_us + self.scale_us / 8 > since_us + self.patience_us {
                let reads = self.isolations[0].reads();
                (self.phase, self.due_us) = (Phase::Asking { node, reads }, now_us);
            }
        }

        if now_us >= self.due_us {
            self.steps += 1;
            self.due_us = now_us + self.step(load, nemesis, context);
        }
        nemesis.wake_at(self.due_us);
    }

    /// Makes a step, and returns the time until the next.
    fn step(&mut self, load: &mut Load, nemesis: &mut Nemesis, context: &NemesisContext) -> u64 {
        let (at_us, all) = (context.time_us + 1, NodeSet::all(context.nodes));
        let (isolation, updates) = (self.isolations[0], load.placement.updates);
        let mut inject = |faults: Vec<Fault>| {
            nemesis.schedule(faults.into_iter().map(|it| (at_us, it)).collect());
        };

        match self.phase {
            Phase::Healthy { updates: before } if before.is_some_and(|it| updates > it) => {
                let leader = context.leaders.first().copied();
                let writer = load.placement.last_update.map(|it| it.0);
                let node = leader.or(writer).unwrap_or(NodeId(0));
                inject(isolation.faults(node, context.nodes));
                self.phase = Phase::Isolated {
                    node,
                    since_us: at_us,
                };
                self.scale_us / 8
            }
            Phase::Healthy { .. } => {
                self.request_updates(load, nemesis, at_us, all);
                self.phase = Phase::Healthy {
                    updates: Some(updates),
                };
                self.scale_us / 8
            }
            Phase::Isolated { node, .. } => {
                self.request_updates(load, nemesis, at_us, all.without(NodeSet::of(node)));
                self.scale_us / STEPS_PER_SCALE
            }
            Phase::Asking { node, reads: 0 } => {
                if isolation == Isolation::Paused {
                    let nodes = [node].into();
                    inject(vec![Fault::Resume { nodes }]);
                }
                self.phase = Phase::Answering;
                self.scale_us / 16
            }
            Phase::Asking { node, reads } => {
                request(load, nemesis, at_us, node, 0);
                self.phase = Phase::Asking {
                    node,
                    reads: reads - 1,
                };
                self.scale_us / STEPS_PER_SCALE
            }
            Phase::Answering => {
                inject(vec![Fault::Heal]);
                if let Isolation::ClockSetBack(_) = isolation {
                    inject(vec![Fault::ClockReset]);
                }
                self.isolations.rotate_left(1);
                self.phase = Phase::Healthy { updates: None };
                self.scale_us / 2
            }
        }
    }

    fn request_updates(&self, load: &mut Load, nemesis: &mut Nemesis, at_us: u64, nodes: NodeSet) {
        for node in nodes.iter() {
            if !load.placement.is_busy(node) || self.steps.is_multiple_of(BUSY_EVERY) {
                request(load, nemesis, at_us, node, 1);
            }
        }
    }
}

/// Asks a node for some updates, or for a read of the key that was updated last.
fn request(load: &mut Load, nemesis: &mut Nemesis, at_us: u64, node: NodeId, updates: u64) {
    nemesis.wake_at(at_us);
    load.placement.request(Request {
        at_us,
        node,
        updates,
        is_flood: false,
    });
}
