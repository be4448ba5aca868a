//! Runs one action of a search: a step, and everything that follows from it at once.
//!
//! For example, the election timeout of n1 in a Raft cluster of three sends `RequestVote` to n2 and to n3. In a search
//! of single [packets](Atomicity::Packets) that is one action, and each request and each vote that arrives is another.
//! In a search of whole [exchanges](Atomicity::Exchanges) there is one action for each set of nodes that takes part:
//!
//! | participants | what one action does |
//! |---|---|
//! | none | n1 becomes a candidate, and both requests are lost |
//! | n2 | n1 becomes a candidate, n2 votes for it, n1 becomes leader; n3 hears nothing of it |
//! | n2, n3 | n1 becomes a candidate, gets both votes, and becomes leader |
//!
//! An action is carried out step by step all the same, so that the steps of a counterexample are those of a trace.
//!
//! # Why messages may be absorbed
//!
//! With [`Reductions::absorb`], three kinds of packets arrive together with the step that sends them. No violation is
//! missed, whatever the protocol does:
//!
//! - **What a node sends to itself.** The contract of a node says that it arrives before anything else happens. A crash
//!   may come before it, and is offered as an action of its own.
//! - **A client's request.** One that arrives late could have been sent late.
//! - **The answer to a client.** One that arrives late could have arrived early: the operation then overlaps with fewer
//!   others, and a history that no order explained is explained by none now.
//!
//! The last two need every request to arrive once. Where a client may send it again, the second copy can meet a node
//! that has answered the first, and the client can get either answer: there, requests and answers are actions of their
//! own.

use std::cmp::Reverse;
use std::collections::VecDeque;

use tribunal_histories::{NodeId, NodeSet};
use tribunal_protocols::any::Implementation;
use tribunal_protocols::cluster::{
    Address, Body, Cluster, NotEnabled, Observer, Packet, SharedPacket,
};
use tribunal_protocols::{CrashLoss, Step};

use super::bounds::{Atomicity, Budget, Programs, Reductions};

/// A step, and what becomes of the packets that it sends.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct SearchAction {
    pub(super) kind: ActionKind,
    /// The nodes that take part in the exchange, besides the one that begins it.
    pub(super) participants: NodeSet,
    /// The nodes that hear the outcome of an election, in a search of [`Atomicity::Rounds`]. The leader itself may be
    /// missing: it crashes before it knows.
    pub(super) receivers: Option<NodeSet>,
    /// True if packets that are sent to several nodes at once arrive at the last of them first. Between two receivers,
    /// that is the only other order.
    pub(super) reversed: bool,
    /// The participants whose answers are lost.
    pub(super) muted: NodeSet,
    /// Where a receiver crashes, if one does.
    pub(super) crash: Option<CrashPoint>,
    /// The packet that is not lost after all but stays in flight, by its index among the lost ones.
    pub(super) delayed: Option<u16>,
}

/// The first step of an action.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum ActionKind {
    Step(Step),
    /// Drops a packet. A trace has no step for this: there, a lost packet is one that never arrives.
    Lose(SharedPacket),
}

/// A crash in the middle of an exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct CrashPoint {
    /// The delivery during which the receiver crashes, counted from 0.
    pub(super) delivery: u16,
    /// The number of effects of that delivery that still happen.
    pub(super) effects: u16,
}

impl SearchAction {
    /// Returns the action of this step alone, in which no other node takes part.
    pub(super) fn of(step: Step) -> Self {
        Self::of_kind(ActionKind::Step(step))
    }

    /// Returns the action that drops a packet.
    pub(super) fn lose(packet: SharedPacket) -> Self {
        Self::of_kind(ActionKind::Lose(packet))
    }

    fn of_kind(kind: ActionKind) -> Self {
        Self {
            kind,
            participants: NodeSet::EMPTY,
            receivers: None,
            reversed: false,
            muted: NodeSet::EMPTY,
            crash: None,
            delayed: None,
        }
    }
}

