//! Applies the restart policies of nodes.
//!
//! For example, a worker exits whenever its database is down. During the faults it is restarted any number of times. After
//! them, the run goes on until the worker has stayed up for ten seconds. If it exits 30 times in a row instead, it has
//! crashed.

use std::process::ExitStatus;
use std::time::{Duration, Instant};

use tribunal_engine::judge::evidence::Omission;
use tribunal_engine::run::system::SystemUnderTest;
use tribunal_histories::NodeId;

use super::Cluster;
use crate::config::group::Restart;
use crate::platform::process::node::Retries;
use crate::server::failure::failed_with_log;

/// The longest pause before a restart during a long outage.
const OUTAGE_PAUSE_MAX: Duration = Duration::from_secs(10);

/// The latest exits of a node, between which it has never been steady.
#[derive(Default)]
pub(super) struct ExitRow {
    /// The number of those that no fault explains, and the time of the first.
    count: u32,
    since: Option<Instant>,
    /// True if the node has exited after the setup, and must show that it can stay up.
    is_suspect: bool,
}

impl Cluster {
    /// Returns a pause that grows with the current fault. Otherwise a minute of futile starts could take up a search.
    fn outage_pause(&self) -> Duration {
        match self.run_log.injected().last() {
            Some((at_us, fault)) if self.has_overlap && !fault.is_end() => {
                Duration::from_micros(self.now_us().saturating_sub(*at_us)).min(OUTAGE_PAUSE_MAX)
            }
            _ => Duration::ZERO,
        }
    }

    /// Handles a node that has ended without a defect. Returns false if its policy does not excuse that.
    pub(super) fn restart_by_policy(&mut self, node: NodeId, status: ExitStatus) -> bool {
        let group = self.plan.settings.group_of(node);
        let policy = group.restart;
        let has_completed = status.success() && group.may_complete();
        // The policy in a Compose file was not written for this test.
        let is_expected = !group.is_service && !self.run_log.injected().is_empty();
        let outage_pause = self.outage_pause();
        let label = self.plan.settings.label(node);

        let server = &mut self.nodes[node.index()];
        if !server.plan_restart(policy, status) {
            if status.success() || !matches!(policy, Restart::Always | Restart::OnFailure(u32::MAX))
            {
                return false;
            }
            // The node's own limit also counts the exits during faults.
            server.retries.wait();
        }

        if !status.success() {
            server.retries.postpone(outage_pause);
        }

        if has_completed {
            self.exit_rows.remove(&node);
        } else if self.keeps_exiting(node) {
            let server = &mut self.nodes[node.index()];
            server.retries = Retries::default();
            if !status.success() || !self.has_begun {
                return false;
            }
            let why =
                format!("{label} keeps exiting with code 0; if that is normal, run it in a loop");
            self.failure
                .get_or_insert_with(|| failed_with_log([why], &server.start.log));
        }

        if !is_expected && (self.has_begun || !status.success()) {
            self.evidence.omit(Omission::RestartedByPolicy {
                node: label,
                status: status.to_string(),
            });
        }
        true
    }

    /// Counts an exit. Returns whether the node has used up its attempts, and the time that the file gives it to recover.
    fn keeps_exiting(&mut self, node: NodeId) -> bool {
        let was_steady = self.nodes[node.index()].began.elapsed() >= Restart::STEADY;
        let row = self.exit_rows.entry(node).or_default();
        let may_have_faults = self.has_begun && !self.recovery.lock().has_begun();
        if may_have_faults || was_steady {
            *row = ExitRow::default();
        }
        row.is_suspect = may_have_faults || self.has_begun && !was_steady;
        if may_have_faults {
            return false;
        }

        row.count += 1;
        let recovery_us = self.plan.settings.tables.faults.declared_recovery_us();
        let waited = row.since.get_or_insert_with(Instant::now).elapsed();
        row.count > Restart::ROW_MAX
            && waited >= Duration::from_micros(recovery_us.unwrap_or_default())
    }

    /// Waits until each node that has exited during the run has stayed up for a while, or has crashed.
    pub(in crate::server) fn await_steady_nodes(&mut self, stop: &dyn Fn() -> bool) {
        let mut pending = Vec::from_iter(self.exit_rows.keys().copied());
        loop {
            pending.retain(|node| {
                let server = &self.nodes[node.index()];
                let is_steady = server.is_up() && server.began.elapsed() >= Restart::STEADY;
                self.exit_rows.get(node).is_some_and(|it| it.is_suspect)
                    && !is_steady
                    && !server.has_completed
                    && !self.membership.excuses_exit(*node)
                    && !self.membership.outside().contains(*node)
            });
            if pending.is_empty() || !self.crashed.is_empty() || !self.idle(stop) {
                return;
            }
        }
    }
}
