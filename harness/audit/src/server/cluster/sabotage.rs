//! Crashes and stops nodes for a [self-test](crate::server::self_test). Other runs are not changed.

use std::collections::BTreeSet;

use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::plan::nemesis::{DiskLoss, Fault};
use tribunal_engine::run::system::inject;
use tribunal_histories::{Kind, NodeId};

use super::Cluster;
use crate::server::controls::{Control, Trial};

/// The older copy of the data is that after this many operations, or after a quarter of the run.
const COPY_AFTER: u64 = 10;

#[derive(Debug, Default)]
pub(super) struct Sabotage {
    /// The number of operations that have begun.
    calls: u64,
    has_copy: bool,
    has_crashed: bool,
    pub(super) keeps_nodes_down: bool,
}

impl Cluster {
    /// Does what is due before an operation. Some seeds crash halfway, for workloads without final reads.
    pub(super) fn sabotage_nodes(&mut self) {
        if self.run.plan.trial.is_none() || !self.run.has_begun {
            return;
        }

        self.sabotage.calls += 1;
        if let Some(Trial::Planted(Control::IdleGroup(group))) = self.run.plan.trial
            && self.sabotage.calls == 1
        {
            self.nodes.retire_group(&mut self.run, group);
        }

        let quarters = 4 * self.run.now_us() / self.run.plan.options.time_limit_us.max(1);
        if self.run.is_planted(Control::OlderData)
            && (self.sabotage.calls > COPY_AFTER || quarters >= 1)
            && !std::mem::replace(&mut self.sabotage.has_copy, true)
        {
            self.nodes.freeze_disks(&mut self.run);
        }
        if self.run.profile.choices.sabotages_early && quarters >= 2 {
            self.crash_all();
        }
    }

    /// Does what is due before the final operations. A crash at this moment is not masked by later writes.
    pub(super) fn sabotage_recovery(&mut self) {
        if self.run.has_begun {
            self.clients.begin_final_operations();
            self.crash_all();
        }
    }

    /// Kills and restarts all nodes once, if the trial is about durability.
    fn crash_all(&mut self) {
        let loss = match self.run.plan.trial {
            _ if self.sabotage.has_crashed => return,
            Some(
                Trial::Planted(Control::IgnoredSyncs | Control::OlderData) | Trial::PowerFailure,
            ) => DiskLoss::All,
            Some(Trial::Restart) => DiskLoss::Nothing,
            _ => return,
        };

        self.sabotage.has_crashed = true;
        let nodes: BTreeSet<_> = NodeId::all(self.nodes.exposed_count(&self.run)).collect();
        for fault in [
            Fault::Kill {
                nodes: nodes.clone(),
                loss,
            },
            Fault::Restart { nodes },
        ] {
            self.faults.note(&self.run, &mut self.nodes, &fault);
            self.clients.log(&mut self.run).record(&fault);
            inject(self, &fault).expect("a cluster supports kills");
        }
        self.nodes.disturb_starts();
    }

    /// After a plain run of a self-test, kills all nodes, and counts the recent reads that still succeed.
    pub(super) fn read_while_down(&mut self, stop: &dyn Fn() -> bool) {
        let reads = self.clients.take_recent_reads();
        if self.run.plan.trial != Some(Trial::Plain)
            || reads.is_empty()
            || self.run.failure.is_some()
            || self.run.plan.obstacle(Control::NodesDown).is_some()
        {
            return;
        }

        self.nodes.stop_helpers();
        self.sabotage.keeps_nodes_down = true;
        self.nodes
            .ids()
            .for_each(|node| self.nodes.kill(&mut self.run, node));
        let events = self.call_unrecorded(reads, stop);
        let answered = events.iter().filter(|event| event.kind == Kind::Ok).count();
        self.run
            .evidence
            .count(Effect::ReadsWithoutNodes, answered as u64);
    }
}
