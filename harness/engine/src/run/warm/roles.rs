//! Decides what each client may do during the faults.
//!
//! Left alone, all clients would wait for a lost leader until they time out. None would then write to its successor, or
//! ask it for stale data. So the second client of each node is a *spare*. For example, the leader n1 is cut off at 1.0 s.
//! The spare of n2 rests until the failover at 1.7 s, and then writes. The spare of n1 only reads.

use std::collections::BTreeSet;

use tribunal_histories::{NodeId, NodeSet};

use super::load::{Client, ClientRole, Load};
use crate::plan::nemesis::{Nemesis, NemesisContext};

/// The time between a read at a paused node and the end of the pause.
const BEFORE_RESUME_US: u64 = 25_000;

#[derive(Default)]
pub(super) struct Roles {
    pub(super) scale_us: u64,
    /// The threads of the spare clients.
    spares: BTreeSet<usize>,
    /// The nodes that are down, paused or cut off, and when the last of them was lost.
    absent: NodeSet,
    outage_us: u64,
}

impl Roles {
    /// Makes the second client of each node a spare.
    pub(super) fn reserve_spares(&mut self, clients: &[NodeId]) {
        let second = |node| (0..clients.len()).filter(|it| clients[*it] == node).nth(1);
        self.spares = BTreeSet::from_iter(clients.iter().copied())
            .into_iter()
            .filter_map(second)
            .collect();
    }

    pub(super) fn assign(
        &mut self,
        load: &mut Load,
        absent: NodeSet,
        nemesis: &Nemesis,
        context: &NemesisContext,
    ) {
        if !absent.without(self.absent).is_empty() {
            self.outage_us = context.time_us;
        }
        self.absent = absent;

        let is_failing_over = !absent.is_empty()
            && load
                .clients
                .iter()
                .all(|it| it.updated_us <= Some(self.outage_us));
        for (thread, client) in load.clients.iter_mut().enumerate() {
            let is_cut_off = nemesis.cut_off.contains(&client.node);
            client.role = if client.has_failed && !context.up.contains(&client.node) {
                ClientRole::Rest
            } else if self.spares.contains(&thread) {
                match nemesis.resume_us(client.node) {
                    Some(at_us) if at_us > context.time_us + BEFORE_RESUME_US => {
                        ClientRole::ReadAt(at_us - BEFORE_RESUME_US)
                    }
                    Some(_) => ClientRole::Read,
                    None if is_cut_off => ClientRole::Read,
                    None if is_failing_over => self.in_failover(client, context),
                    None => ClientRole::Any,
                }
            } else if is_cut_off && !self.spares.is_empty() {
                ClientRole::Update
            } else {
                ClientRole::Any
            };
        }
    }

    /// Returns the role of a healthy node's spare while no update has succeeded since the outage began. They begin one
    /// after another, in case the election takes longer.
    fn in_failover(&self, spare: &Client, context: &NemesisContext) -> ClientRole {
        let rank = NodeSet::all(spare.node.index()).without(self.absent).len() as u64;
        let due_us = self.outage_us + self.scale_us + rank * self.scale_us / 2;
        if context.leaders.contains(&spare.node) || context.time_us >= due_us {
            ClientRole::Update
        } else {
            ClientRole::Rest
        }
    }
}
