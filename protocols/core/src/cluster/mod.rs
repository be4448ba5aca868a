//! A cluster as one value: nodes, disks, network, timers and clients. It changes by named steps.
//!
//! For example, `invoke c0→n1 #1 write x 1`, `deliver c0→n1 …`, `fire n2 election` and `crash n1` are steps. Taken from
//! the same start they always lead to the same cluster, which can be compared, hashed and cloned.
//!
//! A cluster has no time. Any packet on the network may arrive next, any armed timer may fire, any node may crash:
//! [`Cluster::enabled`] lists the steps in a fixed order and [`Cluster::take`] takes one, always in the same way. A
//! packet that never arrives is lost. Replay, shrinking and exploration all work on this type.

mod clients;
mod hashed;
mod identity;
mod names;
mod network;
mod node_state;
mod observer;
mod packet;
mod parts;
mod setup;
mod step;
mod transition;

use std::any::Any;
use std::sync::Arc;

use tribunal_histories::protocol_events::ProtocolEvent;
use tribunal_histories::{NodeId, Observation, SortedSet};

pub use names::NoSuchStep;
pub use observer::Observer;
pub use packet::{Address, Body, Packet, SharedPacket};
pub use setup::Setup;
pub use step::{Step, fold_delivery};
pub use transition::SyncMode;
pub use {node_state::SharedState, transition::Transition};

use crate::any::{AnyConfig, AnyDatum, AnyNode, Implementation};
use crate::contract::TimerRange;
use crate::disk::CrashLoss;
use clients::Calls;
use hashed::Hashed;
use network::PacketsInFlight;
use transition::NodeEvent;

/// A cluster: its nodes, disks, network, timers and clients.
#[derive(Clone, Debug)]
pub struct Cluster {
    fixed: Arc<ClusterConfig>,
    /// By node.
    node_states: Vec<SharedState>,
    network: PacketsInFlight,
    calls: Arc<Hashed<Calls>>,
    cuts: SortedSet<(NodeId, NodeId)>,
    /// The timers that were armed since the last call of [`take_armed`](Self::take_armed); `None` before the first
    /// call.
    armed: Option<Vec<ArmedTimer>>,
}

/// A node's timer, and the range of its duration.
pub type ArmedTimer = (NodeId, AnyDatum, TimerRange);

/// What a cluster shares with its clones, and never changes.
#[derive(Debug)]
struct ClusterConfig {
    protocol: &'static dyn Implementation,
    config: AnyConfig,
    sync: SyncMode,
}

/// The step cannot be taken now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the step is not enabled here")]
pub struct NotEnabled;

impl Cluster {
    /// Boots all nodes, in order.
    fn new(setup: &Setup, observer: &mut dyn Observer) -> Self {
        let fixed = ClusterConfig {
            protocol: setup.protocol,
            config: setup.config.clone(),
            sync: setup.sync,
        };

        let mut cluster = Self {
            fixed: Arc::new(fixed),
            node_states: setup.nodes().0.into_iter().map(SharedState::new).collect(),
            network: PacketsInFlight::new(),
            calls: Arc::new(Hashed::new(Calls::new())),
            cuts: SortedSet::new(),
            armed: None,
        };

        for node in cluster.nodes() {
            cluster.happens(node, NodeEvent::Boot, observer);
        }
        cluster
    }

