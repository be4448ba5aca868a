//! The acceptor promises ballots and votes for proposals (*Paxos Made Simple*, §2.2, phases 1b and 2b).
//!
//! One promise holds for all slots, so a leader needs one round of phase 1 (§3). For example, an acceptor promises
//! ballot 5 to n2, and then ballot 6 to n3. A late proposal of n2 for slot 9 has ballot 5, so it is rejected, although
//! n2 still believes that it leads.

use tribunal_histories::{NodeId, Role};

use super::message::{Message, Promise, Timer};
use super::stable::{Ballot, Proposal, Slot, Write};
use super::state::{Cx, MultiPaxos};
use super::{MultiPaxosBug, Reads, probes};
use crate::variation::Variation;

impl MultiPaxos {
    /// Phase 1b: answers a candidate that asks for votes from slot `first` on. `serial` is the number of the
    /// candidate's disk. `recovers` says that it only recovers its state and will not lead.
    pub(super) fn answer_prepare(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        (first, serial, recovers): (Slot, u32, bool),
        cx: &mut Cx<'_>,
    ) {
        let promised = cx.durable().promised;
        if self.role == Role::Recovering || ballot == promised {
            return;
        }

        if ballot < promised {
            return cx.send(from, Message::Nack { promised });
        }
        // A recovering node will not lead, so its ballot does not endanger a lease.
        let leases = cx.config().reads == Reads::Lease && !recovers;
        if leases && (self.lease_granted || self.holds_lease()) {
            return cx.note(probes::LEASE_KEPT_A_CANDIDATE_OUT);
        }

        self.follow(None, cx);
        let promise = Write::Promise {
            ballot,
            candidate: from,
            serial,
        };
        cx.write_unless(MultiPaxosBug::PromiseNotDurable, promise);
        cx.send(from, promise_of(ballot, first, serial, cx));
        cx.set_timer(Timer::Election, cx.config().election_timeout());
    }

    /// Phase 2b: votes for proposals in any number of slots.
    pub(super) fn answer_accept(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        proposals: Vec<(Slot, Proposal)>,
        chosen: Slot,
        cx: &mut Cx<'_>,
    ) {
        if self.role == Role::Recovering {
            return;
        }
        let promised = cx.durable().promised;
        if ballot < promised {
            cx.note(probes::LATE_PROPOSAL_REFUSED);
            if !cx.has(MultiPaxosBug::BallotNotChecked) {
                return cx.send(from, Message::Nack { promised });
            }
        } else {
            self.heard_leader(from, ballot, cx);
        }

        // A proposal that arrives twice is already on the disk, and is only acknowledged again.
        let held = &cx.durable().votes;
        let is_new =
            |(slot, _): &&(Slot, Proposal)| held.get(slot).is_none_or(|vote| vote.ballot < ballot);
        let votes: Vec<_> = proposals.iter().filter(is_new).copied().collect();
        if !votes.is_empty() || ballot > promised {
            cx.write(Write::Votes { ballot, votes });
        }

        let votes = proposals;
        cx.send(from, Message::Accepted { ballot, votes });
        self.learn_up_to(ballot, chosen, cx);
    }

    /// Answers a leader's heartbeat: this node has promised no higher ballot.
    pub(super) fn answer_heartbeat(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        chosen: Slot,
        round: u64,
        cx: &mut Cx<'_>,
    ) {
        let promised = cx.durable().promised;
        if ballot < promised {
            return cx.send(from, Message::Nack { promised });
        }

        self.heard_leader(from, ballot, cx);
        self.learn_up_to(ballot, chosen, cx);
        // A node that lost its disk does not know what it has promised. It answers with round 0, which counts for
        // nothing.
        let takes_part = self.role != Role::Recovering;
        if takes_part && ballot > promised && cx.varies(Variation::PersistEarly) {
            let votes = Vec::new();
            cx.write(Write::Votes { ballot, votes });
        }
        let answer = Message::Alive {
            ballot,
            chosen: cx.durable().ledger.end(),
            round: if takes_part { round } else { 0 },
        };
        cx.send(from, answer);
    }

    /// Records that a node leads in this ballot, and restarts the election timer.
    fn heard_leader(&mut self, leader: NodeId, ballot: Ballot, cx: &mut Cx<'_>) {
        if self.role == Role::Recovering {
            self.leader = Some(leader);
            return;
        }
        if leader == cx.me() {
            return;
        }
        if ballot > self.own_ballot() {
            self.follow(Some(leader), cx);
        }
        if self.role == Role::Follower {
            self.leader = Some(leader);
            self.lease_granted = true;
            cx.set_timer(Timer::Election, cx.config().election_timeout());
        }
    }
}

/// Returns a promise with the votes from slot `first` on. `asked` is the number of the candidate's disk.
pub(super) fn promise_of(ballot: Ballot, first: Slot, asked: u32, cx: &Cx<'_>) -> Message {
    let disk = cx.durable();
    let last = cx.has(MultiPaxosBug::PreparesOneSlot).then_some(first);
    let votes = disk.votes.range(first..=last.unwrap_or(Slot::MAX));
    Message::Promise(Promise {
        ballot,
        first,
        last,
        asked,
        serial: disk.serial,
        disks: disk.disks.clone(),
        votes: votes.map(|(slot, vote)| (*slot, *vote)).collect(),
    })
}
