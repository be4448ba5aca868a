//! Injects faults into a running subject: kills and pauses nodes, damages disks, and sets clocks wrong.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

use rustix::process::Signal;
use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::plan::nemesis::{
    DiskLoss, Fault, Grudge, OwnFault, STOP, ServerFault, UPGRADE,
};
use tribunal_engine::run::system::{
    Cut, Damage, Kill, Pause, RunOwnFault, RunServerFault, SetClock,
};
use tribunal_histories::NodeId;
use tribunal_protocols::draw::{Domain, Draw};

use super::Cluster;
use crate::config::topology::ProcessOwner;
use crate::platform::container::refresh_shared_volumes;
use crate::platform::disk::{DiskOrder, DiskReport, NodeDisk, clear};
use crate::platform::process::clock::ClockState;
use crate::platform::process::program::TICK;
use crate::server::plugins::fault::Order;

/// The only file in a node's folder after the node has lost its disk.
const REPLACED: &str = "replaced";

/// How long a node may take to exit because its disk was full.
const FULL_DISK_GRACE: Duration = Duration::from_secs(5);

impl Kill for Cluster {
    fn kill(&mut self, node: NodeId) {
        // If a node has just exited unexpectedly, that is a finding, and must not be taken for a kill.
        self.poll_nodes();
        self.note_open_files(node);
        self.nodes[node.index()].kill();
        self.note_crash();
        self.note_crashed_files(node);
        self.damages.was_full.remove(&node);
        self.disturb_starts();
    }

    fn restart(&mut self, node: NodeId) {
        if self.membership.stopped.contains(node)
            || self.damages.given_up.contains(node)
            || self.awaits_bootstrap(node)
        {
            return;
        }
        if !self.nodes[node.index()].is_up() && self.damages.upgrading.remove(&node) {
            self.nodes[node.index()].upgrade();
        }
        self.refresh_command(node);
        self.copy_crashed_files(node);

        let now = self.event_time();
        let node = &mut self.nodes[node.index()];
        if node.is_up() || node.has_completed {
            return;
        }

        self.events.restart(node.id, now, false);
        node.retries.restarted(self.has_overlap);
        let renewed = self.channels.renew(Some(node.id), &mut node.start);
        let started = renewed.and_then(|()| node.start()).map_err(|why| {
            if node.container.is_some() {
                return format!("cannot start {}: {why}", self.plan.settings.label(node.id));
            }
            match self.plan.settings.path_hint(&node.start.command[0]) {
                Some(hint) => format!("{why}\n{hint}"),
                None => why,
            }
        });
        self.needed(started);
    }
}

impl Pause for Cluster {
    fn pause(&mut self, node: NodeId) {
        let node = &mut self.nodes[node.index()];
        if node.is_up() {
            node.is_paused = true;
            node.signal(Signal::STOP);
        }
        self.disturb_starts();
    }

    fn resume(&mut self, node: NodeId) {
        let node = &mut self.nodes[node.index()];
        node.is_paused = false;
        node.signal(Signal::CONT);
    }

    fn paused(&self) -> BTreeSet<NodeId> {
        let paused = self.nodes.iter().filter(|node| node.is_paused);
        paused.map(|node| node.id).collect()
    }
}

impl Cut for Cluster {
    fn cut(&mut self, grudge: &Grudge) {
        self.network.cut(grudge);
        if *grudge != Grudge::default() {
            self.disturb_starts();
        }
    }
}

impl Damage for Cluster {
    fn lose(&mut self, node: NodeId, loss: DiskLoss) {
        self.damaged(node, self.boot(node));
        if loss == DiskLoss::Disk {
            self.damages.recovering.insert(node);
            self.evidence.count(Effect::DisksWiped, 1);
            return self.erase(node, Some(REPLACED));
        }

        if !self.damages.disks.iter().any(|(owner, _)| *owner == node) {
            return self.damaged(
                node,
                Err(io::Error::other("it has no disk that can lose writes")),
            );
        }
        let earlier = self.evidence.effect(Effect::PowerFailures).unwrap_or(0);
        let seed = self.disk_seed(node, earlier);
        let lost = self
            .order_disk(node, &DiskOrder::PowerFailure { loss, seed })
            .lost;
        self.evidence.count_power_failure(lost as u64);
    }

    fn slow(&mut self, nodes: &BTreeSet<NodeId>, delay_us: u64) {
        self.change_disks(|node, disk| {
            let delay = Duration::from_micros(u64::from(nodes.contains(&node)) * delay_us);
            disk.set_sync_delay(delay)
        });
    }

