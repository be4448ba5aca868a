//! Injects faults into a simulated cluster.

use std::collections::BTreeSet;
use std::convert::Infallible;

use tribunal_engine::plan::generator::Invocation;
use tribunal_engine::plan::nemesis::{
    DiskLoss, Fault, Grudge, NemesisContext, PacketRates, Progress,
};
use tribunal_engine::run::orchestrator::{Orchestrated, Orchestrator};
use tribunal_histories::{NodeId, Role};
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_protocols::{CrashLoss, Step};

use super::Simulation;
use super::events::SimEvent;
use super::sim_node::SimNode;
use crate::runtime::sim::settings::SYNC_MAX_US;

/// One in this many kills happens in the middle of a step.
const CUT_SHORT_ONE_IN: u64 = 4;

/// How many effects of that step may still take place.
const EFFECTS_KEPT_MAX: u64 = 8;

impl Orchestrated for Simulation {
    type Error = Infallible;

    fn orchestrator(&mut self) -> &mut Orchestrator {
        &mut self.orchestrator
    }

    fn now_us(&self) -> u64 {
        self.pace.usual(self.queue.now_ns() / 1_000)
    }

    fn invoke(&mut self, invocation: Invocation) {
        self.start_operation(invocation);
    }

    fn nemesis_context(&mut self) -> NemesisContext {
        let nodes = NodeId::all(self.sim_nodes.len());
        let those = |is: fn(&SimNode) -> bool| {
            let is_one = |node: &NodeId| is(&self.sim_nodes[node.index()]);
            nodes.clone().filter(is_one).collect::<Vec<_>>()
        };

        let mut leaders = those(|node| node.role == Role::Leader);
        if let Some(events) = self
            .observer
            .protocol_events()
            .filter(|_| leaders.is_empty())
        {
            leaders.extend(
                events
                    .leaders()
                    .into_iter()
                    .filter(|node| self.sim_nodes[node.index()].up),
            );
        }

        NemesisContext {
            progress: Progress::default(),
            time_us: self.now_us(),
            nodes: self.sim_nodes.len(),
            leaders,
            up: those(|node| node.up).into_iter().collect(),
            paused: those(|node| node.paused).into_iter().collect(),
            recovering: nodes
                .clone()
                .filter(|node| self.nodes[*node].durable_view().role == Role::Recovering)
                .collect(),
        }
    }

    fn inject(&mut self, fault: Fault) -> Result<bool, Infallible> {
        let all = NodeId::all(self.sim_nodes.len()).collect();
        let now_ns = self.queue.now_ns();
        let is_step = matches!(
            fault,
            Fault::Partition(_) | Fault::Heal | Fault::Kill { .. } | Fault::Restart { .. }
        );
        if !is_step {
            // A trace has no clock. So a slow disk or a pause only influences the order of later steps.
            self.record(Step::Remark(fault.to_string()));
        }

        match fault {
            Fault::Partition(grudge) => self.partition(&grudge),
            Fault::Heal => {
                self.network.heal();
                self.record(Step::Heal);
            }
            Fault::Kill { nodes, loss } => {
                nodes.into_iter().for_each(|node| self.kill(node, loss));
            }
            Fault::Restart { nodes } => nodes.into_iter().for_each(|node| self.restart(node)),
            Fault::Pause { nodes } => self.change(&nodes, |node| node.paused = true),
            Fault::Resume { nodes } => nodes.into_iter().for_each(|node| self.resume(node)),
            Fault::ClockRate { nodes, rate_ppm } => {
                self.change(&nodes, |node| node.clock.set_rate(now_ns, rate_ppm.into()));
            }
            Fault::ClockBump { nodes, ahead_us } => {
                nodes.into_iter().for_each(|node| self.bump(node, ahead_us));
            }
            Fault::ClockReset => self.change(&all, |node| node.clock.set_rate(now_ns, 1_000_000)),
            Fault::Packet(rates) => self.network.rates = rates,
            Fault::PacketCalm => self.network.rates = PacketRates::default(),
            Fault::Late { copies_ppm } => self.network.copies_ppm = copies_ppm,
            Fault::LateOver => self.network.copies_ppm = 0,
            Fault::DiskSlow { nodes, delay_us } => {
                // A strike comes after its step, whose sync has already begun.
                let stall_us = self.step_coverage.as_ref().map_or(0, |_| delay_us);
                self.change(&nodes, |node| {
                    (node.slow_disk_us, node.stall_us) = (delay_us, stall_us);
                });
            }
            Fault::DiskFast => self.change(&all, |node| node.slow_disk_us = 0),
            // Simulated disks never fill up.
            Fault::DiskFull { .. } | Fault::DiskSpace => {}
            // Only audits have programs for them, so no nemesis of a simulation plans any.
            Fault::Server { .. } | Fault::ServerEnd(_) => {}
        }
        Ok(true)
    }

