//! Primary-backup: one replica orders the operations, and acknowledges each one when all members of its view have it.
//!
//! For example, n1 is the primary of view 1, with n2 and n3 as members. A client writes; n1 sends the operation to
//! both, and answers when both have it on disk. Then n3 stops answering. n1 asks for view 2. n2 agrees, and from then
//! on rejects messages of view 1. Writes continue with n1 and n2 as members. When n3 is back, it truncates its log to
//! what it shares with n1, gets the rest, and is a member again.
//!
//! After P. Alsberg and J. Day, *A Principle for Resilient Sharing of Distributed Resources* (ICSE 1976), with views as
//! in viewstamped replication (B. Oki and B. Liskov, PODC 1988; Liskov and Cowling, *Viewstamped Replication
//! Revisited*, 2012). Three rules keep acknowledged operations:
//!
//! 1. A view begins when a majority of all nodes agrees to it. From then on, these nodes reject messages of earlier
//!    views (the fence).
//! 2. The members of a view are at least a majority, and all of them have an operation on disk before it is
//!    acknowledged.
//! 3. A node agrees only to a primary that has everything that the node has. One node of every later majority has the
//!    operation, and so the next primary has it, too.
//!
//! When a node joins again, its log is truncated where it differs from the primary's. The views of the operations show
//! where that is (Kafka's KIP-101).
//!
//! See `views`, `replication` and `clients`. What survives a crash is in `log`. With `view_change=false`, there
//! is only one view, and all nodes are members.

mod clients;
mod explored;
mod replication;
mod rules;
mod staged;
mod views;

pub mod bugs;
mod config;
mod log;
mod message;
mod probes;

use std::collections::VecDeque;

use tribunal_histories::{Claim, Facet, MessageView, NodeId, Role, Value, View, Vote};

pub use bugs::PrimaryBackupBug;
pub use config::Config;
use log::{Index, Store, ViewNumber};
use message::{Message, Response, Timer};
pub use probes::PROBES;

use crate::contract::{Context, Input, Node, Reply};
use crate::quorum::NodeSet;
use crate::rules::Rules;
use crate::state_machine::{Command, StateMachine};
use clients::WaitingRead;

/// The volatile state of a replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct PrimaryBackup {
    /// `Leader` is the primary, `Candidate` has asked for a view of its own, `Follower` is a backup.
    role: Role,
    /// The primary, if this node has heard of one.
    primary: Option<NodeId>,
    /// The nodes that agreed to the view that this node asked for.
    votes: NodeSet,
    commit: Index,
    applied: Index,
    machine: StateMachine,
    primary_state: PrimaryState,
    /// For bug PB13: the last view in which this node was the primary, and its state then.
    deposed: Option<Box<(ViewNumber, PrimaryState)>>,
    /// For bug PB13: the old view in which this node acts as the primary again.
    resumed_view: Option<ViewNumber>,
}

/// The state of a primary. It is empty on other nodes, so that equal states compare equal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct PrimaryState {
    /// The nodes that must have an operation before it is acknowledged, including this one.
    members: NodeSet,
    /// For each node, the last operation that it has on disk; `None` if its log may differ.
    matched: Vec<Option<Index>>,
    /// For each node, how many heartbeats it has not answered.
    silent: Vec<u32>,
    /// The last operation in the log when the view began. Everything that was acknowledged before is up to here.
    start: Index,
    /// The last round in which this primary asked whether it still is one.
    round: u64,
    /// For each node, the last round that it answered.
    answered: Vec<u64>,
    reads: VecDeque<WaitingRead>,
    /// The round of the last read that was answered.
    served_round: u64,
}

type Cx<'a> = Context<'a, PrimaryBackup>;

impl PrimaryBackup {
    /// Returns the objects that clients see, as far as this node has applied the log.
    pub fn machine(&self) -> &StateMachine {
        &self.machine
    }

    /// Returns the view to which this node belongs.
    fn view_number(&self, cx: &Cx<'_>) -> ViewNumber {
        self.resumed_view.unwrap_or(cx.durable().view)
    }

    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        let (theirs, mine) = (message.view(), self.view_number(cx));
        if theirs > mine {
            self.adopt_view(theirs, cx);
        }

