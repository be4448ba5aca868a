//! Moves clients to the current members.
//!
//! A client stays with a removed node until it gets an error there, so that it sees any stale answer. It returns when its
//! own node is a member again. After each move it has a new number, because its session has ended.

use std::collections::BTreeSet;

use tribunal_histories::NodeId;

use super::Clients;
use crate::server::cluster::context::RunContext;
use crate::server::cluster::nodes::Nodes;

impl Clients {
    /// Returns the node to which the client on a thread sends its operations.
    pub(crate) fn node_of(&self, run: &RunContext, thread: usize) -> NodeId {
        self.threads[thread]
            .moved_to
            .unwrap_or_else(|| run.plan.settings.node_of_client(thread))
    }

    /// Returns the number of clients after the faults. If too few clients had to look for the leader, each node gets one.
    pub(crate) fn final_count(&self, run: &RunContext) -> usize {
        let clients = run.plan.clients();
        let has_spares = self.router.is_some()
            && (self.asks_all_nodes || self.threads[clients..].iter().any(|it| it.began.is_some()));
        clients.max(usize::from(has_spares) * run.plan.settings.served_nodes())
    }

    pub(crate) fn client_nodes(&self, run: &RunContext) -> BTreeSet<NodeId> {
        (0..self.final_count(run))
            .map(|it| self.node_of(run, it))
            .collect()
    }

    /// Moves all clients to nodes that are certainly members.
    pub(crate) fn move_to_members(&mut self, run: &mut RunContext, nodes: &Nodes) {
        (0..self.final_count(run)).for_each(|thread| self.place(run, nodes, thread, true));
    }

    /// Moves an idle client if that is due. If `is_forced`, it goes to a member in any case.
    pub(super) fn place(
        &mut self,
        run: &mut RunContext,
        nodes: &Nodes,
        thread: usize,
        is_forced: bool,
    ) {
        let (settings, membership) = (&run.plan.settings, &run.membership);
        let (home, current) = (settings.node_of_client(thread), self.node_of(run, thread));
        if !membership.pool.contains(home) || membership.is_final {
            return;
        }

        let mut members = membership.roster.members;
        if is_forced {
            members = members.without(membership.roster.changing());
        }
        let must_leave =
            is_forced || self.threads[thread].has_failed || membership.stopped.contains(current);
        let load = |node: &NodeId| {
            (0..run.plan.clients())
                .filter(|it| self.node_of(run, *it) == *node)
                .count()
        };
        let target = if members.contains(home) && (is_forced || nodes[home].is_healthy()) {
            home
        } else if must_leave && !members.contains(current) {
            members
                .iter()
                .filter(|it| settings.served.contains(it))
                .min_by_key(load)
                .unwrap_or(current)
        } else {
            current
        };
        if target == current {
            return;
        }

        self.examine_old_client(run, thread);
        let step = if run.has_begun { self.threads.len() } else { 0 };
        let client = &mut self.threads[thread];
        (client.program, client.began, client.moved_to) = (None, None, Some(target));
        client.output = None;
        client.number_offset += step as u32;
    }
}
