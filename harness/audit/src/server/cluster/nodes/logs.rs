//! Follows the nodes' logs, for protocol events and for the properties in `[output]`.

use std::sync::atomic::Ordering;

use tribunal_checkers::properties::events::ReplicaPosition;
use tribunal_histories::NodeId;
use tribunal_virtual_time::nodes::{log_writes, watch_log};

use super::Nodes;
use crate::Time;
use crate::events::JudgedEvents;
use crate::platform::hosts::host_of_node;
use crate::server::cluster::context::RunContext;
use crate::server::logs::lines::{Life, Line};

/// A node is in a loop if it prints this much while it is idle, and this many times as much as usual.
const LOOP_BYTES_PER_S: u64 = 50_000;
const LOOP_FACTOR: u64 = 5;

/// Returns whether a property depends on the order of lines from different nodes.
fn needs_order(run: &RunContext) -> bool {
    !run.plan.settings.output.exclusive.is_empty()
}

impl Nodes {
    fn nodes_with_watched_logs(&self, run: &RunContext) -> impl Iterator<Item = NodeId> + use<> {
        NodeId::all(if run.plan.time == Time::Virtual {
            self.servers.len()
        } else {
            0
        })
    }

    /// Has the world record the order of all lines.
    pub(super) fn watch_log_writes(&mut self, run: &mut RunContext) {
        for node in self.nodes_with_watched_logs(run) {
            run.supervisor_result(watch_log(
                host_of_node(node),
                &self.servers[node.index()].start.log,
            ));
        }
    }

    /// Reads the protocol events of the setup, which all get the time 0.
    pub(crate) fn read_setup_events(&mut self) {
        self.events.poll(0);
    }

    /// Records which processes are writing the logs. This must happen between any two starts of a node.
    pub(crate) fn follow_logs(&mut self, run: &RunContext) {
        let now_us = run.log.now_ns.unwrap_or_default() / 1_000;
        for node in &self.servers {
            let is_running = node.is_up() && !node.is_paused && node.stopping.is_none();
            let life = Life {
                offset: node.log_start as usize,
                seen_us: if is_running { now_us } else { 0 },
                was_stopped: node.stopping.is_some(),
            };
            self.log_lengths.note_life(node.id, life);
        }

        if needs_order(run) && run.plan.time != Time::Virtual {
            self.log_lengths.note(run.now_us());
        }
    }

    /// Records the state of the logs at the end of the run.
    pub(crate) fn finish_logs(&mut self, run: &mut RunContext) {
        self.log_lengths.note(run.now_us());
        let needs_order = needs_order(run);
        for node in self.nodes_with_watched_logs(run).filter(|_| needs_order) {
            let writes = run.supervisor_result(log_writes(host_of_node(node)));
            self.log_lengths.writes.push(writes.unwrap_or_default());
        }
    }

    /// Finds out whether events that violate a property were written in batches.
    pub(super) fn examine_batches(&mut self, run: &mut RunContext) {
        let is_violated = self.events.is_violated();
        for node in self.nodes_with_watched_logs(run).filter(|_| is_violated) {
            let writes = log_writes(host_of_node(node)).unwrap_or_default();
            self.events.note_writes(node, &writes);
        }
    }

    /// Returns the complete lines that the nodes have printed so far.
    pub(crate) fn lines(&mut self, run: &RunContext) -> Vec<Line> {
        self.log_lengths.note(run.now_us());
        self.log_lengths.lines().0
    }

    /// Returns whether a node has printed far more since a moment than it did under load before the first fault.
    pub(crate) fn is_looping(&self, run: &RunContext, node: NodeId, since_us: u64) -> bool {
        let calm_us = run
            .log
            .injected()
            .first()
            .map_or(run.log.healed_us(), |it| it.0);
        let usual = self.log_lengths.rate(node, 0..calm_us);
        self.log_lengths.rate(node, since_us..run.now_us())
            >= LOOP_BYTES_PER_S.max(LOOP_FACTOR * usual)
    }

    /// Judges the protocol events that have been read so far.
    pub(crate) fn judged_events(&self) -> JudgedEvents {
        self.events.judged()
    }

    /// Reads the newest protocol events, and returns how far each replica has come.
    pub(crate) fn poll_replicas(&mut self, run: &RunContext) -> Vec<ReplicaPosition> {
        self.events.poll(run.event_time());
        run.is_over
            .fetch_or(self.events.is_violated(), Ordering::Relaxed);
        self.events.replicas()
    }

    /// Without a fresh copy, records which nodes report entries before the first fault.
    pub(crate) fn note_reporting(&self, run: &mut RunContext) {
        if !run.recovery.baseline.is_fresh && run.log.injected().is_empty() {
            run.recovery.baseline.reporting =
                self.events.replicas().iter().map(|it| it.node).collect();
        }
    }
}
