//! Elects leaders (paper §5.2 and §5.4.1; pre-vote: dissertation §9.6).
//!
//! For example, three nodes are in term 2, and the leader n1 is cut off. The log of n2 ends with entry 7 of term 2, and
//! that of n3 with entry 6. The election timer of n3 fires first:
//!
//! 1. n3 asks for votes in term 3. n2 refuses, because its own log is more up to date.
//! 2. The timer of n2 fires. It asks for votes in term 4, and n3 grants one. With its own vote, n2 has two of three and
//!    leads.
//!
//! With pre-votes, n3 would first have asked whether it could win, without beginning a new term.

use tribunal_histories::{ByNode, NodeId, NodeSet, PeerProgress, Role};

use super::log::{Entry, Index, Payload, Term, Write};
use super::message::{Campaign, Message, RequestVote, Timer};
use super::state::{Cx, Leadership, Raft};
use super::{RaftBug, probes};
use crate::state_machine::StateMachine;

/// What decides which of two logs is more up to date: the term of the last entry, then the length (paper §5.4.1).
type LogEnd = (Term, Index);

impl Raft {
    /// Starts an election or a pre-vote, because the election timer has fired.
    pub(super) fn campaign(&mut self, cx: &mut Cx<'_>) {
        if !cx.has(RaftBug::LeaderNeverForgotten) {
            self.leader = None;
        }
        self.heard_leader = false;
        self.votes = NodeSet::of(cx.me());
        cx.set_timer(Timer::Election, cx.config().election_timeout());
        if !self.may_lead(cx) {
            self.role = Role::Follower;
            return;
        }

        if !cx.config().pre_vote {
            return self.start_election(Campaign::Election, cx);
        }
        self.role = Role::PreCandidate;
        // A node that is cut off would raise its term again and again, and depose the leader when it returns. Pre-votes
        // exist to avoid that.
        if cx.has(RaftBug::PreVoteRaisesTerm) {
            let term = cx.durable().term + 1;
            let voted_for = None;
            cx.write(Write::Vote { term, voted_for });
        }

        self.ask_for_votes(cx.next_after(cx.durable().term), Campaign::PreVote, cx);
        if self.is_elected(cx) {
            self.start_election(Campaign::Election, cx);
        }
    }

    /// Begins a new term, votes for itself, and asks the others for their votes.
    pub(super) fn start_election(&mut self, campaign: Campaign, cx: &mut Cx<'_>) {
        let term = cx.next_after(cx.durable().term);
        cx.note(probes::ELECTION_BEGAN);
        cx.write(Write::Vote {
            term,
            voted_for: Some(cx.me()),
        });
        self.role = Role::Candidate;
        self.votes = NodeSet::of(cx.me());
        self.ask_for_votes(term, campaign, cx);
    }

    /// Counts a candidate's vote for itself once it is on disk. If it counted earlier, the node could crash and then
    /// vote for another candidate in the same term.
    pub(super) fn count_own_vote(&mut self, cx: &mut Cx<'_>) {
        let on_disk =
            (cx.synced().term, cx.synced().voted_for) == (cx.durable().term, Some(cx.me()));
        if self.role == Role::Candidate && on_disk && self.is_elected(cx) {
            self.lead(cx);
        }
    }

    fn ask_for_votes(&self, term: Term, campaign: Campaign, cx: &mut Cx<'_>) {
        let (last_term, last_index) = log_end(cx);
        let asked = if cx.has(RaftBug::StrangersVote) {
            NodeSet::all(cx.config().nodes)
        } else {
            self.voters(cx).all()
        };
        let request = RequestVote {
            term,
            last_index,
            last_term,
            campaign,
        };
        for peer in asked.without(NodeSet::of(cx.me())).iter() {
            cx.send(peer, Message::RequestVote(request));
        }
    }

