//! The faults that can be aimed at a call.
//!
//! For example, n2 is about to sync its log. Its thread is held, and a millisecond later its power fails.

use std::collections::BTreeSet;

use tribunal_engine::nemesis::{DiskLoss, Fault, Grudge, NemesisContext};
use tribunal_histories::NodeId;
use tribunal_protocols::draw::Draw;
use tribunal_virtual_time::nodes::{CLIENT, DISK, PEER, TEAR};

/// Faults with their times, in microseconds since the call.
pub(super) type Round = Vec<(u64, Fault)>;

/// The part of a node that is held at the call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Held {
    Nothing,
    /// The thread, until the fault has struck.
    UntilFault,
    /// The thread, or the connection, for as long as a fault lasts.
    Thread,
    Connection,
}

/// A way to hit a node.
#[derive(Debug)]
pub(super) struct Strike {
    /// The families of which one must be selected.
    pub(super) families: &'static [&'static str],
    /// Its share of the strikes, relative to the others.
    pub(super) weight: u32,
    /// The sets of sites at which it is aimed, in turn.
    pub(super) sites: &'static [u8],
    pub(super) held: Held,
    pub(super) plan: fn(&mut Target<'_>) -> Round,
}

impl Strike {
    pub(super) fn is_crash(&self) -> bool {
        self.held == Held::UntilFault && self.families != ["pause"]
    }
}

const MESSAGES: &[u8] = &[PEER, PEER, PEER | CLIENT];
const ANYWHERE: &[u8] = &[DISK, DISK, PEER, CLIENT, DISK | PEER | CLIENT];

const fn crash(
    family: &'static [&'static str],
    weight: u32,
    plan: fn(&mut Target<'_>) -> Round,
) -> Strike {
    Strike {
        families: family,
        weight,
        sites: ANYWHERE,
        held: Held::UntilFault,
        plan,
    }
}

const fn cut(weight: u32, plan: fn(&mut Target<'_>) -> Round) -> Strike {
    Strike {
        families: &["partition"],
        weight,
        sites: MESSAGES,
        held: Held::Nothing,
        plan,
    }
}

pub(super) const ISOLATE: Strike = cut(4, |at| at.isolate(at.node));

pub(super) const HOLD_THREAD: Strike = Strike {
    held: Held::Thread,
    ..crash(&["pause"], 2, |_| Vec::new())
};

pub(super) static STRIKES: [Strike; 14] = [
    crash(&["kill"], 4, |at| at.crash(false, DiskLoss::Nothing)),
    crash(&["kill"], 1, |at| at.crash(true, DiskLoss::Nothing)),
    Strike {
        sites: &[DISK, DISK, DISK, PEER | CLIENT],
        ..crash(&["disk"], 6, |at| at.power_failure(false))
    },
    Strike {
        sites: &[TEAR],
        ..crash(&["disk:torn"], 3, |at| at.crash(false, DiskLoss::Torn))
    },
    crash(&["disk"], 2, |at| at.power_failure(true)),
    ISOLATE,
    cut(3, |at| at.isolate(at.peer)),
    cut(2, |at| at.isolate(at.leader)),
    // The node hears the others, but they do not hear it; and the reverse, for the receiver of its message.
    cut(1, |at| at.cut(&|_, from| from == at.node)),
    cut(1, |at| at.cut(&|to, _| to == at.peer)),
    cut(1, |at| {
        let pair = [at.node, at.peer];
        at.cut(&|to, from| pair.contains(&to) != pair.contains(&from))
    }),
    crash(&["pause"], 2, |at| {
        let nodes = || BTreeSet::from([at.node]);
        vec![
            (0, Fault::Pause { nodes: nodes() }),
            (at.duration_us, Fault::Resume { nodes: nodes() }),
        ]
    }),
    HOLD_THREAD,
    Strike {
        families: &["packet", "partition"],
        held: Held::Connection,
        ..cut(5, |_| Vec::new())
    },
];

/// The node that is hit.
pub(super) struct Target<'a> {
    pub(super) node: NodeId,
    /// The receiver of its message, or else some other node.
    pub(super) peer: NodeId,
    /// A leader, or else the node itself.
    pub(super) leader: NodeId,
    pub(super) context: &'a NemesisContext,
    /// The kinds of power failures that were selected.
    pub(super) losses: &'a [DiskLoss],
    pub(super) duration_us: u64,
    pub(super) draw: &'a mut Draw,
}

impl Target<'_> {
    fn power_failure(&mut self, of_all: bool) -> Round {
        let loss = *self.draw.pick(self.losses);
        self.crash(of_all, loss)
    }

    /// Kills the node, or all nodes. Half of them are back before the others have noticed.
    fn crash(&mut self, of_all: bool, loss: DiskLoss) -> Round {
        let nodes = NodeId::all(self.context.nodes).filter(|node| of_all || *node == self.node);
        let nodes: BTreeSet<_> = nodes.collect();
        let mut round = vec![(
            0,
            Fault::Kill {
                nodes: nodes.clone(),
                loss,
            },
        )];
        for node in nodes {
            let down_us = *self.draw.pick(&[1_000, self.duration_us]);
            round.push((
                down_us,
                Fault::Restart {
                    nodes: BTreeSet::from([node]),
                },
            ));
        }
        round
    }

    fn isolate(&self, node: NodeId) -> Round {
        self.cut(&|to, from| to == node || from == node)
    }

    /// Cuts the links for which `drops(to, from)` holds.
    fn cut(&self, drops: &dyn Fn(NodeId, NodeId) -> bool) -> Round {
        let nodes: Vec<_> = NodeId::all(self.context.nodes).collect();
        let grudge = Grudge::between(&nodes, |to, from| drops(nodes[to], nodes[from]));
        vec![
            (0, Fault::Partition(grudge)),
            (self.duration_us, Fault::Heal),
        ]
    }
}
