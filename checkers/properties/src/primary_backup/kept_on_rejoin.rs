//! PB-I7: a node that rejoins drops only operations that were not acknowledged.

use tribunal_histories::Cause;

use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// A log is cut off where it begins to differ from the primary's, and not at the last operation that the node knew to
/// be acknowledged.
///
/// That knowledge lags behind: later operations may be acknowledged too, and this node's disk may be one of those that
/// they are on.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "PB-I7",
    name: "kept-on-rejoin",
    statement: "no node truncates an operation that was acknowledged in its view or an earlier one",
    source: "Kafka KIP-101; Liskov and Cowling 2012, §5",
    gated_by: &["PB4", "PB11"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    if context.now.cause == Cause::Crash || !context.dropped_entries() {
        return Ok(false);
    }

    let (node, view) = (context.now.node, context.now.view.term);
    for (index, record) in context.removed() {
        // A later view does not rely on this node's copy:
        // 1. n1 and n5 have an operation of view 1. n3 lacks it, and begins view 2.
        // 2. n1 begins view 3 with n2 and n4, and acknowledges the operation.
        // 3. n5 hears only from n3, joins view 2, and drops the operation.
        let acknowledged = context.committed.at(index);
        let acknowledged = acknowledged.filter(|commit| commit.term <= view);
        if let Some(commit) = acknowledged.filter(|commit| commit.record == record) {
            return Err(INFO.broken(format!(
                "{node} truncated operation {index}, which {} acknowledged in view {}",
                commit.by, commit.term,
            )));
        }
    }
    Ok(true)
}
