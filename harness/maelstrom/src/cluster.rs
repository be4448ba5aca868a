//! Decides when messages arrive at the nodes of a cluster, and applies what the nemesis does.
//!
//! The [`MaelstromWorld`] knows what can happen. Here the seed decides when it happens. In real time, this module waits
//! for each moment and watches the nodes in the meantime ([`real_time`](super::real_time)).
//!
//! In a stepped run, nothing waits. A node gets a message and handles it until it is idle
//! ([`quiescence`](tribunal_audit::platform::quiescence)). The messages that it wrote get latencies from the seed. Then the earliest of
//! all messages in flight is delivered. So the seed decides the order of all messages, and a second of simulated time
//! takes only as long as the programs need for what happens in it. If the answers of a program depend only on its
//! input, it does the same in every run of a seed.

#![expect(
    clippy::disallowed_methods,
    reason = "with --real-time, a run uses the machine's clock"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tribunal_audit::Time;
use tribunal_audit::ending::cut_short;
use tribunal_audit::world::{RunInput, Steering};
use tribunal_checkers::Verdict;
use tribunal_engine::judge::evidence::{Effect, Evidence};
use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::generator::Invocation;
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::plan::nemesis::{
    Fault, Grudge, Nemesis, NemesisContext, PacketRates, Progress,
};
use tribunal_engine::run::system::{
    Completion, Cut, Disturb, Kill, Pause, RunLog, SystemUnderTest,
};
use tribunal_engine::util::quantity::counted;
use tribunal_histories::NodeId;

use super::features::MessageOrders;
use super::members::Node;
use super::message::{Endpoint, MessageKey};
use super::network::{Latency, VirtualNetwork};
use super::plan::Plan;
use super::process::{START, wait_for};
use super::real_time::WatchedNode;
use super::setup::WorldSetup;
use super::step::Step;
use super::violation::NodeProblem;
use super::world::MaelstromWorld;

/// In real time, if nodes have not all started after this long, they probably wait for one another.
const STUCK_NS: u64 = 2_000_000_000;

/// In real time, how long to wait at most before checking whether to stop.
const TICK_NS: u64 = 50_000_000;

/// Schedules the messages and faults of a run.
#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) world: MaelstromWorld,
    pub(super) evidence: Evidence,
    /// When the run began, if time is real.
    start: Option<Instant>,
    /// In a stepped run, the time of the current event, in nanoseconds.
    now_ns: u64,
    network: VirtualNetwork,
    /// The messages in flight, by their time of arrival and the order in which they were sent.
    agenda: BTreeMap<(u64, u64), MessageKey>,
    scheduled: u64,
    /// Messages that will arrive twice.
    doubled: BTreeSet<MessageKey>,
    /// Messages that have arrived at nodes that do not accept them yet.
    held: BTreeMap<Node, Vec<MessageKey>>,
    /// True if nodes get messages before they have answered `init`, because some nodes wait for each other before they
    /// answer.
    delivers_early: bool,
    pub(super) paused: BTreeSet<NodeId>,
    /// Operations that ended as they began.
    ended: Vec<Completion>,
    events_max: u64,
    /// For each node, how it is watched in real time.
    pub(super) watched: Vec<WatchedNode>,
    pub(super) input: RunInput,
    pub(super) steering: Steering,
    pub(super) message_orders: MessageOrders,
    /// True from the beginning of the exam, which a search neither steers nor learns from.
    pub(super) is_examined: bool,
}

impl Cluster {
    pub(super) fn new(plan: &Plan, setup: WorldSetup, mut input: RunInput) -> Self {
        let is_stepped = setup.is_stepped();
        if setup.time == Time::Virtual {
            // This fails only outside a world, where a program is merely started.
            let _ = input.begin_test(ServerFaults::default());
        }

        // The steps are always kept, because a program that is not deterministic may fail only once.
        let mut cluster = Self::of(
            MaelstromWorld::new(setup, is_stepped),
            plan.latency,
            plan.events_max,
        );
        cluster.input = input;
        cluster.network.spares_clients = plan.availability.is_some();
        cluster
    }

