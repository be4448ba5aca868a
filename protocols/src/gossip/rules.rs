//! The [step rules](crate::rules) of gossip.

use tribunal_histories::{NODES_MAX, NodeId};

use super::disk::Write;
use super::message::{Message, TombstoneHolder};
use super::table::Record;
use super::{Cx, Gossip};
use crate::contract::Input;
use crate::rules::{Outcome, Rules};

pub(super) fn list(node: &Gossip, input: &Input<Gossip>, cx: &Cx<'_>, rules: &mut Rules<Gossip>) {
    if let Input::Message { from, message } = input {
        on_message(node, *from, message, cx, rules);
    }

    rules.require(
        "with collection on, every message lists the tombstones of its sender",
        |after| {
            after
                .sent()
                .all(|(_, message)| lists_tombstones(message, after))
        },
    );
    rules.require(
        "a collected tombstone fences off the earlier messages of all other nodes",
        |after| {
            after.writes().all(|write| match write {
                Write::Collect { floors, .. } => {
                    let mut others =
                        NodeId::all(after.config.nodes).filter(|node| *node != after.me);
                    let mut fences = floors.iter();
                    others.all(|other| floors.iter().any(|(node, _)| *node == other))
                        && fences.all(|(node, floor)| after.durable.floors.get(node) >= Some(floor))
                }
                _ => true,
            })
        },
    );
    let (sent, clock) = (node.sent, cx.durable().clock);
    rules.require("the numbers of messages grow", move |after| {
        let mut numbers = after.sent().map(|(_, message)| message.number);
        numbers.all(|number| {
            number.boot == after.durable.boots
                && (sent + 1..=after.node.sent).contains(&number.count)
        })
    });
    rules.require(
        "the clock is not behind any record that the node has had",
        move |after| {
            let mut records = after.durable.table.records().iter();
            let stored = after.durable.clock;
            (clock..=after.node.clock).contains(&stored)
                && records.all(|record| record.stamp.time <= stored)
        },
    );
    rules.skip_dependent_write(|write, after| {
        matches!(write, Write::Serve { .. }) && after.durable.served > after.synced.served + 1
    });
}

pub(super) fn on_boot(rules: &mut Rules<Gossip>) {
    rules.require(
        "a node counts its starts, and continues with the clock on its disk",
        |after| after.durable.boots > after.synced.boots && after.node.clock >= after.durable.clock,
    );
}

fn on_message(
    node: &Gossip,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<Gossip>,
) {
    let floor = cx.durable().floors.get(&from);
    if floor.is_some_and(|floor| message.number < *floor) {
        return rules.ignore(
            node,
            "a message from before a collected tombstone changes nothing",
        );
    }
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
