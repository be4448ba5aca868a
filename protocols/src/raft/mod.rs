//! Raft: a replicated log with one elected leader.
//!
//! For example, n1 is elected in term 1, appends a client's write at index 1, and sends it to n2 and n3. When n2 has it
//! on disk, a majority has it, so n1 commits it and answers the client. If n1 crashes, n2 can be elected in term 2, but
//! n3 cannot: n2 does not vote for a node whose log lacks one of its entries.
//!
//! After D. Ongaro and J. Ousterhout, *In Search of an Understandable Consensus Algorithm* (ATC 2014), here "the
//! paper", and Ongaro's dissertation, *Consensus: Bridging Theory and Practice* (Stanford 2014). See `election`,
//! `replication`, `snapshot`, `clients`, `reads` and `lease`, `membership`, and `transfer`. What survives
//! a crash is in `log`.

mod clients;
mod election;
mod explored;
mod lease;
mod membership;
mod reads;
mod replication;
mod rules;
mod staged;
mod transfer;

pub mod bugs;
mod config;
mod log;
mod message;
mod probes;
mod request;
mod snapshot;
mod state;

use tribunal_histories::{
    Claim, Facet, GroupView, InputView, MessageView, NodeId, NodeSet, Role, Value, View,
};

pub use bugs::RaftBug;
pub use config::Config;
use log::{Entry, HardState, Term};
use message::{Message, Response, Timer};
pub use probes::PROBES;
pub use request::{Change, Request};
pub use state::Raft;
use state::{Cx, Leadership};

use crate::contract::{ClientId, Input, Node, Reply};
use crate::rules::Rules;
use crate::state_machine::StateMachine;
use message::Campaign;

impl Raft {
    /// Returns the objects that clients see, as far as this node has applied the log.
    pub fn machine(&self) -> &StateMachine {
        &self.machine
    }

    /// Returns the leader, as far as this node knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// Becomes a follower, in the current term or a newer one.
    fn follow(&mut self, term: Term, leader: Option<NodeId>, cx: &mut Cx<'_>) {
        // A node has one vote in each term. In a new term it may vote again.
        if term > cx.durable().term {
            cx.write(log::Write::Vote {
                term,
                voted_for: None,
            });
        }

        if self.role == Role::Leader {
            cx.note(probes::LEADER_STEPPED_DOWN);
            for timer in LEADERS_TIMERS {
                cx.cancel_timer(timer);
            }
            self.give_up_reads(leader, cx);
            self.give_up_changes(Response::NotLeader(leader), cx);
            self.give_up_commands(cx);
            cx.set_timer(Timer::Election, cx.config().election_timeout());
        }

        self.role = Role::Follower;
        self.leader = leader;
        self.votes = NodeSet::EMPTY;
        self.leadership = Leadership::default();
    }

    /// Becomes a follower in a newer term (paper §5.1).
    fn learn_term(&mut self, term: Term, cx: &mut Cx<'_>) {
        if cx.has(RaftBug::FakeLeader) && self.role == Role::Leader {
            let voted_for = None;
            return cx.write(log::Write::Vote { term, voted_for });
        }
        self.follow(term, None, cx);
    }

    /// Processes a message.
    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        if self.ignores(from, &message, cx) {
            return;
        }
        // The term of a pre-vote may never begin, so it does not count.
        let is_pre_vote = match &message {
            Message::RequestVote(request) => request.campaign == Campaign::PreVote,
            Message::Vote { pre, granted, .. } => *pre && *granted,
            _ => false,
        };
        if message.term() > cx.durable().term && !is_pre_vote {
            self.learn_term(message.term(), cx);
        }

