//! The acceptor promises ballots and votes for proposals, and remembers both (Paxos Made Simple §2.2, phases 1b and
//! 2b).
//!
//! For example, it promises ballot 3 and votes for value 5 in it. From then on it rejects ballot 2. When it promises
//! ballot 4, it reports: "I voted for 5 in ballot 3".

use tribunal_histories::NodeId;

use super::ballot::Ballot;
use super::disk::{Proposal, Write};
use super::message::Message;
use super::state::{Cx, Paxos};
use super::{PaxosBug, probes};

impl Paxos {
    /// Phase 1b: promises a ballot, unless it has promised a higher one, and reports its last vote.
    ///
    /// It promises the same ballot again, because the first answer may be lost. That is safe because no ballot is ever
    /// used by two proposers, or by one proposer before and after a crash.
    pub(super) fn prepare(&self, from: NodeId, ballot: Ballot, cx: &mut Cx<'_>) {
        if let Some(value) = self.learner.value()
            && !cx.config().fresh_ballots
        {
            return cx.send(from, Message::Chosen { value });
        }

        let (promised, accepted) = (promised(cx), cx.durable().accepted);
        if ballot < promised {
            cx.note(probes::PREPARE_REFUSED);
            return refuse(from, ballot, promised, cx);
        }

        // The promise is on the disk before it is sent:
        // 1. n1 promises ballot 5 to n3, and crashes.
        // 2. n1 restarts, does not know of ballot 5, and votes in ballot 4. With n2's vote, `a` is chosen.
        // 3. n3 heard of no votes, and has `b` chosen in ballot 5.
        if ballot == promised {
            cx.note(probes::PROMISED_AGAIN);
        } else {
            cx.write_unless(PaxosBug::PromiseNotDurable, Write::Promise(ballot));
        }

        let accepted = match accepted {
            Some(vote) if cx.has(PaxosBug::OneBallotForBoth) => Some(Proposal {
                ballot: promised,
                ..vote
            }),
            vote => vote,
        };
        cx.send(from, Message::Promise { ballot, accepted });
    }

    /// Phase 2b: votes for a proposal and tells the learners, unless it has promised a higher ballot.
    pub(super) fn accept(&self, from: NodeId, proposal: Proposal, cx: &mut Cx<'_>) {
        let (promised, voted) = (promised(cx), cx.durable().accepted);
        let must_exceed = cx.has(PaxosBug::AcceptAbovePromiseOnly) && proposal.ballot == promised;
        let below = proposal.ballot < promised && !cx.has(PaxosBug::AcceptUnchecked);
        if below || must_exceed {
            cx.note(probes::ACCEPT_REFUSED);
            return refuse(from, proposal.ballot, promised, cx);
        }

        let vote = match voted {
            Some(old) if cx.has(PaxosBug::OldValueKept) => Proposal {
                ballot: proposal.ballot,
                ..old
            },
            _ => proposal,
        };
        if voted.is_some_and(|old| old.value != vote.value) {
            cx.note(probes::VOTE_CHANGED);
        }

        // If a proposal arrives twice, the vote is already on the disk.
        if voted != Some(vote) {
            let write = Write::Accept(vote);
            cx.write_unless(PaxosBug::VoteNotDurable, write);
        }
        cx.assert(
            cx.durable().promised() >= vote.ballot,
            "a vote is also a promise",
        );

        let all = cx.config().votes_to_all;
        for learner in cx.nodes().filter(|node| all || *node == from) {
            cx.send(learner, Message::Accepted(vote));
        }
        self.wait_to_learn(cx);
    }
}

/// Returns the promised ballot. The acceptor rejects everything lower.
fn promised(cx: &Cx<'_>) -> Ballot {
    if cx.has(PaxosBug::VoteIsNoPromise) {
        return cx.durable().promise;
    }
    cx.durable().promised()
}

fn refuse(proposer: NodeId, ballot: Ballot, promised: Ballot, cx: &mut Cx<'_>) {
    if cx.config().refusals {
        cx.send(proposer, Message::Refused { ballot, promised });
    }
}
