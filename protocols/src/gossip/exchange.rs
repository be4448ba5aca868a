//! Anti-entropy: in each round, a node compares its table with that of a random peer (Demers et al., §1.3).
//!
//! For example, n1 has `x` with stamp 5, and n3 has `x` with stamp 7 and `y` with stamp 2. In a push-pull, n1 sends the
//! stamp of its `x`. n3 answers with its newer `x` and with `y`, and asks for nothing. A push takes one message, a pull
//! two, and a push-pull at most three.
//!
//! Records are merged one by one, so messages may be lost, arrive twice or overtake each other.

use tribunal_histories::NodeId;

use super::config::Mode;
use super::disk::Write;
use super::message::{Body, Timer};
use super::table::{Cell, Record, Stamp};
use super::{Cx, Gossip, GossipBug, peers, probes};
use crate::variation::Variation;

impl Gossip {
    pub(super) fn arm_gossip(cx: &mut Cx<'_>) {
        if mode(cx) != Mode::Off {
            let choices = peers::count(cx.config(), cx.me(), &[cx.me()]);
            cx.set_timer_to_choose(Timer::Gossip, cx.config().round(), choices);
        }
    }

    /// Begins a round with the peer that was chosen.
    pub(super) fn gossip(&mut self, choice: u64, cx: &mut Cx<'_>) {
        Self::arm_gossip(cx);
        self.clock += u64::from(cx.config().ticks);

        // Then every node gossips with the next one only. They form a ring, and an update takes one round for each
        // node.
        let choice = if cx.has(GossipBug::SamePeerAlways) {
            cx.me().index() as u64
        } else {
            choice
        };

        let Some(peer) = peers::pick(cx.config(), cx.me(), &[cx.me()], choice) else {
            return;
        };
        let records = cx.durable().table.records();
        let stamps = || {
            records
                .iter()
                .map(|record| (record.cell, record.stamp))
                .collect()
        };

        // A push sends records without being asked. A pull sends stamps, and gets what is newer. A push-pull also
        // offers its own records.
        let body = match mode(cx) {
            Mode::Off => return,
            Mode::Push if records.is_empty() => return,
            Mode::Push => Body::Delta {
                records: records.to_vec(),
                wanted: Vec::new(),
            },
            Mode::Pull => Body::Digest {
                stamps: stamps(),
                offer: false,
            },
            Mode::PushPull => Body::Digest {
                stamps: stamps(),
                offer: true,
            },
        };
        self.send(peer, body, cx);
    }

    /// Compares a peer's stamps with this node's. Sends records that are newer here, and asks for those that are older.
    pub(super) fn compare(
        &mut self,
        from: NodeId,
        stamps: &[(Cell, Stamp)],
        offer: bool,
        cx: &mut Cx<'_>,
    ) {
        let table = &cx.durable().table;
        let theirs = |cell| {
            let place = stamps.binary_search_by_key(&cell, |(cell, _)| *cell).ok()?;
            Some(stamps[place].1)
        };

        let newer = |record: &&Record| {
            theirs(record.cell).is_none_or(|theirs| answers(theirs, record.stamp, cx))
                || cx.varies(Variation::SendMore)
        };
        let records: Vec<_> = table.records().iter().filter(newer).copied().collect();
        let older = |cell, stamp| {
            table
                .stamp_at(cell)
                .is_none_or(|mine| beats(mine, stamp, cx))
        };

        let wanted: Vec<_> = stamps
            .iter()
            .filter(|(cell, stamp)| offer && older(*cell, *stamp))
            .map(|(cell, _)| *cell)
            .collect();
        // Nodes also have to tell each other who has which tombstone, even if there is nothing else to say.
        if !(records.is_empty() && wanted.is_empty()) || table.tombstones().next().is_some() {
            self.send(from, Body::Delta { records, wanted }, cx);
        }
    }

    /// Merges the records of a peer, and sends those that it asks for.
    pub(super) fn merge(
        &mut self,
        from: NodeId,
        records: &[Record],
        wanted: &[Cell],
        cx: &mut Cx<'_>,
    ) {
        for record in records {
            if cx.has(GossipBug::ElseBranchCopies) {
                self.adopt(*record, from, cx);
            } else {
                self.learn(record, from, cx);
            }
        }

        // The peer has older stamps than this node, or none, so it asks for these records.
        if !wanted.is_empty() {
            let table = &cx.durable().table;
            let records = wanted.iter().filter_map(|cell| table.at(*cell));
            let body = Body::Delta {
                records: records.copied().collect(),
                wanted: Vec::new(),
            };
            self.send(from, body, cx);
        }
    }

    /// Stores a record if it is newer than the one in its cell. Returns whether it was.
    pub(super) fn learn(&mut self, record: &Record, from: NodeId, cx: &mut Cx<'_>) -> bool {
        self.hear_time(record.stamp, cx);
        let mine = cx.durable().table.at(record.cell).copied();
        let mut record = *record;
        let known = mine.is_some_and(|mine| !beats(mine.stamp, record.stamp, cx));
        if known || self.has_marked(&record, cx) {
            cx.note(probes::HEARD_AGAIN);
            return false;
        }

        if let Some(mine) = mine {
            if mine.stamp.time == record.stamp.time {
                cx.note(probes::TIE_BROKEN);
            }
            // 1. n1 has `x` of stamp 5, and n2 sends it `x` of stamp 7.
            // 2. n1 takes the value and keeps stamp 5. So it takes `x` of stamp 6 from n3, which is older.
            if cx.has(GossipBug::ValueWithoutItsTime) {
                record.stamp = mine.stamp;
            }
            if cx.has(GossipBug::SharesAdded) && record.cell.owner.is_some() {
                let sum = record.value.unwrap_or_default() + mine.value.unwrap_or_default();
                record.value = Some(sum);
            }
        }

        self.adopt(record, from, cx);
        true
    }

    /// Replaces the record of a cell.
    fn adopt(&mut self, record: Record, from: NodeId, cx: &mut Cx<'_>) {
        cx.write(Write::Put(record));
        self.becomes_hot(&record, Some(from), cx);
    }

    /// Returns whether a record was marked as seen, and marks it. Only a planted bug uses this, and marks a record
    /// before it is stored.
    fn has_marked(&self, record: &Record, cx: &mut Cx<'_>) -> bool {
        if !cx.has(GossipBug::SeenBeforeApplied) {
            return false;
        }
        let seen = cx.durable().seen.get(&record.cell).copied();
        if seen >= Some(record.stamp) {
            return true;
        }
        cx.write(Write::Seen(record.cell, record.stamp));
        false
    }
}

/// Returns the variant of anti-entropy in use.
fn mode(cx: &Cx<'_>) -> Mode {
    if cx.has(GossipBug::NoAntiEntropy) {
        Mode::Off
    } else {
        cx.config().mode
    }
}

/// Returns whether another record is newer than mine: by time, then by author. So two different records never tie.
fn beats(mine: Stamp, other: Stamp, cx: &Cx<'_>) -> bool {
    if cx.has(GossipBug::TiesNotBroken) || cx.has(GossipBug::ElseBranchCopies) {
        return other.time > mine.time;
    }
    other > mine
}

/// Returns whether a peer with a record of this stamp should get mine.
fn answers(theirs: Stamp, mine: Stamp, cx: &Cx<'_>) -> bool {
    if cx.has(GossipBug::ElseBranchCopies) {
        return mine.time >= theirs.time && mine != theirs;
    }
    beats(theirs, mine, cx)
}
