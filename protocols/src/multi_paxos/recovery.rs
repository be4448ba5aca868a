//! Recovers a node that lost its disk (*Paxos Made Live*, §5.1; *Viewstamped Replication Revisited*, §4.3).
//!
//! The node has forgotten its promises and votes, so it must not act as an acceptor until they no longer matter. When
//! its election timer fires, it runs phase 1 of a new ballot, in which it will propose nothing. Once enough others have
//! promised, the following holds:
//!
//! - If a value was chosen with the lost vote, one of the others voted for it as well, and has reported that vote with
//!   its promise. The node adopts the reported votes as its own.
//! - If a candidate counts on the lost promise, it hears from one of the others that the promise was made on an old
//!   disk, and does not count it ([`PrepareState::promised`](super::state::PrepareState::promised)). Neither paper
//!   has this rule. Without it, a promise that is in flight when the disk is lost could decide an election, and the
//!   recovering node could not know.
//!
//! At most a minority of the nodes may recover at the same time.

use tribunal_histories::Role;

use super::probes;
use super::stable::Write;
use super::state::{Cx, MultiPaxos};
use crate::quorum::{NodeSet, Quorum};

impl MultiPaxos {
    /// Ends the recovery if these promises are enough: every quorum that may have used this node's lost votes or
    /// promises must include one of these nodes.
    pub(super) fn recover(&mut self, promised: NodeSet, cx: &mut Cx<'_>) {
        let others = NodeSet::all(cx.config().nodes).without(promised);
        if Quorum::Majority.is_reached(others, cx.config().nodes) {
            return;
        }
        cx.note(probes::RECOVERED);
        let candidacy = std::mem::take(&mut self.candidacy);
        let votes = candidacy.highest_votes(promised, cx);
        cx.write(Write::Recover {
            ballot: candidacy.ballot,
            votes: votes.into_iter().collect(),
            disks: candidacy.knows_disks(),
        });
        self.role = Role::Follower;
        cx.assert(
            !cx.durable().amnesic,
            "the disk records the end of a recovery",
        );
    }
}