    fn fill(&mut self, nodes: &BTreeSet<NodeId>) {
        self.change_disks(|node, disk| {
            disk.order(&DiskOrder::Full(nodes.contains(&node)))
                .map(drop)
        });
        self.damages.had_errors = true;
        let before = std::mem::replace(&mut self.damages.full, nodes.clone());

        // Only a node that has exited is started again. Any other has to recover by itself.
        for node in before.difference(nodes) {
            if self.damages.awaiting_space.remove(node) && !self.nodes[node.index()].is_up() {
                self.restart(*node);
            } else {
                self.damages
                    .was_full
                    .insert(*node, Instant::now() + FULL_DISK_GRACE);
            }
        }
    }
}

impl Cluster {
    /// Erases the data of a node that is down. Its folder then has only the `marker`, unless it is a container.
    pub(super) fn erase(&mut self, node: NodeId, marker: Option<&str>) {
        self.copy_crashed_files(node);
        self.damages.copier.note_wipe(node);

        self.events.restart(node, self.event_time(), true);
        self.spare_shared_volumes(node, "wipe");
        // A later repair must not touch the new files.
        self.order_disk(node, &DiskOrder::Repair);
        self.damages.lasting.remove(node);
        self.damages.given_up.remove(node);

        let folder = self.data(node);
        let erased = match &self.nodes[node.index()].container {
            Some(container) => container.wipe(),
            None => clear(&folder)
                .and_then(|()| marker.map_or(Ok(()), |name| fs::write(folder.join(name), ""))),
        };
        self.damaged(node, erased);
        self.order_disk(node, &DiskOrder::Sync);
    }

    /// Lets the nodes that are still starting give up and try again, because they may need a node that a fault has hit.
    pub(super) fn disturb_starts(&mut self) {
        for node in &mut self.nodes {
            node.retries.disturb();
        }
    }

    /// Records a failure to damage a disk, because a run without its faults is not the run that was asked for.
    pub(super) fn damaged(&mut self, node: NodeId, result: io::Result<()>) {
        let why = |error| format!("cannot inject a disk fault at {node}: {error}");
        self.needed(result.map_err(why));
    }

    pub(super) fn disk_seed(&self, node: NodeId, number: u64) -> u64 {
        Draw::keyed(self.seed, Domain::Disk, node.index() as u64, number).next_u64()
    }

    /// Gives an order to the disks of a node. Returns the report of its own disk, with the losses of all.
    pub(super) fn order_disk(&mut self, node: NodeId, order: &DiskOrder) -> DiskReport {
        let mut own = DiskReport::default();
        let mut lost = 0;
        let mut disks = self
            .damages
            .disks
            .iter()
            .filter(|(owner, _)| *owner == node);
        let done = disks.try_for_each(|(_, disk)| {
            // The files of a shared volume may be those of other nodes.
            if disk.is_shared() && matches!(order, DiskOrder::Corrupt { .. }) {
                return Ok(());
            }
            let report = disk.order(order)?;
            lost += report.lost;
            if !disk.is_shared() {
                own = report;
            }
            if disk.is_shared() && matches!(order, DiskOrder::PowerFailure { .. }) {
                refresh_shared_volumes()?;
            }
            Ok(())
        });
        self.damaged(node, done);
        self.damages.copier.note_order(node, order, lost);
        DiskReport { lost, ..own }
    }

    /// Changes the disk of each node.
    fn change_disks(&mut self, change: impl Fn(NodeId, &NodeDisk) -> io::Result<()>) {
        for index in 0..self.damages.disks.len() {
            let (node, disk) = &self.damages.disks[index];
            self.damaged(*node, change(*node, disk));
        }
    }

    /// Sets the clock of a node, in each of its processes. Returns whether the node has any.
    fn set_clock(&self, node: NodeId, clock: ClockState) -> bool {
        self.clock_backend.set(&self.nodes[node.index()], clock)
    }

    fn change_clocks(
        &mut self,
        nodes: &BTreeSet<NodeId>,
        fault: &Fault,
        change: impl Fn(&mut ClockState),
    ) {
        let mut is_idle = true;
        for node in nodes {
            let clock = self.damages.clocks.get(node).copied();
            let mut clock = clock.unwrap_or_else(ClockState::right).now();
            change(&mut clock);
            self.damages.clocks.insert(*node, clock);
            is_idle &= !self.set_clock(*node, clock);
        }
        if is_idle {
            *self.damages.idle.entry(fault.name()).or_default() += 1;
        }
    }

    /// Extends clock faults to the processes that nodes have started since.
    pub(crate) fn refresh_clocks(&self) {
        for (node, clock) in &self.damages.clocks {
            self.clock_backend
                .refresh(&self.nodes[node.index()], *clock);
        }
    }
}

