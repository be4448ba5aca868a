//! The current members of a cluster, and how other faults follow them.
//!
//! For example, n2 has been replaced by n4. A round of `partition:one` is planned for three nodes, and cuts off the
//! second of them, which is n3. The former member n2 may still run, so it is put on the side of some member.

use tribunal_core::draw::Draw;
use tribunal_histories::{NodeId, NodeSet};

use super::context::NemesisContext;
use super::fault::{DiskLoss, Fault};
use super::grudge::Grudge;

/// The nodes that can join or leave a cluster. Both sets are empty if its members are fixed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Members {
    pub current: NodeSet,
    pub spares: NodeSet,
    /// True while a change is undecided.
    pub is_changing: bool,
}

/// A cluster without its spares, in which the other nodes are numbered anew.
pub(super) struct WithoutSpares {
    pub(super) context: NemesisContext,
    spares: NodeSet,
    /// The new number of each node. A spare has that of some other node.
    numbers: Vec<NodeId>,
}

impl WithoutSpares {
    pub(super) fn new(context: &NemesisContext, spares: NodeSet, draw: &mut Draw) -> Self {
        let kept = Vec::from_iter(NodeSet::all(context.nodes).without(spares).iter());
        let number = |node: &NodeId| kept.binary_search(node).ok().map(NodeId::from_index);
        let numbers = NodeId::all(context.nodes).map(|node| {
            number(&node).unwrap_or_else(|| NodeId::from_index(draw.index(kept.len())))
        });

        Self {
            numbers: numbers.collect(),
            spares,
            context: NemesisContext {
                nodes: kept.len(),
                leaders: context.leaders.iter().filter_map(number).collect(),
                ..context.clone()
            },
        }
    }

    /// Turns a fault of the smaller cluster into one of the whole.
    pub(super) fn restore(&self, fault: &mut Fault) {
        let all = Vec::from_iter(NodeId::all(self.numbers.len()));
        let is_for_members = matches!(
            fault,
            Fault::Server { .. }
                | Fault::Kill {
                    loss: DiskLoss::Disk,
                    ..
                }
        );

        if let Fault::Partition(grudge) = fault {
            *grudge = Grudge::between(&all, |at, from| {
                grudge.drops(self.numbers[at], self.numbers[from])
            });
        } else if let Some(nodes) = fault.nodes_mut() {
            let is_hit = |node: &NodeId| {
                nodes.contains(&self.numbers[node.index()])
                    && !(is_for_members && self.spares.contains(*node))
            };
            *nodes = all.into_iter().filter(is_hit).collect();
        }
    }
}
