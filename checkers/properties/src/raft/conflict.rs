//! RI21: a follower removes entries only where they conflict with its leader's.

use tribunal_histories::Cause;

use crate::committed::describe_record;
use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// The first entry that is removed must be replaced by one of another term. That the entries after it go as well, and
/// that a crash leaves no mixture of both logs, follows from log matching.
///
/// For example, a late message with entry 4 makes a follower drop entry 5. That is a violation even if no leader has
/// counted entry 5 yet.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI21",
    name: "truncate-on-conflict",
    statement: "a node removes entries only from an index at which it stores an entry of another term instead",
    source: "Raft figure 2, AppendEntries, rules 3 and 4",
    gated_by: &["RF15", "RF20"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (before, log) = (context.before.log(), &context.now.view.log);
    // A snapshot may replace the whole log.
    if context.now.cause != Cause::Step || !context.dropped_entries() || log.start != before.start {
        return Ok(false);
    }

    let index = context.kept + 1;
    let terms = before.at(index).zip(log.at(index));
    if terms.is_some_and(|(old, new)| old.term != new.term) {
        return Ok(true);
    }
    Err(INFO.broken(format!(
        "{} removed {} without a conflict: it now has {}",
        context.now.node,
        describe_record(&before, index),
        describe_record(log, index),
    )))
}
