//! Moves clients to the current members.
//!
//! A client stays with a removed node until it gets an error there, so that it sees any stale answer. It returns when its
//! own node is a member again. After each move it has a new number, because its session has ended.

use tribunal_histories::NodeId;

use crate::server::cluster::Cluster;

impl Cluster {
    /// Returns the node to which the client on a thread sends its operations.
    pub(in crate::server::cluster) fn node_of_client(&self, thread: usize) -> NodeId {
        self.clients[thread]
            .moved_to
            .unwrap_or_else(|| self.plan.settings.node_of_client(thread))
    }

    /// Moves an idle client if that is due. If `is_forced`, it goes to a member in any case.
    pub(in crate::server::cluster) fn place_client(&mut self, thread: usize, is_forced: bool) {
        let (settings, membership) = (&self.plan.settings, &self.membership);
        let (home, current) = (settings.node_of_client(thread), self.node_of_client(thread));
        if !membership.pool.contains(home) || membership.is_final {
            return;
        }

        let mut members = membership.roster.members;
        if is_forced {
            members = members.without(membership.roster.changing());
        }
        let must_leave =
            is_forced || self.clients[thread].has_failed || membership.stopped.contains(current);
        let load = |node: &NodeId| {
            (0..self.plan.clients())
                .filter(|it| self.node_of_client(*it) == *node)
                .count()
        };
        let target =
            if members.contains(home) && (is_forced || self.nodes[home.index()].is_healthy()) {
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

        self.examine_old_client(thread);
        let step = if self.has_begun {
            self.clients.len()
        } else {
            0
        };
        let client = &mut self.clients[thread];
        (client.program, client.began, client.moved_to) = (None, None, Some(target));
        client.output = None;
        client.number_offset += step as u32;
    }
}
