//! The logs of all nodes around a violation, as data for the renderers.

use serde::{Deserialize, Serialize};

use super::{Payload, Protocol};

/// Logs side by side, as in the figures of the Raft paper.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogDiagram {
    /// The protocol of the nodes.
    pub protocol: Protocol,
    /// The index, slot or zxid of each column.
    pub columns: Vec<String>,
    /// The column of the first entry that differs, or that the violation is about.
    pub focus: Option<usize>,
    /// The logs.
    pub rows: Vec<Row>,
}

/// The log of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The name of the node.
    pub node: String,
    /// True if the node leads.
    pub is_leader: bool,
    /// True if the row only shows an entry that the node had before.
    pub is_earlier: bool,
    /// The entry in each column.
    pub cells: Vec<Option<Cell>>,
}

/// An entry in a node's log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cell {
    /// Its term, ballot or epoch. Empty if that was not reported.
    pub term: String,
    /// Its value. Empty if that was not reported.
    pub value: String,
    /// True if this node has committed, learned or delivered it.
    pub is_committed: bool,
}

impl Cell {
    /// Returns the cell of an entry.
    pub fn new(term: impl ToString, value: Payload, is_committed: bool) -> Self {
        Self {
            term: term.to_string(),
            value: value.to_string(),
            is_committed,
        }
    }

    /// Returns whether two cells cannot show the same entry.
    pub fn conflicts_with(&self, other: &Self) -> bool {
        let differ = |one: &str, other: &str| !one.is_empty() && !other.is_empty() && one != other;
        differ(&self.term, &other.term) || differ(&self.value, &other.value)
    }
}
