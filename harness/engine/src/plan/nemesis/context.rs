//! The state of a cluster, as far as faults depend on it.

use std::collections::BTreeSet;

use tribunal_histories::{Kind, NodeId, SortedMap};

/// What a nemesis knows about the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NemesisContext {
    /// Microseconds since the start of the run.
    pub time_us: u64,
    /// The number of nodes.
    pub nodes: usize,
    /// The nodes that believe to be the leader.
    pub leaders: Vec<NodeId>,
    /// The nodes that are up, paused or not.
    pub up: BTreeSet<NodeId>,
    /// Those of them that are paused.
    pub paused: BTreeSet<NodeId>,
    /// The nodes that have lost their disks and not recovered yet.
    pub recovering: BTreeSet<NodeId>,
    /// How clients are doing in spite of the faults, for a nemesis that waits for them.
    pub progress: Progress,
}

impl NemesisContext {
    /// Returns whether a node is up and not paused.
    pub(super) fn is_running(&self, node: NodeId) -> bool {
        self.up.contains(&node) && !self.paused.contains(&node)
    }
}

/// How clients are doing in spite of the faults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// For each kind of fault that keeps a minority away: when the other nodes had continued, if they have.
    pub outlasted_us: SortedMap<&'static str, Option<u64>>,
    /// True if clients have succeeded at every node since the last such fault ended.
    pub is_recovered: bool,
}

/// An operation that has ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outcome {
    pub(crate) began_us: u64,
    pub(crate) ended_us: u64,
    /// The node of its client, if that is known.
    pub(crate) node: Option<NodeId>,
    pub(crate) is_update: bool,
    pub(crate) kind: Kind,
}
