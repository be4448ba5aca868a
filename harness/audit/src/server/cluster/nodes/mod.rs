//! The nodes of a run: their processes, disks, clocks and output. They know nothing of clients or of the nemesis.

mod assertions;
mod clocks;
mod damage;
mod disk_faults;
mod disks;
mod exits;
mod files;
mod hints;
mod logs;
mod machines;
mod ports;
mod processes;
mod scripts;
mod startup;
mod status;
pub(super) mod stops;

use std::collections::BTreeMap;
use std::ops::Index;
use std::sync::atomic::Ordering;
use std::time::Instant;

use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::run::coverage::Coverage;
use tribunal_histories::{NodeId, NodeSet};

use self::damage::Damage;
pub(super) use self::damage::DiskError;
use self::disks::Disks;
use self::exits::Exits;
use self::ports::Ports;
use self::stops::Stops;
use super::context::RunContext;
use crate::Time;
use crate::config::settings::nodes::FilledFile;
use crate::events::{EventTail, JudgedEvents};
use crate::omissions::{FAULTS_UNAVAILABLE, OUTPUT_OVERWRITTEN};
use crate::platform::process::clock::{ClockBackend, ClockState};
use crate::platform::process::node::ServerNode;
use crate::platform::process::program::has_ended_child;
use crate::server::assertions::{Channels, Received};
use crate::server::crash_copies::{CrashCopies, Source};
use crate::server::ended_run::NodeEnds;
use crate::server::failure::failed;
use crate::server::logs::lines::LogLengths;
use crate::server::plugins::fault::OwnFaults;
use crate::server::plugins::leader::LeaderWatch;

/// The number of ticks between two scans of the nodes' logs and child processes.
pub(super) const TICKS_PER_SCAN: u64 = 10;

pub(crate) struct Nodes {
    servers: Vec<ServerNode>,
    ports: Ports,
    /// The files of each node, as they were last written.
    files: BTreeMap<NodeId, Vec<FilledFile>>,
    exits: Exits,
    /// The number of node processes that have ended, for any reason.
    ended_count: u64,
    /// The last success of each node's clients. `None` if they only failed before its first restart, as at a standby.
    served: BTreeMap<NodeId, Option<Instant>>,
    stops: Stops,
    bootstrap_state: BootstrapState,
    /// The program that reports the leader, if there is one.
    leader: Option<LeaderWatch>,
    /// The only node that accepts updates, if clients have found one.
    pub(super) accepting: Option<NodeId>,
    /// The nodes that may not start yet.
    pub(super) held: NodeSet,
    /// The programs of user-defined faults.
    scripts: OwnFaults,

    disks: Disks,
    damage: Damage,
    clock_backend: ClockBackend,
    /// The clocks that are wrong.
    clocks: BTreeMap<NodeId, ClockState>,

    channels: Channels,
    events: EventTail,
    log_lengths: LogLengths,
    /// The number of polls so far.
    ticks: u64,
}

/// The stage of the operator's bootstrap, as far as it affects the nodes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum BootstrapState {
    Idle,
    /// Nodes may give up and exit.
    Active,
    /// Nodes may exit, and must not be restarted.
    Offline,
}

/// The nodes' part of an ended run.
pub(super) struct NodesRecord {
    pub(super) ends: Vec<NodeEnds>,
    pub(super) stop_timeouts: Vec<stops::Timeout>,
    pub(super) had_disk_errors: bool,
    pub(super) received: Received,
    pub(super) log_lengths: LogLengths,
    pub(super) events: JudgedEvents,
    pub(super) crash_copies: CrashCopies,
}

impl Index<NodeId> for Nodes {
    type Output = ServerNode;

    fn index(&self, node: NodeId) -> &ServerNode {
        &self.servers[node.index()]
    }
}

