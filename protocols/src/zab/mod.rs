//! ZAB: the atomic broadcast of ZooKeeper. In each epoch, one primary broadcasts transactions.
//!
//! For example, n3 has the newest history (its last transaction is 1.7: epoch 1, number 7) and is elected. It asks a
//! majority which epoch would be new, makes their histories equal to its own, and only then broadcasts the first
//! transaction of epoch 2, which is 2.1. Every node delivers 1.7 before 2.1.
//!
//! After F. Junqueira, B. Reed and M. Serafini, *Zab: High-performance broadcast for primary-backup systems* (DSN
//! 2011), here "the paper", with ZooKeeper's Fast Leader Election for its phase 0 and ZooKeeper's way to bring
//! histories up to date (DIFF, TRUNC, SNAP). The phases are `election` (0), `discovery` (1), `synchronization`
//! (2) and `broadcast` (3). `clients` serves clients, and `history` has what survives a crash.
//!
//! As in ZooKeeper, the node with the newest history is elected, and gives up if a follower turns out to have a newer
//! one. In the paper, the leader adopts that follower's history instead. Both keep what was committed.

mod broadcast;
mod clients;
mod discovery;
mod election;
mod explored;
mod rules;
mod staged;
mod synchronization;

pub mod bugs;
mod config;
mod history;
mod message;
mod probes;

use std::sync::Arc;

use tribunal_histories::{
    Claim, Digest, Facet, HistoryClaim, InputView, MessageKind, MessageView, NodeId, Phase,
    PrimariesView, Role, SortedMap, View, Zxid,
};

pub use bugs::ZabBug;
pub use config::Config;
use history::{Epoch, HardState, Index, Transaction};
use message::{AckEpoch, Message, Propose, Timer};
pub use probes::PROBES;

use crate::contract::{Context, Input, Node, Reply};
use crate::quorum::{NodeSet, Quorum};
use crate::rules::Rules;
use crate::state_machine::{Command, Response, StateMachine};
use election::Election;
use message::{Place, Vote};

/// The volatile state of a ZAB node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Zab {
    /// The quorums, for the properties that judge decisions.
    quorum: Arc<Quorum>,
    stage: ServerPhase,
    /// The round of the last election that this node took part in (ZooKeeper: `logicalclock`).
    round: u64,
    /// Its vote in that round.
    vote: Vote,
    /// The leader to which it has promised its accepted epoch since it started.
    promised: Option<NodeId>,
    committed: Index,
    applied: Index,
    machine: StateMachine,
    /// The number of delivered transactions, and their digest.
    delivered: Digest,
    deliveries: u64,
    /// The end of the history when the node started, or less if transactions were removed since. The node had not
    /// delivered more than that before.
    recalled: Index,
}

/// What a node is doing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum ServerPhase {
    Looking(Election),
    Following(Following),
    Leading(Leading),
}

/// The state of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Following {
    leader: NodeId,
    phase: Phase,
    /// The leader's epoch, once the follower knows it.
    epoch: Epoch,
    /// True once the follower has the leader's initial history.
    synchronized: bool,
}

/// The state of a leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Leading {
    phase: Phase,
    /// Its epoch; 0 until it is decided.
    epoch: Epoch,
    /// The highest epoch that a follower has reported.
    newest: Epoch,
    /// The nodes that have reported the last epoch they promised.
    informed: NodeSet,
    /// The nodes that have promised the new epoch.
    promised: NodeSet,
    ends: SortedMap<NodeId, (Epoch, Zxid)>,
    /// Where its initial history ends.
    initial: Index,
    /// The nodes that have its initial history, each with how much of the whole history it has on disk.
    stored: SortedMap<NodeId, Index>,
    /// The nodes that have answered since the last check for a quorum.
    heard: NodeSet,
}

type Cx<'a> = Context<'a, Zab>;

impl Zab {
    /// Returns the objects that clients see, as far as this node has delivered transactions.
    pub fn machine(&self) -> &StateMachine {
        &self.machine
    }

