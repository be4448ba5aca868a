//! A cluster of Paxos that tests of its properties control step by step.

use tribunal_histories::{
    BallotView, Cause, Claim, Facet, Learned, MessageView, NodeId, Quorum, Value, View, Vote,
};

use crate::Monitor;
use crate::script::{Acted, N1, Script};
use crate::sequence::{Directed, Pair, Words};

/// An acceptor and learner.
#[derive(Clone, Debug)]
pub(super) struct PaxosActor {
    quorums: [Quorum; 2],
    learned: Vec<Learned>,
    /// Its acceptances, in order.
    votes: Vec<Vote>,
    /// The slot that its claims are about.
    slot: u64,
}

impl Acted for PaxosActor {
    fn view(&self, cause: Cause) -> View<'_> {
        let [prepare_quorum, accept_quorum] = &self.quorums;
        let facet = match cause {
            Cause::Crash => Facet::None,
            _ => Facet::Ballots(BallotView {
                prepare_quorum,
                accept_quorum,
                learned: &self.learned,
            }),
        };
        View {
            facet,
            ..View::default()
        }
    }
}

/// A cluster of Paxos.
pub(super) type PaxosScript = Script<PaxosActor>;

impl PaxosScript {
    /// Boots a cluster that uses majorities.
    pub(super) fn majorities(nodes: usize) -> Self {
        Self::booted(nodes, [Quorum::Majority, Quorum::Majority])
    }

    /// Boots a cluster in which `promises` promises let a ballot propose, and `votes` votes choose a value.
    pub(super) fn counting(nodes: usize, promises: usize, votes: usize) -> Self {
        Self::booted(nodes, [Quorum::AtLeast(promises), Quorum::AtLeast(votes)])
    }

    fn booted(nodes: usize, quorums: [Quorum; 2]) -> Self {
        let actor = PaxosActor {
            quorums,
            learned: Vec::new(),
            votes: Vec::new(),
            slot: 0,
        };
        Self::boot(Monitor::of("paxos").unwrap(), vec![actor; nodes])
    }

    fn vote(&mut self, ballot: u64, value: i64) -> Vote {
        Vote {
            ballot,
            slot: self.actor(N1).slot,
            value: value.into(),
        }
    }

    /// Sets the slot that all following calls are about. A promise covers this slot and all later ones.
    pub(super) fn in_slot(&mut self, slot: u64) -> &mut Self {
        for node in self.nodes() {
            self.actor(node).slot = slot;
        }
        self
    }

    /// Makes an acceptor promise a ballot to a proposer, and report a vote.
    pub(super) fn promises(
        &mut self,
        acceptor: NodeId,
        proposer: NodeId,
        ballot: u64,
        seen: Option<(u64, i64)>,
    ) {
        let accepted = seen.map(|(ballot, value)| self.vote(ballot, value));
        let claim = Claim::Promised {
            ballot,
            first_slot: self.actor(acceptor).slot,
            accepted: accepted.into_iter().collect(),
        };
        self.send(acceptor, proposer, claim);
    }

    /// Makes acceptors promise a ballot. They have no votes to report.
    pub(super) fn prepares(&mut self, proposer: NodeId, ballot: u64, acceptors: &[NodeId]) {
        for &acceptor in acceptors {
            self.promises(acceptor, proposer, ballot, None);
        }
    }

    /// Makes a proposer ask all acceptors to accept a value.
    pub(super) fn proposes(&mut self, proposer: NodeId, ballot: u64, value: i64) {
        let claim = Claim::Proposed(self.vote(ballot, value));
        for to in self.nodes() {
            self.send(proposer, to, claim.clone());
        }
    }

    pub(super) fn accepts(&mut self, acceptors: &[NodeId], ballot: u64, value: i64) {
        let vote = self.vote(ballot, value);
        for &acceptor in acceptors {
            self.actor(acceptor).votes.push(vote.clone());
            self.send(acceptor, N1, Claim::Accepted(vote.clone()));
        }
    }

    /// Plays a ballot with these acceptors, from the promises to the votes.
    pub(super) fn chooses(
        &mut self,
        proposer: NodeId,
        ballot: u64,
        value: i64,
        acceptors: &[NodeId],
    ) {
        for &acceptor in acceptors {
            let PaxosActor { votes, slot, .. } = self.actor(acceptor);
            let last = votes.iter().rfind(|vote| vote.slot == *slot);
            let seen = last.and_then(|vote| Some((vote.ballot, vote.value.as_int()?)));
            self.promises(acceptor, proposer, ballot, seen);
        }
        self.proposes(proposer, ballot, value);
        self.accepts(acceptors, ballot, value);
    }

    /// Makes a learner take a value for chosen.
    pub(super) fn learns(&mut self, node: NodeId, value: i64) {
        let learned = self.taken(value);
        self.step(node, |learner| learner.learned.push(learned));
    }

    /// Makes a node tell another which value is chosen.
    pub(super) fn tells(&mut self, node: NodeId, to: NodeId, value: i64) {
        let learned = self.taken(value);
        self.send(node, to, Claim::Learned(learned));
    }

    fn taken(&mut self, value: i64) -> Learned {
        Learned {
            slot: self.actor(N1).slot,
            value: Value::Int(value),
        }
    }

    /// Crashes a node and starts it again.
    pub(super) fn restart(&mut self, node: NodeId) {
        self.crash(node, |learner| learner.learned.clear());
    }
}

impl Directed for PaxosActor {
    fn boot(kind: &str, words: &mut Words<'_>) -> Option<PaxosScript> {
        match kind {
            "majorities" => Some(Script::majorities(words.take())),
            "quorums" => Some(Script::counting(words.take(), words.take(), words.take())),
            _ => None,
        }
    }

    fn act(script: &mut PaxosScript, verb: &str, words: &mut Words<'_>) -> Option<()> {
        match verb {
            "slot" => _ = script.in_slot(words.take()),
            "promises" => {
                let (acceptor, proposer, ballot) = (words.take(), words.take(), words.take());
                let vote = words.option().map(|Pair(value, ballot)| (ballot, value));
                script.promises(acceptor, proposer, ballot, vote);
            }
            "prepares" => script.prepares(words.take(), words.take(), &words.list()),
            "proposes" => script.proposes(words.take(), words.take(), words.take()),
            "accept" | "accepts" => script.accepts(&words.list(), words.take(), words.take()),
            "chooses" => {
                let (proposer, ballot, value) = (words.take(), words.take(), words.take());
                script.chooses(proposer, ballot, value, &words.list());
            }
            "confirms" => {
                let (node, leader, ballot) = (words.take(), words.take(), words.take());
                let alive = MessageView::of(leader, ballot, vec![Claim::ConfirmsRound(1)]);
                script.observe(node, Cause::Step, &[alive]);
            }
            "learns" => script.learns(words.take(), words.take()),
            "tells" => script.tells(words.take(), words.take(), words.take()),
            "restarts" => script.restart(words.take()),
            _ => return None,
        }
        Some(())
    }
}