impl SetClock for Cluster {
    fn run_at(&mut self, nodes: &BTreeSet<NodeId>, rate_ppm: u32) {
        let fault = Fault::ClockRate {
            nodes: BTreeSet::new(),
            rate_ppm,
        };
        self.change_clocks(nodes, &fault, |clock| clock.rate_ppm = rate_ppm);
    }

    fn bump(&mut self, nodes: &BTreeSet<NodeId>, ahead_us: i64) {
        let fault = Fault::ClockBump {
            nodes: BTreeSet::new(),
            ahead_us,
        };
        self.change_clocks(nodes, &fault, |clock| clock.shown_ns += 1_000 * ahead_us);
    }

    fn reset(&mut self) {
        for (node, _) in std::mem::take(&mut self.damages.clocks) {
            self.set_clock(node, ClockState::right());
        }
    }
}

impl RunServerFault for Cluster {
    fn begin(&mut self, fault: ServerFault, nodes: &BTreeSet<NodeId>) {
        match fault {
            ServerFault::Members(change) => self.change_members(change, nodes.iter().copied()),
            _ => RunOwnFault::begin(self, OwnFault::named(fault.name()), nodes),
        }
    }

    fn end(&mut self, fault: ServerFault) {
        RunOwnFault::end(self, OwnFault::named(fault.name()));
    }
}

impl RunOwnFault for Cluster {
    fn begin(&mut self, fault: OwnFault, nodes: &BTreeSet<NodeId>) {
        self.own_faults
            .begun
            .extend(nodes.iter().map(|node| (fault, *node)));
        if let Some(kind) = self.corruption_kind(fault.name) {
            return self.corrupt(fault.name, kind, nodes.iter().copied().collect());
        }
        for node in nodes {
            self.order(fault, *node, false);
        }
    }

    fn end(&mut self, fault: OwnFault) {
        let begun = std::mem::take(&mut self.own_faults.begun).into_iter();
        let (over, left): (BTreeSet<_>, _) = begun.partition(|(begun, _)| *begun == fault);
        self.own_faults.begun = left;
        for (_, node) in over {
            self.order(fault, node, true);
        }
    }
}

impl Cluster {
    /// Queues the program that begins or ends a user-defined fault at a node.
    fn order(&mut self, fault: OwnFault, node: NodeId, is_end: bool) {
        let settings = Arc::clone(&self.plan.settings);
        let Some(table) = settings.tables.faults.own_named(fault.name) else {
            return match fault.name {
                STOP | UPGRADE if is_end => self.end_stop(node),
                STOP | UPGRADE => self.begin_stop(fault.name, node),
                name if is_end => self.end_disk_error(name, node),
                name => self.fail_next_sync(name, node),
            };
        };
        // The program may do anything to the node's files.
        self.damages.copier.note_damage(node);

        let command = if is_end {
            table.end.as_ref()
        } else {
            Some(&table.begin)
        };
        let Some(command) = command else {
            return;
        };

        let owner = Some(ProcessOwner::Node(node));
        let start = self.program(owner, command.get_ref(), &BTreeMap::new(), fault.name);
        let Some(mut start) = self.needed(start) else {
            return;
        };
        // It does not belong to the node, so it is neither killed nor cut off with it.
        start.owner = None;
        let identity = &self.nodes[node.index()].start.inside.identity;
        start
            .inside
            .identity
            .host_name
            .clone_from(&identity.host_name);
        let what = if is_end {
            format!("the end of {fault}")
        } else {
            fault.to_string()
        };
        let timeout = Duration::from_millis(*table.timeout_ms.get_ref());
        self.own_faults.orders.push(Order {
            node,
            what,
            start,
            timeout,
            since: Instant::now(),
            running: None,
            is_disturbed: false,
        });
        self.poll_own_faults();
    }

    /// Starts the next programs of user-defined faults, and notes if one failed.
    pub(crate) fn poll_own_faults(&mut self) {
        self.poll_stops();

        let stopped = self.membership.stopped;
        self.own_faults
            .orders
            .retain(|it| !stopped.contains(it.node));
        let is_healthy = |node: NodeId| self.nodes[node.index()].is_healthy();
        if let Err(failure) = self.own_faults.poll(is_healthy) {
            self.failure.get_or_insert(*failure);
        }
    }

    /// Waits until the programs of all user-defined faults have ended.
    pub(crate) fn finish_own_faults(&mut self, stop: &dyn Fn() -> bool) {
        while !self.own_faults.orders.is_empty() && self.failure.is_none() && !stop() {
            std::thread::sleep(TICK / 2);
            self.poll_own_faults();
        }
    }
}
