//! RI22: a message of an earlier term changes nothing.

use tribunal_histories::InputView;

use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// Terms fence off deposed leaders and old candidates.
///
/// For example, n1 leads in term 3 and gets an acknowledgement from when it led in term 1. If it counts that, it may
/// commit an entry that only n1 has.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI22",
    name: "stale-term",
    statement: "a message of an earlier term changes nothing at its receiver",
    source: "paper §5.1; raft.tla: DropStaleResponse",
    gated_by: &[],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (before, view) = (context.before, &context.now.view);
    let Some(InputView::Message { from, term, .. }) = context.input() else {
        return Ok(false);
    };
    if term >= before.term {
        return Ok(false);
    }

    let leader = context.group().and_then(|group| group.leader);
    let changed = if (view.term, view.voted_for) != (before.term, before.voted_for) {
        "its term or vote"
    } else if (view.role, leader) != (before.role, before.leader) {
        "its role or leader"
    } else if context.log_changed() {
        "its log"
    } else if view.commit_index != before.commit_index {
        "its commit index"
    } else if view.peers != before.peers {
        "the progress of its followers"
    } else {
        return Ok(true);
    };
    Err(INFO.broken(format!(
        "{} changed {changed} in term {} because of a message of term {term} from {from}",
        context.now.node, before.term
    )))
}
