//! PB-I9: a log has no operation of a view that its node does not know.

use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// This holds after a crash, too. If a disk lost the writes of a view change and kept an operation of the new view, its
/// node would take part in the old view again with that operation in its log.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "PB-I9",
    name: "view-bounds",
    statement: "no operation in a node's log is of a later view than the node's own, even after a crash",
    source: "derived: Raft's bounds of terms, with views for terms",
    gated_by: &[],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (node, view) = (context.now.node, &context.now.view);
    let last = view.log.last().term;
    if last > view.term {
        return Err(INFO.broken(format!(
            "{node} is in view {}, but its log has an operation of view {last}",
            view.term
        )));
    }
    Ok(context.log_changed())
}
