//! What all nodes and clients of a simulated cluster share: disks, links, operations, and the observer.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::LogIdOptionExt;
use tokio::sync::Notify;
use tribunal_checkers::properties::Monitor;
use tribunal_engine::plan::generator::Call;
use tribunal_engine::plan::nemesis::{Grudge, PacketRates};
use tribunal_engine::run::system::RunLog;
use tribunal_histories::{Cause, LogRecord, LogView, Logs, NodeId, Observation, Role, View};
use tribunal_protocols::actor::Request;
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_protocols::state_machine::Output;
use tribunal_simulator::runtime::sim::RunStats;

use crate::config::{Config, Misuse};
use crate::disk::{Disk, Snapshot, State};
use crate::types::{LogId, Raft, node_of, term_of};

/// A node, as the simulation sees it.
#[derive(Default)]
pub(crate) struct Site {
    pub(crate) disk: Disk,
    /// The state of the service after the applied entries.
    pub(crate) service: Snapshot,
    /// The library's handle, while the node runs.
    pub(crate) raft: Option<Raft>,
    /// How often the node was started or killed.
    pub(crate) life: u64,
    syncs: u64,
}

impl Site {
    /// Returns whether the library says that the node leads, in the term that is on its disk.
    fn leads(&self) -> bool {
        self.raft.as_ref().is_some_and(|raft| {
            let metrics = raft.metrics();
            let metrics = metrics.borrow();
            metrics.state == openraft::ServerState::Leader
                && Some(metrics.vote) == self.disk.written.vote
                && metrics.vote.is_committed()
        })
    }

    fn view(&self) -> View<'_> {
        let state = &self.disk.written;
        let leader = state.vote.map(|vote| vote.leader_id);
        let applied = self.service.last.next_index();
        View {
            role: match self.leads() {
                true => Role::Leader,
                false => Role::Follower,
            },
            term: leader.as_ref().map_or(0, term_of),
            voted_for: leader.map(|leader| node_of(leader.node_id)),
            log: state.log(),
            commit_index: applied,
            applied_index: applied,
            state: self.service.machine.digest(),
            ..View::default()
        }
    }
}

/// See the [module](self).
pub(crate) struct World {
    pub(crate) config: Config,
    pub(crate) seed: u64,
    pub(crate) sites: Vec<Site>,
    pub(crate) monitor: Option<Monitor>,
    pub(crate) run_log: RunLog,
    pub(crate) stats: RunStats,
    pub(crate) grudge: Grudge,
    pub(crate) rates: PacketRates,
    /// For each link, the number of messages that were sent on it.
    sent: Vec<u64>,
    /// The last entries of all snapshots that ever existed.
    pub(crate) snapshots: BTreeMap<Option<LogId>, LogRecord>,
    /// For each thread, the operation that its client waits for. Operations that were given up are not included.
    pub(crate) in_flight: BTreeMap<usize, (Request, Call)>,
    /// Requests that were carried out, each with its thread and its result.
    pub(crate) ended: Vec<(usize, Request, Output)>,
    /// Wakes the task that waits for results.
    pub(crate) news: Arc<Notify>,
}

/// What happens to a message.
#[derive(Default)]
pub(crate) struct Fate {
    /// When it arrives. `None` if it is lost.
    pub(crate) after: Option<Duration>,
    /// When it arrives a second time, if it does.
    pub(crate) again_after: Option<Duration>,
}

struct Disks<'a>(&'a [Site]);

impl Logs for Disks<'_> {
    fn nodes(&self) -> usize {
        self.0.len()
    }

    fn log(&self, node: NodeId) -> LogView<'_> {
        self.0[node.index()].disk.written.log()
    }

    fn durable_log(&self, node: NodeId) -> LogView<'_> {
        self.0[node.index()].disk.synced.log()
    }
}

impl World {
    pub(crate) fn new(config: Config, seed: u64, monitor: Option<Monitor>, record: bool) -> Self {
        let nodes = config.nodes;
        Self {
            config,
            seed,
            sites: (0..nodes).map(|_| Site::default()).collect(),
            monitor,
            run_log: RunLog::new(record),
            stats: RunStats::default(),
            grudge: Grudge::default(),
            rates: PacketRates::default(),
            sent: vec![0; nodes * nodes],
            snapshots: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            ended: Vec::new(),
            news: Arc::default(),
        }
    }

