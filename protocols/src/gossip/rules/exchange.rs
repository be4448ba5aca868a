//! Rules for anti-entropy and rumours.

use tribunal_histories::NodeId;

use crate::contract::Effect;
use crate::gossip::config::{Config, Mode, Rumours};
use crate::gossip::disk::{Change, Write};
use crate::gossip::message::{Body, Timer};
use crate::gossip::peers::Topology;
use crate::gossip::table::{Cell, Record, Stamp};
use crate::gossip::{Cx, Gossip};
use crate::rules::{Outcome, Rules};

pub(super) fn always(rules: &mut Rules<Gossip>) {
    rules.require("a node sends only to its neighbours", |after| {
        after
            .sent()
            .all(|(to, _)| are_neighbours(to, after.me, after.config))
    });

    rules.require("a round can draw each neighbour", |after| {
        after.effects.iter().all(|effect| match *effect {
            Effect::SetTimer {
                timer: Timer::Gossip,
                choices,
                ..
            } => choices.max(1) == neighbour_count(after.me, after.config).max(1),
            _ => true,
        })
    });
}

pub(super) fn are_neighbours(one: NodeId, other: NodeId, config: &Config) -> bool {
    let distance = one.index().abs_diff(other.index());
    let is_near = match config.topology {
        Topology::Complete => true,
        Topology::Line => distance == 1,
        Topology::Ring => distance == 1 || distance == config.nodes - 1,
    };
    is_near && distance > 0 && one.index() < config.nodes
}

pub(super) fn neighbour_count(me: NodeId, config: &Config) -> u64 {
    let others = config.nodes as u64 - 1;
    match config.topology {
        Topology::Complete => others,
        Topology::Ring => others.min(2),
        Topology::Line => u64::from(me.index() > 0) + u64::from(me.index() + 1 < config.nodes),
    }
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
pub(super) fn stored<'a>(after: &'a Outcome<'_, Gossip>) -> impl Iterator<Item = &'a Record> {
    after.writes().filter_map(|write| match write {
        Write::Put(record)
        | Write::Serve {
            change: Some(Change::Put(record)),
            ..
        } => Some(record),
        _ => None,
    })
}
