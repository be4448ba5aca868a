//! The shape of a fault: how many nodes it hits, or which links it cuts.

use serde::{Deserialize, Serialize};
use tribunal_histories::{NodeId, NodeSet};

use super::fault::Fault;
use super::grudge::Grudge;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shape {
    /// One node is hit, or isolated.
    One,
    Several,
    All,
    /// Two groups of at least two nodes are separated.
    Halves,
    /// The messages from one node are dropped.
    Outgoing,
    /// The messages to one node are dropped.
    Incoming,
    /// Any other partition, such as a single broken link.
    Partial,
}

impl Shape {
    /// Returns the shapes of a fault among this many nodes, each with its targets. Only a partition of two nodes has
    /// more than one.
    pub(crate) fn of(fault: &Fault, nodes: usize) -> Vec<(Self, NodeSet)> {
        if let Fault::Partition(grudge) = fault {
            return Self::of_partition(grudge, nodes);
        }
        let Some(targets) = fault.nodes().cloned() else {
            return Vec::new();
        };

        let shape = match targets.len() {
            1 => Self::One,
            count if count < nodes => Self::Several,
            _ => Self::All,
        };
        vec![(shape, targets.into_iter().collect())]
    }

    fn of_partition(grudge: &Grudge, nodes: usize) -> Vec<(Self, NodeSet)> {
        let mut shapes = Vec::new();
        for side in NodeId::all(nodes).map(NodeSet::of) {
            let around = [Self::One, Self::Outgoing, Self::Incoming].into_iter();
            shapes.extend(
                around
                    .filter(|it| it.cut(side, nodes) == *grudge)
                    .map(|it| (it, side)),
            );
        }
        if !shapes.is_empty() {
            return shapes;
        }

        let half = NodeId::all(nodes)
            .filter(|it| grudge.drops(NodeId(0), *it))
            .collect();
        let shape = if Self::Halves.cut(half, nodes) == *grudge {
            Self::Halves
        } else {
            Self::Partial
        };
        vec![(shape, NodeSet::EMPTY)]
    }

    /// Cuts the links between one side and the other nodes, in the directions of this shape.
    pub(crate) fn cut(self, side: NodeSet, nodes: usize) -> Grudge {
        let all = Vec::from_iter(NodeId::all(nodes));
        Grudge::between(&all, |to, from| {
            match (side.contains(all[to]), side.contains(all[from])) {
                (true, false) => self != Self::Outgoing,
                (false, true) => self != Self::Incoming,
                _ => false,
            }
        })
    }
}
