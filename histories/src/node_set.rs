//! Sets of nodes, stored as bits. Votes and configurations use them.

use std::fmt;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use crate::node::NodeId;

/// The most nodes that a set can hold.
pub const NODES_MAX: usize = 64;

/// A set of nodes. A cluster that votes has at most [`NODES_MAX`] nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeSet(u64);

impl NodeSet {
    /// The empty set.
    pub const EMPTY: Self = Self(0);

    /// Returns all nodes of a cluster of this size.
    ///
    /// # Panics
    ///
    /// If there are more than [`NODES_MAX`] nodes.
    #[inline]
    pub fn all(nodes: usize) -> Self {
        NodeId::all(nodes).collect()
    }

    /// Returns the set of the nodes whose positions are the one bits of a number.
    #[inline]
    pub const fn from_bits(bits: u64) -> Self {
        Self(bits)
    }

    /// Returns a number whose one bits are the nodes' positions.
    #[inline]
    pub const fn bits(self) -> u64 {
        self.0
    }

    /// Returns a set of one node.
    #[inline]
    pub fn of(node: NodeId) -> Self {
        [node].into_iter().collect()
    }

    /// Adds a node. Returns whether it is new.
    ///
    /// # Panics
    ///
    /// If the node's position is not below [`NODES_MAX`].
    #[inline]
    pub fn insert(&mut self, node: NodeId) -> bool {
        assert!(
            node.index() < NODES_MAX,
            "a set has at most {NODES_MAX} nodes"
        );
        let before = self.0;
        self.0 |= 1 << node.index();
        self.0 != before
    }

    /// Removes a node.
    #[inline]
    pub fn remove(&mut self, node: NodeId) {
        if node.index() < NODES_MAX {
            self.0 &= !(1 << node.index());
        }
    }

    /// Returns whether the set contains a node.
    #[inline]
    pub fn contains(self, node: NodeId) -> bool {
        node.index() < NODES_MAX && self.0 >> node.index() & 1 == 1
    }

    /// Returns the number of nodes.
    #[inline]
    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Returns whether the set has no nodes.
    #[inline]
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns its nodes, in order.
    #[inline]
    pub fn iter(self) -> impl Iterator<Item = NodeId> + Clone {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            let lowest = rest.trailing_zeros();
            rest &= rest.checked_sub(1)?;
            Some(NodeId::from_index(lowest as usize))
        })
    }

    /// Returns the nodes that are in both sets.
    #[must_use]
    #[inline]
    pub fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// Returns the nodes that are in at least one of the sets.
    #[must_use]
    #[inline]
    pub fn or(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns the nodes that are in this set and not in the other.
    #[must_use]
    #[inline]
    pub fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// Returns whether a majority of these nodes are in `among`.
    #[inline]
    pub fn has_majority_in(self, among: Self) -> bool {
        self.and(among).len() > self.len() / 2
    }
}

/// Hashes the nodes as names and not as numbers: see [`symmetry`](crate::symmetry).
impl Hash for NodeSet {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        crate::structural::structural(|| state.write_i128(i128::from(self.0)));
    }
}

impl FromIterator<NodeId> for NodeSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> Self {
        let mut set = Self::EMPTY;
        for node in nodes {
            set.insert(node);
        }
        set
    }
}

impl fmt::Display for NodeSet {
    /// Writes `{n1 n2}`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (index, node) in self.iter().enumerate() {
            write!(f, "{}{node}", if index > 0 { " " } else { "" })?;
        }
        f.write_str("}")
    }
}
