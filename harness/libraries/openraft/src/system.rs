//! A cluster of openraft nodes under madsim, as a [`SystemUnderTest`].
//!
//! Each life of a node is a madsim node that runs the library's tasks. The driver lets time pass by
//! [`SystemUnderTest::advance`], which runs madsim until something has ended.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use madsim::runtime::{NodeHandle, Runtime};
use openraft::{BasicNode, SnapshotPolicy};
use tribunal_checkers::properties::Monitor;
use tribunal_engine::plan::generator::Invocation;
use tribunal_engine::plan::nemesis::{Grudge, PacketRates};
use tribunal_engine::run::system::Completion;
use tribunal_engine::run::system::{Cut, Disturb, Kill, Pause, RunLog, SystemUnderTest};
use tribunal_histories::{Cause, Kind, NodeId, Value};
use tribunal_protocols::actor::Request;
use tribunal_protocols::contract::Recorded;
use tribunal_protocols::state_machine::{Command, Output};

use crate::client::operate;
use crate::network::Links;
use crate::storage::Store;
use crate::types::{Raft, number_of};
use crate::world::{Shared, World};

/// See the [module](self).
pub(crate) struct System {
    runtime: Runtime,
    start: madsim::time::Instant,
    now_us: u64,
    pub(crate) world: Shared,
    /// The number of operations that were begun.
    operations: u32,
    /// For each node, the madsim node of its current life.
    lives: Vec<Option<NodeHandle>>,
    paused: BTreeSet<NodeId>,
    /// When the last fault was injected or ended, in microseconds.
    calm_since_us: u64,
    /// After this time without a fault, every operation must have been answered, in microseconds.
    liveness_us: u64,
    run_log: RunLog,
}

impl System {
    /// Starts a cluster whose nodes know each other.
    #[expect(
        clippy::disallowed_methods,
        reason = "madsim has the clock that is read"
    )]
    pub(crate) fn start(world: World, liveness_us: u64) -> Self {
        let (seed, nodes) = (world.seed, world.config.nodes);
        let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
        let start = runtime.block_on(async { madsim::time::Instant::now() });
        let mut system = Self {
            runtime,
            start,
            now_us: 0,
            world: Shared::new(world),
            operations: 0,
            lives: (0..nodes).map(|_| None).collect(),
            paused: BTreeSet::new(),
            calm_since_us: 0,
            liveness_us,
            run_log: RunLog::default(),
        };

        for node in NodeId::all(nodes) {
            system.boot(node);
        }

        // One node gets the list of members, and elects itself. The others learn of them from this node.
        let first = system.world.lock().site(NodeId(0)).raft.clone();
        let members = NodeId::all(nodes).map(|node| (number_of(node), BasicNode::default()));
        let members: std::collections::BTreeMap<_, _> = members.collect();
        let first = first.expect("a fresh cluster runs");
        let initialised = system.runtime.block_on(first.initialize(members));
        initialised.expect("a fresh cluster can be told its members");
        system.tell_time();
        system
    }

    fn tell_time(&mut self) {
        let start = self.start;
        let passed = self.runtime.block_on(async move { start.elapsed() });
        self.now_us = u64::try_from(passed.as_micros()).unwrap_or(u64::MAX);
    }

    /// Starts a node from its disk.
    fn boot(&mut self, node: NodeId) {
        let life = {
            let mut world = self.world.lock();
            let site = world.site(node);
            site.life += 1;
            site.service = site.disk.written.snapshot.clone();
            site.life
        };
        let name = format!("{node}.{life}");
        let handle = self.runtime.create_node().name(name).build();
        let started = handle.spawn(started(self.world.clone(), node, life));
        let raft = self.runtime.block_on(started);
        let mut world = self.world.lock();
        world.site(node).raft = Some(raft.expect("nobody kills a node that starts"));
        world.observe(node, Cause::Boot);
        self.lives[node.index()] = Some(handle);
    }

    /// Ends all tasks. madsim frees the tasks of killed nodes only after some time has passed.
    pub(crate) fn end(self) -> (Shared, u64) {
        self.world.lock().in_flight.clear();
        for handle in self.lives.iter().flatten() {
            self.runtime.handle().kill(handle.id());
        }
        for site in &mut self.world.lock().sites {
            site.raft = None;
        }
        self.runtime
            .block_on(async { madsim::time::sleep(Duration::from_secs(10)).await });
        (self.world, self.now_us)
    }

    /// Ends the operation in flight on a thread.
    fn complete(&self, thread: usize, kind: Kind, value: Value) -> Completion {
        let mut world = self.world.lock();
        let operation = world.in_flight.remove(&thread);
        let (request, call) = operation.expect("an operation is in flight there");
        let run_log = &mut world.run_log;
        run_log.now_ns = Some(self.now_us * 1_000);
        run_log.complete(request.client, kind, &call, &value);
        Completion {
            thread,
            kind,
            value,
        }
    }

    /// Returns an operation that a healed cluster has not answered for too long, if there is one.
    pub(crate) fn unanswered(&self) -> Option<String> {
        let is_late = self.now_us >= self.calm_since_us + self.liveness_us;
        let world = self.world.lock();
        let (request, call) = world.in_flight.values().next().filter(|_| is_late)?;
        Some(format!("{} of process {}", call.function, request.client))
    }

    fn injected(&mut self) {
        self.calm_since_us = self.now_us;
    }
}

