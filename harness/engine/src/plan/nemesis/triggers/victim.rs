//! Builds the faults that a step triggers. Times are in microseconds since the round began.

use std::collections::BTreeSet;

use tribunal_core::draw::Draw;
use tribunal_histories::NodeId;

use crate::plan::nemesis::context::NemesisContext;
use crate::plan::nemesis::family::Plan;
use crate::plan::nemesis::fault::{DiskLoss, Fault};
use crate::plan::nemesis::grudge::Grudge;

/// The downtime of a node that is back before the others notice.
pub(super) const QUICK_RESTART_US: u64 = 1_000;

/// A function that plans the round of a trigger.
pub(super) type PlanFault = fn(&mut Victim<'_>) -> Plan;

/// The node at which a trigger has fired.
pub(super) struct Victim<'a> {
    pub(super) node: NodeId,
    pub(super) context: &'a NemesisContext,
    /// The allowed kinds of power failures.
    pub(super) losses: &'a [DiskLoss],
    pub(super) duration_us: u64,
    pub(super) rng: &'a mut Draw,
}

impl Victim<'_> {
    /// Picks another node, if there is any.
    fn peer(&mut self) -> NodeId {
        let nodes = self.context.nodes;
        NodeId::from_index((self.node.index() + 1 + self.rng.index(nodes - 1)) % nodes)
    }

    /// Picks a leader, or another node if there is none.
    pub(super) fn leader(&mut self) -> NodeId {
        if self.context.leaders.is_empty() {
            self.peer()
        } else {
            *self.rng.pick(&self.context.leaders)
        }
    }

    pub(super) fn loss(&mut self) -> DiskLoss {
        *self.rng.pick(self.losses)
    }

    /// Fires the timers of another node, so that it begins an election.
    pub(super) fn election(&mut self) -> Fault {
        let (nodes, ahead_us) = (BTreeSet::from([self.peer()]), 512_000);
        Fault::ClockBump { nodes, ahead_us }
    }

    pub(super) fn pause(&self) -> Plan {
        let nodes = || BTreeSet::from([self.node]);
        self.lasting(
            Fault::Pause { nodes: nodes() },
            Fault::Resume { nodes: nodes() },
        )
    }

    pub(super) fn slow_disk(&self, delay_us: u64) -> Plan {
        let nodes = BTreeSet::from([self.node]);
        self.lasting(Fault::DiskSlow { nodes, delay_us }, Fault::DiskFast)
    }

    pub(super) fn isolate(&self) -> Plan {
        self.cut_off(&[self.node])
    }

    pub(super) fn isolate_with_peer(&mut self) -> Plan {
        let peer = self.peer();
        self.cut_off(&[self.node, peer])
    }

    pub(super) fn isolate_leader(&mut self) -> Plan {
        let leader = self.leader();
        self.cut_off(&[leader])
    }

    /// Drops the node's outgoing messages, but not the incoming ones.
    pub(super) fn block_outgoing(&self) -> Plan {
        self.partition(|_, from| from == self.node)
    }

    fn cut_off(&self, apart: &[NodeId]) -> Plan {
        self.partition(|to, from| apart.contains(&to) != apart.contains(&from))
    }

    /// Blocks the links for which `drops(to, from)` holds.
    fn partition(&self, drops: impl Fn(NodeId, NodeId) -> bool) -> Plan {
        let nodes: Vec<_> = NodeId::all(self.context.nodes).collect();
        let grudge = Grudge::between(&nodes, |to, from| drops(nodes[to], nodes[from]));
        self.lasting(Fault::Partition(grudge), Fault::Heal)
    }

    fn lasting(&self, fault: Fault, remedy: Fault) -> Plan {
        vec![(0, fault), (self.duration_us, remedy)]
    }
}