        let is_unfenced = match message {
            Message::Replicate { .. } => cx.has(PrimaryBackupBug::NoFence),
            Message::Accepted { .. } => cx.has(PrimaryBackupBug::AnyViewAnswers),
            _ => false,
        };
        if theirs < mine && !is_unfenced {
            // The fence: a message of an earlier view is rejected, and its sender is told about the newer view.
            if !matches!(message, Message::Behind { .. } | Message::Accepted { .. }) {
                cx.note(probes::FENCED);
                cx.send(from, Message::Behind { view: mine });
            }
            return;
        }

        match message {
            Message::RequestView {
                view,
                synchronised,
                last_index,
            } => self.answer_view_request(from, view, (synchronised, last_index), cx),
            Message::Granted { .. } => self.count_vote(from, cx),
            Message::Replicate(stream) => self.follow_primary(from, stream, cx),
            Message::Accepted { index, round, .. } => self.count_accepted(from, index, round, cx),
            Message::Join { ends, .. } => self.send_missing(from, &ends, cx),
            Message::Sync(missing) => self.synchronise(missing, cx),
            Message::Behind { .. } => {}
        }
    }
}

impl Node for PrimaryBackup {
    const NAME: &'static str = "primary_backup";

    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Command;
    type Response = Response;
    type Durable = Store;
    type Bug = PrimaryBackupBug;

    fn boot(cx: &mut Cx<'_>) -> Self {
        let mut node = Self::default();
        if cx.has(PrimaryBackupBug::TruncatesToHighWatermark) {
            let after = cx.durable().checkpoint;
            cx.write(log::Write::Truncate { after });
        }
        // An operation that was acknowledged before the crash is still acknowledged.
        node.learn_commit(cx.durable().checkpoint, cx);

        if cx.config().view_change {
            cx.set_timer(Timer::View, cx.config().view_timeout());
        } else if cx.me().index() == 0 {
            node.become_static_primary(cx);
        }
        node
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        match input {
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer {
                timer: Timer::View, ..
            } if self.role != Role::Leader => self.on_primary_timeout(cx),
            Input::Timer {
                timer: Timer::Heartbeat,
                ..
            } if self.role == Role::Leader => self.send_heartbeat(cx),
            Input::Timer { .. } => {}
            Input::Request {
                client,
                sequence,
                request,
            } => self.serve(client, sequence, request, cx),
            Input::Synced => {
                if self.role == Role::Leader {
                    self.advance_commit(cx);
                }
            }
        }
    }

    fn rules(&self, input: &Input<Self>, cx: &Cx<'_>, rules: &mut Rules<Self>) {
        rules::list(self, input, cx, rules);
    }

    fn boot_rules(rules: &mut Rules<Self>) {
        rules.start_timers(rules::needed_timers);
    }

    fn view<'a>(&'a self, store: &'a Store) -> View<'a> {
        let facet = match self.role {
            Role::Leader => Facet::Primary {
                members: self.primary_state.members,
                served_round: self.primary_state.served_round,
            },
            _ => Facet::None,
        };
        View {
            role: self.role,
            term: self.resumed_view.unwrap_or(store.view),
            voted_for: store.voted_for,
            log: store.log.view(),
            commit_index: self.commit,
            applied_index: self.applied,
            state: self.machine.digest(),
            facet,
            ..View::default()
        }
    }

    fn message_view(to: NodeId, message: &Message) -> MessageView {
        let claims = match message {
            Message::Accepted { view, index, round } => {
                let vote = Vote {
                    ballot: *view,
                    slot: *index,
                    value: Value::Nil,
                };
                vec![Claim::Accepted(vote), Claim::ConfirmsRound(*round)]
            }
            _ => Vec::new(),
        };
        MessageView {
            to,
            term: message.view(),
            grants_vote: matches!(message, Message::Granted { .. }),
            claims,
        }
    }

    fn reply(command: &Command, response: &Response) -> Reply {
        match response {
            Response::Answer(output) => output.reply(command),
            Response::NotPrimary(primary) => Reply::Elsewhere(*primary),
        }
    }
}
