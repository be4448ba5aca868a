//! Plans the round of a [type of fault](FaultType) at a node. Times are in microseconds since the round began.

use std::collections::BTreeSet;

use tribunal_core::draw::{Domain, Draw};
use tribunal_histories::{NodeId, NodeSet};

use super::allowed::AllowedFaults;
use super::fault_types::{Action, FaultType};
use super::profiles::CLOCK_JUMP_PPM;
use super::victim::QUICK_RESTART_US;
use crate::plan::nemesis::FamilyKind;
use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::family::{Family, Plan, RoundContext, Variant, delayed};
use crate::plan::nemesis::fault::{DiskLoss, Fault};
use crate::plan::nemesis::faults::membership::evict;
use crate::plan::nemesis::grudge::Grudge;
use crate::plan::nemesis::pace::{SHORTEST_US, log_uniform};
use crate::plan::nemesis::shape::Shape;

/// The chance that a bare majority is drawn at random, and not from the nodes that know least.
const ANY_MAJORITY_PPM: u32 = 200_000;

/// The share of partial partitions that cut their links in one direction.
const ONE_WAY_PPM: u32 = 333_000;

/// The share of evictions that remove the leader's side.
const EVICT_LEADER_PPM: u32 = 250_000;

pub(super) struct Round<'a> {
    pub(super) allowed: &'a AllowedFaults,
    pub(super) context: &'a NemesisContext,
    pub(super) node: NodeId,
    pub(super) duration_us: u64,
    pub(super) scale_us: u64,
    /// The kinds of power failures to draw from.
    pub(super) losses: &'a [DiskLoss],
    pub(super) rng: &'a mut Draw,
}

