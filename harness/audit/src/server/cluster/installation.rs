//! Decides whether the files of the first start are on disk when the faults begin.
//!
//! For example, a server writes its key once, and never syncs it. Linux would write it back within a minute, but our disks
//! do not. Without a sync, every first power failure would lose the key, and hide all other bugs. So most runs sync those
//! files before their faults, and the others test the installation.

use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_histories::NodeId;

use super::Cluster;
use crate::platform::disk::DiskOrder;
use crate::server::controls::Control;
use crate::world::{given_script, is_warm};

impl Cluster {
    /// Prepares the disks for the workload. The script of a world must have arrived.
    pub(super) fn begin_disks(&mut self) {
        if self.damages.disks.is_empty() {
            return;
        }

        for node in NodeId::all(self.nodes.len()) {
            self.order_disk(node, &DiskOrder::Begin);
            if self.is_planted(Control::IgnoredSyncs) {
                self.order_disk(node, &DiskOrder::IgnoreSyncs);
            }
        }
        // The runs that share a warm-up choose after it. A shrunk script may have lost its warm-up.
        if !is_warm() || given_script(self.plan.time).is_some() {
            self.choose_installation(self.seed);
        }
    }

    /// Syncs the changes from before the workload, unless the run tests them. `seed` is that of its faults.
    pub(super) fn choose_installation(&mut self, seed: u64) {
        if self.damages.disks.is_empty() || self.damages.starts_synced {
            return;
        }

        let scripted = given_script(self.plan.time).map(|it| it.starts_synced);
        let repeated = self.plan.repeated.as_ref().map(|it| it.starts_synced);
        let is_wanted = scripted
            .or(repeated)
            .unwrap_or(!self.plan.profile(seed).choices.tests_installation);
        if !is_wanted && self.plan.can_test_installation() {
            return;
        }

        self.damages.starts_synced = true;
        for node in NodeId::all(self.nodes.len()) {
            let report = self.order_disk(node, &DiskOrder::SyncInstallation);
            self.damages.has_saved_installation |= report.was_dirty;
        }
    }

    /// Counts the run if a power failure has met the files of the first start as the nodes had left them.
    pub(super) fn count_installation(&mut self) {
        if self.plan.can_test_installation()
            && !self.damages.has_saved_installation
            && self.evidence.effect(Effect::PowerFailures) > Some(0)
        {
            self.evidence.counts.add(Obligation::Installation, 1);
        }
    }
}
