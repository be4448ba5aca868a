//! Injects the errors of disks, `sync-error` and `corruption`. A node may exit while its disk has one. At the end, an
//! operator repairs the disk and reboots the machine.
//!
//! Not all damage can be repaired. For example, n2 takes its truncated log for complete, and appends to it. That damage
//! is *lasting*: n2 may still exit because of it, and in a cluster of three, no other node's files are damaged afterwards.

use tribunal_engine::judge::evidence::{Effect, Omission};
use tribunal_engine::plan::nemesis::{CORRUPTION, CorruptionKind, DiskLoss, Fault, ServerFault};
use tribunal_engine::run::system::{Kill, SystemUnderTest};
use tribunal_histories::{Kind, NodeId, NodeSet};

use super::Cluster;
use crate::platform::disk::DiskOrder;

/// The precision of the time from which damage is drawn. A script repeats a fault at nearly the same time.
const SEED_STEP_US: u64 = 10_000;

/// The checker that takes a missing element for stale if a later read has it.
const SET_FULL: &str = "set-full";

/// Returns the size of the largest minority of a set.
fn minority_of(nodes: NodeSet) -> usize {
    nodes.len().saturating_sub(1) / 2
}

impl Cluster {
    /// Returns the damage that faults with this name do, unless they are the user's own.
    pub(super) fn corruption_kind(&self, name: &str) -> Option<CorruptionKind> {
        match self.plan.settings.tables.faults.own_named(name) {
            Some(_) => None,
            None => [
                CorruptionKind::Sector,
                CorruptionKind::BitFlip,
                CorruptionKind::Truncate,
            ]
            .into_iter()
            .find(|it| ServerFault::Corruption(*it).name() == name),
        }
    }

    /// Reduces a corruption to the nodes whose files may be damaged now. Other faults stay as they are.
    pub(super) fn limit_corruption(&self, mut fault: Fault) -> Option<Fault> {
        let Fault::Server { fault: own, nodes } = &mut fault else {
            return Some(fault);
        };
        if self.corruption_kind(own.name()).is_none() {
            return Some(fault);
        }

        let failing = self.damages.failing.iter();
        let active: NodeSet = failing
            .filter(|it| self.corruption_kind(it.0).is_some())
            .map(|it| it.1)
            .collect();

        // A schedule may name any nodes.
        let repeats_schedule =
            self.plan.repeated.is_some() && !self.plan.settings.tables.schedule.is_empty();
        if self.plan.schedule.is_empty() && !repeats_schedule {
            let sets = self.voter_sets(self.members().spares);
            let recovering = self.damages.recovering.iter().copied().collect();
            let mut damaged = active.or(self.damages.lasting).or(recovering);
            nodes.retain(|node| {
                let more = damaged.or(NodeSet::of(*node));
                let fits = sets
                    .iter()
                    .all(|set| set.and(more).len() <= minority_of(*set).max(1));
                if fits {
                    damaged = more;
                }
                fits
            });
        }
        (!nodes.is_empty()).then_some(fault)
    }