    /// Ends everything that can still go wrong, and gives packets latencies from now on.
    fn healed(&mut self) {
        for sim_node in &mut self.sim_nodes {
            sim_node.pending_crash = None;
        }
        self.echoes = None;
        if self.step_coverage.is_some() && self.settings.sync_us.1 > SYNC_MAX_US {
            self.settings.sync_us = (SYNC_MAX_US / 10, SYNC_MAX_US);
        }
        self.queue.switch_to_latency();
        self.clients.healed(self.queue.now_ns());
    }
}

impl Simulation {
    /// Injects the faults that are due, and schedules the next question to the nemesis.
    pub(super) fn inject_faults(&mut self) {
        let Ok(until_us) = self.inject_due();
        if let Some(until_us) = until_us {
            let at_ns = self.pace.slowed(until_us) * 1_000;
            let at_ns = at_ns.max(self.queue.now_ns() + 1);
            // After a strike, the nemesis is asked out of turn, and may name a time for which an event is waiting.
            if self.next_fault_ns.replace(at_ns) != Some(at_ns) {
                self.queue.push_at(at_ns, SimEvent::NextFault);
            }
        }
    }

    /// Changes the environment of each of these nodes.
    fn change(&mut self, nodes: &BTreeSet<NodeId>, change: impl Fn(&mut SimNode)) {
        for node in nodes {
            change(&mut self.sim_nodes[node.index()]);
        }
    }

    /// Cuts the links of a grudge, and restores all others.
    fn partition(&mut self, grudge: &Grudge) {
        self.network.heal();
        self.record(Step::Heal);
        for (to, from) in grudge.links() {
            self.network.cut(from, to);
        }
        for (from, to) in grudge.cuts() {
            let from = from.iter().copied().collect();
            self.record(Step::Cut { from, to });
        }
    }

    /// Kills a node, now or in the middle of its next step. `disk_loss` says what happens to unsynced writes.
    fn kill(&mut self, node: NodeId, disk_loss: DiskLoss) {
        self.kills += 1;
        self.sim_nodes[node.index()].loses_power = disk_loss != DiskLoss::Nothing;
        // Keys below 256 are used for syncs.
        let (seed, key) = (self.settings.seed, 256 + node.index() as u64);
        let mut draw = Draw::keyed(seed, Domain::Disk, key, self.kills);

        let unsynced = self.nodes[node].unsynced_count() as u64;
        let some = u16::try_from(draw.below(unsynced + 1)).unwrap_or(u16::MAX);
        let loss = match disk_loss {
            DiskLoss::Nothing => CrashLoss::Last(0),
            DiskLoss::All => CrashLoss::All,
            DiskLoss::Suffix => CrashLoss::Last(some),
            DiskLoss::Torn => CrashLoss::Torn(some),
            DiskLoss::Reorder => CrashLoss::Some(draw.next_u64()),
            DiskLoss::Disk => CrashLoss::Disk,
        };
        let effects = draw.below(EFFECTS_KEPT_MAX) as u16;
        let cut_short = draw.below(CUT_SHORT_ONE_IN) == 0 && !self.sim_nodes[node.index()].paused;

        // The loss of a whole disk happens now and not in a later step, because the next fault must know how many nodes
        // have lost theirs.
        if cut_short && loss != CrashLoss::Disk {
            self.sim_nodes[node.index()].pending_crash = Some((effects, loss));
        } else {
            self.record(Step::Crash { node, loss });
            self.crash(node, loss);
        }
    }
}
