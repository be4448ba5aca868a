//! Paxos: nodes agree on one value, whichever nodes crash and whatever messages are lost.
//!
//! For example, n1 proposes `a` in ballot 1, and n1 and n2 vote for it. So `a` is chosen, although nobody knows it yet.
//! n3 wants `b`, and asks for promises for ballot 3. Of any two nodes, at least one has voted for `a` and says so. So
//! n3 must propose `a`, too.
//!
//! After L. Lamport, *Paxos Made Simple* (ACM SIGACT News 32(4), 2001), with the quorums of the two phases apart as in
//! H. Howard, D. Malkhi and A. Spiegelman, *Flexible Paxos* (OPODIS 2016). Every node has all three roles:
//! `acceptor`, `proposer` and `learner`. They communicate by messages, even within a node. What survives a crash
//! is in `disk`, and `clients` answers clients.
//!
//! A client proposes a value to any node, and the answer is the chosen value. Without an answer, the client's value may
//! have been chosen or may still be: no node ever says that a proposal failed. A read is a ballot without a value of
//! its own.

mod acceptor;
mod clients;
mod explored;
mod learner;
mod patience;
mod proposer;
mod rules;
mod staged;

pub(crate) mod ballot;
pub mod bugs;
mod config;
mod disk;
mod message;
mod probes;
mod state;

use std::sync::Arc;

use tribunal_histories::{
    BallotView, Claim, Facet, Learned, MessageView, NodeId, Role, Value, View, Vote,
};

pub use bugs::PaxosBug;
pub use config::Config;
use disk::{HardState, Proposal};
pub use message::{Message, Request, Response, Timer};
pub use probes::PROBES;
pub use state::Paxos;
use state::{Cx, Learner, Proposer, ProposerPhase};

use crate::contract::{Input, Node, Reply};
use crate::rules::Rules;
use config::Quorums;

impl Paxos {
    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        match message {
            Message::Prepare { ballot } => {
                self.proposer.hear_of(ballot);
                self.prepare(from, ballot, cx);
            }
            Message::Promise { ballot, accepted } => self.gather(from, ballot, accepted, cx),
            Message::Accept(proposal) => self.accept(from, proposal, cx),
            Message::Accepted(vote) => self.count_vote(from, vote, cx),
            Message::Refused { ballot, promised } => self.handle_refusal(ballot, promised, cx),
            Message::Ask => self.answer_learner(from, cx),
            Message::Chosen { value } => self.learn_chosen(value, cx),
        }
    }
}

impl Node for Paxos {
    const NAME: &'static str = "paxos";

    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Response = Response;
    type Durable = HardState;
    type Bug = PaxosBug;

    fn boot(cx: &mut Cx<'_>) -> Self {
        let node = Self {
            quorums: Arc::new(Quorums::of(cx.config())),
            proposer: match cx.has(PaxosBug::BallotNotDurable) {
                true => Proposer::default(),
                false => Proposer::above(cx.durable().promised()),
            },
            learner: Learner::default(),
            waiting: Vec::new(),
        };
        if cx.durable().ballot > 0 {
            cx.note(probes::BALLOT_REMEMBERED);
        }
        if cx.durable().accepted.is_some() {
            node.wait_to_learn(cx);
        }
        node
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        match input {
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer {
                timer: Timer::Round,
                ..
            } => self.next_ballot(cx),
            Input::Timer {
                timer: Timer::Learn,
                ..
            } => self.ask_what_is_chosen(cx),
            Input::Request {
                client,
                sequence,
                request,
            } => self.serve(client, sequence, request, cx),
            Input::Synced => {}
        }
    }

    fn rules(&self, input: &Input<Self>, cx: &Cx<'_>, rules: &mut Rules<Self>) {
        rules::list(self, input, cx, rules);
    }

    fn boot_rules(rules: &mut Rules<Self>) {
        rules.start_timers(rules::needed_timers);
    }

    /// Shows the node to properties. A proposer counts as a candidate in phase 1, and as a leader in phase 2.
    fn view<'a>(&'a self, durable: &'a HardState) -> View<'a> {
        View {
            role: match self.proposer.phase {
                ProposerPhase::Idle => Role::Follower,
                ProposerPhase::Preparing { .. } => Role::Candidate,
                ProposerPhase::Proposing(_) => Role::Leader,
            },
            term: durable.promised(),
            facet: Facet::Ballots(BallotView {
                prepare_quorum: &self.quorums.prepare,
                accept_quorum: &self.quorums.accept,
                learned: self.learner.learned(),
            }),
            ..View::default()
        }
    }

    fn message_view(to: NodeId, message: &Message) -> MessageView {
        let (term, claim) = match *message {
            Message::Prepare { ballot } | Message::Refused { ballot, .. } => (ballot, None),
            Message::Promise { ballot, accepted } => (
                ballot,
                Some(Claim::Promised {
                    ballot,
                    first_slot: 0,
                    accepted: accepted.map(vote).into_iter().collect(),
                }),
            ),
            Message::Accept(proposal) => (proposal.ballot, Some(Claim::Proposed(vote(proposal)))),
            Message::Accepted(voted) => (voted.ballot, Some(Claim::Accepted(vote(voted)))),
            Message::Ask => (0, None),
            Message::Chosen { value } => {
                let value = Value::Int(value);
                (0, Some(Claim::Learned(Learned { slot: 0, value })))
            }
        };
        MessageView::of(to, term, claim.into_iter().collect())
    }

    fn reply(_request: &Request, response: &Response) -> Reply {
        match response {
            Response::Chosen(value) => Reply::Ok(Value::Int(*value)),
            Response::Undecided => Reply::Ok(Value::Nil),
            Response::Rejected => Reply::Fail(Value::text("no majority")),
        }
    }
}

/// Returns a proposal as properties see it.
fn vote(proposal: Proposal) -> Vote {
    Vote {
        ballot: proposal.ballot,
        slot: 0,
        value: Value::Int(proposal.value),
    }
}
