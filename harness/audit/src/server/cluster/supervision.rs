//! Supervises the nodes: waits for their health checks, and notices when one exits unexpectedly.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use tribunal_engine::subject::Subject;
use tribunal_engine::system::{Kill, SystemUnderTest};
use tribunal_histories::NodeId;

use super::Cluster;
use crate::Time;
use crate::server::process::failure::{
    Crash, exited_early, failed, failed_with_log, health_check_failed, went_to_background,
};
use crate::server::process::node::{NodeExit, ServerNode};
use crate::server::process::program::{TICK, has_ended_child};

/// The number of ticks between two scans of the nodes' logs and child processes.
const TICKS_PER_SCAN: u64 = 10;

/// How long to wait for the program that names the leader if there are no faults. Then only a failure of the program
/// matters.
const LEADER_TIMEOUT_WITHOUT_FAULTS: Duration = Duration::from_millis(500);

impl Cluster {
    /// Waits until a leader is known, for at most the timeout of the health check. Without faults, no leader is needed.
    pub(super) fn wait_for_leader(&mut self, stop: &dyn Fn() -> bool) {
        // Only faults are aimed at leaders.
        let timeout = if !self.plan.describe().has_faults {
            LEADER_TIMEOUT_WITHOUT_FAULTS
        } else {
            self.plan.settings.health_timeout()
        };
        let deadline = Instant::now() + timeout;
        loop {
            self.poll_nodes();
            let Some(leader) = &self.leader else {
                return;
            };
            if stop() || self.failure.is_some() || leader.has_named() {
                return;
            }
            if Instant::now() >= deadline {
                break;
            }
            std::thread::sleep(TICK);
        }

        if let Some(leader) = &self.leader
            && self.plan.describe().has_faults
        {
            let why = leader.no_leader_report(&format!("ran for {} s", timeout.as_secs_f64()));
            self.failure = Some(failed_with_log(why, &leader.start.log));
        }
    }

    /// Starts those of the first `count` nodes that are down, and waits until all are healthy or one times out.
    pub(crate) fn wait_until_healthy(&mut self, count: usize, stop: &dyn Fn() -> bool) {
        while !stop() && self.failure.is_none() {
            // A node that ended while others were starting is started again.
            NodeId::all(count).for_each(|node| self.restart(node));
            self.poll_nodes();
            for node in &self.nodes {
                if let Some(Err(why)) = node.health.get() {
                    let (hint, log) = (self.plan.settings.health_hint(), &node.start.log);
                    let failure =
                        health_check_failed(node.id, node.health_timeout, why, &hint, log);
                    self.failure.get_or_insert(failure);
                }
            }
            if self.nodes[..count].iter().all(ServerNode::is_healthy) {
                return;
            }
            std::thread::sleep(TICK / 2);
        }
    }

    /// Polls the nodes and the helper programs, and records failures.
    pub(crate) fn poll_nodes(&mut self) {
        self.ticks += 1;
        self.poll_own_faults();
        if let Some(why) = self.network.take_error() {
            let why = format!("cannot apply or heal a partition: {why}");
            self.failure.get_or_insert_with(|| failed(why));
        }
        if self.ticks.is_multiple_of(TICKS_PER_SCAN) {
            self.refresh_clocks();
            self.log_lengths.note(self.now_us());
        }
        // In a world, one question costs less than one for each program.
        let may_have_ended = self.plan.time != Time::Virtual || has_ended_child();
        if let Some(leader) = &mut self.leader
            && let Err(why) = leader.poll(may_have_ended)
        {
            let failure = failed_with_log(why, &leader.start.log);
            self.failure.get_or_insert(failure);
        }

        // A node that lost its disk and is healthy again has recovered.
        let nodes = &self.nodes;
        let recovering = &mut self.damages.recovering;
        recovering.retain(|node| !nodes[node.index()].is_healthy());
        for index in (0..self.nodes.len()).filter(|_| may_have_ended) {
            let node = &mut self.nodes[index];
            let (id, served) = (node.id, node.is_healthy());
            if let Some(end) = node.poll_exit()
                && !self.damages.excuses(id)
            {
                self.handle_exit(id, served, &end);
            }
            if self.nodes[index].retries.is_due() {
                self.restart(id);
            }
        }
    }

    /// Handles a node that exited although no fault killed it. During the workload that is a finding, and the node is
    /// restarted once so that clients can do their final reads.
    fn handle_exit(&mut self, node: NodeId, served: bool, end: &NodeExit) {
        let log = &self.nodes[node.index()].start.log;
        let status = end.status;
        if !end.left.is_empty() {
            let failure = went_to_background(node, end, log);
            self.failure.get_or_insert(failure);
        } else if !self.has_begun {
            let what = if served {
                format!("{node} passed its health check and then exited ({status})")
            } else {
                format!("{node} exited before its health check passed ({status})")
            };
            let hint = self.plan.settings.start_hint().filter(|_| !served);
            let failure = exited_early(what, status, hint.as_deref(), log);
            self.failure.get_or_insert(failure);
        } else {
            let server = &mut self.nodes[node.index()];
            let crash = Crash::new(node, status, &server.start.log, server.log_start);
            // A server may refuse to start while it cannot reach the others. It must start once the faults have ended.
            if status.code().is_some() && crash.signature.is_none() && server.retries.plan() {
                return;
            }

            self.first_crash.get_or_insert(crash);
            self.is_over.store(true, Ordering::Relaxed);
            // The node was started again once, and has now ended again.
            if !self.crashed.insert(node) {
                let why = format!("{node} exited again after its restart ({status})");
                self.failure.get_or_insert_with(|| failed(why));
            }
        }
    }
}
