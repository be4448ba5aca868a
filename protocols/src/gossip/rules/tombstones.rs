//! Rules for the collection of tombstones.

use tribunal_histories::{NODES_MAX, NodeId};

use crate::gossip::Gossip;
use crate::gossip::disk::Write;
use crate::gossip::message::{Message, TombstoneHolder};
use crate::gossip::table::Record;
use crate::rules::{Outcome, Rules};

pub(super) fn always(rules: &mut Rules<Gossip>) {
    rules.require(
        "with collection on, every message lists the tombstones of its sender",
        |after| {
            after
                .sent()
                .all(|(_, message)| lists_tombstones(message, after))
        },
    );

    rules.require(
        "a collected tombstone fences off earlier messages and earlier stamps",
        |after| {
            after.writes().all(|write| match write {
                Write::Collect { floors, stamp, .. } => {
                    let mut others =
                        NodeId::all(after.config.nodes).filter(|node| *node != after.me);
                    let mut fences = floors.iter();
                    others.all(|other| floors.iter().any(|(node, _)| *node == other))
                        && fences.all(|(node, floor)| after.durable.floors.get(node) >= Some(floor))
                        && after.synced_with(write).clock >= stamp.time
                }
                _ => true,
            })
        },
    );

    rules.require(
        "a tombstone is collected as soon as all nodes have it",
        |after| {
            tombstones(after).all(|own| {
                let known = after.node.holders.get(&own.cell);
                known.is_none_or(|known| {
                    known.stamp != own.stamp || known.by.len() < after.config.nodes
                })
            })
        },
    );
}

pub(super) fn on_message(message: &Message, rules: &mut Rules<Gossip>) {
    if message.held.is_empty() {
        return;
    }

    let lists = message.held.clone();
    rules.require(
        "a node that has a tombstone records who else has it",
        move |after| {
            let is_recorded = |list: &TombstoneHolder| {
                let known = after.node.holders.get(&list.cell);
                let known = known.filter(|known| known.stamp == list.stamp);
                known.is_some_and(|known| {
                    list.by.iter().all(|(node, _)| known.by.contains_key(node))
                })
            };
            let mut shared = lists
                .iter()
                .filter(|list| tombstones(after).any(|own| is_about(list, own)));
            shared.all(is_recorded)
        },
    );
}

fn lists_tombstones(message: &Message, after: &Outcome<'_, Gossip>) -> bool {
    if !after.config.collect || after.config.nodes > NODES_MAX {
        return message.held.is_empty();
    }

    tombstones(after).all(|own| {
        let known = after.node.holders.get(&own.cell);
        let mut lists = message.held.iter().filter(|list| is_about(list, own));
        known.is_some_and(|known| known.stamp == own.stamp)
            && lists.any(|list| list.by.iter().any(|(node, _)| *node == after.me))
    })
}

fn tombstones<'a>(after: &Outcome<'a, Gossip>) -> impl Iterator<Item = &'a Record> {
    let records = after.durable.table.records().iter();
    records.filter(|record| record.value.is_none())
}

fn is_about(list: &TombstoneHolder, record: &Record) -> bool {
    (list.cell, list.stamp) == (record.cell, record.stamp)
}
