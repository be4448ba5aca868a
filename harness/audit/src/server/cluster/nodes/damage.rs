//! The current faults of the nodes' disks, which excuse some exits.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use tribunal_engine::plan::nemesis::FaultSpec;
use tribunal_histories::{NodeId, NodeSet};

use crate::platform::folder::CorruptionKind;

/// An error of a disk, which lasts until an operator repairs it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum DiskError {
    /// This fault makes system calls fail.
    Calls(&'static FaultSpec),
    Corruption(CorruptionKind),
}

#[derive(Default)]
pub(super) struct Damage {
    /// The nodes whose disks are full. They may exit because of that.
    pub(super) full: BTreeSet<NodeId>,
    /// The nodes that have exited while their disks were full.
    pub(super) awaiting_space: BTreeSet<NodeId>,
    /// The nodes whose disks have space again, each with the time until which its process may still exit because of that.
    pub(super) was_full: BTreeMap<NodeId, Instant>,
    /// The nodes whose disks have errors, each with its error. They may exit too.
    pub(super) failing: Vec<(DiskError, NodeId)>,
    /// The nodes that have served since their last corruption, each with whether all failures since were usual ones.
    pub(super) serving: BTreeMap<NodeId, bool>,
    /// The errors with which operations were refused before any fault, without their numbers.
    pub(super) usual_errors: BTreeSet<String>,
    /// The nodes whose corruption was not repaired.
    pub(super) lasting: NodeSet,
    /// The nodes that have exited because of lasting damage, and stay down.
    pub(super) given_up: NodeSet,
    /// True if any disk was full or had errors.
    pub(super) had_errors: bool,
    /// The nodes whose disks were wiped, and that are not healthy again yet.
    pub(super) recovering: BTreeSet<NodeId>,
}

impl Damage {
    /// Returns whether the disk of a node has errors.
    pub(super) fn has_failing_disk(&self, node: NodeId) -> bool {
        self.failing.iter().any(|(_, other)| *other == node)
    }
}
