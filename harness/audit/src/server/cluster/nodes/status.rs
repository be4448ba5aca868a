//! Answers which nodes are up, down or leading, and which of them must form majorities.

use std::collections::BTreeSet;
use std::time::Instant;

use tribunal_engine::plan::nemesis::Fault;
use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use super::Nodes;
use crate::platform::process::node::ServerNode;
use crate::server::cluster::context::RunContext;
use crate::server::plugins::leader::LeaderWatch;

/// The size from which a group has a minority of its own.
const QUORUM_GROUP_MIN: usize = 3;

/// Returns whether a node is starting, stopping, or waiting for a restart.
fn is_changing(node: &ServerNode) -> bool {
    let is_starting = node.is_up() && node.health.get().is_none();
    is_starting || node.stopping.is_some() || node.retries.is_waiting() || node.retries.is_due()
}

impl Nodes {
    /// Returns the number of nodes that random faults may hit.
    pub(crate) fn exposed_count(&self, run: &RunContext) -> usize {
        let exposed = &self.servers[..run.plan.settings.exposed_nodes()];
        exposed
            .iter()
            .rposition(|node| !node.has_completed)
            .map_or(1, |last| last + 1)
    }

    /// Returns the running nodes, and those that the nemesis must not restart.
    pub(crate) fn up(&self, run: &RunContext) -> BTreeSet<NodeId> {
        let up = self.servers.iter().filter(|node| {
            node.is_up() || node.has_completed || run.membership.stopped.contains(node.id)
        });
        up.map(|node| node.id).collect()
    }

    pub(crate) fn paused(&self) -> BTreeSet<NodeId> {
        let paused = self.servers.iter().filter(|node| node.is_paused);
        paused.map(|node| node.id).collect()
    }

    pub(crate) fn leaders(&self, run: &RunContext) -> Vec<NodeId> {
        let reported = || {
            let mut leaders = self.events.leaders();
            leaders.extend(self.accepting.filter(|_| leaders.is_empty()));
            leaders
                .into_iter()
                .filter(|node| self.servers[node.index()].is_up())
                .collect()
        };
        let mut leaders = self
            .leader
            .as_ref()
            .map_or_else(reported, LeaderWatch::leaders);
        leaders
            .retain(|node| node.index() < self.exposed_count(run) || !run.plan.schedule.is_empty());
        leaders
    }

    /// Returns whether a node is starting or stopping, or a script runs.
    pub(crate) fn are_changing(&self) -> bool {
        !self.scripts.orders.is_empty() || self.servers.iter().any(is_changing)
    }

    /// Returns whether a node is paused or partitioned.
    pub(super) fn has_blocked_node(&self, run: &RunContext) -> bool {
        let mut faults = run.log.injected().iter().map(|it| &it.1);
        let last_cut = faults.rfind(|it| matches!(it, Fault::Partition(_) | Fault::Heal));
        matches!(last_cut, Some(Fault::Partition(_))) || !self.paused().is_empty()
    }

    /// Returns how many node processes have ended so far.
    pub(crate) fn ended_count(&self) -> u64 {
        self.ended_count
    }

    /// Returns whether a node may have cut a reply short since [`ended_count`](Self::ended_count) had this value.
    pub(crate) fn may_have_cut_reply(&mut self, run: &mut RunContext, ended_count: u64) -> bool {
        // A node with a faulty disk may have exited just now.
        if self.damage.had_errors {
            self.poll(run);
        }
        self.ended_count > ended_count || self.has_stopping_node()
    }

    /// Records how an operation at a node has ended.
    pub(crate) fn note_outcome(
        &mut self,
        run: &mut RunContext,
        node: NodeId,
        kind: Kind,
        value: &Value,
    ) {
        let server = &mut self.servers[node.index()];
        if kind == Kind::Ok && server.is_healthy() {
            server.has_served();
            self.served.insert(node, Some(Instant::now()));
            run.note_joined(node, true);
        } else if server.ends == 0 {
            self.served.entry(node).or_default();
        }
        self.note_service(run, node, kind, value);
    }

    fn is_rejoining(&self, run: &RunContext, node: &ServerNode) -> bool {
        let has_clients = run.plan.client_nodes().contains(&node.id);
        let awaits_success = match self.served.get(&node.id) {
            _ if run.membership.joining.contains(node.id) => true,
            Some(served) => served.is_some_and(|it| it <= node.began),
            None => node.ends > 0,
        };
        has_clients && awaits_success && node.began.elapsed() < node.health_timeout
    }

    /// Returns the nodes that are killed, stopped or not back yet, or whose disks may make them exit.
    pub(crate) fn restarting(&self, run: &RunContext) -> NodeSet {
        let has_bad_disk =
            |node| self.damage.full.contains(&node) || self.damage.has_failing_disk(node);
        let nodes = self
            .servers
            .iter()
            .filter(|it| !it.is_healthy() || self.is_rejoining(run, it) || has_bad_disk(it.id));
        nodes.map(|it| it.id).collect()
    }

    pub(crate) fn down(&self, run: &RunContext) -> NodeSet {
        let paused = self
            .servers
            .iter()
            .filter(|it| it.is_paused)
            .map(|it| it.id);
        self.restarting(run).or(paused.collect())
    }

    /// Returns the sets of nodes that each need a majority if these nodes are not members: all that take faults, the
    /// members, and each larger group.
    pub(crate) fn voter_sets(&self, run: &RunContext, spares: NodeSet) -> Vec<NodeSet> {
        let exposed = NodeSet::all(self.exposed_count(run));
        let groups = run
            .plan
            .replica_sets(NodeSet::EMPTY)
            .into_iter()
            .filter(|it| it.len() >= QUORUM_GROUP_MIN);
        let sets = [exposed, run.membership.pool]
            .into_iter()
            .chain(groups.map(NodeSet::from_iter));
        sets.map(|it| it.and(exposed).without(spares))
            .filter(|it| !it.is_empty())
            .collect()
    }
}
