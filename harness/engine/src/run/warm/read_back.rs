//! Compares replicas during a run, by reading at one node what another has just acknowledged.
//!
//! For example, n1 is cut off, and n2 acknowledges a write of `x`. A client of n1 reads `x` at once, while a wrong lease
//! may still hold. If n1 is down instead, `x` is among its first reads after the restart, before a later write hides a loss.

use std::collections::BTreeMap;

use tribunal_core::draw::Draw;
use tribunal_histories::{NodeId, NodeSet, Value};

use crate::plan::generator::Call;

/// The most reads that wait for one node.
const PENDING_MAX: usize = 3;

#[derive(Default)]
pub(super) struct ReadBack {
    /// The nodes that are asked for every update, because they have a fault.
    pub(super) suspects: NodeSet,
    /// The chance that any other node is asked.
    pub(super) chance_ppm: u32,
    /// For each key, a read that the workload has made.
    reads: BTreeMap<Value, Call>,
    /// The reads that wait for each node, the newest last.
    pending: BTreeMap<NodeId, Vec<Call>>,
}

impl ReadBack {
    pub(super) fn note_read(&mut self, call: &Call) {
        if call.function == "read" {
            self.reads.insert(call.key.clone(), call.clone());
        }
    }

    /// Queues reads of a key at some of these nodes.
    pub(super) fn note_update(&mut self, key: &Value, nodes: NodeSet, draw: &mut Draw) {
        let Some(read) = self.reads.get(key) else {
            return;
        };

        for node in nodes
            .iter()
            .filter(|it| self.suspects.contains(*it) || draw.chance(self.chance_ppm))
        {
            let pending = self.pending.entry(node).or_default();
            pending.retain(|it| it != read);
            pending.push(read.clone());
            if pending.len() > PENDING_MAX {
                pending.remove(0);
            }
        }
    }

    /// Returns whether the workload has reads that can be repeated.
    pub(super) fn is_possible(&self) -> bool {
        !self.reads.is_empty()
    }

    pub(super) fn is_pending(&self, node: NodeId) -> bool {
        self.pending.get(&node).is_some_and(|it| !it.is_empty())
    }

    pub(super) fn take(&mut self, node: NodeId) -> Option<Call> {
        self.pending.get_mut(&node)?.pop()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::stream::Stream;

    #[test]
    fn a_suspect_reads_the_latest_keys_first() {
        let mut read_back = ReadBack {
            suspects: NodeSet::of(NodeId(1)),
            ..ReadBack::default()
        };
        for key in 0..5 {
            read_back.note_read(&Call::new("read", Value::Int(key), Value::Nil));
        }
        for key in [0, 1, 2, 3, 2, 9] {
            read_back.note_update(
                &Value::Int(key),
                NodeSet::all(3),
                &mut Stream::WARM_RUN.of(0),
            );
        }

        assert!(!read_back.is_pending(NodeId(0)));
        let keys = std::iter::from_fn(|| read_back.take(NodeId(1))).map(|it| it.key);
        assert!(keys.eq([2, 3, 1].map(Value::Int)));
    }
}
