//! RI12: commit indexes stay within the log, and next indexes are above match indexes.

use tribunal_histories::NodeId;

use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// Index bounds, judged for each node by itself. A node that has just started may not know yet that what its snapshot
/// covers is committed.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI12",
    name: "index-bounds",
    statement: "a commit index lies between the snapshot and the end of the log; next index > match index",
    source: "Raft figure 2 and §7; SandTable CommitIdxLELogLen, NextIdxGtMatchIdx, SnapshotIdxLECommitIdx",
    gated_by: &["RF12", "SN6"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (node, view) = (context.now.node, &context.now.view);
    if view.commit_index > view.log.last_index() {
        return Err(INFO.broken(format!(
            "{node}, in term {}, has commit index {} but its log ends at {}",
            view.term,
            view.commit_index,
            view.log.last_index(),
        )));
    }

    // A node that restarts from a snapshot does not know yet what is committed.
    if view.commit_index < view.log.start && !context.restarted() {
        return Err(INFO.broken(format!(
            "{node}, in term {}, has commit index {} but has compacted its log up to {}",
            view.term, view.commit_index, view.log.start,
        )));
    }

    if context.leads() {
        for (peer, progress) in NodeId::all(view.peers.len()).zip(view.peers) {
            if peer != node && progress.next_index <= progress.match_index {
                return Err(INFO.broken(format!(
                    "{node}, leading term {}, would send {peer} entry {} next, although {peer} matches up to {}",
                    view.term, progress.next_index, progress.match_index,
                )));
            }
        }
    }
    Ok(view.commit_index > 0 || !view.peers.is_empty())
}