/// What an action did. Its variants (fewer participants, a crash, a late packet) are derived from this.
#[derive(Clone, Debug, Default)]
pub(super) struct ActionResult {
    /// The nodes to which a packet of the exchange was delivered.
    pub(super) reached: NodeSet,
    /// The number of effects of each delivery to a node; empty unless asked for.
    pub(super) effects: Vec<u16>,
    /// How many packets of the exchange were lost.
    pub(super) lost: u16,
    /// True if an election took place and more followed from it.
    pub(super) follows_election: bool,
    /// True if the nodes were still answering each other after [`DELIVERIES_MAX`] packets.
    pub(super) endless: bool,
}

/// The most packets that one action delivers. Nodes with a bug may answer each other for ever.
const DELIVERIES_MAX: usize = 200;

/// What becomes of a packet that an action has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PacketFate {
    /// It arrives within the action.
    Arrives,
    /// It is lost.
    Lost,
    /// It stays in flight; its arrival is an action of its own.
    Stays,
}

/// Carries out actions on a cluster.
#[derive(Clone, Copy, Debug)]
pub(super) struct ActionRunner {
    pub(super) protocol: &'static dyn Implementation,
    pub(super) grain: Atomicity,
    pub(super) reductions: Reductions,
    /// True if requests of clients and their answers arrive at once.
    pub(super) absorbs_clients: bool,
    /// True if a node's writes reach its disk right after each of its steps, even where that is a step of its own.
    pub(super) syncs: bool,
    pub(super) programs: Option<Programs>,
}

impl ActionRunner {
    pub(super) fn of(
        protocol: &'static dyn Implementation,
        budget: &Budget,
        reductions: Reductions,
    ) -> Self {
        let requests_arrive_once = budget.duplicates == 0 && budget.resends == 0;
        Self {
            protocol,
            grain: budget.grain,
            reductions,
            absorbs_clients: reductions.absorb && requests_arrive_once,
            syncs: false,
            programs: None,
        }
    }

    /// Returns a runner whose only reduction is to absorb messages.
    pub(super) fn absorbing(protocol: &'static dyn Implementation, grain: Atomicity) -> Self {
        let reductions = Reductions {
            absorb: true,
            ..Reductions::NONE
        };
        Self {
            grain,
            ..Self::of(protocol, &Budget::default(), reductions)
        }
    }

    /// Applies the rules for external programs, if there are any.
    pub(super) fn for_programs(mut self, programs: Option<Programs>) -> Self {
        if programs.is_some() {
            self.absorbs_clients = std::mem::take(&mut self.reductions.absorb);
        }
        Self { programs, ..self }
    }

    pub(super) fn is_service(&self, node: NodeId) -> bool {
        self.programs.is_some_and(|it| it.services == Some(node))
    }

    /// Returns whether a packet is neither lost nor duplicated.
    pub(super) fn is_reliable(&self, packet: &Packet) -> bool {
        packet.from == packet.to
            || [packet.from, packet.to].into_iter().any(|end| match end {
                Address::Node(node) => self.is_service(node),
                Address::Client(_) => self.programs.is_some(),
            })
    }

    /// Lets the writes of a step reach the disk, if this runner does that.
    fn sync_after(
        &self,
        step: &Step,
        cluster: &mut Cluster,
        observer: &mut dyn Observer,
        on_step: &mut dyn FnMut(&Step),
    ) {
        let Some(node) = step.node().filter(|_| self.syncs) else {
            return;
        };
        // A node may write again when it hears of the sync.
        for _ in 0..DELIVERIES_MAX {
            let writes = u16::try_from(cluster.node(node).unsynced_count()).unwrap_or(u16::MAX);
            let sync = Step::Sync { node, writes };
            if cluster.take(&sync, observer).is_err() {
                return;
            }
            on_step(&sync);
        }
    }

    /// Returns whether an action can be more than its first step.
    pub(super) fn has_exchanges(&self) -> bool {
        self.grain != Atomicity::Packets
    }

