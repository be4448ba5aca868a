//! The disks and clocks of a subject's nodes, and the faults that were injected into them.

use std::collections::BTreeSet;

use tribunal_engine::nemesis::Fault;
use tribunal_engine::quantity::counted;
use tribunal_histories::{NodeId, SortedMap};

use super::clock::ClockState;
use super::disk::MountedDisk;

/// See the [module](self).
#[derive(Default)]
pub(super) struct Damages {
    /// For each node, its disk. Empty if no fault needs one.
    pub(super) disks: Vec<MountedDisk>,
    /// The nodes whose disks are full. They may end because of that.
    pub(super) full: BTreeSet<NodeId>,
    /// The nodes that lost their disks and do not serve again yet.
    pub(super) recovering: BTreeSet<NodeId>,
    /// The clocks that are wrong.
    pub(super) clocks: SortedMap<NodeId, ClockState>,
    /// For each kind of fault, how many had no effect on any process.
    pub(super) idle: SortedMap<&'static str, u64>,
    pub(super) power_failures: u64,
    pub(super) lost_writes: usize,
}

impl Damages {
    /// Returns how many faults had no effect, by kind.
    pub(super) fn idle(&self) -> SortedMap<&'static str, u64> {
        let mut idle = self.idle.clone();
        let refused = |disk: &MountedDisk| disk.report().is_ok_and(|report| report.has_refused);
        if !self.disks.is_empty() && !self.disks.iter().any(refused) {
            let nodes = BTreeSet::new();
            idle.insert(Fault::DiskFull { nodes }.kind(), u64::MAX);
        }
        idle
    }

    /// Describes the damage that power failures did, if there were any.
    pub(super) fn remark(&self) -> Option<String> {
        let failures = counted(self.power_failures, "power failure");
        let writes = counted(self.lost_writes as u64, "write");
        match (self.power_failures, self.lost_writes) {
            (0, _) => None,
            (_, 0) => Some(format!("{failures}, and every write had been synced")),
            _ => Some(format!(
                "{failures} took back {writes} that no sync had made durable"
            )),
        }
    }
}
