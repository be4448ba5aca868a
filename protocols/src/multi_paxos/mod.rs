//! Multi-Paxos: a replicated log. Each slot is an instance of Paxos, and one leader proposes for all of them.
//!
//! For example, n2 asks once for promises for ballot 5, and hears that a value may have been chosen in slot 3. So it
//! proposes that value for slot 3 again. From then on, each write of a client takes only one round trip, for votes in
//! ballot 5 in the next free slot.
//!
//! After L. Lamport, *Paxos Made Simple* (2001), §3, and T. Chandra, R. Griesemer and J. Redstone, *Paxos Made Live*
//! (PODC 2007). `acceptor` makes promises and votes. `election` runs phase 1, once for all open slots, and
//! `proposing` runs phase 2 for several slots at once. `learning` applies what was chosen, and helps nodes that lag
//! behind. `recovery` brings back a node that lost its disk. `clients` and `reads` serve clients. What survives a
//! crash is in `stable`.

mod acceptor;
mod clients;
mod election;
mod explored;
mod learning;
mod proposing;
mod reads;
mod recovery;
mod rules;
mod staged;

pub mod bugs;
mod config;
mod message;
mod probes;
mod stable;
mod state;

use tribunal_histories::{
    Claim, Facet, InputView, Learned, MessageKind, MessageView, NodeId, ReplicaView, Role, Value,
    View, Vote,
};

pub use bugs::MultiPaxosBug;
pub use config::{Config, Reads};
use message::{Message, Timer};
pub use probes::PROBES;
use stable::{Ballot, Proposal, Slot, Stable};
pub use state::MultiPaxos;
use state::{Cx, PrepareState, SlotLeadership};

use crate::contract::{ClientId, Input, Node, Reply};
use crate::rules::Rules;
use crate::state_machine::{Action, Command, Output, Response, StateMachine};

impl MultiPaxos {
    /// Returns the objects that clients see, as far as this node has applied the log.
    pub fn machine(&self) -> &StateMachine {
        &self.machine
    }

    /// Becomes a follower: stops leading, or trying to.
    fn follow(&mut self, leader: Option<NodeId>, cx: &mut Cx<'_>) {
        self.leader = leader;
        if !matches!(self.role, Role::Leader | Role::Candidate) {
            return;
        }
        if self.role == Role::Leader {
            cx.note(probes::LEADER_STEPPED_DOWN);
            cx.cancel_timer(Timer::Heartbeat);
            self.give_up_clients(cx);
        }
        self.role = Role::Follower;
        self.candidacy = PrepareState::default();
        self.leadership = SlotLeadership::default();
        cx.set_timer(Timer::Election, cx.config().election_timeout());
    }

    fn leads_in(&self, ballot: Ballot) -> bool {
        self.role == Role::Leader && self.leadership.ballot == ballot
    }

    /// Returns the ballot in which this node leads or wants to lead.
    fn own_ballot(&self) -> Ballot {
        self.leadership.ballot.max(self.candidacy.ballot)
    }

    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        match message {
            Message::Prepare {
                ballot,
                first,
                serial,
                recovers,
            } => self.answer_prepare(from, ballot, (first, serial, recovers), cx),
            Message::Promise(promise) => self.count_promise(from, promise, cx),
            Message::Accept {
                ballot,
                proposals,
                chosen,
            } => self.answer_accept(from, ballot, proposals, chosen, cx),
            Message::Accepted { ballot, votes } => self.count_votes(from, ballot, &votes, cx),
            Message::Nack { promised } => self.refused(promised, cx),
            Message::Heartbeat {
                ballot,
                chosen,
                round,
            } => self.answer_heartbeat(from, ballot, chosen, round, cx),
            Message::Alive {
                ballot,
                chosen,
                round,
            } => {
                if self.leads_in(ballot) {
                    self.answered_round(from, round, cx);
                    self.bring_up(from, chosen, cx);
                }
            }
            Message::Chosen { ballot, chosen } => self.learn_up_to(ballot, chosen, cx),
            Message::Learn {
                ballot,
                after,
                values,
            } => self.learn_from(from, ballot, after, &values, cx),
            // A node that does not lead forwards a client's command only once. If the receiver does not lead either,
            // the client has to ask again.
            Message::Forward {
                client,
                sequence,
                command,
            } => {
                if self.role == Role::Leader {
                    self.serve(client, sequence, command, cx);
                }
            }
        }
    }
}

impl Node for MultiPaxos {
    const NAME: &'static str = "multi_paxos";

    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Command;
    type Response = Response;
    type Durable = Stable;
    type Bug = MultiPaxosBug;

