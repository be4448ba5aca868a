//! Faults that hit a node right after a certain kind of step.
//!
//! For example, a follower resolves a conflict in its log in one of ten thousand steps. A crash at a random time almost
//! never comes before that write is synced. A strike that is aimed at this [situation](crate::guide::Situations) does.

use std::collections::BTreeSet;

use tribunal_histories::NodeId;
use tribunal_protocols::draw::{Domain, Draw};

use super::{DiskLoss, Fault, Grudge, NemesisContext, Plan};
use crate::guide::{Part, Recipe, Situation};

/// A way to hit a node: the families that it needs, and its faults.
type Strike = (&'static [&'static str], fn(&mut Target<'_>) -> Plan);

/// Cuts off the leader. Of all strikes, this and the next one find most bugs, so [`STRIKES`] has each twice.
const ISOLATE_LEADER: Strike = (&["partition"], |at| {
    let leader = at.leader();
    at.cut_off(&[leader])
});

/// Cuts off the leader, and lets another node replace it at once.
const DEPOSE_LEADER: Strike = (&["partition", "clock"], |at| {
    let leader = at.leader();
    let mut plan = at.cut_off(&[leader]);
    plan.insert(1, (0, at.election()));
    plan
});

/// Stalls a disk until several writes wait, and then loses any of them. A later write may survive without the one that
/// it depends on.
const LOSE_OUT_OF_ORDER: Strike = (&["disk"], |at| {
    let (nodes, delay_us) = (BTreeSet::from([at.node]), at.duration_us);
    let mut plan = at.lasting(Fault::DiskSlow { nodes, delay_us }, Fault::DiskFast);
    let crash = at.crash([at.node], DiskLoss::Reorder, 1_000).into_iter();
    plan.extend(crash.map(|(at_us, fault)| (delay_us + at_us, fault)));
    plan
});

/// Stalls a disk while two other nodes begin elections. The node must act by promises that are not on its disk yet.
const STALL_ACROSS_ELECTIONS: Strike = (&["disk", "clock"], |at| {
    let (nodes, delay_us) = (BTreeSet::from([at.node]), 2 * at.duration_us);
    vec![
        (0, Fault::DiskSlow { nodes, delay_us }),
        (0, at.election()),
        (at.duration_us / 2, at.election()),
        (at.duration_us, at.election()),
        (delay_us, Fault::DiskFast),
    ]
});

const STRIKES: &[Strike] = &[
    LOSE_OUT_OF_ORDER,
    STALL_ACROSS_ELECTIONS,
    (&["kill"], |at| {
        at.crash([at.node], DiskLoss::Nothing, 1_000)
    }),
    (&["disk"], |at| {
        let loss = at.loss();
        at.crash([at.node], loss, 1_000)
    }),
    (&["disk"], |at| {
        let loss = at.loss();
        at.crash([at.node], loss, at.duration_us)
    }),
    (&["disk"], |at| {
        let loss = at.loss();
        at.crash(NodeId::all(at.context.nodes), loss, 1_000)
    }),
    (&["wipe"], |at| at.crash([at.node], DiskLoss::Disk, 1_000)),
    (&["partition"], |at| at.cut_off(&[at.node])),
    (&["partition"], |at| {
        let other = at.other();
        at.cut_off(&[at.node, other])
    }),
    // The node hears the others, but they do not hear it.
    (&["partition"], |at| at.cut(|_, from| from == at.node)),
    ISOLATE_LEADER,
    ISOLATE_LEADER,
    DEPOSE_LEADER,
    DEPOSE_LEADER,
    (&["kill"], |at| {
        let leader = at.leader();
        at.crash([leader], DiskLoss::Nothing, at.duration_us)
    }),
    (&["pause"], |at| {
        let nodes = || BTreeSet::from([at.node]);
        at.lasting(
            Fault::Pause { nodes: nodes() },
            Fault::Resume { nodes: nodes() },
        )
    }),
    (&["clock"], |at| vec![(0, at.election())]),
    (&["disk"], |at| {
        let (nodes, delay_us) = (BTreeSet::from([at.node]), 100_000);
        at.lasting(Fault::DiskSlow { nodes, delay_us }, Fault::DiskFast)
    }),
];

/// Decides in which situations nodes are hit, and how.
#[derive(Clone, Debug)]
pub struct Strikes {
    recipe: Recipe,
    /// The strikes of this run.
    kinds: Vec<Strike>,
    /// The chance per million that a node is also hit after a notable step that was not aimed at.
    unaimed_ppm: u32,
    /// How often a node was in one of the situations.
    count: u64,
    /// The end of the last strike. Until then, there is no other.
    busy_until_us: u64,
}

impl Strikes {
    /// Returns the strikes of a recipe, as far as their families may be used. Returns `None` if none may.
    pub fn of(recipe: Recipe, may_use: impl Fn(&str) -> bool) -> Option<Self> {
        let mut kinds: Vec<Strike> = STRIKES.to_vec();
        kinds.retain(|(families, _)| families.iter().all(|family| may_use(family)));

        let mut draw = Draw::keyed(recipe.part(Part::Strikes), Domain::Swarm, 0, 6);
        draw.shuffle(&mut kinds);
        kinds.truncate(*draw.pick(&[2, 2, 4, STRIKES.len()]));
        (!kinds.is_empty()).then_some(Self {
            recipe,
            kinds,
            unaimed_ppm: *draw.pick(&[30_000, 100_000, 300_000]),
            count: 0,
            busy_until_us: 0,
        })
    }

    /// Returns whether a node in this situation is hit now.
    pub(crate) fn is_due(&mut self, situation: Situation, now_us: u64) -> bool {
        if now_us < self.busy_until_us {
            return false;
        }

        let mut unaimed = Draw::keyed(self.recipe.0, Domain::Nemesis, 1, now_us);
        if situation.is_notable && unaimed.chance(self.unaimed_ppm) {
            self.count += 1;
            return true;
        }

        let is_aim = |part| self.recipe.with(part, situation.kind) == self.recipe;
        if !(is_aim(Part::Aim) || is_aim(Part::SecondAim)) {
            return false;
        }
        self.count += 1;
        self.count == 1 || self.draw().chance(500_000)
    }

    /// Plans the faults that hit a node, with their times since the start of the run.
    pub(crate) fn plan(&mut self, node: NodeId, context: &NemesisContext) -> Plan {
        let mut draw = self.draw().fork(0);
        let (_, strike) = *draw.pick(&self.kinds);
        // What the node has just sent is lost in a cut, unless the cut comes a little later.
        let begin_us = context.time_us + draw.pick(&[0, 0, 1_000, 10_000]);
        let duration_us = draw.between(20_000, 500_000);

        let mut plan = strike(&mut Target {
            node,
            context,
            draw,
            duration_us,
        });
        plan.iter_mut().for_each(|(at_us, _)| *at_us += begin_us);
        self.busy_until_us = plan
            .last()
            .map_or(0, |(at_us, _)| *at_us)
            .max(begin_us + 20_000);
        plan
    }

    fn draw(&self) -> Draw {
        Draw::keyed(self.recipe.0, Domain::Nemesis, 0, self.count)
    }
}

/// The node that is hit.
struct Target<'a> {
    node: NodeId,
    context: &'a NemesisContext,
    draw: Draw,
    duration_us: u64,
}

