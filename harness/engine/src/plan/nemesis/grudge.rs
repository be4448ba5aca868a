//! Grudges: which nodes drop the packets of which others. After `jepsen.nemesis`.
//!
//! For example, `n1 n2 | n3` cuts all links between the two groups, in both directions, and `n1 drops n3` only one of
//! them.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use tribunal_histories::{NodeId, NodeSet, SortedMap};

use super::NodeNames;

/// For each node, the nodes whose packets it drops. So a link can be cut in one direction only.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Grudge {
    drops: SortedMap<NodeId, BTreeSet<NodeId>>,
}

impl Grudge {
    /// Builds a grudge among these nodes. `drops(at, from)` says, by positions, whether a node drops the packets of
    /// another one.
    pub fn between(nodes: &[NodeId], drops: impl Fn(usize, usize) -> bool) -> Self {
        let mut grudge = Self::default();
        for (at, node) in nodes.iter().enumerate() {
            let dropped = (0..nodes.len()).filter(|from| at != *from && drops(at, *from));
            let dropped: BTreeSet<_> = dropped.map(|from| nodes[from]).collect();
            if !dropped.is_empty() {
                grudge.drops.insert(*node, dropped);
            }
        }
        grudge
    }

    /// Cuts every link between nodes of different groups. Jepsen's `complete-grudge`.
    pub fn complete(groups: &[Vec<NodeId>]) -> Self {
        let nodes = groups.concat();
        let of = |node: usize| groups.iter().position(|group| group.contains(&nodes[node]));
        Self::between(&nodes, |at, from| of(at) != of(from))
    }

    /// Returns whether a node drops the packets of another.
    pub fn drops(&self, at: NodeId, from: NodeId) -> bool {
        let dropped = self.drops.get(&at);
        dropped.is_some_and(|dropped| dropped.contains(&from))
    }

    /// Returns the cut links: the node that drops packets, and the node that sends them.
    pub fn links(&self) -> impl Iterator<Item = (NodeId, NodeId)> + '_ {
        self.drops
            .iter()
            .flat_map(|(at, dropped)| dropped.iter().map(|from| (*at, *from)))
    }

    /// Returns the nodes that cannot talk with a majority of `count` nodes in both directions. A node counts itself,
    /// and spares do not count.
    pub(super) fn cut_off(&self, count: usize, spares: NodeSet) -> BTreeSet<NodeId> {
        let speak = |one, other| !self.drops(one, other) && !self.drops(other, one);
        let voters = || NodeId::all(count).filter(|it| !spares.contains(*it));
        let reached = |one| voters().filter(|other| speak(one, *other)).count();
        let nodes = NodeId::all(count);
        nodes
            .filter(|node| reached(*node) <= (count - spares.len()) / 2)
            .collect()
    }

    /// Returns whether no link is cut.
    pub fn is_empty(&self) -> bool {
        self.drops.is_empty()
    }

    /// Groups nodes that drop the packets of the same others.
    pub fn cuts(&self) -> SortedMap<&BTreeSet<NodeId>, Vec<NodeId>> {
        let mut cuts: SortedMap<_, Vec<_>> = SortedMap::new();
        for (node, dropped) in &self.drops {
            cuts.entry(dropped).or_default().push(*node);
        }
        cuts
    }

    /// Like `to_string`, with these names for the nodes.
    pub(super) fn describe(&self, names: NodeNames) -> String {
        if let Some(groups) = self.groups() {
            let groups: Vec<_> = groups.iter().map(|group| names.list(group)).collect();
            return groups.join(" | ");
        }

        let drops = self.drops.iter();
        let drops = drops
            .map(|(node, dropped)| format!("{} drops {}", names.list([node]), names.list(dropped)));
        drops.collect::<Vec<_>>().join(", ")
    }

    /// Returns the groups if the grudge is complete, or `None` if it is not, or if too few nodes are named to tell.
    fn groups(&self) -> Option<Vec<Vec<NodeId>>> {
        let mut groups: Vec<_> = self.cuts().into_values().collect();
        groups.sort();
        (*self == Self::complete(&groups)).then_some(groups)
    }
}

/// Writes the groups, if there are any: `n1 n2 | n3 n4 n5`. Otherwise writes who drops whose packets: `n1 drops n3, n2
/// drops n3 n4`.
impl fmt::Display for Grudge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(NodeNames::FromOne))
    }
}
