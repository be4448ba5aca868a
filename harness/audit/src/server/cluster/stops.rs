//! Stops nodes gracefully during a run, and upgrades them.
//!
//! A node gets the signal of `[stop]`, and is killed if it has not exited in time. It starts again when it has exited
//! and the fault has ended.

use tribunal_engine::nemesis::UPGRADE;
use tribunal_engine::system::Kill;
use tribunal_histories::NodeId;

use super::Cluster;

impl Cluster {
    /// Begins the fault `stop` or `upgrade` at a node.
    pub(super) fn begin_stop(&mut self, fault: &'static str, node: NodeId) {
        // If the node has just exited unexpectedly, that is a finding.
        self.poll_nodes();

        let group = self.current_group(node);
        let (signal, timeout) = (group.stop_signal, group.stop_timeout);
        self.nodes[node.index()].begin_stop(signal, timeout);
        self.disturb_starts();

        if fault == UPGRADE
            && (self.nodes[node.index()].upgrade.is_none() || !self.damages.upgrading.insert(node))
        {
            *self.damages.idle.entry(UPGRADE).or_default() += 1;
        }
    }

    pub(super) fn end_stop(&mut self, node: NodeId) {
        match &mut self.nodes[node.index()].stopping {
            Some(stopping) => stopping.restarts = true,
            None => self.restart(node),
        }
    }

    pub(super) fn poll_stops(&mut self) {
        for node in NodeId::all(self.nodes.len()) {
            let Some(stopped) = self.nodes[node.index()].poll_stop() else {
                continue;
            };
            self.note_crash();
            self.disturb_starts();
            if stopped.restarts {
                self.restart(node);
            }
        }
    }

    pub(super) fn has_stopping_node(&self) -> bool {
        self.nodes.iter().any(|node| node.stopping.is_some())
    }
}
