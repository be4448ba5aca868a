//! A state of the search: the cluster, what the checkers remember, and how much of the budget is used.
//!
//! Two paths lead to one state if the same can happen from then on and would be judged in the same way. For example, n1
//! wins the election of term 1 and crashes; on another path n1 crashes before it is elected. If the clusters are then
//! equal, the states still differ: the property "one leader a term" remembers the leader of term 1 on the first path
//! only.

use tribunal_checkers::properties::monitor::table::MonitorId;

use super::bounds::KINDS_MAX;
use super::runner::SearchAction;
use super::tables::cluster::PackedCluster;
use super::tables::histories::{HistoryId, MilestonesId};
use super::tables::steps::StepId;
use super::tables::table::Id;
use super::trace_bounds::BoundsUsed;

/// An action whose first step is in the tables.
pub(super) type PackedAction = SearchAction<StepId>;

/// How much of the budget a path has used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct BudgetUsed {
    pub(super) resends: u8,
    /// By kind of timer, as [`Timeouts`](super::Timeouts) numbers them.
    pub(super) timeouts: [u8; KINDS_MAX + 1],
    pub(super) crashes: u8,
    pub(super) restarts: u8,
    pub(super) duplicates: u8,
    pub(super) drops: u8,
    pub(super) cuts: u8,
    pub(super) breaks: u8,
}

impl BudgetUsed {
    /// Returns all counts in two words, which are quick to hash.
    pub(super) fn bits(self) -> (u64, u64) {
        let Self {
            resends,
            timeouts,
            crashes,
            restarts,
            duplicates,
            drops,
            cuts,
            breaks,
        } = self;
        let faults = [
            resends, crashes, restarts, duplicates, drops, cuts, breaks, 0,
        ];
        (u64::from_le_bytes(timeouts), u64::from_le_bytes(faults))
    }
}

/// A state of the search, as numbers in the [tables](crate::tables) of one thread.
#[derive(Clone, Default)]
pub(super) struct SearchState {
    /// Identifies those tables.
    pub(super) generation: u32,
    pub(super) cluster: PackedCluster,
    pub(super) monitor: MonitorId,
    pub(super) history: HistoryId,
    pub(super) milestones: MilestonesId,
    pub(super) used: BudgetUsed,
    /// The bounds that are used, in a search around a known failure.
    pub(super) trace_bounds: Id<BoundsUsed>,
    /// The length of the path that reached this state first, in actions.
    pub(super) depth: u32,
    /// The violated property, if there is one.
    pub(super) violation: Option<&'static str>,
    /// The same in all tables, and for states that differ only in the names of nodes that are alike.
    pub(super) fingerprint: u64,
}
