//! Rules for anti-entropy and rumours.

use tribunal_histories::NodeId;

use crate::gossip::config::{Mode, Rumours};
use crate::gossip::disk::{Change, Write};
use crate::gossip::message::{Body, Timer};
use crate::gossip::peers::Topology;
use crate::gossip::table::{Cell, Record, Stamp};
use crate::gossip::{Cx, Gossip};
use crate::rules::{Outcome, Rules};

pub(super) fn always(node: &Gossip, rules: &mut Rules<Gossip>) {
    rules.require("a node sends only to its neighbours", |after| {
        after.sent().all(|(to, _)| {
            let (distance, nodes) = (to.index().abs_diff(after.me.index()), after.config.nodes);
            match after.config.topology {
                Topology::Complete => distance > 0 && to.index() < nodes,
                Topology::Line => distance == 1,
                Topology::Ring => distance == 1 || distance == nodes - 1,
            }
        })
    });

    let was_armed = node.rumour_armed;
    rules.require(
        "a new record becomes a rumour, and rumours have a timer",
        move |after| {
            let hot = || after.node.hot_now.iter().chain(&after.node.hot_next);
            let is_hot = |record: &Record| {
                let same = hot().filter(|rumour| rumour.cell == record.cell);
                same.map(|rumour| rumour.stamp)
                    .eq((after.config.rumours != Rumours::Off).then_some(record.stamp))
            };

            let has_rumours = hot().next().is_some();
            stored(after).all(is_hot)
                && after.node.rumour_armed == has_rumours
                && (was_armed || after.has_armed(Timer::Rumour) == has_rumours)
        },
    );
}

pub(super) fn on_rumour_turn(rules: &mut Rules<Gossip>) {
    rules.require("rumours that are still hot get another turn", |after| {
        after.has_armed(Timer::Rumour) == after.node.rumour_armed
    });
}

pub(super) fn on_round(cx: &Cx<'_>, rules: &mut Rules<Gossip>) {
    let records = cx.durable().table.records();
    let stamps = || {
        records
            .iter()
            .map(|record| (record.cell, record.stamp))
            .collect()
    };
    let body = match cx.config().mode {
        _ if cx.config().nodes == 1 => None,
        Mode::Off => None,
        Mode::Push => (!records.is_empty()).then(|| Body::Delta {
            records: records.to_vec(),
            wanted: Vec::new(),
        }),
        mode => Some(Body::Digest {
            stamps: stamps(),
            offer: mode == Mode::PushPull,
        }),
    };
    rules.require(
        "in each round, a node sends one peer its table or its stamps",
        move |after| after.sent().map(|(_, message)| &message.body).eq(&body),
    );
}

pub(super) fn on_message(from: NodeId, body: &Body, cx: &Cx<'_>, rules: &mut Rules<Gossip>) {
    let table = &cx.durable().table;
    let is_new = |cell: Cell, stamp: Stamp| table.stamp_at(cell) < Some(stamp);

    let (new, answer) = match body {
        Body::Digest { stamps, offer } => (Vec::new(), difference(stamps, *offer, cx)),
        Body::Delta { records, wanted } => {
            let new = records
                .iter()
                .filter(|record| is_new(record.cell, record.stamp));
            let records = wanted
                .iter()
                .filter_map(|cell| table.at(*cell))
                .copied()
                .collect();
            (
                new.copied().collect(),
                (!wanted.is_empty()).then(|| Body::Delta {
                    records,
                    wanted: Vec::new(),
                }),
            )
        }
        Body::Rumour(record) if is_new(record.cell, record.stamp) => (vec![*record], None),
        Body::Rumour(record) => {
            let has_feedback = matches!(
                cx.config().rumours,
                Rumours::FeedbackCoin | Rumours::FeedbackCounter
            );
            (
                Vec::new(),
                has_feedback.then_some(Body::Known(record.cell, record.stamp)),
            )
        }
        Body::Known(..) => (Vec::new(), None),
    };

    rules.require(
        "a node stores the records that are newer than its own",
        move |after| stored(after).eq(&new),
    );

    rules.require(
        "a node answers with what the peer lacks, and asks for what it lacks itself",
        move |after| {
            let sent = after.sent().map(|(to, message)| (to, &message.body));
            sent.eq(answer.iter().map(|body| (from, body)))
        },
    );
}

/// Returns the answer to a digest.
fn difference(stamps: &[(Cell, Stamp)], offer: bool, cx: &Cx<'_>) -> Option<Body> {
    let table = &cx.durable().table;
    let theirs = |cell| {
        stamps
            .binary_search_by_key(&cell, |(cell, _)| *cell)
            .ok()
            .map(|place| stamps[place].1)
    };
    let newer = table
        .records()
        .iter()
        .filter(|record| theirs(record.cell) < Some(record.stamp));
    let older = stamps
        .iter()
        .filter(|(cell, stamp)| offer && table.stamp_at(*cell) < Some(*stamp));

    let (records, wanted): (Vec<_>, Vec<_>) = (
        newer.copied().collect(),
        older.map(|(cell, _)| *cell).collect(),
    );
    let has_tombstones = table.records().iter().any(|record| record.value.is_none());
    (has_tombstones || !records.is_empty() || !wanted.is_empty())
        .then_some(Body::Delta { records, wanted })
}

/// Returns the records that the step has put into the table.
fn stored<'a>(after: &'a Outcome<'_, Gossip>) -> impl Iterator<Item = &'a Record> {
    after.writes().filter_map(|write| match write {
        Write::Put(record)
        | Write::Serve {
            change: Some(Change::Put(record)),
            ..
        } => Some(record),
        _ => None,
    })
}
