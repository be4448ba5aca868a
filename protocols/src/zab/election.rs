//! Phase 0, election (ZooKeeper's `FastLeaderElection`).
//!
//! For example, the last transactions of n1, n2 and n3 are 2:4, 2:6 and 2:6. Each node first votes for itself and tells
//! the others. n3 has a newer history than n1, and a greater name than n2. So both change their votes, and n3 gets all
//! three.
//!
//! Votes are compared by current epoch, then last transaction, then node (`totalOrderPredicate`). Safety does not
//! depend on this phase, but on phase 1.

use tribunal_histories::{NodeId, Phase, SortedMap, Zxid};

use super::message::{Message, Notification, ServerState, Timer, Vote};
use super::{Cx, Following, Leading, ServerPhase, Zab, ZabBug, probes};
use crate::contract::TimerRange;
use crate::quorum::NodeSet;

/// The votes of an election round.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Election {
    /// The votes of the nodes that look for a leader in this round.
    votes: SortedMap<NodeId, Vote>,
    /// For each node that has a leader: that leader. A node that is its own leader leads.
    settled: SortedMap<NodeId, NodeId>,
    /// True if a quorum agrees with this node, which then waits for better votes.
    pub(super) agreed: bool,
}

/// Returns the key by which histories are compared: first the epoch of the leader from which the history was taken,
/// then its last transaction (paper §5, phase 1).
pub(super) fn newness((epoch, zxid): (u64, Zxid), cx: &Cx<'_>) -> (u64, u64, u64) {
    if cx.has(ZabBug::OwnHistoryKept) {
        return (0, 0, 0);
    }
    if cx.has(ZabBug::NewestByZxid) {
        return (0, zxid.epoch, zxid.counter);
    }
    if cx.has(ZabBug::NewestByCounter) {
        return (0, 0, zxid.counter);
    }
    (epoch, zxid.epoch, zxid.counter)
}

/// Returns the epoch by which this node's history is compared.
pub(super) fn epoch_of_history(cx: &Cx<'_>) -> u64 {
    if cx.has(ZabBug::NewestByAcceptedEpoch) {
        cx.durable().accepted_epoch
    } else {
        cx.durable().current_epoch
    }
}

pub(super) fn own_vote(cx: &Cx<'_>) -> Vote {
    Vote {
        epoch: epoch_of_history(cx),
        zxid: cx.durable().history.last_zxid(),
        leader: cx.me(),
    }
}

fn is_better(vote: Vote, than: Vote, cx: &Cx<'_>) -> bool {
    let rank = |vote: Vote| {
        let tie = if cx.has(ZabBug::VotesTie) {
            NodeId(0)
        } else {
            vote.leader
        };
        let electable = cx.config().is_electable(vote.leader);
        (electable, newness((vote.epoch, vote.zxid), cx), tie)
    };
    rank(vote) > rank(than)
}

impl Zab {
    /// Starts to look for a leader, in a new round.
    pub(super) fn look_for_leader(&mut self, cx: &mut Cx<'_>) {
        for timer in [Timer::Leader, Timer::Ping, Timer::Quorum, Timer::Decide] {
            cx.cancel_timer(timer);
        }
        self.round = cx.next_after(self.round);
        self.vote = own_vote(cx);
        self.stage = ServerPhase::Looking(Election::default());
        self.vote_again(cx);
        self.count_votes(cx);
    }

    fn standing(&self) -> ServerState {
        match &self.stage {
            ServerPhase::Looking(_) => ServerState::Looking,
            ServerPhase::Following(_) => ServerState::Following,
            ServerPhase::Leading(_) => ServerState::Leading,
        }
    }

    fn notification(&self) -> Message {
        Message::Notification(Notification {
            round: self.round,
            vote: self.vote,
            standing: self.standing(),
        })
    }

    /// Sends this node's vote to all nodes, repeatedly until somebody leads.
    pub(super) fn vote_again(&mut self, cx: &mut Cx<'_>) {
        for peer in cx.peers() {
            cx.send(peer, self.notification());
        }
        cx.set_timer(Timer::Retry, TimerRange::exactly(cx.config().retry_us));
    }

