//! RI23: only voters start elections.

use tribunal_histories::Role;

use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// A node outside the configuration would disrupt the cluster, or lead it without being a member.
///
/// The exception is a node whose removal is not committed. For example, n1 has appended the configuration `n2` and is
/// deposed before n2 has it. Only n1 can be elected, because its log is the longer one.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI23",
    name: "candidacy",
    statement: "a node starts an election only if it is a voter or its removal is not committed",
    source: "dissertation §4.2.2",
    gated_by: &[],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (node, view, before) = (context.now.node, &context.now.view, context.before);
    let campaigns = matches!(view.role, Role::PreCandidate | Role::Candidate)
        && (view.role, view.term) != (before.role, before.term);
    let (true, Some(group), Some(_)) = (campaigns, context.group(), context.input()) else {
        return Ok(false);
    };

    let last_change = group.changes.last().map_or(0, |change| change.index);
    if group.voters.contains(node) || last_change > view.commit_index {
        return Ok(true);
    }
    Err(INFO.broken(format!(
        "{node} started an election, but is no voter of its committed configuration {}",
        group.voters
    )))
}
