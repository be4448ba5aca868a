//! Messages between gossip nodes.
//!
//! A trace names a message by its text, so messages that print alike must be equal.

use std::fmt;

use serde::{Deserialize, Serialize};
use tribunal_histories::{Claim, NodeId, TableEntry};

use super::table::{Cell, Record, Stamp};
use crate::listed::listed;

/// The number of a message: how often its sender has started, and how many messages it has sent since.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Number {
    /// How often the sender has started.
    pub boot: u32,
    /// How many messages it has sent since.
    pub count: u64,
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.boot, self.count)
    }
}

/// The nodes that have a tombstone, as far as the sender knows.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TombstoneHolder {
    /// The deleted register or counter.
    pub cell: Cell,
    /// The stamp of the deletion.
    pub stamp: Stamp,
    /// The nodes in order, each with the first message that it sent after it had stored the tombstone.
    pub by: Vec<(NodeId, Number)>,
}

impl TombstoneHolder {
    /// Returns the list as properties see it.
    pub(super) fn claim(&self) -> Claim {
        let tombstone = TableEntry {
            key: self.cell.key.0,
            owner: self.cell.owner,
            time: self.stamp.time,
            author: self.stamp.author,
            value: None,
        };
        let holders = self.by.len();
        Claim::KnowsHolders { tombstone, holders }
    }
}

impl fmt::Display for TombstoneHolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, " {} {} held", self.cell, self.stamp)?;
        self.by
            .iter()
            .try_for_each(|(node, number)| write!(f, " {node}:{number}"))
    }
}

/// A message between gossip nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Message {
    /// Its number.
    pub number: Number,
    /// What it says.
    pub body: Body,
    /// Who has the sender's tombstones.
    pub held: Vec<TombstoneHolder>,
}

/// What a message says.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Body {
    /// The stamps of the sender's records. The receiver answers with newer records.
    Digest {
        /// The stamps by cell.
        stamps: Vec<(Cell, Stamp)>,
        /// True if the sender offers its own records in return.
        offer: bool,
    },
    /// Records, and a request for others.
    Delta {
        /// The records.
        records: Vec<Record>,
        /// The cells whose records the sender asks for.
        wanted: Vec<Cell>,
    },
    /// A record that was new to the sender a short while ago.
    Rumour(Record),
    /// The answer to a rumour that its sender already knew.
    Known(Cell, Stamp),
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.body {
            Body::Digest { stamps, offer } => {
                let name = if *offer { "Digest" } else { "Pull" };
                let stamps = stamps.iter().map(|(cell, stamp)| format!("{cell} {stamp}"));
                write!(f, "{name} [{}]", listed(stamps))?;
            }
            Body::Delta { records, wanted } => {
                write!(f, "Delta [{}]", listed(records))?;
                if !wanted.is_empty() {
                    write!(f, " wants [{}]", listed(wanted))?;
                }
            }
            Body::Rumour(record) => write!(f, "Rumour {record}")?,
            Body::Known(cell, stamp) => write!(f, "Known {cell} {stamp}")?,
        }
        write!(f, " #{}", self.number)?;
        self.held.iter().try_for_each(|held| held.fmt(f))
    }
}

/// The timers of a gossip node. Both come with a random choice of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Timer {
    /// Compare tables with a peer.
    Gossip,
    /// Tell a peer a rumour.
    Rumour,
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Gossip => "gossip",
            Self::Rumour => "rumour",
        })
    }
}
