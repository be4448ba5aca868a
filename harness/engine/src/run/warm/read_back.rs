//! Compares replicas during a run, by reading at one node what another has just acknowledged.
//!
//! For example, n2 acknowledges a write of `x` while a thread of n1 is held in the middle of applying it. A client of n1
//! reads `x` at once. The workload's own next read of `x` at n1 would come long after the hold.

use std::collections::BTreeMap;

use tribunal_core::draw::Draw;
use tribunal_histories::{NodeId, NodeSet, Value};

use crate::plan::declarations::{Effect, Operation};
use crate::plan::generator::Call;

/// The most reads that wait for one node.
const PENDING_MAX: usize = 3;

#[derive(Default)]
pub(super) struct ReadBack {
    /// The chance that a node is asked for an update.
    pub(super) chance_ppm: u32,
    /// For each key, a read that the workload has made.
    reads: BTreeMap<Value, Call>,
    /// The reads that wait for each node, the newest last.
    pending: BTreeMap<NodeId, Vec<Call>>,
}

impl ReadBack {
    pub(super) fn note_read(&mut self, operation: Operation, call: &Call) {
        if operation.effect == Effect::Read && !operation.is_local {
            self.reads.insert(call.key.clone(), call.clone());
        }
    }

    /// Queues reads of a key at some of these nodes.
    pub(super) fn note_update(&mut self, key: &Value, nodes: NodeSet, draw: &mut Draw) {
        let Some(read) = self.reads.get(key) else {
            return;
        };

        for node in nodes.iter() {
            if !draw.chance(self.chance_ppm) {
                continue;
            }

            let pending = self.pending.entry(node).or_default();
            pending.retain(|it| it != read);
            pending.push(read.clone());
            if pending.len() > PENDING_MAX {
                pending.remove(0);
            }
        }
    }

    pub(super) fn is_pending(&self, node: NodeId) -> bool {
        self.pending.get(&node).is_some_and(|it| !it.is_empty())
    }

    pub(super) fn take(&mut self, node: NodeId) -> Option<Call> {
        self.pending.get_mut(&node)?.pop()
    }
}
