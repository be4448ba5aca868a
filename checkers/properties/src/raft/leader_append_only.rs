//! RI3: a leader only appends to its log.

use crate::committed::describe_record;
use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// Leader append-only. Compaction removes entries from the front, which does not count as a change.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI3",
    name: "leader-append-only",
    statement: "while a node leads a term it removes and overwrites no entry of its log",
    source: "Raft §5.3 and figure 3; dissertation lemma 3; SandTable LeaderAppendOnly",
    gated_by: &["RF17"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    if !context.leads_on() {
        return Ok(false);
    }
    let (node, view) = (context.now.node, &context.now.view);
    let before = context.before.log();
    if context.dropped_entries() {
        let index = context.kept + 1;
        return Err(INFO.broken(format!(
            "{node}, leading term {}, now has {} where it had {}",
            view.term,
            describe_record(&view.log, index),
            describe_record(&before, index),
        )));
    }
    Ok(view.log.last_index() > before.last_index())
}
