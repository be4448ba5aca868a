//! PX3: an acceptor that has promised a ballot votes in no lower one.

use tribunal_histories::{ByNode, Claim};

use super::ledger::{Acceptances, in_slot};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Promises are kept, across crashes too.
///
/// For example, n1 promises ballot 5 and then accepts 7 under ballot 2. The proposer of ballot 5 does not know of that
/// vote, and proposes something else.
///
/// A vote that was cast before the promise may be announced again after it. (The property does not demand that an
/// acceptance also counts as a promise: an acceptor may instead keep the vote of the highest ballot.)
pub static INFO: PropertyInfo = PropertyInfo {
    id: "PX3",
    name: "promise-kept",
    statement: "after it has promised a ballot, an acceptor casts no vote under a lower one, and confirms no leader of one",
    source: "Lamport, Paxos Made Simple (2001) §2.2, P1a; Paxos.tla: MsgInv, 1b",
    gated_by: &["BP5", "BP7", "MP3", "MP15"],
    watch: || Box::new(PromiseKept::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct PromiseKept {
    /// For each node, the highest ballot that it promised.
    promised: ByNode<u64>,
    votes: Acceptances,
}

impl Property for PromiseKept {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        let highest = self.promised.iter().copied().max().unwrap_or(0);
        let promised = context.own(&mut self.promised);
        if context.recovered() {
            *promised = 0;
        }

        let mut tested = false;
        for (sent, claim) in context.sent_claims() {
            match claim {
                // A leader answers reads on the strength of this, as if it were a vote.
                Claim::ConfirmsRound(1..) if sent.term < *promised => {
                    return Err(INFO.broken(format!(
                        "{node} confirmed the leader of ballot {} after it had promised ballot {promised}",
                        sent.term
                    )));
                }
                Claim::Promised {
                    ballot, accepted, ..
                } => {
                    *promised = (*promised).max(*ballot);
                    tested = tested || self.votes.has_below(*ballot);
                    // A vote that the promise reports was cast before it, even if it was never announced.
                    for vote in accepted.iter().filter(|vote| vote.ballot < *ballot) {
                        self.votes.cast(node, vote);
                    }
                }
                Claim::Accepted(vote) if self.votes.cast(node, vote).is_some() => {
                    tested |= vote.ballot < highest;
                    if vote.ballot < *promised {
                        return Err(INFO.broken(format!(
                            "{node} accepted {} under ballot {}{} after it had promised ballot {promised}",
                            vote.value,
                            vote.ballot,
                            in_slot(vote.slot)
                        )));
                    }
                }
                _ => {}
            }
        }
        Ok(tested)
    }

    fn concerns(&self, context: &StepContext<'_>) -> bool {
        context.recovered()
            || context.claims(|claim| {
                matches!(
                    claim,
                    Claim::Accepted(_) | Claim::Promised { .. } | Claim::ConfirmsRound(1..)
                )
            })
    }
}