impl Target<'_> {
    /// Picks another node, if there is one.
    fn other(&mut self) -> NodeId {
        let nodes = self.context.nodes;
        NodeId::from_index((self.node.index() + 1 + self.draw.index(nodes - 1)) % nodes)
    }

    /// Picks a leader, or another node if there is none.
    fn leader(&mut self) -> NodeId {
        if self.context.leaders.is_empty() {
            self.other()
        } else {
            *self.draw.pick(&self.context.leaders)
        }
    }

    /// Fires the timers of another node, so that it begins an election.
    fn election(&mut self) -> Fault {
        let (nodes, ahead_us) = (BTreeSet::from([self.other()]), 512_000);
        Fault::ClockBump { nodes, ahead_us }
    }

    fn loss(&mut self) -> DiskLoss {
        use DiskLoss::{All, Reorder, Suffix, Torn};
        *self.draw.pick(&[All, Suffix, Torn, Reorder])
    }

    fn lasting(&self, fault: Fault, remedy: Fault) -> Plan {
        vec![(0, fault), (self.duration_us, remedy)]
    }

    fn crash(&self, nodes: impl IntoIterator<Item = NodeId>, loss: DiskLoss, down_us: u64) -> Plan {
        let nodes: BTreeSet<_> = nodes.into_iter().collect();
        let restart = Fault::Restart {
            nodes: nodes.clone(),
        };
        // A kill may wait for the node's next step. Then the first restart comes too early.
        let again = (down_us + 50_000, restart.clone());
        vec![(0, Fault::Kill { nodes, loss }), (down_us, restart), again]
    }

    fn cut_off(&self, apart: &[NodeId]) -> Plan {
        self.cut(|to, from| apart.contains(&to) != apart.contains(&from))
    }

    /// Cuts the links for which `drops(to, from)` holds.
    fn cut(&self, drops: impl Fn(NodeId, NodeId) -> bool) -> Plan {
        let nodes: Vec<_> = NodeId::all(self.context.nodes).collect();
        let grudge = Grudge::between(&nodes, |to, from| drops(nodes[to], nodes[from]));
        self.lasting(Fault::Partition(grudge), Fault::Heal)
    }
}