    /// Returns the protocol of the nodes.
    pub fn protocol(&self) -> &'static dyn Implementation {
        self.fixed.protocol
    }

    /// Returns the configuration of the nodes.
    pub fn config(&self) -> &AnyConfig {
        &self.fixed.config
    }

    /// Returns the names of the nodes, in order.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + Clone + use<> {
        NodeId::all(self.node_states.len())
    }

    /// Returns a node with its disk.
    pub fn node(&self, node: NodeId) -> &dyn AnyNode {
        &*self.node_states[node.index()].node
    }

    /// Returns whether a node is up.
    pub fn is_up(&self, node: NodeId) -> bool {
        self.node(node).is_up()
    }

    /// Returns what a node shows to properties. If it is down, that is the content of its disk.
    pub fn view(&self, node: NodeId) -> tribunal_histories::View<'_> {
        self.node(node).view()
    }

    /// Returns the packets in flight, and how many copies there are of each.
    pub fn network(&self) -> impl Iterator<Item = (&SharedPacket, u16)> {
        self.network.iter()
    }

    /// From now on, delivers the packets of each link in the order in which they were sent, as a TCP connection does.
    pub fn keep_order_of_packets(&mut self) {
        self.network.keep_order();
    }

    /// Returns the packets that were sent since the last call, in order. The first call returns none.
    pub fn take_sent(&mut self) -> Vec<SharedPacket> {
        self.network.take_sent()
    }

    /// Returns the timers that are armed.
    pub fn timers(&self) -> impl Iterator<Item = ArmedTimer> {
        NodeId::all(self.node_states.len()).flat_map(|node| {
            let timers = self.node_states[node.index()].timers.iter();
            timers.map(move |(timer, armed)| (node, timer.clone(), armed.after))
        })
    }

    /// Returns how many choices a timer has when it fires, or 0 if it is not armed.
    pub fn choices(&self, node: NodeId, timer: &AnyDatum) -> u64 {
        let timers = &self.node_states[node.index()].timers;
        timers.get(timer).map_or(0, |armed| armed.choices)
    }

    /// Returns the timers that were armed since the last call, in order. The first call returns none.
    pub fn take_armed(&mut self) -> Vec<ArmedTimer> {
        self.armed.replace(Vec::new()).unwrap_or_default()
    }

    /// Removes a packet from the network, and returns whether it was there. A trace has no [step](Step) for this,
    /// because a packet that never arrives is as good as lost.
    pub fn lose(&mut self, packet: &SharedPacket) -> bool {
        self.network.take(packet)
    }

    /// Replaces nodes by simpler ones that behave the same, where the protocol has any. `quiet` says that no message is
    /// in flight.
    pub fn settle(&mut self, quiet: bool) {
        for node_state in &mut self.node_states {
            if let Some(other) = node_state.settled(quiet).cloned() {
                *node_state = other;
            }
        }
    }

    /// Removes all packets from the network except those for which `keep` returns true.
    pub fn retain_packets(&mut self, keep: impl FnMut(&SharedPacket) -> bool) {
        self.network.retain(keep);
    }

    /// Returns whether the link from one node to another is cut.
    pub fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.cuts.contains(&(from, to))
    }

    /// Lists the steps that may happen without a client or a fault: deliveries, timers and syncs. Their order is fixed.
    pub fn enabled(&self) -> Vec<Step> {
        let packets = self
            .network
            .next()
            .filter(|packet| self.arrives(packet))
            .cloned()
            .map(Step::Deliver);
        let mut steps: Vec<_> = packets.collect();

        for node in NodeId::all(self.node_states.len()) {
            for (timer, armed) in &self.node_states[node.index()].timers {
                steps.extend((0..armed.choices).map(|choice| Step::Fire {
                    node,
                    timer: timer.clone(),
                    choice,
                }));
            }
            // Writes reach the disk in order, and this step syncs them all. A crash can still leave only some of them.
            let unsynced = u16::try_from(self.node(node).unsynced_count()).unwrap_or(u16::MAX);
            if unsynced > 0 && self.is_up(node) {
                steps.push(Step::Sync {
                    node,
                    writes: unsynced,
                });
            }
        }
        steps
    }

    /// Takes a step, and shows the result to the observer.
    ///
    /// # Errors
    /// [`NotEnabled`] if the step is not possible now. The cluster then stays as it is.
    pub fn take(&mut self, step: &Step, observer: &mut dyn Observer) -> Result<(), NotEnabled> {
        match step {
            Step::Invoke {
                client,
                sequence,
                to,
                request,
            } => self.invoke(*client, *sequence, *to, request, observer),
            Step::Resend { client, to } => self.resend(*client, *to),
            Step::GiveUp { client } => self.give_up(*client, observer),
            Step::Deliver(packet) => match packet.to {
                Address::Client(client) => self.respond(client, packet, observer),
                Address::Node(_) => self.give(step, None, observer),
            },
            Step::Duplicate(packet) => {
                if !self.network.has(packet) {
                    return Err(NotEnabled);
                }
                self.network.put(packet.clone());
                Ok(())
            }
            Step::Fire { .. } => self.give(step, None, observer),
            Step::Sync { node, writes } => self.reach_disk(*node, usize::from(*writes), observer),
            Step::Crash { node, loss } => self.crash(*node, *loss, observer),
            Step::CrashDuring {
                step,
                effects,
                loss,
            } => {
                let node = step.node().ok_or(NotEnabled)?;
                // The node processes the step up to one of its effects, and crashes there. Messages that it has sent by
                // then are in flight.
                self.give(step, Some(usize::from(*effects)), observer)?;
                self.crash(node, *loss, observer)
            }
            Step::Restart { node } => {
                if self.is_up(*node) {
                    return Err(NotEnabled);
                }
                self.happens(*node, NodeEvent::Boot, observer);
                Ok(())
            }
            Step::Cut { from, to } => {
                self.cuts.extend(
                    from.iter()
                        .flat_map(|from| to.iter().map(|to| (*from, *to))),
                );
                Ok(())
            }
            Step::Heal => {
                self.cuts.clear();
                Ok(())
            }
            Step::Clock { node, shows_ns } => {
                let node_state = &mut self.node_states[node.index()];
                node_state.change().node.set_clock(*shows_ns);
                Ok(())
            }
            Step::Remark(_) => Ok(()),
        }
    }

    /// Returns how many effects a step has that gives a node an input. A crash can come after each of them. Returns
    /// `None` for other steps, and for those that are not possible now.
    pub fn effects_of(&self, step: &Step) -> Option<usize> {
        let (node, what) = self.given(step, None)?;
        let mut node_state = self.node_states[node.index()].clone();
        let transition = node_state.change().undergo(&what);
        Some(transition.effects)
    }

    /// Returns what a step means for its node, if the step is possible now.
    fn given(&self, step: &Step, cut: Option<usize>) -> Option<(NodeId, NodeEvent)> {
        let is_enabled = match step {
            Step::Deliver(packet) => self.arrives(packet) && self.network.has(packet),
            Step::Fire {
                node,
                timer,
                choice,
            } => self.choices(*node, timer) > *choice,
            _ => false,
        };
        Some((
            step.node().filter(|_| is_enabled)?,
            NodeEvent::of(step, cut)?,
        ))
    }

    fn arrives(&self, packet: &Packet) -> bool {
        match (packet.from, packet.to) {
            (Address::Node(from), Address::Node(to)) => {
                let cut = from != to && self.cuts.contains(&(from, to));
                self.is_up(to) && !cut
            }
            (Address::Client(_), Address::Node(to)) => self.is_up(to),
            (_, Address::Client(_)) => true,
        }
    }

    /// Gives a node its input. With `cut`, only that many effects of the step take place.
    fn give(
        &mut self,
        step: &Step,
        cut: Option<usize>,
        observer: &mut dyn Observer,
    ) -> Result<(), NotEnabled> {
        let (node, what) = self.given(step, cut).ok_or(NotEnabled)?;
        if let Step::Deliver(packet) = step {
            self.network.take(packet);
        }
        self.happens(node, what, observer);
        Ok(())
    }

    fn reach_disk(
        &mut self,
        node: NodeId,
        writes: usize,
        observer: &mut dyn Observer,
    ) -> Result<(), NotEnabled> {
        let unsynced = self.node(node).unsynced_count();
        if writes == 0 || writes > unsynced || !self.is_up(node) {
            return Err(NotEnabled);
        }
        self.happens(node, NodeEvent::Sync(writes), observer);
        Ok(())
    }

    fn crash(
        &mut self,
        node: NodeId,
        loss: CrashLoss,
        observer: &mut dyn Observer,
    ) -> Result<(), NotEnabled> {
        if !self.is_up(node) {
            return Err(NotEnabled);
        }
        let end = Address::Node(node);
        self.network
            .retain(|packet| packet.from != end || packet.to != end);
        self.happens(node, NodeEvent::Crash(loss), observer);
        Ok(())
    }

    /// Has a node process an event, and the events that follow at once.
    fn happens(&mut self, node: NodeId, what: NodeEvent, observer: &mut dyn Observer) {
        let (mut next, mut events) = (Some(what), 0);
        while let Some(what) = next {
            let node_state = &mut self.node_states[node.index()];
            let transition = node_state.change().undergo(&what);
            events += 1;
            next = what.then(node_state, self.fixed.sync, events);
            self.make_known(node, &transition, observer);
        }
    }

    /// Puts the messages that a node sent on the network, and shows the node to the observer.
    fn make_known(&mut self, node: NodeId, transition: &Transition, observer: &mut dyn Observer) {
        for packet in &transition.packets {
            self.network.put(packet.clone());
        }
        if let Some(log) = &mut self.armed {
            let armed = transition.armed.iter();
            log.extend(armed.map(|(timer, after)| (node, timer.clone(), *after)));
        }

        for note in &transition.notes {
            observer.note(note);
        }
        let observation = Observation {
            node,
            cause: transition.cause,
            view: self.view(node),
            sent: &transition.sent,
            logs: self,
        };
        observer.observe(&observation);
    }
}

impl tribunal_histories::Logs for Cluster {
    fn nodes(&self) -> usize {
        self.node_states.len()
    }

    fn log(&self, node: NodeId) -> tribunal_histories::LogView<'_> {
        self.node(node).log()
    }

    fn durable_log(&self, node: NodeId) -> tribunal_histories::LogView<'_> {
        self.node(node).durable_log()
    }

    fn has_unsynced_writes(&self, node: NodeId) -> bool {
        self.node(node).unsynced_count() > 0
    }

    fn state(&self, node: NodeId) -> Option<&dyn Any> {
        self.node(node).state()
    }

    fn input(&self, node: NodeId) -> Option<tribunal_histories::InputView> {
        self.node(node).input()
    }

    fn rule_check(&self, node: NodeId) -> Option<tribunal_histories::RuleCheck> {
        self.node(node).rule_check()
    }

    fn protocol_events(&self, node: NodeId) -> &[ProtocolEvent] {
        self.node(node).protocol_events()
    }
}
