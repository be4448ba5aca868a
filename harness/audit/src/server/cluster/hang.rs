//! Waits for a cluster after its faults, and records where its threads wait if it hangs.

use std::time::Duration;

use tribunal_engine::coverage::Coverage;
use tribunal_engine::evidence::Omission;
use tribunal_engine::nemesis::{Fault, Selection};
use tribunal_engine::system::SystemUnderTest;
use tribunal_histories::NodeId;
use tribunal_virtual_time::threads;

use super::Cluster;
use crate::Time;
use crate::platform::hosts::host_of_node;
use crate::platform::process::node::ServerNode;
use crate::server::hang::Hang;

impl Cluster {
    /// Waits until all nodes are healthy after the last fault.
    pub(super) fn await_recovery(&mut self, stop: &dyn Fn() -> bool) {
        let is_patient = self.has_begun
            && self.plan.time == Time::Virtual
            && self.plan.trial.is_none()
            && self.failure.is_none()
            && self.first_crash.is_none();
        let (since_us, limit_us) = (
            self.now_us(),
            self.plan.settings.tables.faults.recovery_us(),
        );
        let must_recover = is_patient && self.fault_for_operator().is_none();
        if must_recover {
            self.recovery.lock().begin(since_us, limit_us);
        }

        loop {
            self.nodes
                .iter_mut()
                .for_each(ServerNode::retry_health_check);
            self.wait_until_healthy(stop);
            let has_timed_out = self
                .nodes
                .iter()
                .any(|it| matches!(it.health.get(), Some(Err(_))));
            if !is_patient || !has_timed_out || self.first_crash.is_some() || stop() {
                return;
            }

            let failure = self.failure.take();
            if !must_recover || self.now_us() >= since_us + limit_us {
                // The final reads show whether the whole cluster hangs.
                self.unhealthy = failure;
                return;
            }
        }
    }

    /// Returns a fault of this run after which the subject needs an operator.
    fn fault_for_operator(&self) -> Option<String> {
        let named = &self.plan.settings.tables.faults.needs_operator;
        let faults = self.run_log.faults().iter().map(|it| &it.1);
        let families = Selection::of_faults(faults.filter(|_| !named.is_empty())).families();
        let name = named
            .iter()
            .find(|name| families.iter().any(|it| it.name == name.get_ref()))?;
        Some(name.get_ref().clone())
    }

    /// Records how the recovery has ended.
    pub(super) fn judge_recovery(&mut self, coverage: &mut Coverage) {
        let unhealthy = self.unhealthy.take();
        if let Some(fault) = self.fault_for_operator() {
            let mut is_down = unhealthy.is_some();
            for node in coverage.nodes.values_mut().filter(|it| it.last.ok == 0) {
                is_down |= std::mem::take(&mut node.last).total() > 0;
            }
            if is_down {
                self.evidence.omit(Omission::OperatorNeeded { fault });
            }
            return;
        }

        let hung = self.recovery.lock().hung.clone();
        if hung.is_empty() {
            self.failure = self.failure.take().or(unhealthy);
            return;
        }

        // Other nodes may be what these are waiting for.
        let threads_of = |node| threads::list(host_of_node(node)).unwrap_or_default();
        let jumps = self.run_log.faults().iter().map(|(_, fault)| match fault {
            Fault::ClockBump { ahead_us, .. } => ahead_us.unsigned_abs(),
            _ => 0,
        });
        self.hang = Some(Hang {
            threads: NodeId::all(self.nodes.len()).map(threads_of).collect(),
            is_total: self
                .plan
                .client_nodes()
                .iter()
                .all(|node| hung.contains(node)),
            nodes: hung,
            clock_jump: Duration::from_micros(jumps.max().unwrap_or_default()),
        });
    }
}