    fn boot(cx: &mut Cx<'_>) -> Self {
        let rejoins_at_once = cx.has(MultiPaxosBug::WipedRejoinsAtOnce);
        let mut node = Self {
            role: if cx.durable().amnesic && !rejoins_at_once {
                Role::Recovering
            } else {
                Role::Follower
            },
            // The node may have answered a leader's heartbeat just before it crashed.
            lease_granted: true,
            ..Self::default()
        };
        node.replay_ledger(cx);
        cx.set_timer(Timer::Election, cx.config().election_timeout());
        node
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        match input {
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer { timer, .. } => match timer {
                Timer::Election if self.role != Role::Leader => {
                    // The node wants to lead itself, so its promise to the leader is over.
                    self.lease_granted = false;
                    self.campaign(cx);
                }
                Timer::Heartbeat if self.role == Role::Leader => self.beat(cx),
                Timer::Lease(round) => self.lease_ended = self.lease_ended.max(round),
                Timer::Election | Timer::Heartbeat => {}
            },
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

    fn view<'a>(&'a self, durable: &'a Stable) -> View<'a> {
        let chosen = durable.ledger.end();
        View {
            role: self.role,
            term: durable.promised.max(self.own_ballot()),
            log: durable.ledger.view(),
            commit_index: chosen,
            applied_index: chosen,
            state: self.state,
            facet: Facet::Replica(ReplicaView {
                executed: &self.executed,
                holds_lease: self.holds_lease(),
            }),
            ..View::default()
        }
    }

    fn message_view(to: NodeId, message: &Message) -> MessageView {
        let voted = |ballot: Ballot, slot: Slot, value: Proposal| Vote {
            ballot,
            slot,
            value: Value::text(&value.to_string()),
        };

        let (term, claims) = match message {
            Message::Promise(promise) => {
                let (ballot, first) = (promise.ballot, promise.first);
                let votes = promise.votes.iter();
                let accepted = votes.map(|(slot, vote)| voted(vote.ballot, *slot, vote.value));
                let promised = Claim::Promised {
                    ballot,
                    first_slot: first,
                    accepted: accepted.collect(),
                };
                let covers = Claim::Covers {
                    ballot,
                    first,
                    last: promise.last,
                };
                let disks = Claim::Disks {
                    own: promise.serial,
                    receiver: promise.asked,
                    known: promise.disks.clone().into_iter().collect(),
                };
                (ballot, vec![promised, covers, disks])
            }
            Message::Accept {
                ballot, proposals, ..
            } => {
                let asked = proposals.iter();
                let claim = |(slot, value): &_| Claim::Proposed(voted(*ballot, *slot, *value));
                (*ballot, asked.map(claim).collect())
            }
            Message::Accepted { ballot, votes } => {
                let cast = votes.iter();
                let claim = |(slot, value): &_| Claim::Accepted(voted(*ballot, *slot, *value));
                (*ballot, cast.map(claim).collect())
            }
            Message::Prepare { ballot, serial, .. } => {
                let disks = Claim::Disks {
                    own: *serial,
                    receiver: 0,
                    known: Vec::new(),
                };
                (*ballot, vec![disks])
            }
            Message::Alive { ballot, round, .. } => (*ballot, vec![Claim::ConfirmsRound(*round)]),
            Message::Heartbeat { ballot, .. } | Message::Chosen { ballot, .. } => {
                (*ballot, Vec::new())
            }
            Message::Learn {
                ballot,
                after,
                values,
            } => {
                let learned = (after + 1..).zip(values).map(|(slot, value)| {
                    let value = Value::text(&value.to_string());
                    Claim::Learned(Learned { slot, value })
                });
                (*ballot, learned.collect())
            }
            Message::Nack { promised } => (*promised, Vec::new()),
            Message::Forward { .. } => (0, Vec::new()),
        };
        MessageView::of(to, term, claims)
    }

    fn input_view(&self, config: &Config, input: &Input<Self>) -> Option<InputView> {
        let message = |from, term, kind| InputView::Message { from, term, kind };
        Some(match (input, config.reads) {
            (Input::Request { request, .. }, Reads::Quorum | Reads::Lease) => {
                match request.action {
                    Action::Read => InputView::Read,
                    _ => InputView::Other,
                }
            }
            (
                Input::Timer {
                    timer: Timer::Election,
                    ..
                },
                Reads::Lease,
            ) => InputView::GrantExpires,
            (
                Input::Message {
                    from,
                    message: body,
                },
                Reads::Lease,
            ) => match *body {
                Message::Heartbeat { ballot, .. } => {
                    message(*from, ballot, MessageKind::LeaseRequest)
                }
                Message::Prepare {
                    ballot,
                    recovers: false,
                    ..
                } => message(*from, ballot, MessageKind::Candidacy),
                _ => InputView::Other,
            },
            _ => InputView::Other,
        })
    }

    fn answer_view(
        me: NodeId,
        _client: ClientId,
        _sequence: u32,
        response: &Response,
    ) -> Option<MessageView> {
        let is_value = matches!(response, Response::Answer(Output::Value(_)));
        is_value.then(|| MessageView::of(me, 0, vec![Claim::ValueServed]))
    }

    fn reply(command: &Command, response: &Response) -> Reply {
        response.reply(command)
    }
}