    /// Takes over a world, with a network that has no faults.
    pub(super) fn of(world: MaelstromWorld, latency: Latency, events_max: u64) -> Self {
        let setup = &world.setup;
        Self {
            network: VirtualNetwork {
                spares_clients: false,
                seed: setup.seed,
                latency,
                rates: PacketRates::default(),
                cut: Vec::new(),
            },
            watched: vec![WatchedNode::default(); setup.config.nodes],
            start: (!setup.is_stepped()).then(Instant::now),
            world,
            now_ns: 0,
            input: RunInput::default(),
            steering: Steering::default(),
            message_orders: MessageOrders::default(),
            agenda: BTreeMap::new(),
            scheduled: 0,
            evidence: Evidence::default(),
            doubled: BTreeSet::new(),
            held: BTreeMap::new(),
            delivers_early: false,
            paused: BTreeSet::new(),
            ended: Vec::new(),
            events_max,
            is_examined: false,
        }
    }

    pub(super) fn now_ns(&self) -> u64 {
        self.start.map_or(self.now_ns, |start| {
            u64::try_from(start.elapsed().as_nanos()).unwrap_or(u64::MAX)
        })
    }

    /// Starts the first `nodes` nodes, and waits until all of them take part, or until one cannot.
    pub(super) fn start(&mut self, nodes: usize, stop: &dyn Fn() -> bool) {
        for node in self.world.members().all().take(nodes) {
            self.take(&Step::Start(node));
        }
        while !self.is_broken() && !stop() && self.world.not_ready().is_some() {
            self.advance(Some(self.now_us() + 100_000));
            if !self.agenda.is_empty() || self.start.is_some() && self.now_ns() < STUCK_NS {
                continue;
            }
            if !self.held.is_empty() {
                self.delivers_early = true;
                self.release();
            } else if self.start.is_none()
                && let Some(node) = self.world.not_ready()
            {
                // All nodes are idle and no message is in flight. So a node that has not answered waits for real
                // time, or will never answer.
                let process = self.world.process(node);
                let problem = if process.is_some_and(|process| process.writes_within(START)) {
                    NodeProblem::AwaitsTime("waits for a timer before it answers init".into())
                } else {
                    NodeProblem::no_init(&format!("no reply within {START:?}"))
                };
                self.world.blame(node, problem);
            }
        }
        self.delivers_early = false;
    }

    /// Takes a step now, and schedules the messages that follow from it.
    fn take(&mut self, step: &Step) -> Option<Completion> {
        self.world.run_log.now_ns = Some(self.now_ns());
        let completion = self.world.take(step);
        self.send_all();
        completion
    }

    /// Returns the verdict on a run that has taken too many steps, if it has.
    pub(super) fn out_of_events(&self) -> Option<Verdict> {
        (self.world.run_log.steps() as u64 > self.events_max).then(|| {
            let bound = counted(self.events_max, "step");
            cut_short(format!(
                "the run reached its limit of {bound}; raise `--max-events`"
            ))
        })
    }

    /// Decides when the messages that were sent will arrive.
    pub(super) fn send_all(&mut self) {
        for key in std::mem::take(&mut self.world.sent) {
            let arrivals_ns = self.network.arrivals_ns(key);
            if self.network.is_disturbed(key, &arrivals_ns) {
                self.evidence.count(Effect::MessagesDisturbed, 1);
            }
            if arrivals_ns.is_empty() || self.network.is_cut(key.0, key.1) {
                self.lose(&key);
                continue;
            }
            if arrivals_ns.len() > 1 {
                self.doubled.insert(key);
            }
            for in_ns in arrivals_ns {
                self.schedule(key, in_ns);
            }
        }
        self.release();
    }

    fn schedule(&mut self, key: MessageKey, in_ns: u64) {
        self.scheduled += 1;
        let at = (self.now_ns() + in_ns, self.scheduled);
        self.agenda.insert(at, key);
    }

