//! Watches the nodes: waits until they serve, and notices if they end although nobody has killed them.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use tribunal_engine::experiment::Experiment;
use tribunal_engine::system::{Kill, SystemUnderTest};
use tribunal_histories::NodeId;

use super::Cluster;
use crate::server::process::failure::{
    does_not_serve, ended, ended_early, failed, failed_with_log, went_to_background,
};
use crate::server::process::node::{NodeEnd, ServerNode};
use crate::server::process::program::TICK;

/// How many ticks pass between two checks of what nodes have written and which processes they have started.
const TICKS_A_LOOK: u64 = 10;

/// How long to wait for the program that names the leader if there are no faults. Then only a failure of the program
/// matters.
const FAIR_WEATHER_PATIENCE: Duration = Duration::from_millis(500);

impl Cluster {
    /// Waits until a leader is known, for as long as nodes may take to serve. Without faults, no leader is needed.
    pub(super) fn wait_for_leader(&mut self, stop: &dyn Fn() -> bool) {
        // Only faults are aimed at leaders.
        let patience = match self.plan.is_fair_weather() {
            true => FAIR_WEATHER_PATIENCE,
            false => self.plan.settings.health_patience(),
        };
        let deadline = Instant::now() + patience;
        loop {
            self.look_after_nodes();
            let Some(leader) = &self.leader else {
                return;
            };
            if stop() || self.trouble.is_some() || leader.has_named() {
                return;
            }
            if Instant::now() >= deadline {
                break;
            }
            std::thread::sleep(TICK);
        }

        if let Some(leader) = &self.leader
            && !self.plan.is_fair_weather()
        {
            let why = leader.nobody_named(&format!("has run for {} s", patience.as_secs_f64()));
            self.trouble = Some(failed_with_log(why, &leader.start.log));
        }
    }

    /// Starts the first `count` nodes that are down, and waits until they serve or one of them fails to serve in time.
    pub(crate) fn wait_until_serve(&mut self, count: usize, stop: &dyn Fn() -> bool) {
        while !stop() && self.trouble.is_none() {
            // A node that ended while others were starting is started again.
            NodeId::all(count).for_each(|node| self.restart(node));
            self.look_after_nodes();
            for node in &self.nodes {
                if let Some(Err(why)) = node.health.get() {
                    let failure = does_not_serve(node.id, node.patience, why, &node.start.log);
                    self.trouble.get_or_insert(failure);
                }
            }
            if self.nodes[..count].iter().all(ServerNode::serves) {
                return;
            }
            std::thread::sleep(TICK / 2);
        }
    }

    /// Records which nodes have ended by themselves. Now and then, also checks what else nodes have done.
    pub(crate) fn look_after_nodes(&mut self) {
        self.ticks += 1;
        self.look_after_own_faults();
        if let Some(why) = self.network.take_error() {
            let why = format!("a link cannot be cut or healed: {why}");
            self.trouble.get_or_insert_with(|| failed(why));
        }
        if self.ticks.is_multiple_of(TICKS_A_LOOK) {
            self.keep_clocks_wrong();
            self.log_lengths.note(self.now_us());
        }
        if let Some(leader) = &mut self.leader
            && let Err(why) = leader.look_after()
        {
            let failure = failed_with_log(why, &leader.start.log);
            self.trouble.get_or_insert(failure);
        }

        // A node that lost its disk and serves again has relearned what it needs.
        let nodes = &self.nodes;
        let recovering = &mut self.damages.recovering;
        recovering.retain(|node| !nodes[node.index()].serves());
        for index in 0..self.nodes.len() {
            let node = &mut self.nodes[index];
            let (id, served) = (node.id, node.serves());
            if let Some(end) = node.has_ended()
                && !self.damages.full.contains(&id)
            {
                self.take_end(id, served, &end);
            }
        }
    }

    /// Records that a node has ended although nobody had killed it. During a run, that is a finding, and the run is
    /// nearly over: the node is started again so that clients can read what is left. If the node ends again, nothing
    /// can be read.
    fn take_end(&mut self, node: NodeId, served: bool, end: &NodeEnd) {
        let log = &self.nodes[node.index()].start.log;
        let status = end.status;
        if !end.left.is_empty() {
            let failure = went_to_background(node, end, log);
            self.trouble.get_or_insert(failure);
        } else if !self.has_begun {
            let what = match served {
                true => format!("{node} served and then ended by itself ({status})"),
                false => format!("{node} ended before it served ({status})"),
            };
            let failure = ended_early(what, status, log);
            self.trouble.get_or_insert(failure);
        } else {
            self.ended.get_or_insert_with(|| ended(node, status, log));
            self.is_over.store(true, Ordering::Relaxed);
            // The node was started again once, and has now ended again.
            if !self.fallen.insert(node) {
                let why = format!("{node} ended again when it had been started again ({status})");
                self.trouble.get_or_insert_with(|| failed(why));
            }
        }
    }
}