    /// Returns up to which index this node, as a leader, counts each node's history as stored.
    pub(crate) fn acknowledgements(&self) -> Vec<(NodeId, Index)> {
        let ServerPhase::Leading(leading) = &self.stage else {
            return Vec::new();
        };
        Vec::from_iter(leading.stored.iter().map(|(node, index)| (*node, *index)))
    }

    fn phase(&self) -> Phase {
        match &self.stage {
            ServerPhase::Looking(_) => Phase::Election,
            ServerPhase::Following(following) => following.phase,
            ServerPhase::Leading(leading) => leading.phase,
        }
    }

    /// Returns whether this node leads an established epoch.
    fn is_established(&self) -> bool {
        matches!(&self.stage, ServerPhase::Leading(leading) if leading.phase == Phase::Broadcast)
    }

    /// Returns the state of a follower, if the sender is its leader in this epoch.
    fn following(&mut self, from: NodeId, epoch: Epoch) -> Option<&mut Following> {
        match &mut self.stage {
            ServerPhase::Following(following) => {
                Some(following).filter(|known| known.leader == from && known.epoch == epoch)
            }
            _ => None,
        }
    }

    /// Returns the state of the leader, if its epoch is decided and is this one.
    fn leading(&mut self, epoch: Epoch) -> Option<&mut Leading> {
        match &mut self.stage {
            ServerPhase::Leading(leading) => {
                Some(leading).filter(|known| known.epoch == epoch && epoch > 0)
            }
            _ => None,
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        match message {
            Message::Notification(notification) => self.take_vote(from, notification, cx),
            Message::FollowerInfo { accepted } => self.take_info(from, accepted, cx),
            Message::NewEpoch { epoch } => self.promise(from, epoch, cx),
            Message::AckEpoch(promise) => self.take_promise(from, promise, cx),
            Message::Sync {
                epoch,
                answers,
                how,
            } => self.take_over(from, epoch, answers, how, cx),
            Message::NewLeader { epoch, last } => self.accept_leader(from, epoch, last, cx),
            Message::AckNewLeader { epoch, last } => self.take_follower(from, epoch, last, cx),
            Message::UpToDate { epoch, committed } => {
                self.serve_from_now(from, epoch, committed, cx)
            }
            Message::Propose(proposal) => self.accept(from, proposal, cx),
            Message::Ack { epoch, last } | Message::Pong { epoch, last } => {
                self.note_stored(from, epoch, last, cx);
            }
            Message::Commit { epoch, committed } => self.learn_commit(from, epoch, committed, cx),
            Message::Ping { epoch, committed } => self.hear_leader(from, epoch, committed, cx),
        }
    }

    fn time_is_up(&mut self, timer: Timer, cx: &mut Cx<'_>) {
        match (timer, &self.stage) {
            (Timer::Retry, ServerPhase::Looking(_)) => self.vote_again(cx),
            (Timer::Retry, ServerPhase::Following(_)) => self.ask_leader_again(cx),
            (Timer::Decide, ServerPhase::Looking(_)) => self.decide(cx),
            (Timer::Leader, ServerPhase::Following(_)) => {
                cx.note(probes::LEADER_LOST);
                self.look_for_leader(cx);
            }
            (Timer::Ping, ServerPhase::Leading(_)) => self.ping(cx),
            (Timer::Quorum, ServerPhase::Leading(_)) => self.look_for_followers(cx),
            _ => {}
        }
    }
}

/// Returns the position of an index in this node's history.
fn place_at(index: Index, cx: &Cx<'_>) -> Place {
    let zxid = cx.durable().history.zxid_at(index).unwrap_or_default();
    Place { zxid, index }
}

/// Returns the end of this node's history.
fn last_place(cx: &Cx<'_>) -> Place {
    place_at(cx.durable().history.last_index(), cx)
}

impl Node for Zab {
    const NAME: &'static str = "zab";

    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Command;
    type Response = Response;
    type Durable = HardState;
    type Bug = ZabBug;

