//! Tombstones: they keep deleted records deleted, and are removed when that is safe.
//!
//! For example, n1 deletes `x`, and n3 is cut off with an old copy of `x`. If n1 kept nothing of the delete, n3 would
//! bring `x` back. So `x` gets a tombstone, with a stamp like any record. It can be removed when two conditions hold:
//!
//! 1. **Every node has it on its disk.** Nodes say so in their messages, and pass on what others have said.
//! 2. **No old message can bring `x` back.** A node that removes the tombstone remembers, for each other node, the
//!    number of the message in which that node said that it has the tombstone. It rejects messages with lower numbers
//!    from then on, even after a crash.
//!
//! This needs no clock. Cassandra removes tombstones after a grace period, and a node that was down for longer brings
//! deleted records back.
//!
//! A node that has not heard of all holders may send the tombstone back to one that has removed it. That does no harm:
//! the other node stores it again and says so.

use tribunal_histories::{NodeId, SortedMap};

use super::disk::Write;
use super::message::{Body, Message, Number, TombstoneHolder};
use super::table::{Cell, Stamp};
use super::{Cx, Gossip, GossipBug, probes};
use crate::quorum::NODES_MAX;

/// The nodes that have a tombstone, each with the first message that it sent after it had stored the tombstone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Holders {
    stamp: Stamp,
    by: SortedMap<NodeId, Number>,
}

impl Gossip {
    /// Sends a message with its number, and with who has which tombstone.
    pub(super) fn send(&mut self, to: NodeId, body: Body, cx: &mut Cx<'_>) {
        self.sent += 1;
        let number = Number {
            boot: cx.durable().boots,
            count: self.sent,
        };
        let held = self.tell_holders(number, cx);
        let told: Vec<_> = held.iter().map(|held| (held.cell, held.stamp)).collect();
        let message = Message { number, body, held };
        cx.send(to, message);
        // This node may have been the last one that others were waiting for.
        for (cell, stamp) in told {
            self.collect_if_served(cell, stamp, cx);
        }
    }

    fn tell_holders(&mut self, number: Number, cx: &Cx<'_>) -> Vec<TombstoneHolder> {
        if !collects(cx) {
            return Vec::new();
        }
        let tombstones = cx.durable().table.tombstones();
        let held_by_all = |tombstone: &super::table::Record| {
            let (cell, stamp) = (tombstone.cell, tombstone.stamp);
            let by = self.holders(cell, stamp);
            by.entry(cx.me()).or_insert(number);
            let by = by.iter().map(|(node, number)| (*node, *number)).collect();
            TombstoneHolder { cell, stamp, by }
        };
        tombstones.map(held_by_all).collect()
    }

    /// Returns the known holders of a tombstone, and forgets those of an older tombstone for the same cell.
    fn holders(&mut self, cell: Cell, stamp: Stamp) -> &mut SortedMap<NodeId, Number> {
        let holders = self.holders.entry(cell).or_default();
        if holders.stamp != stamp {
            *holders = Holders {
                stamp,
                by: SortedMap::new(),
            };
        }
        &mut holders.by
    }

    /// Returns whether a message must be rejected, because it was sent before its sender had a tombstone that was
    /// removed here.
    pub(super) fn comes_too_late(&self, from: NodeId, number: Number, cx: &mut Cx<'_>) -> bool {
        let late = cx
            .durable()
            .floors
            .get(&from)
            .is_some_and(|floor| number < *floor);
        if late {
            cx.note(probes::CAME_TOO_LATE);
        }
        late
    }

    /// Learns which nodes have which tombstones, and removes tombstones that all nodes have.
    pub(super) fn hear_holders(&mut self, held: Vec<TombstoneHolder>, cx: &mut Cx<'_>) {
        for TombstoneHolder { cell, stamp, by } in held {
            let mine = cx.durable().table.at(cell).copied();
            let same = mine.filter(|record| record.is_tombstone() && record.stamp == stamp);
            if same.is_none() || !collects(cx) {
                continue;
            }
            let holders = self.holders(cell, stamp);
            for (node, number) in by {
                holders.entry(node).or_insert(number);
            }
            self.collect_if_served(cell, stamp, cx);
        }
    }

    /// Removes a tombstone if all nodes have it.
    fn collect_if_served(&mut self, cell: Cell, stamp: Stamp, cx: &mut Cx<'_>) {
        let enough = if cx.has(GossipBug::CollectsEarly) {
            2
        } else {
            cx.config().nodes
        };
        let me = cx.me();
        let holders = self.holders(cell, stamp);
        if holders.len() < enough {
            return;
        }

        // Each holder said so in a numbered message. An earlier message may still contain the deleted record.
        let others = holders.iter().filter(|(node, _)| **node != me);
        let floors = others.map(|(node, number)| (*node, *number)).collect();
        self.holders.remove(&cell);
        cx.note(probes::TOMBSTONE_COLLECTED);
        cx.write(Write::Collect {
            cell,
            stamp,
            floors,
        });
    }
}

fn collects(cx: &Cx<'_>) -> bool {
    cx.config().collect && cx.config().nodes <= NODES_MAX
}
