//! PB-I8: a primary answers a read only after a majority has confirmed its view.

use tribunal_histories::{Claim, Facet, NodeId, NodeSet, Quorum, SortedMap};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// Each read begins a round, which the backups confirm. So a confirmation of that round was sent after the read
/// arrived.
///
/// For example, the primary of five nodes answers a read when one backup has confirmed it. The other three may have
/// begun a new view. That is a violation even if they have not.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "PB-I8",
    name: "read-quorum",
    statement: "a primary answers a read only after a majority has confirmed its view since the read arrived, and after \
                it has applied what earlier views acknowledged",
    source: "Raft dissertation §6.4, with views for terms",
    gated_by: &[],
    watch: || Box::new(ReadQuorum::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct ReadQuorum {
    /// By view and backup, the last round that it has confirmed, if there is one.
    confirmed: SortedMap<(u64, NodeId), u64>,
}

impl Property for ReadQuorum {
    fn concerns(&self, context: &StepContext<'_>) -> bool {
        served_round(context) > 0
            || context.claims(|claim| matches!(claim, Claim::ConfirmsRound(1..)))
    }

    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, view) = (context.now.node, &context.now.view);
        for sent in context.now.sent {
            if let Some(Claim::ConfirmsRound(round @ 1..)) = sent.claims.last() {
                let last = self.confirmed.entry((sent.term, node)).or_default();
                *last = (*round).max(*last);
            }
        }

        let round = served_round(context);
        if round == 0 {
            return Ok(false);
        }
        let has_confirmed = |other: &NodeId| {
            *other == node
                || self
                    .confirmed
                    .get(&(view.term, *other))
                    .is_some_and(|last| *last >= round)
        };
        let confirmed: NodeSet = NodeId::all(context.nodes()).filter(has_confirmed).collect();
        if !Quorum::Majority.is_reached(confirmed, context.nodes()) {
            return Err(INFO.broken(format!(
                "{node} answered read {round} of view {}, which only {confirmed} of {} nodes had confirmed",
                view.term,
                context.nodes()
            )));
        }

        match context.committed.last_before(view.term) {
            Some((index, _)) if index > view.applied_index => Err(INFO.broken(format!(
                "{node} answered a read in view {} before it had applied operation {index} of an earlier view",
                view.term
            ))),
            _ => Ok(true),
        }
    }
}

/// Returns the round of the last read that the observed node has answered as an elected primary, or 0. Without view
/// changes nobody votes, and the primary cannot be replaced.
fn served_round(context: &StepContext<'_>) -> u64 {
    match context.now.view.facet {
        Facet::Primary { served_round, .. } if context.now.view.voted_for.is_some() => served_round,
        _ => 0,
    }
}
