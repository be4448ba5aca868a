//! Figures about a finished search: the bounds that its paths used, and the sizes of its tables.

use std::collections::BTreeSet;

use serde::Serialize;

/// For each bound, the most that any one path used.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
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

/// The number of different values that each part of a state had in this process, since its tables were last emptied.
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
