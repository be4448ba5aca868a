//! Injects faults into the nodes' disks. A node may exit while its disk is full or has errors. After `sync-error` and
//! `corruption`, an operator repairs the disk and reboots the machine.
//!
//! Not all damage can be repaired. For example, n2 takes its truncated log for complete, and appends to it. That damage
//! is *lasting*: n2 may still exit because of it, and in a cluster of three, no other node's files are damaged afterwards.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use std::{fs, io};

use tribunal_core::draw::{Domain, Draw};
use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::plan::nemesis::{DiskLoss, FaultSpec};
use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::machines::boot;
use super::{DiskError, Nodes};
use crate::config::tables::faults::DownMax;
use crate::omissions::SECTOR_REPAIRED;
use crate::platform::disk::{DiskOrder, clear};
use crate::platform::folder::CorruptionKind;
use crate::server::cluster::context::RunContext;
use crate::server::logs::reports::template;

/// The only file in a node's folder after the node has lost its disk.
const REPLACED: &str = "replaced";

/// Grace period in which a node may still exit after its disk was full.
const FULL_DISK_GRACE: Duration = Duration::from_secs(5);

/// The precision of the time from which damage is drawn. A script repeats a fault at nearly the same time.
const SEED_STEP_US: u64 = 10_000;

/// The checker that takes a missing element for stale if a later read has it.
const SET_FULL: &str = "set-full";

impl Nodes {
    pub(crate) fn lose_data(&mut self, run: &mut RunContext, node: NodeId, loss: DiskLoss) {
        run.disk_result(node, boot(run, node));
        if loss == DiskLoss::Disk {
            self.damage.recovering.insert(node);
            run.evidence.count(Effect::DisksWiped, 1);
            return self.erase(run, node, Some(REPLACED));
        }

        if !self.disks.has_disk(node) {
            return run.disk_result(
                node,
                Err(io::Error::other("it has no disk that can lose writes")),
            );
        }
        let earlier = run.evidence.effect(Effect::PowerFailures).unwrap_or(0);
        let seed = disk_seed(run, node, earlier);
        let lost = self
            .disks
            .order(run, node, &DiskOrder::PowerFailure { loss, seed })
            .lost;
        run.evidence.count_power_failure(lost as u64);
    }

    pub(crate) fn slow_disks(
        &mut self,
        run: &mut RunContext,
        nodes: &BTreeSet<NodeId>,
        delay_us: u64,
    ) {
        self.disks.for_each(run, |node, disk| {
            let delay = Duration::from_micros(u64::from(nodes.contains(&node)) * delay_us);
            disk.set_sync_delay(delay)
        });
    }

    pub(crate) fn fill_disks(&mut self, run: &mut RunContext, nodes: &BTreeSet<NodeId>) {
        self.disks.for_each(run, |node, disk| {
            disk.order(&DiskOrder::Full(nodes.contains(&node)))
                .map(drop)
        });
        self.damage.had_errors = true;
        let before = std::mem::replace(&mut self.damage.full, nodes.clone());

        // Only a node that has exited is started again. Any other has to recover by itself.
        for node in before.difference(nodes) {
            if self.damage.awaiting_space.remove(node) && !self.servers[node.index()].is_up() {
                self.restart(run, *node);
            } else {
                self.damage
                    .was_full
                    .insert(*node, Instant::now() + FULL_DISK_GRACE);
            }
        }
    }

    /// Erases the data of a node that is down. Its folder then has only the `marker`, unless it is a container.
    pub(crate) fn erase(&mut self, run: &mut RunContext, node: NodeId, marker: Option<&str>) {
        self.disks
            .copy_crashed_files(run, &self.servers[node.index()]);
        self.disks.copier.note_wipe(node);

        self.events.restart(node, run.event_time(), true);
        self.disks.spare_shared_volumes(run, node, "wipe");
        // A later repair must not touch the new files.
        self.disks.order(run, node, &DiskOrder::Repair);
        self.damage.lasting.remove(node);
        self.damage.given_up.remove(node);

        let folder = run.data_dir(node);
        let erased = match &self.servers[node.index()].container {
            Some(container) => container.wipe(),
            None => clear(&folder)
                .and_then(|()| marker.map_or(Ok(()), |name| fs::write(folder.join(name), ""))),
        };
        run.disk_result(node, erased);
        let installed = self.install_files(run, node);
        run.disk_result(node, installed.map_err(io::Error::other));
        self.disks.order(run, node, &DiskOrder::Sync);
    }

