//! PX5: a proposal is based on a quorum of promises that shows its value to be safe.

use tribunal_histories::{Claim, NodeId, NodeSet, SortedSet, Unordered, Value, Vote};

use super::ledger::{Promises, QuorumRule, in_slot};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// A proposal is safe if some quorum of the promises of its ballot either reports no vote at all, or reports a vote for
/// the proposal's value as the one of the highest ballot.
///
/// For example, there are three acceptors. n1 reports that it accepted 7 under ballot 2, and n2 that it has accepted
/// nothing. The proposer of ballot 5 must propose 7, because n1 and n3 may have chosen it.
///
/// It cannot be seen which promises reached the proposer. So the property looks for such a quorum among all promises
/// that were made to it. If there is none, the proposal is wrong, whichever promises arrived.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "PX5",
    name: "shows-safe-at",
    statement: "a value is proposed only if a quorum has promised the ballot, and its highest vote is for that value \
                or it has none",
    source: "Lamport, Paxos Made Simple (2001) §2.2, P2c; Voting.tla: ShowsSafeAt; Paxos.tla: MsgInv, 2a",
    gated_by: &["BP1", "BP2", "BP3", "BP4", "BP11", "BP14", "MP2", "MP7"],
    watch: || Box::new(ShowsSafe::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct ShowsSafe {
    quorums: QuorumRule,
    promises: Promises,
    /// The proposals that were judged, by slot, ballot and proposer, since a proposal is sent to every acceptor.
    judged: Unordered<SortedSet<(u64, u64, NodeId, Value)>>,
}

impl ShowsSafe {
    fn is_safe(&self, proposer: NodeId, vote: &Vote, nodes: usize) -> bool {
        let promises = self.promises.to(proposer, vote.slot, vote.ballot);
        // If the highest vote that it heard of has this ballot, it heard from none of the acceptors that reported a
        // higher one.
        let may_rest_on = |highest: u64| -> NodeSet {
            let lower = promises.clone().filter(|promise| {
                promise
                    .report(vote.slot)
                    .is_none_or(|(ballot, _)| *ballot <= highest)
            });
            lower.map(|promise| promise.acceptor).collect()
        };

        let reports = promises
            .clone()
            .filter_map(|promise| promise.report(vote.slot));
        reports
            .filter(|(_, value)| *value == vote.value)
            .map(|(ballot, _)| *ballot)
            .chain([0])
            .any(|highest| self.quorums.may_propose(may_rest_on(highest), nodes))
    }

    fn broken(&self, proposer: NodeId, vote: &Vote) -> Violation {
        let promises = self.promises.to(proposer, vote.slot, vote.ballot);
        let seen: Vec<_> = promises
            .map(|promise| match promise.report(vote.slot) {
                None => format!("{} (no vote)", promise.acceptor),
                Some((ballot, value)) => {
                    format!(
                        "{} (a vote for {value} under ballot {ballot})",
                        promise.acceptor
                    )
                }
            })
            .collect();
        let seen = match &seen[..] {
            [] => "nobody".to_owned(),
            seen => seen.join(", "),
        };

        INFO.broken(format!(
            "{proposer} proposed {} under ballot {}{}, which is not safe given the promises of {seen}",
            vote.value,
            vote.ballot,
            in_slot(vote.slot)
        ))
    }
}

impl Property for ShowsSafe {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        self.quorums.listen(&context.now.view);
        let node = context.now.node;
        let mut tested = false;
        for (sent, claim) in context.sent_claims() {
            match claim {
                Claim::Promised {
                    ballot,
                    first_slot,
                    accepted,
                } => {
                    let of = (*ballot, *first_slot);
                    self.promises.add(node, sent.to, of, accepted);
                }
                Claim::Proposed(vote) => {
                    let proposal = (vote.slot, vote.ballot, node, vote.value.clone());
                    // A proposal is sent to every acceptor, but judged only once.
                    if !self.judged.insert(proposal) {
                        continue;
                    }
                    // Without an earlier vote, every value is safe.
                    let mut promises = self.promises.to(node, vote.slot, vote.ballot);
                    tested |= promises.any(|it| it.report(vote.slot).is_some());
                    if !self.is_safe(node, vote, context.nodes()) {
                        return Err(self.broken(node, vote));
                    }
                }
                _ => {}
            }
        }
        Ok(tested)
    }

    fn concerns(&self, context: &StepContext<'_>) -> bool {
        !self.quorums.are_known()
            || context.claims(|claim| matches!(claim, Claim::Promised { .. } | Claim::Proposed(_)))
    }
}