    /// Returns whether a packet belongs to an exchange, in which it arrives or is lost.
    pub(super) fn is_exchanged(&self, packet: &Packet, is_answer: bool) -> bool {
        match (&packet.body, self.grain) {
            _ if self.is_reliable(packet) => false,
            (Body::Message(_), Atomicity::Exchanges | Atomicity::Rounds) => true,
            (Body::Message(_), Atomicity::Answers) => is_answer,
            (Body::Message(message), Atomicity::Elections) => self.protocol.is_of_election(message),
            _ => false,
        }
    }

    /// Returns whether this packet is how a node tells itself the outcome of an election that was one action.
    fn is_after_election(&self, packet: &Packet) -> bool {
        match &packet.body {
            Body::Message(message) => {
                self.grain == Atomicity::Elections && !self.protocol.is_of_election(message)
            }
            _ => false,
        }
    }

    /// Decides what becomes of a packet, given the nodes that take part and those whose answers are lost.
    fn fate(
        &self,
        packet: &Packet,
        is_answer: bool,
        participants: NodeSet,
        muted: NodeSet,
    ) -> PacketFate {
        if self.is_exchanged(packet, is_answer) {
            let takes_part =
                |end| matches!(end, Address::Node(node) if participants.contains(node));
            let is_muted = matches!(packet.from, Address::Node(node) if muted.contains(node));

            return match takes_part(packet.from) && takes_part(packet.to) && !is_muted {
                true => PacketFate::Arrives,
                false => PacketFate::Lost,
            };
        }

        match (packet.from, packet.to) {
            (Address::Node(from), Address::Node(to)) if from != to => PacketFate::Stays,
            // The votes might have arrived later, and so might the message by which the node learns of its own
            // election.
            (_, Address::Node(_)) if self.is_after_election(packet) => PacketFate::Stays,
            (Address::Node(_), Address::Node(_)) if self.reductions.absorb => PacketFate::Arrives,
            (Address::Client(_), _) | (_, Address::Client(_)) if self.absorbs_clients => {
                PacketFate::Arrives
            }
            _ => PacketFate::Stays,
        }
    }

    /// Carries out an action and passes each of its steps to `on_step`. With `count_effects`, the result says at which
    /// points a crash could happen.
    ///
    /// # Errors
    /// Fails if the action is not possible here, and leaves the cluster unchanged.
    pub(super) fn run(
        &self,
        cluster: &mut Cluster,
        action: &SearchAction,
        observer: &mut dyn Observer,
        count_effects: bool,
        on_step: &mut dyn FnMut(&Step),
    ) -> Result<ActionResult, NotEnabled> {
        let step = match &action.kind {
            ActionKind::Step(step) => step,
            ActionKind::Lose(packet) => {
                return match cluster.lose(packet) {
                    true => Ok(ActionResult::default()),
                    false => Err(NotEnabled),
                };
            }
        };

        if count_effects {
            // The first call makes a cluster collect what it sends from then on.
            cluster.take_sent();
        }
        cluster.take(step, observer)?;
        on_step(step);
        self.sync_after(step, cluster, observer, on_step);

        let mut exchange = Exchange::after(step, self, action, cluster);
        exchange.count_effects = count_effects;
        exchange.run(observer, on_step);
        let result = exchange.finish();

        if self.reductions.moot {
            drop_late_answers(cluster);
        }
        if self.reductions.inert {
            // A leader numbers its heartbeats, and states that differ only in that number behave alike. But an answer
            // to heartbeat 7 that is still in flight refers to the number. So the protocol is told whether anything is
            // in flight.
            let is_whole = matches!(self.grain, Atomicity::Exchanges | Atomicity::Rounds);
            let is_quiet = is_whole && is_quiet(cluster);
            cluster.settle(is_quiet);
        }

        Ok(result)
    }
}