    pub(crate) fn site(&mut self, node: NodeId) -> &mut Site {
        &mut self.sites[node.index()]
    }

    /// Returns whether the client of a thread still waits for this request.
    pub(crate) fn awaits(&self, thread: usize, request: Request) -> bool {
        let awaited = self.in_flight.get(&thread);
        awaited.is_some_and(|(awaited, _)| *awaited == request)
    }

    /// Shows a node to the properties.
    pub(crate) fn observe(&mut self, node: NodeId, cause: Cause) {
        if let Some(monitor) = &mut self.monitor {
            monitor.observe(&Observation {
                node,
                cause,
                view: self.sites[node.index()].view(),
                sent: &[],
                logs: &Disks(&self.sites),
            });
        }
    }

    /// Writes something for a node. Returns the write's number, and how long it takes to reach the disk.
    pub(crate) fn write(
        &mut self,
        node: NodeId,
        change: impl Fn(&mut State) + Send + 'static,
    ) -> (u64, Duration) {
        let (seed, (least, most)) = (self.seed, self.config.sync_us);
        let lies = self.config.bugs.contains(Misuse::FlushLies.into());
        let site = self.site(node);
        let number = site.disk.write(change);
        site.syncs += 1;
        let mut draw = Draw::keyed(seed, Domain::Disk, node.index() as u64, site.syncs);
        let us = if lies { 0 } else { draw.between(least, most) };
        self.observe(node, Cause::Step);
        (number, Duration::from_micros(us))
    }

    /// Records that writes have reached the disk in one of the node's lives, or that a faulty disk claims so.
    pub(crate) fn sync(&mut self, node: NodeId, life: u64, upto: u64) {
        let lies = self.config.bugs.contains(Misuse::FlushLies.into());
        if self.site(node).life == life && !lies {
            self.site(node).disk.sync(upto);
            self.observe(node, Cause::Sync);
        }
    }

    /// Records that a message is sent. Returns what happens to it.
    pub(crate) fn send(&mut self, from: NodeId, to: NodeId) -> Fate {
        let link = from.index() * self.sites.len() + to.index();
        self.sent[link] += 1;
        let mut draw = Draw::keyed(self.seed, Domain::Link, link as u64, self.sent[link]);
        let (least, most) = self.config.latency_us;
        let mut us = draw.between(least, most);
        let mut again_us = us + draw.between(least, 4 * most);
        let rates = self.rates;
        let is_lost = draw.chance(rates.loss_ppm);
        let is_doubled = draw.chance(rates.duplicate_ppm);
        let late = draw.between(0, rates.delay_us_max.max(most));
        if rates.delay_us_max > 0 || draw.chance(rates.reorder_ppm) {
            us += late;
            again_us += late;
        }

        self.stats.events += 1;
        if is_lost || self.grudge.drops(to, from) {
            self.stats.packets_lost += 1;
            return Fate::default();
        }
        self.stats.packets_duplicated += u64::from(is_doubled);
        Fate {
            after: Some(Duration::from_micros(us)),
            again_after: is_doubled.then(|| Duration::from_micros(again_us)),
        }
    }

    /// Delivers a message, if that is possible. Returns the handle of the receiving node.
    pub(crate) fn arrive(&mut self, from: NodeId, to: NodeId, what: &str) -> Option<Raft> {
        let raft = self.sites[to.index()].raft.clone();
        let raft = raft.filter(|_| !self.grudge.drops(to, from));
        if raft.is_some() {
            self.stats.packets += 1;
            self.run_log.step(&format!("deliver {from}→{to} {what}"));
        } else {
            self.stats.packets_lost += 1;
        }
        raft
    }
}

/// The world, shared between tasks.
#[derive(Clone)]
pub(crate) struct Shared(Arc<Mutex<World>>);

impl Shared {
    pub(crate) fn new(world: World) -> Self {
        Self(Arc::new(Mutex::new(world)))
    }

    /// Locks the state. All tasks run on one thread, and none holds the lock while it waits.
    pub(crate) fn lock(&self) -> MutexGuard<'_, World> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
