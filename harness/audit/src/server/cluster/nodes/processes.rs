//! Kills, restarts, pauses and resumes nodes.

use rustix::process::Signal;
use tribunal_histories::NodeId;
use tribunal_virtual_time::hosts;

use super::{BootstrapState, Nodes};
use crate::platform::hosts::host_of_node;
use crate::server::cluster::context::RunContext;

impl Nodes {
    pub(crate) fn kill(&mut self, run: &mut RunContext, node: NodeId) {
        // If a node has just exited unexpectedly, that is a finding, and must not be taken for a kill.
        self.poll(run);
        self.kill_now(run, node);
    }

    /// Kills a node whose machine loses power. Its clients notice that at once, so that the load goes on.
    pub(crate) fn power_off(&mut self, run: &mut RunContext, node: NodeId) {
        self.poll(run);
        if run.has_tcp_timers {
            let peers = self.ids().filter(|it| *it != node).map(host_of_node);
            run.supervisor_result(hosts::power_off(host_of_node(node), peers));
        }
        self.kill_now(run, node);
    }

    fn kill_now(&mut self, run: &mut RunContext, node: NodeId) {
        self.disks.note_open_files(run, node);
        self.servers[node.index()].kill();
        self.ended_count += 1;
        self.disks.note_crashed_files(run, node);
        self.damage.was_full.remove(&node);
        self.disturb_starts();
    }

    pub(crate) fn restart(&mut self, run: &mut RunContext, node: NodeId) {
        if run.membership.stopped.contains(node)
            || self.damage.given_up.contains(node)
            || self.held.contains(node)
            || self.awaits_bootstrap(node)
        {
            return;
        }
        if !self.servers[node.index()].is_up() && self.stops.upgrading.remove(&node) {
            self.servers[node.index()].upgrade();
        }
        self.refresh_command(run, node);
        self.disks
            .copy_crashed_files(run, &self.servers[node.index()]);

        let now = run.event_time();
        let node = &mut self.servers[node.index()];
        if node.is_up() || node.has_completed {
            return;
        }

        self.events.restart(node.id, now, false);
        node.retries.restarted(run.has_overlap);
        let renewed = self.channels.renew(Some(node.id), &mut node.start);
        let started = renewed.and_then(|()| node.start()).map_err(|why| {
            if node.container.is_some() {
                return format!("cannot start {}: {why}", run.plan.settings.label(node.id));
            }
            match run.plan.settings.path_hint(&node.start.command[0]) {
                Some(hint) => format!("{why}\n{hint}"),
                None => why,
            }
        });
        run.ok_or_abort(started);
    }

    pub(crate) fn pause(&mut self, node: NodeId) {
        let node = &mut self.servers[node.index()];
        if node.is_up() {
            node.is_paused = true;
            node.signal(Signal::STOP);
        }
        self.disturb_starts();
    }

    pub(crate) fn resume(&mut self, node: NodeId) {
        let node = &mut self.servers[node.index()];
        node.is_paused = false;
        node.signal(Signal::CONT);
    }

    /// Kills the nodes of a group for good. They count as completed jobs, so that only the test itself can miss them.
    pub(crate) fn retire_group(&mut self, run: &mut RunContext, group: usize) {
        for index in run.plan.settings.groups[group].nodes.clone() {
            self.kill(run, NodeId::from_index(index));
            self.servers[index].has_completed = true;
        }
    }

    /// Lets the nodes that are still starting give up and try again, because they may need a node that a fault has hit.
    pub(crate) fn disturb_starts(&mut self) {
        for node in &mut self.servers {
            node.retries.disturb();
        }
    }

    pub(crate) fn retry_health_check(&mut self, node: NodeId) {
        self.servers[node.index()].retry_health_check();
    }

    pub(crate) fn set_bootstrap_state(&mut self, state: BootstrapState) {
        self.bootstrap_state = state;
    }

    /// Returns whether a node must stay down until an offline command has run.
    fn awaits_bootstrap(&self, node: NodeId) -> bool {
        // Otherwise its disk would be repaired before it has read the damage.
        if self.damage.has_failing_disk(node) {
            return false;
        }

        self.bootstrap_state == BootstrapState::Offline
    }
}
