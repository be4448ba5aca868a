//! What nodes show of the membership, and what they believed before.

use tribunal_histories::{Facet, MemberStatus, MemberView, MembersView, NodeId, Observation};

use crate::context::StepContext;

/// Returns what a node shows of the membership, if it is up.
pub(super) fn members<'a>(observation: &Observation<'a>) -> Option<MembersView<'a>> {
    match observation.view.facet {
        Facet::Members(view) => Some(view),
        _ => None,
    }
}

/// For each node, what it believed about the members when it was last observed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Beliefs(Vec<Vec<MemberView>>);

impl Beliefs {
    /// Returns what the observed node believed before, or nothing if it has restarted since.
    pub(super) fn before(&mut self, context: &StepContext<'_>) -> &[MemberView] {
        let before = context.own(&mut self.0);
        if context.restarted() {
            before.clear();
        }
        before
    }

    pub(super) fn remember(&mut self, node: NodeId, now: &[MemberView]) {
        let known = &mut self.0[node.index()];
        known.clear();
        known.extend_from_slice(now);
    }
}

pub(super) fn find(members: &[MemberView], member: NodeId) -> Option<&MemberView> {
    let index = members.binary_search_by_key(&member, |known| known.member);
    index.ok().map(|index| &members[index])
}

/// Returns whether a node knows that it is no member any more.
pub(super) fn is_removed(members: &[MemberView], node: NodeId) -> bool {
    find(members, node).is_some_and(|own| own.status == MemberStatus::Removed)
}