    /// Damages a file of each of these nodes, and restarts them.
    pub(crate) fn corrupt(
        &mut self,
        run: &mut RunContext,
        fault: &FaultSpec,
        kind: CorruptionKind,
        nodes: NodeSet,
    ) {
        // Stored scripts rely on the number for a sector. The time also stays the same if other faults are removed.
        let faults = run.log.injected();
        let number = match kind {
            CorruptionKind::Sector => faults.len() as u64,
            _ => faults.last().map_or(0, |it| it.0 / SEED_STEP_US),
        };

        let effect = fault.evidence.expect("each kind of damage is counted");
        let mut has_hit = false;
        for node in nodes.iter() {
            // A disk can repair only one corruption, so an earlier one ends now.
            let mut failing = self.damage.failing.iter();
            if let Some(&(DiskError::Corruption(earlier), _)) =
                failing.find(|it| it.1 == node && matches!(it.0, DiskError::Corruption(_)))
            {
                self.end_corruption(run, earlier, node);
            }

            self.begin_disk_error(DiskError::Corruption(kind), node);
            self.damage.serving.remove(&node);
            self.kill(run, node);
            self.disks
                .spare_shared_volumes(run, node, fault.family_name());
            self.disks.order(run, node, &DiskOrder::Sync);

            let seed = disk_seed(run, node, number);
            let damaged = self
                .disks
                .order(run, node, &DiskOrder::Corrupt { kind, seed })
                .damaged;
            run.evidence.count(effect, damaged.is_some().into());
            has_hit |= damaged.is_some();

            let mut detail = damaged.map_or("finding no data".to_owned(), |it| it.to_string());
            if nodes.len() > 1 {
                detail += &format!(" at {node}");
            }
            run.log.add_detail(fault.event_name(), &detail);
            self.restart(run, node);
        }
        if !has_hit {
            run.note_idle(fault.event_name());
        }
    }

    /// Records whether damaged nodes serve. A node without clients is judged by the operations at all others.
    pub(super) fn note_service(
        &mut self,
        run: &RunContext,
        asked: NodeId,
        kind: Kind,
        value: &Value,
    ) {
        if kind == Kind::Ok && self.servers[asked.index()].is_healthy() {
            self.disks.copier.note_recovery(asked);
        }

        // A refusal that also occurs without faults does not show that a node has noticed its damage.
        if kind == Kind::Fail && run.has_begun {
            let error = template(&value.to_string());
            if run.log.injected().is_empty() {
                self.damage.usual_errors.insert(error);
            } else if self.damage.usual_errors.contains(&error) {
                return;
            }
        }

        for &(_, node) in &self.damage.failing {
            if node != asked && run.plan.client_nodes().contains(&node) {
                continue;
            }

            let entry = self.damage.serving.entry(node);
            if kind != Kind::Ok {
                entry.and_modify(|serves| *serves = false);
            } else if self.servers[node.index()].is_healthy() {
                entry.or_insert(true);
            }
        }
    }

    pub(crate) fn order_disk(&mut self, run: &mut RunContext, node: NodeId, order: &DiskOrder) {
        self.disks.order(run, node, order);
    }

    /// Records that a node's disk has an error, because of which the node may exit.
    pub(crate) fn begin_disk_error(&mut self, error: DiskError, node: NodeId) {
        self.damage.had_errors = true;
        self.damage.failing.push((error, node));
    }

    /// Kills a node, repairs its disk with these orders, and reboots its machine.
    pub(crate) fn end_disk_error(
        &mut self,
        run: &mut RunContext,
        error: DiskError,
        node: NodeId,
        repairs: &[DiskOrder],
    ) {
        if !self.damage.failing.contains(&(error, node)) {
            return;
        }

        self.poll_exits(run);
        self.kill(run, node);
        for order in repairs {
            self.disks.order(run, node, order);
        }
        self.reboot_repaired(run, error, node);
    }