        match message {
            Message::RequestVote(request) if request.campaign == Campaign::PreVote => {
                self.answer_pre_vote(from, request, cx);
            }
            Message::RequestVote(request) => self.answer_vote(from, request, cx),
            Message::Vote { term, granted, pre } if granted => self.count_vote(from, term, pre, cx),
            Message::Vote { .. } => {}
            Message::Append(message) => self.accept_entries(from, message, cx),
            Message::Install {
                term,
                snapshot,
                round,
            } => self.install(from, term, snapshot, round, cx),
            Message::Appended {
                term,
                match_index,
                round,
            } => {
                self.note_progress(from, term, match_index, round, cx);
            }
            Message::Refused(refusal) => {
                if self.leads_in(refusal.term, cx) {
                    // For example, this node led in term 1 and leads again in term 3. A late rejection arrives, which
                    // answers round 5 of term 1. Rounds start at 0 in each term, so it must not count as an answer to
                    // round 5 of term 3. Such a rejection has no conflict.
                    if refusal.conflict_index > 0 || cx.has(RaftBug::OldRefusalCounted) {
                        self.answered_round(from, refusal.round, cx);
                    }
                    self.back_up(from, refusal, cx);
                    self.serve_reads(cx);
                }
            }
            Message::TimeoutNow { term } => self.take_over(term, cx),
        }
    }

    /// Processes a timer. A timer that belongs to a role that the node no longer has is ignored.
    fn fire(&mut self, timer: Timer, cx: &mut Cx<'_>) {
        match (timer, self.role) {
            (Timer::Election, Role::Follower | Role::PreCandidate | Role::Candidate) => {
                self.campaign(cx);
            }
            (Timer::Heartbeat, Role::Leader) => {
                cx.set_timer(Timer::Heartbeat, cx.config().heartbeat());
                self.ask_for_lease(cx);
                self.send_to_all(cx);
            }
            (Timer::CheckQuorum, Role::Leader) => self.check_quorum(cx),
            (Timer::CatchUp, Role::Leader) => self.give_up_catching_up(cx),
            (Timer::Transfer, Role::Leader) => self.give_up_transfer(cx),
            (Timer::Lease(number), Role::Leader) => self.end_lease(number),
            _ => {}
        }
    }

    /// Returns whether this node is the leader of this term.
    fn leads_in(&self, term: Term, cx: &Cx<'_>) -> bool {
        self.role == Role::Leader && term == cx.durable().term
    }
}

/// The timers of a leader.
const LEADERS_TIMERS: [Timer; 6] = [
    Timer::Heartbeat,
    Timer::CheckQuorum,
    Timer::CatchUp,
    Timer::Transfer,
    Timer::Lease(0),
    Timer::Lease(1),
];

impl Node for Raft {
    const NAME: &'static str = "raft";

    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Response = Response;
    type Durable = HardState;
    type Bug = RaftBug;

    fn boot(cx: &mut Cx<'_>) -> Self {
        if cx.has(RaftBug::TermReset) {
            cx.write(log::Write::Forget { term: 0 });
        }
        if cx.has(RaftBug::EmptyNodeForgets) && cx.durable().log.last_index() == 0 {
            cx.write(log::Write::Forget { term: 0 });
        }

        // The disk may have kept an entry of term 4 but lost the write that moved the node to term 4. The node must not
        // vote in term 4 again.
        let (term, last_term) = (cx.durable().term, cx.durable().log.last_term());
        if last_term > term {
            cx.write(log::Write::Vote {
                term: last_term,
                voted_for: None,
            });
        }

        cx.set_timer(Timer::Election, cx.config().election_timeout());
        let mut node = Self {
            heard_leader: cx.config().lease_reads && !cx.has(RaftBug::PromiseForgotten),
            initial_voters: cx.config().initial_voters(),
            ..Self::restored(cx)
        };
        node.in_force = node.configuration(cx);
        node
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        self.compact_when_due(cx);
        match input {
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer { timer, .. } => self.fire(timer, cx),
            Input::Request {
                client,
                sequence,
                request: Request::Command(command),
            } => self.serve(client, sequence, command, cx),
            Input::Request {
                client,
                sequence,
                request: Request::Change(change),
            } => self.serve_change(client, sequence, change, cx),
            // Only now, this node's own vote and entries count, because a crash could have erased them before.
            Input::Synced => {
                self.load_snapshot(cx);
                self.count_own_vote(cx);
                if self.role == Role::Leader {
                    self.advance_commit(cx);
                }
            }
        }
        self.in_force = self.configuration(cx);

        cx.assert(
            cx.durable().log.start() <= cx.durable().snapshot.index,
            "the snapshot covers all compacted entries",
        );
    }