    /// Returns whether this node ignores a request for its vote, because it has heard from a leader recently
    /// (dissertation §4.2.3). Leases depend on this. The leader itself may ask. With leases, a node that has just
    /// started ignores requests, too, because it may have heard from a leader before the crash.
    fn sticks_to_leader(&self, candidate: NodeId, cx: &Cx<'_>) -> bool {
        let has_leader = self.role == Role::Leader || self.heard_leader;
        has_leader
            && self.leader != Some(candidate)
            && cx.config().sticks_to_leaders()
            && !cx.has(RaftBug::RemovedNodeDisrupts)
    }

    /// Returns whether a message is ignored completely, including its term.
    pub(super) fn ignores(&self, from: NodeId, message: &Message, cx: &Cx<'_>) -> bool {
        let asks_for_vote = matches!(message, Message::RequestVote(request) if request.campaign == Campaign::Election);
        asks_for_vote && self.sticks_to_leader(from, cx) || self.is_retired(cx)
    }

    /// Answers a request for a pre-vote, without changing any state. Grants it if the candidate could win, and if this
    /// node has not heard from another leader since its own election timer last fired.
    pub(super) fn answer_pre_vote(&self, from: NodeId, request: RequestVote, cx: &mut Cx<'_>) {
        let current = cx.durable().term;
        let has_other_leader = match self.leader {
            None => false,
            Some(leader) => leader != from || cx.has(RaftBug::LeaderNeverForgotten),
        };
        let has_leader = match self.role {
            Role::Leader => !cx.has(RaftBug::LeaderGrantsPreVote),
            _ => has_other_leader && !cx.has(RaftBug::RemovedNodeDisrupts),
        };
        let candidate = (request.last_term, request.last_index);
        let granted = request.term > current && !has_leader && candidate >= log_end(cx);
        let term = if granted { request.term } else { current };
        let pre = true;
        cx.send(from, Message::Vote { term, granted, pre });
    }

    /// Grants at most one vote in each term, and only to a candidate whose log is at least as up to date as this
    /// node's.
    pub(super) fn answer_vote(&mut self, from: NodeId, request: RequestVote, cx: &mut Cx<'_>) {
        let (term, voted_for) = (cx.durable().term, cx.durable().voted_for);
        let candidate = (request.last_term, request.last_index);
        // The candidate may ask again if the answer was lost.
        let free = voted_for.is_none_or(|node| node == from);
        let trusted = request.campaign == Campaign::Transfer && cx.has(RaftBug::TransferTrusted);
        let granted =
            request.term == term && free && (trusted || up_to_date(candidate, log_end(cx), cx));
        if granted {
            let vote = Write::Vote {
                term,
                voted_for: Some(from),
            };
            if cx.has(RaftBug::VoteNotDurable) {
                cx.write_but_forget_to_persist(&vote);
            } else if voted_for.is_none() {
                cx.write(vote);
            }
            cx.set_timer(Timer::Election, cx.config().election_timeout());
        }

        let pre = false;
        cx.send(from, Message::Vote { term, granted, pre });
    }

    /// Counts a vote. A pre-vote may answer an earlier request of the same term. At worst, that leads to an unnecessary
    /// election. Real votes are requested only once in each term.
    pub(super) fn count_vote(&mut self, from: NodeId, term: Term, pre: bool, cx: &mut Cx<'_>) {
        let current = cx.durable().term;
        let awaited = match self.role {
            Role::PreCandidate => pre && term == cx.next_after(current),
            Role::Candidate => !pre && (term == current || cx.has(RaftBug::StaleVoteCounted)),
            Role::Follower | Role::Leader | Role::Recovering => false,
        };
        if !awaited {
            return;
        }
        self.votes.insert(from);
        if self.is_elected(cx) {
            if pre {
                self.start_election(Campaign::Election, cx);
                cx.note(probes::PRE_VOTE_WON);
            } else {
                self.lead(cx);
            }
        }
    }

    /// Returns whether the votes are a quorum. This node's own vote counts if it is a voter.
    fn is_elected(&self, cx: &Cx<'_>) -> bool {
        let voters = self.voters(cx).all();
        if cx.has(RaftBug::HalfIsEnough) {
            return self.votes.and(voters).len() >= voters.len().div_ceil(2);
        }
        if cx.has(RaftBug::StrangersVote) {
            return self.votes.len() > voters.len() / 2;
        }
        self.is_quorum(self.votes, cx)
    }