    fn boot(cx: &mut Cx<'_>) -> Self {
        let history = &cx.durable().history;
        let snapshot = history.snapshot();
        let mut node = Self {
            quorum: Arc::new(cx.config().quorum.clone()),
            stage: ServerPhase::Looking(Election::default()),
            round: 0,
            vote: election::own_vote(cx),
            promised: None,
            committed: snapshot.index,
            applied: snapshot.index,
            machine: snapshot.machine.clone(),
            delivered: snapshot.delivered,
            deliveries: snapshot.index,
            recalled: history.last_index(),
        };
        node.look_for_leader(cx);
        node
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        match input {
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer { timer, .. } => self.time_is_up(timer, cx),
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

    fn view<'a>(&'a self, durable: &'a HardState) -> View<'a> {
        let (role, epoch) = match &self.stage {
            ServerPhase::Looking(_) => (Role::PreCandidate, 0),
            ServerPhase::Following(following) => (Role::Follower, following.epoch),
            ServerPhase::Leading(leading) if self.is_established() => (Role::Leader, leading.epoch),
            ServerPhase::Leading(leading) => (Role::Candidate, leading.epoch),
        };
        View {
            role,
            term: durable.accepted_epoch,
            log: durable.history.view(),
            commit_index: self.committed,
            applied_index: self.applied,
            state: self.delivered,
            facet: Facet::Primaries(PrimariesView {
                accepted_epoch: durable.accepted_epoch,
                current_epoch: durable.current_epoch,
                phase: self.phase(),
                epoch,
                deliveries: self.deliveries,
                zxids: durable.history.zxids(),
                quorum: Some(&self.quorum),
            }),
            ..View::default()
        }
    }

    fn message_view(to: NodeId, message: &Message) -> MessageView {
        let claim = |epoch: &Epoch, place: &Place| HistoryClaim {
            epoch: *epoch,
            zxid: place.zxid,
            index: place.index,
        };

        let (term, claims) = match message {
            Message::Notification(notification) => (0, vec![notification.claim()]),
            Message::FollowerInfo { accepted } => (*accepted, vec![Claim::ReportsEpoch(*accepted)]),
            Message::AckEpoch(AckEpoch {
                epoch,
                current,
                last,
                ..
            }) => (*epoch, vec![Claim::ReportsHistory(*current, *last)]),
            Message::NewEpoch { epoch }
            | Message::Sync { epoch, .. }
            | Message::UpToDate { epoch, .. }
            | Message::Ping { epoch, .. }
            | Message::Pong { epoch, .. } => (*epoch, Vec::new()),
            Message::NewLeader { epoch, last } => (*epoch, vec![Claim::Leads(claim(epoch, last))]),
            Message::AckNewLeader { epoch, last } => {
                (*epoch, vec![Claim::Follows(claim(epoch, last))])
            }
            Message::Propose(Propose { epoch, place, .. }) => {
                (*epoch, vec![Claim::Broadcasts(claim(epoch, place))])
            }
            Message::Ack { epoch, last } => (*epoch, vec![Claim::Stored(claim(epoch, last))]),
            Message::Commit { epoch, committed } => {
                (*epoch, vec![Claim::Commits(claim(epoch, committed))])
            }
        };

        let grants_vote = matches!(message, Message::AckEpoch(answer) if answer.promises);
        MessageView {
            to,
            term,
            grants_vote,
            claims,
        }
    }

    fn input_view(&self, _config: &Config, input: &Input<Self>) -> Option<InputView> {
        let &Input::Message { from, ref message } = input else {
            return Some(InputView::Other);
        };
        let kind = match message {
            Message::Notification(notification) => MessageKind::Supports(notification.vote.leader),
            _ => MessageKind::Other,
        };
        Some(InputView::Message {
            from,
            term: 0,
            kind,
        })
    }

    fn reply(command: &Command, response: &Response) -> Reply {
        response.reply(command)
    }
}
