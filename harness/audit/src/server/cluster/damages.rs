//! The disks and clocks of a subject's nodes, and the faults that were injected into them.

use std::collections::BTreeSet;

use tribunal_engine::nemesis::Fault;
use tribunal_engine::quantity::counted;
use tribunal_histories::{NodeId, SortedMap};

use crate::server::disk::{DiskOrder, NodeDisk};
use crate::server::process::clock::ClockState;

/// The state of disk and clock faults in a run.
#[derive(Default)]
pub(crate) struct Damages {
    /// For each node, its disk. Empty if no fault needs one.
    pub(crate) disks: Vec<NodeDisk>,
    /// The nodes whose disks are full. They may end because of that.
    pub(crate) full: BTreeSet<NodeId>,
    /// The nodes whose disks have errors, each with the name of the fault. They may end too.
    pub(crate) failing: Vec<(&'static str, NodeId)>,
    /// True if any disk was full or had errors.
    pub(crate) had_errors: bool,
    /// The nodes whose disks were wiped, and that are not healthy again yet.
    pub(crate) recovering: BTreeSet<NodeId>,
    /// The clocks that are wrong.
    pub(crate) clocks: SortedMap<NodeId, ClockState>,
    /// For each kind of fault, how many had no effect on any process.
    pub(crate) idle: SortedMap<&'static str, u64>,
    pub(crate) power_failures: u64,
    pub(crate) lost_writes: usize,
}

impl Damages {
    /// Returns whether a node may end because of its disk.
    pub(crate) fn excuses(&self, node: NodeId) -> bool {
        self.full.contains(&node) || self.failing.iter().any(|(_, other)| *other == node)
    }

    /// Returns how many faults had no effect, by kind.
    pub(crate) fn idle(&self) -> SortedMap<&'static str, u64> {
        let mut idle = self.idle.clone();
        let refused = |disk: &NodeDisk| {
            disk.order(&DiskOrder::Report)
                .is_ok_and(|report| report.has_refused)
        };
        if !self.disks.is_empty() && !self.disks.iter().any(refused) {
            let nodes = BTreeSet::new();
            idle.insert(Fault::DiskFull { nodes }.kind(), u64::MAX);
        }
        idle
    }

    /// Describes the damage that power failures did, if there were any.
    pub(crate) fn remark(&self) -> Option<String> {
        let failures = counted(self.power_failures, "power failure");
        let writes = counted(self.lost_writes as u64, "unsynced write");
        match (self.power_failures, self.lost_writes) {
            (0, _) => None,
            (_, 0) => Some(format!("{failures}, with no unsynced writes to lose")),
            _ => Some(format!("{failures} discarded {writes}")),
        }
    }
}
