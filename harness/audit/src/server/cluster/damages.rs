//! The disks and clocks of a subject's nodes, and the faults that were injected into them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use tribunal_histories::{NodeId, NodeSet};

use crate::platform::disk::{NodeDisk, OpenFiles};
use crate::platform::process::clock::ClockState;
use crate::server::crash_copies::Copier;

/// The state of disk and clock faults in a run.
#[derive(Default)]
pub(crate) struct Damages {
    /// The disks with their nodes. Empty if no fault needs them.
    pub(crate) disks: Vec<(NodeId, NodeDisk)>,
    /// In real time, the files that each node has kept elsewhere.
    pub(crate) outside: BTreeMap<NodeId, OpenFiles>,
    /// The nodes whose disks are full. They may end because of that.
    pub(crate) full: BTreeSet<NodeId>,
    /// The nodes that have ended while their disks were full.
    pub(crate) awaiting_space: BTreeSet<NodeId>,
    /// The nodes whose disks have space again, each with the time until which its process may still end because of that.
    pub(crate) was_full: BTreeMap<NodeId, Instant>,
    /// The nodes whose disks have errors, each with the name of the fault. They may end too.
    pub(crate) failing: Vec<(&'static str, NodeId)>,
    /// The nodes that have served since their last corruption, each with whether all operations have succeeded since.
    pub(crate) serving: BTreeMap<NodeId, bool>,
    /// The nodes whose corruption was not repaired.
    pub(crate) lasting: NodeSet,
    /// Those of them that have exited since. They stay down.
    pub(crate) given_up: NodeSet,
    /// True if the files of the first start were synced.
    pub(crate) starts_synced: bool,
    /// True if that sync had anything to save.
    pub(crate) has_saved_installation: bool,
    /// True if any disk was full or had errors.
    pub(crate) had_errors: bool,
    /// The nodes whose disks were wiped, and that are not healthy again yet.
    pub(crate) recovering: BTreeSet<NodeId>,
    /// The nodes that start as their new version the next time.
    pub(crate) upgrading: BTreeSet<NodeId>,
    /// The copies of crashed nodes' files.
    pub(in crate::server) copier: Copier,
    /// The clocks that are wrong.
    pub(crate) clocks: BTreeMap<NodeId, ClockState>,
    /// For each kind of fault, how many had no effect on any process.
    pub(crate) idle: BTreeMap<&'static str, u64>,
}

impl Damages {
    pub(super) fn begin_error(&mut self, name: &'static str, node: NodeId) {
        self.had_errors = true;
        self.failing.push((name, node));
    }

    /// Returns whether the disk of a node has errors.
    pub(crate) fn has_failing_disk(&self, node: NodeId) -> bool {
        self.failing.iter().any(|(_, other)| *other == node)
    }
}