    /// Damages a file of each of these nodes, and restarts them.
    pub(super) fn corrupt(&mut self, name: &'static str, kind: CorruptionKind, nodes: NodeSet) {
        // Stored scripts rely on the number for a sector. The time also stays the same if other faults are removed.
        let faults = self.run_log.injected();
        let step = faults.last().map_or(0, |it| it.0 / SEED_STEP_US);
        let (number, effect) = match kind {
            CorruptionKind::Sector => (faults.len() as u64, Effect::SectorsCorrupted),
            CorruptionKind::BitFlip => (step, Effect::BitsFlipped),
            CorruptionKind::Truncate => (step, Effect::FilesTruncated),
        };

        let mut has_hit = false;
        for node in nodes.iter() {
            // A disk can repair only one corruption, so an earlier one ends now.
            let mut failing = self.damages.failing.iter();
            if let Some(&(earlier, _)) =
                failing.find(|it| it.1 == node && self.corruption_kind(it.0).is_some())
            {
                self.end_disk_error(earlier, node);
            }

            self.damages.begin_error(name, node);
            self.damages.serving.remove(&node);
            self.kill(node);
            self.spare_shared_volumes(node, CORRUPTION);
            self.order_disk(node, &DiskOrder::Sync);

            let seed = self.disk_seed(node, number);
            let damaged = self
                .order_disk(node, &DiskOrder::Corrupt { kind, seed })
                .damaged;
            self.evidence.count(effect, damaged.is_some().into());
            has_hit |= damaged.is_some();

            let mut detail = damaged.map_or("finding no data".to_owned(), |it| it.to_string());
            if nodes.len() > 1 {
                detail += &format!(" at {node}");
            }
            self.run_log.add_detail(name, &detail);
            self.restart(node);
        }
        if !has_hit {
            *self.damages.idle.entry(name).or_default() += 1;
        }
    }

    /// Records whether damaged nodes serve. A node without clients is judged by the operations at all others.
    pub(super) fn note_service(&mut self, asked: NodeId, kind: Kind) {
        if kind == Kind::Ok && self.nodes[asked.index()].is_healthy() {
            self.damages.copier.note_recovery(asked);
        }

        for &(_, node) in &self.damages.failing {
            if node != asked && self.plan.client_nodes().contains(&node) {
                continue;
            }

            let entry = self.damages.serving.entry(node);
            if kind != Kind::Ok {
                entry.and_modify(|serves| *serves = false);
            } else if self.nodes[node.index()].is_healthy() {
                entry.or_insert(true);
            }
        }
    }

    pub(super) fn fail_next_sync(&mut self, name: &'static str, node: NodeId) {
        self.damages.begin_error(name, node);
        self.order_disk(node, &DiskOrder::FailSync(true));
    }

    pub(super) fn end_disk_error(&mut self, name: &'static str, node: NodeId) {
        if !self.damages.failing.contains(&(name, node)) {
            return;
        }

        self.poll_exits();
        let was_healthy = self.nodes[node.index()].is_healthy();
        let was_serving = was_healthy && self.damages.serving.get(&node) == Some(&true);
        self.kill(node);

        if let Some(kind) = self.corruption_kind(name) {
            self.order_disk(node, &DiskOrder::Sync);
            let is_accepted = match kind {
                // A node that has accepted the shorter file may have continued in another. The old end would contradict that.
                CorruptionKind::Truncate => was_healthy,
                // No operator would notice, and a repair would bring back the data that the node has dropped.
                CorruptionKind::BitFlip => was_serving,
                // Stored scripts rely on the repair.
                CorruptionKind::Sector => false,
            };
            if was_serving && !is_accepted && self.plan.workload.model == SET_FULL {
                self.evidence.omit(Omission::SectorRepaired);
            }

            let order = if is_accepted {
                DiskOrder::Report
            } else {
                DiskOrder::Repair
            };
            let remains = self.order_disk(node, &order).damaged.is_some();
            // An inverted sector is not repaired only if it is gone.
            if remains && kind != CorruptionKind::Sector {
                self.damages.lasting.insert(node);
            }
        } else {
            self.order_disk(node, &DiskOrder::FailSync(false));
            self.order_disk(
                node,
                &DiskOrder::PowerFailure {
                    loss: DiskLoss::All,
                    seed: 0,
                },
            );
        }

        self.damaged(node, self.boot(node));
        self.damages.failing.retain(|it| *it != (name, node));
        self.restart(node);
    }

    /// Returns whether lasting damage may prevent a recovery: a node has given up, or no intact majority is left.
    pub(super) fn is_beyond_repair(&self) -> bool {
        let sets = self.voter_sets(self.members().spares);
        !self.damages.given_up.is_empty()
            || sets
                .iter()
                .any(|set| set.and(self.damages.lasting).len() > minority_of(*set))
    }
}
