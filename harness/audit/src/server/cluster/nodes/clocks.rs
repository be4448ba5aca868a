//! Skews the clocks of nodes.

use std::collections::BTreeSet;

use tribunal_engine::plan::nemesis::Fault;
use tribunal_histories::NodeId;

use super::Nodes;
use crate::platform::process::clock::ClockState;
use crate::server::cluster::context::RunContext;

impl Nodes {
    pub(crate) fn set_clock_rate(
        &mut self,
        run: &mut RunContext,
        nodes: &BTreeSet<NodeId>,
        rate_ppm: u32,
    ) {
        let fault = Fault::ClockRate {
            nodes: BTreeSet::new(),
            rate_ppm,
        };
        self.change_clocks(run, nodes, &fault, |clock| clock.rate_ppm = rate_ppm);
    }

    pub(crate) fn bump_clocks(
        &mut self,
        run: &mut RunContext,
        nodes: &BTreeSet<NodeId>,
        ahead_us: i64,
    ) {
        let fault = Fault::ClockBump {
            nodes: BTreeSet::new(),
            ahead_us,
        };
        self.change_clocks(run, nodes, &fault, |clock| {
            clock.shown_ns += 1_000 * ahead_us
        });
    }

    pub(crate) fn reset_clocks(&mut self) {
        for (node, _) in std::mem::take(&mut self.clocks) {
            self.set_clock(node, ClockState::right());
        }
    }

    /// Extends clock faults to the processes that nodes have started since.
    pub(super) fn refresh_clocks(&self) {
        for (node, clock) in &self.clocks {
            self.clock_backend
                .refresh(&self.servers[node.index()], *clock);
        }
    }

    fn change_clocks(
        &mut self,
        run: &mut RunContext,
        nodes: &BTreeSet<NodeId>,
        fault: &Fault,
        change: impl Fn(&mut ClockState),
    ) {
        let mut is_idle = true;
        for node in nodes {
            let clock = self.clocks.get(node).copied();
            let mut clock = clock.unwrap_or_else(ClockState::right).now();
            change(&mut clock);
            self.clocks.insert(*node, clock);
            is_idle &= !self.set_clock(*node, clock);
        }
        if is_idle {
            run.note_idle(fault.name());
        }
    }

    /// Sets the clock of a node, in each of its processes. Returns whether the node has any.
    fn set_clock(&self, node: NodeId, clock: ClockState) -> bool {
        self.clock_backend.set(&self.servers[node.index()], clock)
    }
}