    fn rules(&self, input: &Input<Self>, cx: &Cx<'_>, rules: &mut Rules<Self>) {
        rules::list(self, input, cx, rules);
    }

    fn boot_rules(rules: &mut Rules<Self>) {
        rules.start_timers(rules::needed_timers);
    }

    fn view<'a>(&'a self, durable: &'a HardState) -> View<'a> {
        View {
            role: self.role,
            term: durable.term,
            voted_for: durable.voted_for,
            log: durable.log.view(),
            commit_index: self.commit,
            applied_index: self.applied,
            peers: &self.leadership.peers,
            state: self.machine.digest(),
            facet: Facet::Group(GroupView {
                leader: self.leader,
                initial: self.initial_voters,
                changes: durable.log.changes(),
                voters: self.in_force.voters,
                reads: &self.leadership.reads,
                lease: self.holds_lease(),
            }),
        }
    }

    fn message_view(to: NodeId, message: &Message) -> MessageView {
        let (term, grants_vote) = match message {
            // A pre-vote names a future term, which does not reveal the sender's own.
            Message::RequestVote(request) if request.campaign == Campaign::PreVote => (0, false),
            Message::Vote {
                granted: true,
                pre: true,
                ..
            } => (0, false),
            Message::Vote { term, granted, pre } => (*term, *granted && !pre),
            other => (other.term(), false),
        };

        let claims = match message {
            Message::Vote {
                term,
                granted: true,
                pre: true,
            } => vec![Claim::WouldVote { term: *term }],
            Message::TimeoutNow { .. } => vec![Claim::HandedOver],
            _ => Vec::new(),
        };

        MessageView {
            to,
            term,
            grants_vote,
            claims,
        }
    }

    fn input_view(&self, config: &Config, input: &Input<Self>) -> Option<InputView> {
        Some(match input {
            Input::Message { from, message } => InputView::Message {
                from: *from,
                term: message.term(),
                kind: message.kind(),
            },
            Input::Timer {
                timer: Timer::CheckQuorum,
                ..
            } => InputView::QuorumCheck,
            Input::Request {
                request: Request::Change(change),
                ..
            } => {
                let (add, remove) = match *change {
                    Change::Reconfigure(nodes) => {
                        (nodes, NodeSet::all(config.nodes).without(nodes))
                    }
                    Change::Add(node) => (NodeSet::of(node), NodeSet::EMPTY),
                    Change::Remove(node) => (NodeSet::EMPTY, NodeSet::of(node)),
                    Change::Transfer(_) => (NodeSet::EMPTY, NodeSet::EMPTY),
                };
                InputView::Change { add, remove }
            }
            _ => InputView::Other,
        })
    }

    fn answer_view(
        me: NodeId,
        client: ClientId,
        sequence: u32,
        response: &Response,
    ) -> Option<MessageView> {
        let Response::Read { term, index, .. } = *response else {
            return None;
        };
        Some(MessageView {
            to: me,
            term,
            grants_vote: false,
            claims: vec![Claim::ReadServed {
                client,
                sequence,
                term,
                index,
            }],
        })
    }

    fn reply(request: &Request, response: &Response) -> Reply {
        match response {
            Response::Answer(output) => match request {
                Request::Command(command) => output.reply(command),
                Request::Change(_) => Reply::Ok(Value::Nil),
            },
            Response::Read { object, .. } => Reply::Ok(object.into()),
            Response::Changed => Reply::Ok(Value::Nil),
            Response::Impossible => Reply::Fail(Value::text("impossible")),
            Response::NotLeader(leader) => Reply::Elsewhere(*leader),
            Response::NotNow => Reply::Elsewhere(None),
            Response::Abandoned => Reply::Fail(Value::text("abandoned")),
        }
    }
}