/// Starts the library on a node.
async fn started(world: Shared, node: NodeId, life: u64) -> Raft {
    let config = world.lock().config.clone();
    let set_up = openraft::Config {
        heartbeat_interval: config.heartbeat_ms,
        election_timeout_min: config.election_ms.0,
        election_timeout_max: config.election_ms.1,
        install_snapshot_timeout: 1_000,
        max_payload_entries: config.max_payload_entries,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(config.snapshot_after),
        max_in_snapshot_log_to_keep: config.entries_kept,
        ..openraft::Config::default()
    };

    let set_up = set_up.validate();
    let set_up = Arc::new(set_up.expect("the configuration is one that the library takes"));
    let links = Links {
        world: world.clone(),
        from: node,
    };
    let store = Store { world, node, life };
    let raft = Raft::new(number_of(node), set_up, links, store.clone(), store).await;
    raft.expect("the library starts from what it has stored")
}

impl SystemUnderTest for System {
    fn nodes(&self) -> usize {
        self.lives.len()
    }

    fn now_us(&self) -> u64 {
        self.now_us
    }

    fn up(&self) -> BTreeSet<NodeId> {
        let nodes = NodeId::all(self.lives.len());
        nodes
            .filter(|node| self.lives[node.index()].is_some())
            .collect()
    }

    /// Returns the log with only the faults. Everything else is in the world's log, to which the nodes write too.
    fn ledger(&mut self) -> &mut RunLog {
        &mut self.run_log
    }

    fn call(&mut self, invocation: &Invocation) {
        let Invocation {
            thread,
            process,
            call,
        } = invocation.clone();
        self.operations += 1;
        let command = Command::from_record(call.function, &call.key, &call.value);
        let request = Request {
            client: process,
            sequence: self.operations,
            command: command.expect("the workload is one that is served"),
        };
        {
            let mut world = self.world.lock();
            world.run_log.now_ns = Some(self.now_us * 1_000);
            world.run_log.invoke(process, &call);
            world.in_flight.insert(thread, (request, call));
        }

        let operation = operate(self.world.clone(), thread, request);
        self.runtime.block_on(async move {
            madsim::task::spawn(operation);
        });
    }

    fn give_up(&mut self, thread: usize) -> Completion {
        self.complete(thread, Kind::Info, Value::text("timeout"))
    }

    fn advance(&mut self, until_us: Option<u64>) -> Vec<Completion> {
        let until_us = until_us.unwrap_or(self.now_us + 1_000_000);
        let wait = Duration::from_micros(until_us.saturating_sub(self.now_us));
        let news = self.world.lock().news.clone();
        self.runtime.block_on(async move {
            // It does not matter whether there was news or the time is up. In both cases, the state is checked again.
            let _ = madsim::time::timeout(wait, news.notified()).await;
        });
        self.tell_time();
        let ended = std::mem::take(&mut self.world.lock().ended);
        let mut completions = Vec::new();

        for (thread, request, output) in ended {
            if self.world.lock().awaits(thread, request) {
                let (kind, value) = match output {
                    Output::Done => (Kind::Ok, Value::Nil),
                    Output::Value(object) => (Kind::Ok, Value::from(&object)),
                    Output::Mismatch => (Kind::Fail, Value::text("mismatch")),
                };
                completions.push(self.complete(thread, kind, value));
            }
        }
        completions
    }

    fn is_broken(&self) -> bool {
        let violates = |monitor: &Monitor| monitor.violation().is_some();
        let is_violated = self.world.lock().monitor.as_ref().is_some_and(violates);
        is_violated || self.unanswered().is_some()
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

impl Kill for System {
    fn kill(&mut self, node: NodeId) {
        self.injected();
        let Some(handle) = self.lives[node.index()].take() else {
            return;
        };
        self.runtime.handle().kill(handle.id());
        let mut world = self.world.lock();
        world.run_log.step(&format!("crash {node}"));
        let site = world.site(node);
        site.raft = None;
        // Tasks of that life that still run are ignored from now on.
        site.life += 1;
        let lost = site.disk.crash();
        site.service = site.disk.written.snapshot.clone();
        world.stats.writes_lost += lost;
        world.observe(node, Cause::Crash);
    }

    fn restart(&mut self, node: NodeId) {
        self.injected();
        self.world.lock().run_log.step(&format!("restart {node}"));
        if self.lives[node.index()].is_none() {
            self.boot(node);
            self.tell_time();
        }
    }
}

impl Pause for System {
    fn pause(&mut self, node: NodeId) {
        self.injected();
        if let Some(handle) = &self.lives[node.index()] {
            self.runtime.handle().pause(handle.id());
            self.paused.insert(node);
            self.world.lock().run_log.step(&format!("pause {node}"));
        }
    }

    fn resume(&mut self, node: NodeId) {
        self.injected();
        let was_paused = self.paused.remove(&node);
        if let Some(handle) = self.lives[node.index()].as_ref().filter(|_| was_paused) {
            self.runtime.handle().resume(handle.id());
            self.world.lock().run_log.step(&format!("resume {node}"));
        }
    }

    fn paused(&self) -> BTreeSet<NodeId> {
        self.paused.clone()
    }
}

impl Cut for System {
    fn cut(&mut self, grudge: &Grudge) {
        self.injected();
        let mut world = self.world.lock();
        world.grudge = grudge.clone();
        let links: Vec<_> = grudge
            .links()
            .map(|(at, from)| format!("{from}→{at}"))
            .collect();
        world.run_log.step(&format!("cut {}", links.join(" ")));
    }
}

impl Disturb for System {
    fn disturb(&mut self, rates: PacketRates) {
        self.injected();
        let mut world = self.world.lock();
        world.rates = rates;
        world.run_log.step(&format!("disturb {rates}"));
    }
}
