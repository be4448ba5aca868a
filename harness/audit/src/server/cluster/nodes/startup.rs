//! Starts the nodes in their order, and waits for their health checks and for a leader.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tribunal_checkers::Verdict;
use tribunal_engine::subject::Subject;
use tribunal_histories::NodeId;
use tribunal_virtual_time::containers;

use super::Nodes;
use super::hints::health_hint;
use crate::config::group::{Condition, Dependency, Group, Restart};
use crate::config::settings::{JOB_TIMEOUT, SETUP_WAIT};
use crate::omissions::{SETUP_ASSUMED, service_completed};
use crate::platform::hosts::host_of_node;
use crate::platform::process::node::ServerNode;
use crate::platform::process::program::TICK;
use crate::server::cluster::context::RunContext;
use crate::server::failure::{failed_with_log, health_check_failed};
use crate::server::plugins::leader::LeaderWatch;

/// Timeout for the program that names the leader if there are no faults. Then only a failure of the program
/// matters.
const LEADER_TIMEOUT_WITHOUT_FAULTS: Duration = Duration::from_millis(500);

impl Nodes {
    /// Starts the nodes, and waits until they are healthy and have completed their own setup.
    pub(crate) fn start(&mut self, run: &mut RunContext, stop: &dyn Fn() -> bool) {
        self.watch_log_writes(run);
        self.wait_until_healthy(run, stop);
        if run.failure.is_none() && !stop() {
            self.record_ports(run);
            self.declare_catalogs(run);
            self.wait_for_setup(run, stop);
        }
    }

    /// Returns whether the nodes that come before a node are ready.
    fn may_start(&self, run: &RunContext, node: NodeId) -> bool {
        let (settings, group) = (&run.plan.settings, run.plan.settings.group_of(node));
        if self.servers[node.index()].retries.is_waiting() && group.restart != Restart::Never {
            return false;
        }
        let is_met = |dependency: &Dependency| {
            let others = settings
                .groups
                .iter()
                .filter(|it| it.name == dependency.group);
            others
                .flat_map(|it| &self.servers[it.nodes.clone()])
                .filter(|other| !run.membership.outside().contains(other.id))
                .all(|other| match dependency.condition {
                    Condition::Started => other.is_up() || other.has_completed,
                    Condition::Healthy => other.is_healthy(),
                    Condition::Completed => other.has_completed,
                })
        };
        let earlier = &self.servers[group.nodes.start..node.index()];
        let is_turn = !group.in_order || earlier.iter().all(ServerNode::is_healthy);
        run.has_begun || is_turn && group.after.iter().all(is_met)
    }

    /// Returns whether a node is ready for the run, or why it never will be.
    fn is_ready(&self, run: &RunContext, node: &ServerNode) -> Result<bool, Box<Verdict>> {
        let (settings, log) = (&run.plan.settings, &node.start.log);
        let (group, name) = (settings.group_of(node.id), settings.label(node.id));
        match node.health.get() {
            _ if run.membership.outside().contains(node.id) => Ok(true),
            _ if self.damage.given_up.or(self.held).contains(node.id) => Ok(true),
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
                &health_hint(run, node.id),
                log,
            )
            .into()),
            _ if self.ports.is_pending(node.id) => Ok(false),
            // A service that is started again whenever it has completed need not stay up.
            _ => Ok(node.is_healthy() || group.may_complete() && node.has_succeeded),
        }
    }

    /// Starts the nodes that are down, in their order, and waits until all are healthy or one times out.
    pub(crate) fn wait_until_healthy(&mut self, run: &mut RunContext, stop: &dyn Fn() -> bool) {
        while !stop() && run.failure.is_none() {
            // A node that ended while others were starting is started again.
            for node in self.ids() {
                if self.may_start(run, node) {
                    self.restart(run, node);
                }
            }
            self.poll(run);
            self.learn_ports(run);

            match self
                .servers
                .iter()
                .map(|node| self.is_ready(run, node))
                .collect::<Result<Vec<_>, _>>()
            {
                Ok(ready) if ready.contains(&false) => std::thread::sleep(TICK / 2),
                Ok(_) if run.has_begun => return,
                Ok(_) => return self.wait_for_jobs(run, stop),
                Err(failure) => drop(run.failure.get_or_insert(*failure)),
            }
        }
    }

    /// Waits for the services that set the others up and exit, although nothing depends on them. Most cannot run twice, so no
    /// fault may hit them. Unlike servers, they open no port.
    fn wait_for_jobs(&mut self, run: &mut RunContext, stop: &dyn Fn() -> bool) {
        let (settings, began) = (Arc::clone(&run.plan.settings), Instant::now());
        let groups = settings.groups.iter().filter(|it| it.may_be_job);
        let mut pending: Vec<_> = groups.flat_map(Group::ids).collect();
        let service = |node| settings.group_of(node).name.clone();

        while !stop() && run.failure.is_none() && !self.channels.received.is_set_up {
            for node in pending.extract_if(.., |it| self.servers[it.index()].has_completed) {
                run.evidence.omit(service_completed(&service(node)));
            }
            pending.retain(|node| !containers::listens(host_of_node(*node)));
            let has_others = self
                .servers
                .iter()
                .any(|it| !it.has_completed && !pending.contains(&it.id));
            if pending.is_empty() || !has_others {
                return;
            }

            if began.elapsed() >= SETUP_WAIT {
                return run.evidence.omit(SETUP_ASSUMED.case(
                    "service-still-running",
                    format!(
                        "runs waited {waited_s} s for {service} to exit or open a port: give it `x-tribunal: {{job: \
                         false}}`, or `true` if it is part of the setup",
                        service = service(pending[0]),
                        waited_s = SETUP_WAIT.as_secs()
                    ),
                ));
            }
            std::thread::sleep(TICK * 5);
            self.poll(run);
        }
    }

    pub(crate) fn watch_leaders(&mut self, run: &mut RunContext) {
        let settings = Arc::clone(&run.plan.settings);
        if !settings.watches_leader() {
            return;
        }
        let leader = settings.tables.leader.as_ref();
        let start = match leader.and_then(|it| it.get_ref().command.as_ref()) {
            Some(command) => run.program(None, command.get_ref(), &BTreeMap::new(), "leader"),
            None => run.built_in_leader(),
        };
        let watch = start.and_then(|start| LeaderWatch::new(start, self.servers.len()));
        self.leader = run.ok_or_abort(watch);
    }

    /// Waits until a leader is known, for at most the timeout of the health check. Without faults, no leader is needed.
    pub(crate) fn wait_for_leader(&mut self, run: &mut RunContext, stop: &dyn Fn() -> bool) {
        // Only faults are aimed at leaders.
        let timeout = if !run.plan.describe().has_faults {
            LEADER_TIMEOUT_WITHOUT_FAULTS
        } else {
            run.plan.settings.health_timeout()
        };
        let deadline = Instant::now() + timeout;
        loop {
            self.poll(run);
            let Some(leader) = &self.leader else {
                return;
            };
            if stop() || run.failure.is_some() || leader.has_named() {
                return;
            }
            if Instant::now() >= deadline {
                break;
            }
            std::thread::sleep(TICK);
        }

        if let Some(leader) = &self.leader
            && run.plan.describe().has_faults
        {
            let why = leader.no_leader_report(&format!("ran for {} s", timeout.as_secs_f64()));
            run.failure = Some(failed_with_log(why, &leader.start.log));
        }
    }
}
