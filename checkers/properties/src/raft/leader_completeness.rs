//! RI5: a new leader has every entry that was committed in an earlier term.

use crate::committed::describe_record;
use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// Leader completeness, judged when a node is elected.
///
/// For example, n1 commits entry 5 in term 3. If n3 wins term 4 without entry 5, it will overwrite that entry
/// everywhere, and a client loses a write that it was told had succeeded.
///
/// The term that counts is that of the leader that committed the entry, not the entry's own. A leader of term 2 may be
/// right to lack an entry of term 1 that is committed later, in term 3.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI5",
    name: "leader-completeness",
    statement: "a node elected in a term has every entry that was committed by a leader of an earlier term",
    source: "Raft §5.4.3 and figure 3; replaces etcdraft.tla LeaderCompletenessInv, which correct Raft breaks",
    gated_by: &["RF1", "RF2", "RF3", "RF4", "RF12", "RF13"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    if !context.was_elected() {
        return Ok(false);
    }
    let (node, view, committed) = (context.now.node, &context.now.view, context.committed);

    // By its prefix digest, the last such entry stands for all before it.
    let Some((last, _)) = committed.last_before(view.term) else {
        return Ok(false);
    };
    if !committed.agrees(&view.log, last) {
        let index = committed.first_missing(&view.log);
        return Err(INFO.broken(format!(
            "{node}, elected in term {}, has {} instead of {}",
            view.term,
            describe_record(&view.log, index),
            committed.describe(index).trim_end_matches(','),
        )));
    }
    Ok(true)
}