    fn lose(&mut self, key: &MessageKey) {
        if let Some(message) = self.world.in_flight.get(key).cloned() {
            if self.network.is_cut(key.0, key.1) {
                self.evidence.count(Effect::MessagesBlocked, 1);
                self.world.record_in_journal(&message, true);
            }
            self.world.take(&Step::Lose(message));
        }
    }

    /// Delivers the messages that arrived earlier at nodes that now accept them.
    fn release(&mut self) {
        let nodes = self.held.keys().copied();
        let nodes: Vec<_> = nodes.filter(|node| self.takes(*node)).collect();
        for node in nodes {
            for key in self.held.remove(&node).unwrap_or_default() {
                self.schedule(key, 0);
            }
        }
    }

    /// Returns whether a node accepts messages from others.
    fn takes(&self, node: Node) -> bool {
        let is_early = || self.delivers_early && self.world.is_up(node);
        !self.paused.contains(&node.id) && (self.world.is_ready(node) || is_early())
    }

    fn arrive(&mut self, key: MessageKey) -> Option<Completion> {
        let message = self.world.in_flight.get(&key)?.clone();
        if let Endpoint::Node(node) = message.to {
            let is_cut = self.network.is_cut(message.from, message.to);
            if is_cut {
                self.evidence.count(Effect::MessagesBlocked, 1);
                self.world.record_in_journal(&message, true);
            }
            if is_cut || !self.world.is_up(node) {
                return self.take(&Step::Lose(message));
            }
            // The answer to a node's own request is delivered even before the node has answered `init`.
            let is_awaited = || message.header().in_reply_to.is_some();
            let is_paused = self.paused.contains(&node.id);
            if !self.takes(node) && (is_paused || !is_awaited()) {
                self.held.entry(node).or_default().push(key);
                return None;
            }
        }

        if self.steering.warm_up.is_some() && !self.is_examined {
            let now_us = self.now_us();
            self.message_orders.record(&message, now_us);
        }
        let step = if self.doubled.remove(&key) {
            Step::Duplicate(message)
        } else {
            Step::Deliver(message)
        };
        self.take(&step)
    }

    /// Records a fault as a step, with the names that the cluster gives its nodes.
    fn note(&mut self, fault: &Fault) {
        self.take(&Step::Note(fault.describe(self.world.members().names())));
    }

    /// Sends a signal to a node's process if time is real. In a stepped run, it is enough that the node gets no
    /// messages.
    fn signal(&mut self, node: NodeId, signal: Signal) {
        let process = self.world.process(self.world.members().node(node));
        if let Some(process) = process.filter(|_| self.start.is_some()) {
            process.signal(signal);
        }
    }
}

impl SystemUnderTest for Cluster {
    fn declarations(&self) -> Declarations {
        self.world.setup.codec.declarations()
    }

    fn nodes(&self) -> usize {
        self.world.members().count
    }

    fn now_us(&self) -> u64 {
        self.now_ns() / 1_000
    }

    fn up(&self) -> BTreeSet<NodeId> {
        let nodes = self.world.members().all();
        let up = nodes.filter(|node| self.world.is_up(*node));
        up.map(|node| node.id).collect()
    }

    fn beside(&self, thread: usize) -> Option<NodeId> {
        Some(NodeId::from_index(thread % self.nodes()))
    }

    fn leaders(&self) -> Vec<NodeId> {
        self.world.events.leaders()
    }

    fn ledger(&mut self) -> &mut RunLog {
        self.world.run_log.now_ns = Some(self.now_ns());
        &mut self.world.run_log
    }

    fn call(&mut self, invocation: &Invocation) {
        let ended = self.take(&Step::Invoke {
            process: invocation.process,
            to: None,
            call: invocation.call.clone(),
        });
        self.ended.extend(ended);
    }

    fn give_up(&mut self, thread: usize) -> Completion {
        let process = self.world.process_at(thread);
        let completion = process.and_then(|process| self.take(&Step::GiveUp { process }));
        completion.expect("a client that gives up has an operation in flight")
    }

