//! Picks the nodes that a fault hits.

use std::collections::BTreeSet;

use tribunal_histories::NodeId;

use super::family::{PickNodes, RoundContext};
use super::targets::Targets;

impl Targets {
    pub(super) fn picker(self) -> PickNodes {
        match self {
            Self::One => one,
            Self::Minority => minority,
            Self::Majority => majority,
            Self::All => all,
            Self::Leaders => primaries,
        }
    }
}

pub(super) fn one(round: &mut RoundContext<'_>) -> BTreeSet<NodeId> {
    some(round, 1)
}

/// Picks fewer than half of the nodes, or none if even one would be too many.
pub(super) fn minority(round: &mut RoundContext<'_>) -> BTreeSet<NodeId> {
    let most = round.context.nodes.saturating_sub(1) / 2;
    let count = most.min(1 + round.draw.index(most));
    some(round, count)
}

pub(super) fn majority(round: &mut RoundContext<'_>) -> BTreeSet<NodeId> {
    let least = round.context.nodes / 2 + 1;
    let count = least + round.draw.index(round.context.nodes - least);
    some(round, count)
}

pub(super) fn all(round: &mut RoundContext<'_>) -> BTreeSet<NodeId> {
    NodeId::all(round.context.nodes).collect()
}

/// Picks the leaders, or a random node if there is none.
pub(super) fn primaries(round: &mut RoundContext<'_>) -> BTreeSet<NodeId> {
    if round.context.leaders.is_empty() {
        one(round)
    } else {
        round.context.leaders.iter().copied().collect()
    }
}

/// Picks a random subset of the nodes.
pub(super) fn any(round: &mut RoundContext<'_>) -> BTreeSet<NodeId> {
    let nodes = NodeId::all(round.context.nodes);
    round.draw.subset(nodes).into_iter().collect()
}

pub(super) fn some(round: &mut RoundContext<'_>, count: usize) -> BTreeSet<NodeId> {
    round.shuffled().into_iter().take(count).collect()
}