    /// Repairs a damaged file, unless the node has accepted the damage, and reboots the machine.
    pub(crate) fn end_corruption(
        &mut self,
        run: &mut RunContext,
        kind: CorruptionKind,
        node: NodeId,
    ) {
        let error = DiskError::Corruption(kind);
        if !self.damage.failing.contains(&(error, node)) {
            return;
        }

        self.poll_exits(run);
        let was_healthy = self.servers[node.index()].is_healthy();
        let was_serving = was_healthy && self.damage.serving.get(&node) == Some(&true);
        self.kill(run, node);

        self.disks.order(run, node, &DiskOrder::Sync);
        let may_hide_loss = run.plan.workload.model == SET_FULL;
        let is_accepted = match kind {
            // A node that has accepted the shorter file may have continued in another. The old end would contradict that.
            CorruptionKind::Truncate => was_healthy,
            // No operator would notice, and a repair would bring back the data that the node has dropped.
            CorruptionKind::BitFlip => was_serving,
            // Other checkers see a loss in spite of the repair, on which stored scripts rely.
            CorruptionKind::Sector => was_serving && may_hide_loss,
        };
        if may_hide_loss && !is_accepted && self.damage.serving.contains_key(&node) {
            run.evidence.omit(SECTOR_REPAIRED.with(
                "a damaged file was repaired after its node had served with it, so lost elements \
                    may look stale",
            ));
        }

        let order = if is_accepted {
            DiskOrder::Report
        } else {
            DiskOrder::Repair
        };
        let remains = self.disks.order(run, node, &order).damaged.is_some();
        // An inverted sector that cannot be repaired is gone.
        if remains && (is_accepted || kind != CorruptionKind::Sector) {
            self.damage.lasting.insert(node);
        }
        self.reboot_repaired(run, error, node);
    }

    fn reboot_repaired(&mut self, run: &mut RunContext, error: DiskError, node: NodeId) {
        run.disk_result(node, boot(run, node));
        self.damage.failing.retain(|it| *it != (error, node));
        self.restart(run, node);
    }

    /// Syncs all disks and makes them ignore later syncs, so that a power failure restores this moment.
    pub(crate) fn freeze_disks(&mut self, run: &mut RunContext) {
        for node in self.ids() {
            self.disks.order(run, node, &DiskOrder::Sync);
            self.disks.order(run, node, &DiskOrder::IgnoreSyncs);
        }
    }

    pub(crate) fn choose_installation(&mut self, run: &mut RunContext, seed: u64) {
        self.disks.choose_installation(run, seed);
    }

    /// Returns whether the files of the first start were synced before the faults.
    pub(crate) fn starts_synced(&self) -> bool {
        self.disks.starts_synced
    }

    /// Returns the nodes whose disks were wiped, and that are not healthy again yet.
    pub(crate) fn recovering(&self) -> BTreeSet<NodeId> {
        self.damage.recovering.clone()
    }

    pub(crate) fn has_full_disk(&self) -> bool {
        !self.damage.full.is_empty()
    }

    /// Returns the nodes whose data is corrupt or missing.
    pub(crate) fn with_damaged_data(&self) -> NodeSet {
        let corrupted = self
            .damage
            .failing
            .iter()
            .filter(|it| matches!(it.0, DiskError::Corruption(_)))
            .map(|it| it.1);
        NodeSet::from_iter(corrupted.chain(self.recovering())).or(self.damage.lasting)
    }

    /// Returns whether lasting damage may prevent a recovery: a node has given up, or no intact majority is left.
    pub(crate) fn is_beyond_repair(&self, run: &RunContext) -> bool {
        let sets = self.voter_sets(run, run.membership.members().spares);
        !self.damage.given_up.is_empty()
            || sets
                .iter()
                .any(|set| set.and(self.damage.lasting).len() > DownMax::Minority.among(set.len()))
    }
}

fn disk_seed(run: &RunContext, node: NodeId, number: u64) -> u64 {
    Draw::keyed(run.seed, Domain::Disk, node.index() as u64, number).next_u64()
}