/// The deliveries that follow from the first step of an action.
struct Exchange<'a> {
    runner: &'a ActionRunner,
    action: &'a SearchAction,
    cluster: &'a mut Cluster,
    /// The node that begins the exchange.
    initiator: Option<NodeId>,
    /// The initiator and the nodes that take part.
    participants: NodeSet,
    count_effects: bool,
    /// Packets that are still to arrive or to be lost, in this order.
    queue: VecDeque<Sent>,
    lost: Vec<SharedPacket>,
    /// True once a participant has crashed: the rest of the exchange is lost.
    has_crashed: bool,
    deliveries: usize,
    /// Those of the deliveries that went to a node.
    node_deliveries: u16,
    result: ActionResult,
}

/// A packet of an exchange, once it is decided what becomes of it.
struct Sent {
    packet: SharedPacket,
    fate: PacketFate,
    /// See [`ActionRunner::is_exchanged`].
    is_exchanged: bool,
}

impl<'a> Exchange<'a> {
    /// Begins the exchange that follows from a step, which the cluster has just taken.
    fn after(
        step: &Step,
        runner: &'a ActionRunner,
        action: &'a SearchAction,
        cluster: &'a mut Cluster,
    ) -> Self {
        let initiator = initiator(step);
        let mut participants = action.participants;
        if let Some(node) = initiator {
            participants.insert(node);
        }

        let mut exchange = Self {
            runner,
            action,
            cluster,
            initiator,
            participants,
            count_effects: false,
            queue: VecDeque::new(),
            lost: Vec::new(),
            has_crashed: false,
            deliveries: 0,
            node_deliveries: 0,
            result: ActionResult::default(),
        };

        // A packet back to the sender of the delivered one is its answer.
        exchange.collect_sent(|packet| match step {
            Step::Deliver(request) => (packet.from, packet.to) == (request.to, request.from),
            _ => false,
        });
        exchange
    }

    /// Decides what becomes of the packets that the last step has sent.
    fn collect_sent(&mut self, is_answer: impl Fn(&Packet) -> bool) {
        let mut packets = self.cluster.take_sent();
        // Packets to the same node keep their order.
        if self.action.reversed {
            packets.sort_by_key(|packet| Reverse(packet.to));
        } else {
            packets.sort_by_key(|packet| packet.to);
        }

        for packet in packets {
            let is_answer = is_answer(&packet);
            let fate = self.fate(&packet, is_answer);
            if fate != PacketFate::Stays {
                self.queue.push_back(Sent {
                    fate,
                    is_exchanged: self.runner.is_exchanged(&packet, is_answer),
                    packet,
                });
            }
        }
    }

    fn fate(&mut self, packet: &Packet, is_answer: bool) -> PacketFate {
        let (muted, participants) = (self.action.muted, self.participants);
        let Some(receivers) = self.action.receivers else {
            return self.runner.fate(packet, is_answer, participants, muted);
        };

        // Muted nodes do vote; only their answers to the outcome are lost.
        match (&packet.body, self.initiator) {
            (Body::Message(message), Some(leader))
                if !self.runner.protocol.is_of_election(message) =>
            {
                self.result.follows_election = true;
                fate_after_election(packet, leader, receivers, muted)
            }
            _ => {
                let nobody = NodeSet::EMPTY;
                self.runner.fate(packet, is_answer, participants, nobody)
            }
        }
    }

    /// Delivers packets until none of the action is left.
    fn run(&mut self, observer: &mut dyn Observer, on_step: &mut dyn FnMut(&Step)) {
        while let Some(sent) = self.queue.pop_front() {
            let is_cut_off = self.has_crashed && sent.is_exchanged;
            if sent.fate == PacketFate::Lost || is_cut_off {
                self.lost.push(sent.packet);
            // The rest of the exchange is lost, and everything else stays in flight.
            } else if self.deliveries == DELIVERIES_MAX {
                self.result.endless = true;
                if sent.is_exchanged {
                    self.lost.push(sent.packet);
                }
            } else {
                self.deliveries += 1;
                self.deliver(sent, observer, on_step);
            }
        }
    }

