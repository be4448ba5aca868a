//! ZI17: a node joins an existing leader only when it has heard of a quorum for that leader.

use tribunal_histories::{InputView, MessageKind, NodeId, NodeSet, Role, SortedMap};

use super::delivery::is_quorum;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// ZI15 counts the votes that were sent. This property counts those that the node has received while it looks for a
/// leader.
///
/// For example, n1 of five nodes restarts and hears only from n5, which was cut off and still believes that it leads.
/// If n1 follows n5, it is lost to the other three until it times out.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI17",
    name: "join",
    statement: "a node joins a leader only after it has heard from that leader and from a quorum that supports it",
    source: "ZooKeeper's FastLeaderElection: checkLeader, outofelection",
    gated_by: &[],
    watch: || Box::new(Join::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Join {
    /// By node and leader, the supporters that the node has heard from since it began to look for a leader.
    supporters: SortedMap<(NodeId, NodeId), NodeSet>,
}

impl Property for Join {
    fn concerns(&self, context: &StepContext<'_>) -> bool {
        context.before.role == Role::PreCandidate
            && (context.now.view.role != Role::PreCandidate
                || context.restarted()
                || support(context).is_some())
    }

    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, role) = (context.now.node, context.now.view.role);
        let mut joined = None;
        if let Some((from, leader)) = support(context).filter(|(_, leader)| *leader != node) {
            let mut supporters = NodeSet::of(node).or(NodeSet::of(leader));
            // Where these two are a quorum, remembering more would only enlarge a search.
            if !is_quorum(context, supporters) {
                let heard = self.supporters.entry((node, leader)).or_default();
                heard.insert(from);
                supporters = heard.or(NodeSet::of(node));
            }
            joined = (role == Role::Follower).then_some((leader, supporters));
        }
        if role != Role::PreCandidate || context.restarted() {
            self.supporters.retain(|(other, _), _| *other != node);
        }

        match joined {
            Some((leader, supporters))
                if !supporters.contains(leader) || !is_quorum(context, supporters) =>
            {
                Err(INFO.broken(format!(
                    "{node} joined {leader}, but knows only of the support of {supporters}"
                )))
            }
            _ => Ok(joined.is_some()),
        }
    }
}

/// Returns the sender and the leader of the notification that the observed node has just received.
fn support(context: &StepContext<'_>) -> Option<(NodeId, NodeId)> {
    match context.input()? {
        InputView::Message {
            from,
            kind: MessageKind::Supports(leader),
            ..
        } => Some((from, leader)),
        _ => None,
    }
}