    pub(super) fn take_vote(&mut self, from: NodeId, theirs: Notification, cx: &mut Cx<'_>) {
        let (round, vote) = (theirs.round, theirs.vote);
        let ServerPhase::Looking(election) = &mut self.stage else {
            // Tells a node that looks for a leader who leads here.
            if theirs.standing == ServerState::Looking {
                cx.send(from, self.notification());
            }
            return;
        };
        if theirs.standing != ServerState::Looking {
            election.settled.insert(from, vote.leader);
            return self.join(vote.leader, round, cx);
        }

        if round < self.round {
            return cx.send(from, self.notification());
        }
        let mut candidate = self.vote;
        if round > self.round {
            self.round = round;
            *election = Election::default();
            cx.cancel_timer(Timer::Decide);
            candidate = own_vote(cx);
        }

        election.votes.insert(from, vote);
        if is_better(vote, candidate, cx) {
            cx.note(probes::BETTER_VOTE);
            candidate = vote;
        }

        if candidate != self.vote {
            self.vote = candidate;
            self.vote_again(cx);
        }
        self.count_votes(cx);
    }

    /// If a quorum agrees with this node, starts to wait for better votes.
    fn count_votes(&mut self, cx: &mut Cx<'_>) {
        let vote = self.vote;
        let ServerPhase::Looking(election) = &mut self.stage else {
            return;
        };
        election.votes.insert(cx.me(), vote);
        let agree = election.votes.iter().filter(|(_, other)| **other == vote);
        let agreed = cx
            .config()
            .is_quorum(agree.map(|(node, _)| *node).collect());
        if agreed && !election.agreed {
            cx.set_timer(Timer::Decide, TimerRange::exactly(cx.config().decide_us));
        } else if !agreed {
            cx.cancel_timer(Timer::Decide);
        }
        election.agreed = agreed;
    }

    /// Ends the election, because a quorum agrees and no better vote has come.
    pub(super) fn decide(&mut self, cx: &mut Cx<'_>) {
        let leader = self.vote.leader;
        if leader == cx.me() {
            self.lead(cx);
        } else {
            self.follow(leader, cx);
        }
    }

    /// Joins the nodes that have a leader, if they are a quorum and the leader itself says that it leads
    /// (`checkLeader`).
    fn join(&mut self, leader: NodeId, round: u64, cx: &mut Cx<'_>) {
        let ServerPhase::Looking(election) = &self.stage else {
            return;
        };
        let settled = election.settled.iter().filter(|(_, of)| **of == leader);
        let voters = election
            .votes
            .iter()
            .filter(|(_, vote)| vote.leader == leader);
        let supporters: NodeSet = settled
            .map(|(node, _)| *node)
            .chain(voters.map(|(node, _)| *node))
            .collect();

        // The others may still follow a leader that has crashed, so the leader has to confirm it.
        let leads = election.settled.get(&leader) == Some(&leader);

        if leads && leader != cx.me() && cx.config().is_quorum(supporters) {
            cx.note(probes::LEADER_FOUND);
            self.round = self.round.max(round);
            self.vote.leader = leader;
            self.follow(leader, cx);
        }
    }

    fn follow(&mut self, leader: NodeId, cx: &mut Cx<'_>) {
        cx.cancel_timer(Timer::Decide);
        self.stage = ServerPhase::Following(Following {
            leader,
            phase: Phase::Discovery,
            epoch: 0,
            synchronized: false,
        });
        cx.set_timer(Timer::Leader, cx.config().init_limit());
        self.ask_leader_again(cx);
    }

    fn lead(&mut self, cx: &mut Cx<'_>) {
        cx.cancel_timer(Timer::Retry);
        self.stage = ServerPhase::Leading(Leading {
            phase: Phase::Discovery,
            ..Leading::default()
        });
        cx.note(probes::LEADER_ELECTED);
        cx.set_timer(Timer::Quorum, cx.config().init_limit());
        let accepted = cx.durable().accepted_epoch;
        cx.send(cx.me(), Message::FollowerInfo { accepted });
    }
}
