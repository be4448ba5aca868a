//! PX1: at most one value is ever chosen.

use tribunal_histories::{Claim, SortedMap, Value};

use super::ledger::{Acceptances, QuorumRule, in_slot};
use crate::{DiagnosticOnly, Property, PropertyInfo, StepContext, Violation};

/// Agreement, and with it stability. A value is chosen when a quorum has accepted it under one ballot. That holds
/// whether or not any node knows it, and whatever happens to the acceptors later.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "PX1",
    name: "agreement",
    statement: "at most one value is ever chosen in a slot, over the whole history",
    source: "Lamport, Paxos Made Simple (2001) §2.1; Voting.tla: Consistency; Paxos.tla: V!Spec",
    gated_by: &["BP17", "MP19"],
    watch: || Box::new(Agreement::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Agreement {
    quorums: QuorumRule,
    votes: Acceptances,
    /// For each slot, the value that was chosen first, and the ballot.
    chosen: SortedMap<u64, (DiagnosticOnly<u64>, Value)>,
}

impl Property for Agreement {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        self.quorums.listen(&context.now.view);
        let mut tested = false;
        for (_, claim) in context.sent_claims() {
            let Claim::Accepted(vote) = claim else {
                continue;
            };
            // The acceptor has sent this vote before, to another learner.
            let Some(acceptors) = self.votes.cast(context.now.node, vote) else {
                continue;
            };
            if !self.quorums.choose(acceptors, context.nodes()) {
                continue;
            }
            tested = tested || self.votes.has_two_values();
            let first = self.chosen.entry(vote.slot);
            let (ballot, value) =
                first.or_insert_with(|| (DiagnosticOnly(vote.ballot), vote.value.clone()));
            if *value != vote.value {
                return Err(INFO.broken(format!(
                    "{acceptors} accepted {} under ballot {}{}, which makes it chosen, although {value} was chosen \
                     under ballot {ballot}",
                    vote.value,
                    vote.ballot,
                    in_slot(vote.slot)
                )));
            }
        }
        Ok(tested)
    }

    fn concerns(&self, context: &StepContext<'_>) -> bool {
        !self.quorums.are_known() || context.claims(|claim| matches!(claim, Claim::Accepted(_)))
    }
}
