//! Figures about a finished search: the bounds that its paths used, and the sizes of its tables.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// For each bound, the most that any one path used. Counts end at 63.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct UsedBounds {
    /// The highest term, ballot or epoch.
    pub term: u64,
    /// Crashes.
    pub crashes: u8,
    /// Restarts; at most 1 if they have no bound.
    pub restarts: u8,
    /// Packets that were duplicated.
    pub duplicates: u8,
    /// Losses that count against [`Budget::drops`](crate::Budget::drops).
    pub drops: u8,
    /// Links that were cut.
    pub cuts: u8,
    /// Requests that were sent again.
    pub resends: u8,
    /// Late packets that were in flight together.
    pub late: u8,
    /// Timeouts: first of the kinds without a name, then of each named kind. At most 1 for a kind without a bound.
    pub timeouts: Vec<u8>,
    /// The kinds of timers that some node has set. After a checkpoint and among workers, kinds that the budget does not
    /// name may be missing.
    pub timers: BTreeSet<String>,
}

impl UsedBounds {
    /// Adds the paths of another search with the same budget.
    pub fn add(&mut self, other: &Self) {
        self.term = self.term.max(other.term);
        self.crashes = self.crashes.max(other.crashes);
        self.restarts = self.restarts.max(other.restarts);
        self.duplicates = self.duplicates.max(other.duplicates);
        self.drops = self.drops.max(other.drops);
        self.cuts = self.cuts.max(other.cuts);
        self.resends = self.resends.max(other.resends);
        self.late = self.late.max(other.late);
        self.timers.extend(other.timers.iter().cloned());

        let kinds = self.timeouts.len().max(other.timeouts.len());
        self.timeouts.resize(kinds, 0);
        for (own, other) in self.timeouts.iter_mut().zip(&other.timeouts) {
            *own = (*own).max(*other);
        }
    }
}

/// The number of different values that each part of a state had in this process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct TableSizes {
    /// The states of each node.
    pub nodes: Vec<usize>,
    /// Packets.
    pub packets: usize,
    /// Histories of the clients.
    pub histories: usize,
    /// The memories of each property, by its id.
    pub properties: Vec<(&'static str, usize)>,
}
