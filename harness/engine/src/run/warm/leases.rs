//! Reads at a leader that is cut off, in the first moment at which its answer would be stale.
//!
//! For example, n1 leads, and is cut off at 1.0 s. Its own clients rest, so that none waits for an update. The other nodes
//! are asked for updates every 10 ms. n2 acknowledges one at 1.63 s, and n1 is asked for that key at once. If its lease has
//! no margin, it still answers. Then the network heals, and it is the turn of the next leader.

use tribunal_histories::{NodeId, NodeSet};

use super::load::Load;
use crate::plan::nemesis::{Fault, Grudge, Nemesis, NemesisContext, Request};

/// The number of updates for which each node is asked in a failover time, if it refuses them at once.
const REQUESTS_PER_SCALE: u64 = 64;

/// A node that keeps its requests waiting gets only one of this many.
const BUSY_EVERY: u64 = 8;

/// The longest isolation, in failover times.
const PATIENCE_SCALES: u64 = 3;

pub(super) struct Leases {
    scale_us: u64,
    longest_us: u64,
    /// The time of the next step, and the number of steps so far.
    due_us: u64,
    steps: u64,
    phase: Phase,
}

#[derive(Clone, Copy)]
enum Phase {
    /// Waits for an update, which shows who leads. This many had succeeded before.
    Healthy { updates: u64 },
    /// A node is cut off since this time.
    Isolated { node: NodeId, since_us: u64 },
    /// It has been asked.
    Asked,
}

impl Leases {
    pub(super) fn new(scale_us: u64, longest_us: u64, now_us: u64) -> Self {
        Self {
            scale_us,
            longest_us,
            due_us: now_us + scale_us / 2,
            steps: 0,
            phase: Phase::Healthy { updates: 0 },
        }
    }

    pub(super) fn poll(
        &mut self,
        load: &mut Load,
        nemesis: &mut Nemesis,
        context: &NemesisContext,
    ) {
        let (now_us, all) = (context.time_us, NodeSet::all(context.nodes));
        let (updates, last) = (load.placement.updates, load.placement.last_update);
        load.is_placed = true;

        if let Phase::Isolated { node, since_us } = self.phase {
            // An update that began earlier may still have gone through the old leader.
            let has_failed_over = last.is_some_and(|it| it.1 > since_us && it.0 != node);
            let patience_us = self.longest_us.min(PATIENCE_SCALES * self.scale_us);
            if has_failed_over || now_us + self.scale_us / 8 > since_us + patience_us {
                request(load, nemesis, now_us + 1, node, 0);
                (self.phase, self.due_us) = (Phase::Asked, now_us + self.scale_us / 16);
            }
        }
        if now_us < self.due_us {
            return nemesis.wake_at(self.due_us);
        }

        self.steps += 1;
        self.due_us = now_us + self.scale_us / REQUESTS_PER_SCALE;
        let asked = match self.phase {
            Phase::Healthy { updates: before } if updates > before => {
                let leader = context.leaders.first().copied();
                let node = leader.or(last.map(|it| it.0)).unwrap_or(NodeId(0));
                let others = all.without(NodeSet::of(node)).iter().collect();
                let cut = Fault::Partition(Grudge::complete(&[vec![node], others]));
                nemesis.schedule(vec![(now_us + 1, cut)]);
                self.phase = Phase::Isolated {
                    node,
                    since_us: now_us + 1,
                };
                self.due_us = now_us + self.scale_us / 8;
                NodeSet::EMPTY
            }
            Phase::Healthy { .. } => {
                self.due_us = now_us + self.scale_us / 8;
                all
            }
            Phase::Isolated { node, .. } => all.without(NodeSet::of(node)),
            Phase::Asked => {
                nemesis.schedule(vec![(now_us + 1, Fault::Heal)]);
                self.phase = Phase::Healthy { updates: u64::MAX };
                self.due_us = now_us + self.scale_us / 2;
                NodeSet::EMPTY
            }
        };
        if let Phase::Healthy { updates: before } = &mut self.phase
            && !asked.is_empty()
        {
            *before = updates;
        }

        for node in asked.iter() {
            if !load.placement.is_busy(node) || self.steps.is_multiple_of(BUSY_EVERY) {
                request(load, nemesis, now_us + 1, node, 1);
            }
        }
        nemesis.wake_at(self.due_us);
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
