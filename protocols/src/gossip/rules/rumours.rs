//! Rules for rumours.

use super::exchange::{are_neighbours, neighbour_count, stored};
use crate::gossip::config::Rumours;
use crate::gossip::message::Body;
use crate::gossip::rumours::Rumour;
use crate::gossip::table::{Cell, Record, Stamp};
use crate::gossip::{Cx, Gossip};
use crate::rules::Rules;

pub(super) fn always(rules: &mut Rules<Gossip>) {
    rules.require("a new record becomes a rumour", |after| {
        let is_hot = |record: &Record| {
            let same = hot(after.node).filter(|rumour| rumour.cell == record.cell);
            let expected = (after.config.rumours != Rumours::Off).then_some(record.stamp);
            same.map(|rumour| rumour.stamp).eq(expected)
        };

        stored(after).all(is_hot) && after.node.rumour_armed == hot(after.node).next().is_some()
    });
}

pub(super) fn on_turn(node: &Gossip, choice: u64, cx: &Cx<'_>, rules: &mut Rules<Gossip>) {
    let Some(rumour) = hot(node).next().cloned() else {
        return;
    };
    let (variant, limit) = (cx.config().rumours, cx.config().fan_out);
    let is_tails = choice.is_multiple_of(limit.max(1));

    // Whether the node loses interest before it tells the rumour, and after that.
    let (ends_before, ends_after) = match variant {
        Rumours::Off => (true, true),
        Rumours::ForwardOnce => (false, rumour.informed.len() as u64 + 1 >= limit),
        Rumours::BlindCoin => (false, is_tails),
        Rumours::BlindCounter => (false, rumour.count + 1 >= limit),
        Rumours::FeedbackCoin => (rumour.unneeded && is_tails, false),
        Rumours::FeedbackCounter => (rumour.count >= limit, false),
    };

    let mut excluded = rumour.informed.clone();
    excluded.extend(rumour.from.filter(|_| variant == Rumours::ForwardOnce));
    let unavailable = excluded
        .iter()
        .filter(|node| are_neighbours(**node, cx.me(), cx.config()));
    let has_peer = (unavailable.count() as u64) < neighbour_count(cx.me(), cx.config());

    let record = cx.durable().table.at(rumour.cell).copied();
    let told = record.filter(|record| record.stamp == rumour.stamp && has_peer && !ends_before);
    rules.require(
        "a node tells a rumour to a peer that may lack it, until it loses interest",
        move |after| {
            let is_hot = hot(after.node).any(|other| other.cell == rumour.cell);
            let bodies = after.sent().map(|(_, message)| &message.body);

            bodies.eq(&told.map(Body::Rumour))
                && after.sent().all(|(to, _)| !excluded.contains(&to))
                && is_hot == (told.is_some() && !ends_after)
        },
    );
}

pub(super) fn on_feedback(node: &Gossip, cell: Cell, stamp: Stamp, rules: &mut Rules<Gossip>) {
    let expected = hot(node).map(|rumour| {
        let is_known = (rumour.cell, rumour.stamp) == (cell, stamp);
        (
            rumour.unneeded || is_known,
            rumour.count + u64::from(is_known),
        )
    });
    let expected: Vec<_> = expected.collect();

    rules.require(
        "feedback counts only for the rumour that it names",
        move |after| {
            hot(after.node)
                .map(|rumour| (rumour.unneeded, rumour.count))
                .eq(expected)
        },
    );
}

/// Returns the rumours of a node in the order of their turns.
pub(super) fn hot(node: &Gossip) -> impl Iterator<Item = &Rumour> {
    node.hot_now.iter().chain(&node.hot_next)
}
