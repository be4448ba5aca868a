//! RI8: a leader commits by counting only entries of its own term.

use tribunal_histories::NodeId;

use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// The commit rule of figure 8. Older entries are committed together with the first entry of the leader's own term.
///
/// For example, a leader of term 4 counts three copies of an entry of term 2. That entry can still be overwritten by a
/// node whose last entry is of term 3 (figure 8), so it is not committed yet.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI8",
    name: "current-term-commit",
    statement: "a leader raises its commit index only to an entry of its own term",
    source: "Raft §5.4.2 and figure 8; ccfraft.tla NeverCommitEntryPrevTermsProp",
    gated_by: &["RF4"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (node, view) = (context.now.node, &context.now.view);
    let raised = view.commit_index > context.before.commit_index;
    if !context.leads() || context.restarted() {
        return Ok(false);
    }
    if !raised {
        return Ok(has_older_majority(context));
    }
    match view.log.at(view.commit_index) {
        Some(record) if record.term != view.term => Err(INFO.broken(format!(
            "{node}, leading term {}, committed entry {} of the earlier term {} by counting replicas",
            view.term, view.commit_index, record.term,
        ))),
        // A commit index beyond the end of the log is a matter for index-bounds.
        _ => Ok(false),
    }
}

/// Returns whether the leader has just learned that a majority has an uncommitted entry of an older term.
fn has_older_majority(context: &StepContext<'_>) -> bool {
    let (node, view) = (context.now.node, &context.now.view);
    let peers = NodeId::all(context.nodes()).zip(view.peers);
    let mut raised = peers
        .clone()
        .zip(context.before.peers.iter())
        .filter(|((_, now), before)| now.match_index > before.match_index);

    raised.any(|((_, progress), _)| {
        let index = progress.match_index;
        let holders = peers
            .clone()
            .filter(|(peer, it)| *peer == node || it.match_index >= index);
        index > view.commit_index
            && view.log.at(index).is_some_and(|it| it.term < view.term)
            && 2 * holders.count() > context.nodes()
    })
}