    fn deliver(&mut self, sent: Sent, observer: &mut dyn Observer, on_step: &mut dyn FnMut(&Step)) {
        let mut step = Step::Deliver(sent.packet.clone());
        let receiver = match sent.packet.to {
            Address::Node(node) => Some(node),
            Address::Client(_) => None,
        };

        if receiver.is_some() {
            // Variants of an action differ in the delivery during which a node crashes, and in the effects that come
            // before the crash.
            if let Some(point) = self.action.crash
                && point.delivery == self.node_deliveries
            {
                self.has_crashed = true;
                step = Step::CrashDuring {
                    step: Box::new(step),
                    effects: point.effects,
                    loss: CrashLoss::Last(0),
                };
            }

            self.node_deliveries += 1;
            if self.count_effects {
                let effects = self.cluster.effects_of(&step).unwrap_or(0);
                self.result
                    .effects
                    .push(u16::try_from(effects).unwrap_or(u16::MAX));
            }
        }

        match self.cluster.take(&step, observer) {
            Ok(()) => {
                on_step(&step);
                self.runner
                    .sync_after(&step, self.cluster, observer, on_step);
                self.collect_sent(|_| false);
                if let Some(node) = receiver.filter(|_| sent.is_exchanged) {
                    self.result.reached.insert(node);
                }
            }
            // The receiver is down, or the link is cut.
            Err(NotEnabled) if sent.is_exchanged => self.lost.push(sent.packet),
            Err(NotEnabled) => {}
        }
    }

    /// Removes the lost packets from the network, except the one that is to arrive late.
    fn finish(mut self) -> ActionResult {
        self.result.lost = u16::try_from(self.lost.len()).unwrap_or(u16::MAX);
        for (index, packet) in (0..).zip(&self.lost) {
            // The packet that is late stays, and may arrive in a later action.
            if self.action.delayed != Some(index) {
                self.cluster.lose(packet);
            }
        }

        self.result
    }
}

/// Decides what becomes of a packet that follows an election: the leader's packets reach the receivers, and the muted
/// nodes' answers do not reach the leader.
fn fate_after_election(
    packet: &Packet,
    leader: NodeId,
    receivers: NodeSet,
    muted: NodeSet,
) -> PacketFate {
    let arrives = match (packet.from, packet.to) {
        (Address::Node(from), Address::Node(to)) if from == leader => receivers.contains(to),
        (Address::Node(from), Address::Node(to)) if to == leader => !muted.contains(from),
        _ => false,
    };
    match arrives {
        true => PacketFate::Arrives,
        false => PacketFate::Lost,
    }
}

/// Returns the node that begins the exchange after a step.
pub(super) fn initiator(step: &Step) -> Option<NodeId> {
    match step {
        Step::Invoke { to, .. } | Step::Resend { to, .. } => Some(*to),
        other => other.node(),
    }
}

/// Returns whether any link is cut.
pub(super) fn has_cut(cluster: &Cluster) -> bool {
    let is_cut_off = |from| cluster.nodes().any(|to| cluster.is_cut(from, to));
    cluster.nodes().any(is_cut_off)
}

/// Returns whether no message between nodes is in flight, and no write waits for a disk.
fn is_quiet(cluster: &Cluster) -> bool {
    let is_message = |packet: &Packet| matches!(packet.body, Body::Message(_));
    let mut nodes = cluster.nodes();
    !cluster.network().any(|(packet, _)| is_message(packet))
        && !nodes.any(|node| cluster.node(node).unsynced_count() > 0)
}

/// Drops answers to operations that have ended: their client ignores them.
fn drop_late_answers(cluster: &mut Cluster) {
    let is_late = |packet: &Packet| match (packet.to, &packet.body) {
        (Address::Client(client), Body::Response { sequence, .. }) => {
            cluster.call(client) != Some((*sequence, true))
        }
        _ => false,
    };

    let packets = cluster.network().map(|(packet, _)| packet);
    let late: Vec<_> = packets.filter(|packet| is_late(packet)).cloned().collect();
    if !late.is_empty() {
        cluster.retain_packets(|packet| !late.contains(packet));
    }
}
