//! Supervises the nodes: waits for their health checks, and polls them while they run.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use tribunal_checkers::Verdict;
use tribunal_engine::judge::evidence::Omission;
use tribunal_engine::plan::nemesis::Fault;
use tribunal_engine::run::system::{Kill, Pause, SystemUnderTest};
use tribunal_engine::subject::Subject;
use tribunal_histories::NodeId;
use tribunal_virtual_time::containers;

use super::Cluster;
use super::polling::TICKS_PER_SCAN;
use crate::Time;
use crate::config::group::{Condition, Dependency, Group, Restart};
use crate::config::settings::{JOB_TIMEOUT, SETUP_WAIT};
use crate::platform::hosts::host_of_node;
use crate::platform::process::node::ServerNode;
use crate::platform::process::program::{TICK, has_ended_child};
use crate::server::failure::{failed, failed_with_log, health_check_failed};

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

    /// Returns whether the nodes that come before a node are ready.
    fn may_start(&self, node: NodeId) -> bool {
        let (settings, group) = (&self.plan.settings, self.plan.settings.group_of(node));
        if self.nodes[node.index()].retries.is_waiting() && group.restart != Restart::Never {
            return false;
        }
        let is_met = |dependency: &Dependency| {
            let others = settings
                .groups
                .iter()
                .filter(|it| it.name == dependency.group);
            others
                .flat_map(|it| &self.nodes[it.nodes.clone()])
                .filter(|other| !self.membership.outside().contains(other.id))
                .all(|other| match dependency.condition {
                    Condition::Started => other.is_up() || other.has_completed,
                    Condition::Healthy => other.is_healthy(),
                    Condition::Completed => other.has_completed,
                })
        };
        let earlier = &self.nodes[group.nodes.start..node.index()];
        let is_turn = !group.in_order || earlier.iter().all(ServerNode::is_healthy);
        self.has_begun || is_turn && group.after.iter().all(is_met)
    }

    /// Returns whether a node is ready for the run, or why it never will be.
    fn is_ready(&self, node: &ServerNode) -> Result<bool, Box<Verdict>> {
        let (settings, log) = (&self.plan.settings, &node.start.log);
        let (group, name) = (settings.group_of(node.id), settings.label(node.id));
        match node.health.get() {
            _ if self.membership.outside().contains(node.id) => Ok(true),
            _ if self.damages.given_up.contains(node.id) => Ok(true),
            _ if group.is_job && node.is_up() && node.began.elapsed() >= JOB_TIMEOUT => {
                let why = format!(
                    "{name} did not complete within {} s, and others depend on that",
                    JOB_TIMEOUT.as_secs()
                );
                Err(failed_with_log([why], log).into())
            }
            _ if group.is_job => Ok(node.has_completed),
            Some(Err(why)) => Err(health_check_failed(
                &name,
                node.health_timeout,
                why,
                &settings.health_hint(group),
                log,
            )
            .into()),
            // A service that is started again whenever it has completed need not stay up.
            _ => Ok(node.is_healthy() || group.may_complete() && node.has_succeeded),
        }
    }

    /// Starts the nodes that are down, in their order, and waits until all are healthy or one times out.
    pub(crate) fn wait_until_healthy(&mut self, stop: &dyn Fn() -> bool) {
        while !stop() && self.failure.is_none() {
            // A node that ended while others were starting is started again.
            for node in NodeId::all(self.nodes.len()) {
                if self.may_start(node) {
                    self.restart(node);
                }
            }
            self.poll_nodes();

            match self
                .nodes
                .iter()
                .map(|node| self.is_ready(node))
                .collect::<Result<Vec<_>, _>>()
            {
                Ok(ready) if ready.contains(&false) => std::thread::sleep(TICK / 2),
                Ok(_) if self.has_begun => return,
                Ok(_) => return self.wait_for_jobs(stop),
                Err(failure) => drop(self.failure.get_or_insert(*failure)),
            }
        }
    }

    /// Waits for the services that set the others up and exit, although nothing depends on them. Most cannot run twice, so no
    /// fault may hit them. Unlike servers, they open no port.
    fn wait_for_jobs(&mut self, stop: &dyn Fn() -> bool) {
        let (settings, began) = (Arc::clone(&self.plan.settings), Instant::now());
        let groups = settings.groups.iter().filter(|it| it.may_be_job);
        let mut pending: Vec<_> = groups.flat_map(Group::ids).collect();
        let service = |node| settings.group_of(node).name.clone();

        while !stop() && self.failure.is_none() && !self.channels.received.is_set_up {
            for node in pending.extract_if(.., |it| self.nodes[it.index()].has_completed) {
                self.evidence.omit(Omission::ServiceCompleted {
                    service: service(node),
                });
            }
            pending.retain(|node| !containers::listens(host_of_node(*node)));
            let has_others = self
                .nodes
                .iter()
                .any(|it| !it.has_completed && !pending.contains(&it.id));
            if pending.is_empty() || !has_others {
                return;
            }

            if began.elapsed() >= SETUP_WAIT {
                return self.evidence.omit(Omission::ServiceStillRunning {
                    service: service(pending[0]),
                    waited_s: SETUP_WAIT.as_secs(),
                });
            }
            std::thread::sleep(TICK * 5);
            self.poll_nodes();
        }
    }

    /// Returns whether a node is paused or partitioned.
    fn has_blocked_node(&self) -> bool {
        let mut faults = self.run_log.injected().iter().map(|it| &it.1);
        let last_cut = faults.rfind(|it| matches!(it, Fault::Partition(_) | Fault::Heal));
        matches!(last_cut, Some(Fault::Partition(_))) || !self.paused().is_empty()
    }

    /// Polls the nodes and the helper programs, and records failures.
    pub(crate) fn poll_nodes(&mut self) {
        self.ticks += 1;
        if !self.own_faults.orders.is_empty() && self.has_blocked_node() {
            self.own_faults.restart_timeouts();
        }
        self.poll_own_faults();
        if let Some(why) = self.network.take_error() {
            let why = format!("cannot apply or heal a partition: {why}");
            self.failure.get_or_insert_with(|| failed(why));
        }
        if self.ticks.is_multiple_of(TICKS_PER_SCAN) {
            self.refresh_clocks();
            self.log_lengths.note(self.now_us());
        }
        if self.ticks.is_multiple_of(TICKS_PER_SCAN) || self.has_commands_or_containers() {
            self.poll_assertions();
        }
        if self.ticks.is_multiple_of(TICKS_PER_SCAN) || self.events.has_events() {
            self.events.poll(self.event_time());
            self.is_over
                .fetch_or(self.events.is_violated(), Ordering::Relaxed);
        }
        // In a world, one question costs less than one for each program.
        let may_have_ended = self.plan.time != Time::Virtual || has_ended_child();
        if let Some(leader) = &mut self.leader
            && let Err(why) = leader.poll(may_have_ended)
        {
            let log = leader.start.log.clone();
            let failure = self.script_failed(why, &log);
            self.failure.get_or_insert(failure);
        }

        // A node that lost its disk and is healthy again has recovered.
        let nodes = &self.nodes;
        let recovering = &mut self.damages.recovering;
        recovering.retain(|node| !nodes[node.index()].is_healthy());
        if may_have_ended {
            self.poll_exits();
        }
        for node in NodeId::all(self.nodes.len()) {
            if self.nodes[node.index()].retries.is_due() {
                self.restart(node);
            }
        }
    }
}