impl Nodes {
    /// Prepares the machines and containers of all nodes. None runs yet.
    pub(super) fn new(run: &mut RunContext) -> Result<Self, String> {
        let plan = &run.plan;
        let mut nodes = Self {
            servers: Vec::new(),
            ports: Ports::new(run),
            files: BTreeMap::new(),
            exits: Exits::default(),
            ended_count: 0,
            served: BTreeMap::new(),
            stops: Stops::default(),
            bootstrap_state: BootstrapState::Idle,
            leader: None,
            accepting: None,
            held: NodeSet::EMPTY,
            scripts: OwnFaults::default(),
            disks: Disks::default(),
            damage: Damage::default(),
            clock_backend: match plan.time {
                Time::Virtual => ClockBackend::World,
                Time::Real | Time::Stepped => ClockBackend::Vdso,
            },
            clocks: BTreeMap::new(),
            channels: Channels::new(&run.folder, plan.time),
            events: plan.follow_events(&run.folder),
            log_lengths: LogLengths::default(),
            ticks: 0,
        };

        NodeId::all(run.plan.nodes).try_for_each(|node| nodes.add_node(run, node))?;
        if !run.plan.settings.templates.is_empty() {
            let opened = nodes.channels.open(None);
            opened.map_err(|error| format!("cannot set up the file for assertions: {error}"))?;
        }
        Ok(nodes)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &ServerNode> {
        self.servers.iter()
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        NodeId::all(self.servers.len())
    }

    pub(super) fn upgraded(&self, run: &RunContext) -> NodeSet {
        self.ids()
            .filter(|node| self.ends_of(run, *node).upgrades > 0)
            .collect()
    }

    /// Returns the files that the dump of a node reads, if they can be copied.
    pub(super) fn dumped_files(&self, run: &RunContext, node: NodeId) -> Option<Source> {
        self.disks.dumped_files(run, &self[node])
    }

    /// Prepares disks and logs for the workload, and restarts the clock of the run.
    pub(super) fn begin(&mut self, run: &mut RunContext) {
        self.disks.begin(run);
        run.start = Instant::now();
        self.log_lengths = LogLengths::new(self.servers.iter().map(|node| node.start.log.clone()));
    }

    /// Polls the nodes and the helper programs, and records failures.
    pub(super) fn poll(&mut self, run: &mut RunContext) {
        self.ticks += 1;
        if !self.scripts.orders.is_empty() && self.has_blocked_node(run) {
            self.scripts.restart_timeouts();
        }
        self.poll_scripts(run);
        if let Some(why) = run.network.take_error() {
            let why = format!("cannot apply or heal a partition: {why}");
            run.abort(failed(why));
        }
        if self.ticks.is_multiple_of(TICKS_PER_SCAN) {
            self.refresh_clocks();
            self.log_lengths.note(run.now_us());
        }
        if self.ticks.is_multiple_of(TICKS_PER_SCAN) || run.has_commands_or_containers() {
            self.poll_assertions(run);
        }
        if self.ticks.is_multiple_of(TICKS_PER_SCAN) || self.events.has_events() {
            self.events.poll(run.event_time());
            run.is_over
                .fetch_or(self.events.is_violated(), Ordering::Relaxed);
        }
        // In a world, one question costs less than one for each program.
        let may_have_ended = run.plan.time != Time::Virtual || has_ended_child();
        if let Some(leader) = &mut self.leader
            && let Err(why) = leader.poll(may_have_ended)
        {
            let log = leader.start.log.clone();
            let failure = run.script_failed(why, &log);
            run.abort(failure);
        }

        // A node that lost its disk and is healthy again has recovered.
        let nodes = &self.servers;
        let recovering = &mut self.damage.recovering;
        recovering.retain(|node| !nodes[node.index()].is_healthy());
        if may_have_ended {
            self.poll_exits(run);
        }
        for node in self.ids() {
            if self.servers[node.index()].retries.is_due() {
                self.restart(run, node);
            }
        }
    }

    /// Makes the next poll of the nodes a scan.
    pub(super) fn skip_to_scan(&mut self) {
        self.ticks = (self.ticks + 1).next_multiple_of(TICKS_PER_SCAN) - 1;
    }

    /// Reads what the nodes have done since the last poll, at the end of the workload.
    pub(super) fn end(&mut self, run: &mut RunContext) {
        if run.failure.is_none() {
            self.poll_exits(run);
        }
        self.poll_assertions(run);
        self.check_late_ports(run);
        self.events.end(run.event_time());
    }

    /// Records what faults have done to the nodes and their disks, and what they could not reach.
    pub(super) fn collect_evidence(&mut self, run: &mut RunContext, coverage: &mut Coverage) {
        self.disks.copier.is_closed = true;
        self.count_stops(coverage);
        run.evidence.count(Effect::PowerFailures, 0);
        run.evidence.count(Effect::DisksWiped, 0);
        self.disks.count_installation(run);

        if let Some(why) = self
            .servers
            .iter()
            .find_map(|node| node.signal_error.get().cloned())
        {
            run.evidence.omit(FAULTS_UNAVAILABLE.case(
                "signal-not-sent",
                format!("a node could not be killed or paused: {why}"),
            ));
        }
        if self.channels.may_have_lost() {
            run.evidence.omit(OUTPUT_OVERWRITTEN.case(
                "assertions-overwritten",
                "a program overwrote sdk.jsonl, so assertions may be lost: append to it, or use virtual time",
            ));
        }

        let asked = self.disks.collect_evidence(run, &self.servers);
        run.ok_or_abort(asked.map_err(|error| format!("cannot query the disks: {error}")));
    }

    /// Ends the leader watch and the scripts of user-defined faults.
    pub(super) fn stop_helpers(&mut self) {
        (self.leader, self.scripts) = (None, OwnFaults::default());
    }

    pub(super) fn into_record(self, run: &RunContext) -> NodesRecord {
        NodesRecord {
            ends: self.ids().map(|node| self.ends_of(run, node)).collect(),
            stop_timeouts: self.stops.timeouts,
            had_disk_errors: self.damage.had_errors,
            received: self.channels.received,
            log_lengths: self.log_lengths,
            events: self.events.judged(),
            crash_copies: self.disks.copier.copies,
        }
    }
}