    /// Becomes the leader and appends a no-op, because a leader learns what is committed only from an entry of its own
    /// term (paper §5.4.2, §8).
    fn lead(&mut self, cx: &mut Cx<'_>) {
        let term = cx.durable().term;
        let last_index = cx.durable().log.last_index();
        cx.note(probes::LEADER_ELECTED);
        if term > 1 {
            cx.note(probes::LEADERSHIP_CHANGED);
        }

        // 1. n2 has applied entries 1 to 7 when it is elected.
        // 2. It begins with empty objects, and goes on with entry 8.
        if cx.has(RaftBug::FailoverLosesState) {
            self.machine = StateMachine::default();
        }
        self.role = Role::Leader;
        self.leader = Some(cx.me());
        self.votes = NodeSet::EMPTY;
        self.leadership = Leadership {
            peers: ByNode(vec![
                PeerProgress {
                    match_index: 0,
                    next_index: last_index + 1
                };
                cx.config().nodes
            ]),
            answered_rounds: ByNode(vec![0; cx.config().nodes]),
            first_index: last_index + 1,
            ..Leadership::default()
        };
        cx.cancel_timer(Timer::Election);
        cx.set_timer(Timer::Heartbeat, cx.config().heartbeat());
        if cx.config().check_quorum {
            cx.set_timer(Timer::CheckQuorum, cx.config().election_timeout());
        }

        let payload = Payload::Noop;
        cx.write(
            cx.durable()
                .log
                .append(last_index, vec![Entry { term, payload }]),
        );
        self.ask_for_lease(cx);
        self.send_to_all(cx);
    }

    /// Steps down if no quorum has answered for an election timeout. The leader is then cut off, and its clients should
    /// ask another node (dissertation §6.2).
    pub(super) fn check_quorum(&mut self, cx: &mut Cx<'_>) {
        let heard = std::mem::take(&mut self.leadership.heard).or(NodeSet::of(cx.me()));
        if self.is_quorum(heard, cx) {
            cx.set_timer(Timer::CheckQuorum, cx.config().election_timeout());
        } else {
            cx.note(probes::LEADER_WITHOUT_QUORUM);
            self.follow(cx.durable().term, None, cx);
        }
    }
}

fn log_end(cx: &Cx<'_>) -> LogEnd {
    let log = &cx.durable().log;
    (log.last_term(), log.last_index())
}

fn up_to_date(candidate: LogEnd, own: LogEnd, cx: &Cx<'_>) -> bool {
    if cx.has(RaftBug::VoteWithoutLogCheck) {
        return true;
    }
    if cx.has(RaftBug::VoteByLengthOnly) {
        return candidate.1 >= own.1;
    }
    if cx.has(RaftBug::VoteByLastTermOnly) {
        return candidate.0 >= own.0;
    }
    candidate >= own
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::contract::{Configuration, Effect, Input};
    use crate::raft::Config;
    use crate::{Disk, Host};

    /// A node that grants a vote waits for another election timeout before it becomes a candidate itself (paper §5.2;
    /// dissertation §3.4). A node that denies one does not.
    #[test]
    fn a_granted_vote_restarts_the_election_timer_and_a_denied_one_does_not() {
        let config = Arc::new(Config::of(3));
        let (mut disk, mut effects) = (Disk::<Raft>::default(), Vec::new());
        let mut host = Host::boot(NodeId(0), config, &mut disk, &mut effects);

        for (candidate, granted) in [(1, true), (2, false)] {
            effects.clear();
            let message = Message::RequestVote(RequestVote {
                term: 1,
                last_index: 0,
                last_term: 0,
                campaign: Campaign::Election,
            });
            let from = NodeId(candidate);
            host.step(Input::Message { from, message }, &mut disk, &mut effects);
            let restarts = effects.iter().any(|effect| {
                matches!(effect, Effect::SetTimer { timer, .. } if *timer == Timer::Election)
            });
            assert_eq!(restarts, granted, "{effects:?}");
        }
    }
}