impl Round<'_> {
    pub(super) fn plan(&mut self, fault: &FaultType) -> Plan {
        match fault.action {
            Action::Cut(shape) => cut(self.grudge(shape), self.duration_us),
            Action::Kill(shape) => self.crash(shape, DiskLoss::Nothing),
            Action::PowerFailure(shape) => {
                let loss = *self.rng.pick(self.losses);
                self.crash(shape, loss)
            }
            Action::Freeze => {
                let cut_us = self.limited(self.duration_us + self.scale_us / 8);
                [
                    cut(self.grudge(Shape::One), cut_us),
                    self.aimed(fault.family, Shape::One),
                ]
                .concat()
            }
            Action::Evict => [
                cut(self.grudge(Shape::One), self.duration_us),
                self.eviction(),
            ]
            .concat(),
            Action::Aimed(shape) => self.aimed(fault.family, shape),
            Action::Variant(variant) => self.variant(&variant),
            Action::Hold => Vec::new(),
        }
    }

    fn limited(&self, duration_us: u64) -> u64 {
        self.allowed.limited(duration_us, self.context.time_us)
    }

    /// Returns the other nodes in a random order.
    fn others(&mut self) -> Vec<NodeId> {
        let mut others =
            Vec::from_iter(NodeId::all(self.context.nodes).filter(|it| *it != self.node));
        self.rng.shuffle(&mut others);
        others
    }

    /// Returns the node, with as many others as a shape needs.
    fn targets(&mut self, shape: Shape) -> NodeSet {
        let nodes = self.context.nodes;
        let count = match shape {
            Shape::One | Shape::Outgoing | Shape::Incoming => 1,
            Shape::Several | Shape::Partial => 2 + self.rng.index(nodes.saturating_sub(2)),
            Shape::Halves => nodes / 2,
            Shape::All => nodes,
        };
        [self.node]
            .into_iter()
            .chain(self.others())
            .take(count)
            .collect()
    }

    fn grudge(&mut self, shape: Shape) -> Grudge {
        let targets = self.targets(shape);
        if shape != Shape::Partial {
            return shape.cut(targets, self.context.nodes);
        }

        // The remaining nodes reach both sides.
        let mut near = vec![self.node];
        let mut far = Vec::from_iter(targets.iter().filter(|it| *it != self.node));
        near.extend(far.drain(..self.rng.index(far.len())));
        let is_one_way = self.rng.chance(ONE_WAY_PPM);
        let is_near = |index| index < near.len();
        Grudge::between(&[&near[..], &far].concat(), |to, from| {
            is_near(to) != is_near(from) && (is_near(to) || !is_one_way)
        })
    }

    /// Kills nodes. The target is down for the whole round, and most others are back soon.
    fn crash(&mut self, shape: Shape, loss: DiskLoss) -> Plan {
        let nodes = BTreeSet::from_iter(self.targets(shape).iter());
        let mut plan = Vec::new();
        for &node in &nodes {
            let down_us = if node == self.node {
                self.duration_us
            } else {
                log_uniform(self.rng, QUICK_RESTART_US, self.duration_us)
            };
            plan.push((
                down_us,
                Fault::Restart {
                    nodes: [node].into(),
                },
            ));
        }

        plan.insert(0, (0, Fault::Kill { nodes, loss }));
        plan
    }

    fn aimed(&mut self, family: &Family, shape: Shape) -> Plan {
        let targets = self.targets(shape);
        let mut plan = self.variant(&family.variants[0]);
        for nodes in plan.iter_mut().filter_map(|it| it.1.nodes_mut()) {
            *nodes = targets.iter().collect();
        }
        plan
    }

    fn variant(&mut self, variant: &Variant) -> Plan {
        let mut plan = variant.plan(&mut RoundContext {
            context: self.context,
            draw: Draw::keyed(self.rng.next_u64(), Domain::Nemesis, 0, 0),
            duration_us: self.duration_us,
            jump_max_us: Some(self.allowed.jump_max_us),
            members: self.allowed.members,
            is_aimed: false,
        });

        // A variant restarts its nodes at random moments.
        if let Some((at_us, Fault::Restart { .. })) = plan.last_mut() {
            *at_us = self.duration_us;
        }
        plan
    }

    /// Often lets the clocks of the nodes jump that a round cuts off or pauses. Only then do they rely on their leases.
    pub(super) fn clock_jump(&mut self, plan: &Plan) -> Option<Plan> {
        let (_, first @ (Fault::Partition(_) | Fault::Pause { .. })) = plan.first()? else {
            return None;
        };
        if !self.allowed.has(FamilyKind::Clock) || !self.rng.chance(CLOCK_JUMP_PPM) {
            return None;
        }

        let nodes = first.absent(self.context.nodes, self.allowed.members.spares);
        let jump_us = log_uniform(self.rng, self.scale_us, self.allowed.jump_max_us).cast_signed();
        let ahead_us = *self.rng.pick(&[jump_us, -jump_us, -jump_us]);
        Some(vec![(SHORTEST_US, Fault::ClockBump { nodes, ahead_us })])
    }

    /// Removes the members on one side of the node's isolation, as an operator on the other side would. That is mostly the
    /// leader's. Both sides may then form a majority.
    fn eviction(&mut self) -> Plan {
        let cut_off = NodeSet::of(self.node);
        let members = self.allowed.members.current;
        let is_leader_cut_off = self.context.leaders.iter().any(|it| cut_off.contains(*it));
        let side = if is_leader_cut_off == self.rng.chance(EVICT_LEADER_PPM) {
            members.and(cut_off)
        } else {
            members.without(cut_off)
        };
        delayed(evict(side, self.duration_us, self.rng), SHORTEST_US)
    }

    /// Leaves the node with a bare majority until that has had time to serve, so that no healthy leader repairs its
    /// damage. The majority mostly includes the `lagging` node and no leader. Also returns a node outside it.
    pub(super) fn bare_majority(&mut self, lagging: Option<NodeId>) -> Option<(Plan, NodeId)> {
        let (context, spares) = (self.context, self.allowed.members.spares);
        let (spares, mut voters): (Vec<_>, Vec<_>) = self
            .others()
            .into_iter()
            .partition(|it| spares.contains(*it));
        if !self.rng.chance(ANY_MAJORITY_PPM) {
            voters.sort_by_key(|it| (Some(*it) != lagging, context.leaders.contains(it)));
        }

        let mut outside = voters.split_off(voters.len().div_ceil(2));
        let first = *outside.first()?;
        // A node with an old list of members may take these for a majority.
        outside.extend(spares);

        let grudge = Shape::Halves.cut(outside.into_iter().collect(), context.nodes);
        let mut plan = cut(
            grudge,
            self.limited(5 * self.scale_us / 4 + self.allowed.recovery_us / 2),
        );
        let nodes = BTreeSet::from_iter(voters);
        plan.push((
            QUICK_RESTART_US,
            Fault::Resume {
                nodes: nodes.clone(),
            },
        ));
        plan.push((QUICK_RESTART_US, Fault::Restart { nodes }));
        Some((plan, first))
    }
}

fn cut(grudge: Grudge, duration_us: u64) -> Plan {
    vec![(0, Fault::Partition(grudge)), (duration_us, Fault::Heal)]
}
