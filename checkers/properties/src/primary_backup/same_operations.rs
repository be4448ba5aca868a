//! PB-I4: a backup has a prefix of its primary's operations.

use tribunal_histories::{Cause, Digest, NodeId, SortedMap};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// There are no gaps, no repetitions and no other order.
///
/// The one primary of a view numbers its operations. So if two logs have an operation of the same view at the same
/// index, they have the same operations up to there, which the prefix digest shows.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "PB-I4",
    name: "same-operations",
    statement: "logs that have an operation of the same view at the same index are identical up to it",
    source: "Alsberg and Day 1976, §3: the order of the primary; Raft's log matching",
    gated_by: &["PB7"],
    watch: || Box::new(SameOperations::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct SameOperations {
    /// For each index and view, the digest of the operations up to there, and the first node that had them.
    ever: SortedMap<(u64, u64), (Digest, NodeId)>,
}

impl Property for SameOperations {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        if context.now.cause == Cause::Crash {
            // Operations that a crash took before they reached the disk were never sent, and their places are used
            // again.
            for (index, record) in context.removed() {
                let key = (index, record.term);
                if self.ever.get(&key).is_some_and(|(_, first)| *first == node) {
                    self.ever.remove(&key);
                }
            }
        }

        if !context.log_changed() {
            return Ok(false);
        }
        for (index, record) in context.appended() {
            let entry = self.ever.entry((index, record.term));
            let (prefix, first) = *entry.or_insert((record.prefix, node));
            if prefix != record.prefix {
                let other = if first == node {
                    "its earlier self".to_owned()
                } else {
                    first.to_string()
                };
                return Err(INFO.broken(format!(
                    "{node} and {other} have different logs up to the operation of view {} at index {index}",
                    record.term,
                )));
            }
        }
        Ok(true)
    }
}