    fn advance(&mut self, until_us: Option<u64>) -> Vec<Completion> {
        let mut until_ns = until_us.map(|until_us| until_us.saturating_mul(1_000));
        if self.start.is_some() {
            let tick_ns = self.now_ns() + TICK_NS;
            until_ns = Some(until_ns.map_or(tick_ns, |until_ns| until_ns.min(tick_ns)));
        }

        let mut ended = std::mem::take(&mut self.ended);
        while ended.is_empty() && !self.is_broken() {
            if self.start.is_some() {
                self.poll_nodes();
            }
            let next_ns = self.agenda.keys().next().map(|(at_ns, _)| *at_ns);
            let Some(at_ns) = next_ns.into_iter().chain(until_ns).min() else {
                break;
            };
            if self.start.is_none() {
                self.now_ns = self.now_ns.max(at_ns);
            }
            let left_ns = at_ns.saturating_sub(self.now_ns());
            if left_ns > 0 {
                // Wait in real time only until a node writes something.
                let processes = self.world.processes().map(|process| &*process);
                wait_for(processes, Duration::from_nanos(left_ns));
                continue;
            }
            if next_ns != Some(at_ns) {
                break;
            }
            let next = self.agenda.pop_first();
            ended.extend(next.and_then(|(_, key)| self.arrive(key)));
        }
        ended
    }

    fn is_broken(&self) -> bool {
        self.world.is_over() || self.out_of_events().is_some()
    }

    fn poll_triggers(&mut self, nemesis: &mut Nemesis) {
        self.input.playback.schedule_faults(nemesis, self.now_us());
        if self.world.setup.time != Time::Virtual || self.is_examined {
            return;
        }

        let context = NemesisContext {
            time_us: self.now_us(),
            nodes: self.nodes(),
            leaders: self.leaders(),
            up: self.up(),
            paused: self.paused.clone(),
            recovering: BTreeSet::new(),
            progress: Progress::default(),
        };
        if let Err(error) = self.steering.poll(nemesis, &context) {
            self.world
                .fail(format!("cannot control virtual time: {error}"));
        }
        nemesis.plan_ahead(&context);
    }

    fn as_kill(&mut self) -> Option<&mut dyn Kill> {
        Some(self)
    }

    fn as_pause(&mut self) -> Option<&mut dyn Pause> {
        Some(self)
    }

    fn as_cut(&mut self) -> Option<&mut dyn Cut> {
        Some(self)
    }

    fn as_disturb(&mut self) -> Option<&mut dyn Disturb> {
        Some(self)
    }
}

impl Kill for Cluster {
    fn kill(&mut self, node: NodeId) {
        let killed = self.world.members().node(node);
        self.take(&Step::Kill(killed));
        self.paused.remove(&node);
        for key in self.held.remove(&killed).unwrap_or_default() {
            self.lose(&key);
        }
        self.watched[node.index()] = WatchedNode::default();
    }

    fn restart(&mut self, node: NodeId) {
        self.take(&Step::Start(self.world.members().node(node)));
    }
}

impl Pause for Cluster {
    fn pause(&mut self, node: NodeId) {
        self.note(&Fault::Pause {
            nodes: [node].into(),
        });
        self.paused.insert(node);
        self.signal(node, Signal::STOP);
    }

    fn resume(&mut self, node: NodeId) {
        self.note(&Fault::Resume {
            nodes: [node].into(),
        });
        self.paused.remove(&node);
        self.watched[node.index()] = WatchedNode::default();
        self.signal(node, Signal::CONT);
        self.release();
    }

    fn paused(&self) -> BTreeSet<NodeId> {
        self.paused.clone()
    }
}

impl Cut for Cluster {
    fn cut(&mut self, grudge: &Grudge) {
        self.note(&if grudge.is_empty() {
            Fault::Heal
        } else {
            Fault::Partition(grudge.clone())
        });
        self.evidence.count(Effect::MessagesBlocked, 0);
        self.network.cut = grudge.links().map(|(at, from)| (from, at)).collect();
    }
}

impl Disturb for Cluster {
    fn disturb(&mut self, rates: PacketRates) {
        self.note(&if rates == PacketRates::default() {
            Fault::PacketCalm
        } else {
            Fault::Packet(rates)
        });
        self.network.rates = rates;
    }
}
