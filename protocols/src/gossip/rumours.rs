//! Rumour mongering: a node repeats what was new to it for a while (Demers et al., §1.4).
//!
//! For example, n1 learns of a new `x`. It tells n4 in this round and n2 in the next. n2 knew it already, so n1 stops
//! (with `FeedbackCounter` and a `fan_out` of 1).
//!
//! This is fast and cheap, but may miss some nodes. If each node forwards an update once to `k` others, a share `s` of
//! the nodes never hears of it, with `s = e^(-k(1-s))`. Anti-entropy reaches these.
//!
//! A timer fires for each peer that is told, because a timer comes with one random choice. It selects the peer and, if
//! the variant needs one, the side of a coin.

use tribunal_histories::NodeId;

use super::config::Rumours;
use super::message::{Body, Timer};
use super::table::{Cell, Record, Stamp};
use super::{Cx, Gossip, GossipBug, peers, probes};
use crate::contract::TimerRange;

/// A record that a node still spreads.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Rumour {
    cell: Cell,
    stamp: Stamp,
    /// The node that sent the record; `None` if a client wrote it here.
    from: Option<NodeId>,
    /// The nodes that this node has told, in order. Only variants that tell several peers in a round use this.
    informed: Vec<NodeId>,
    /// How many peers were told or already knew it, depending on the variant.
    count: u64,
    /// True if the last peer already knew it.
    unneeded: bool,
}

/// What happens to a rumour after its turn.
enum RumourFate {
    /// It has another turn in this round.
    Again,
    /// It has another turn in the next round.
    Later,
    /// It is not spread any more.
    Over,
}

impl Gossip {
    /// Begins to spread a record that is new here. It replaces an older rumour about the same cell.
    pub(super) fn becomes_hot(&mut self, record: &Record, from: Option<NodeId>, cx: &mut Cx<'_>) {
        if rumours(cx) == Rumours::Off {
            return;
        }
        self.hot_next.retain(|hot| hot.cell != record.cell);
        self.hot_now.retain(|hot| hot.cell != record.cell);
        self.hot_next.push(Rumour {
            cell: record.cell,
            stamp: record.stamp,
            from,
            informed: Vec::new(),
            count: 0,
            unneeded: false,
        });
        if !self.rumour_armed {
            self.arm_rumour(cx);
        }
    }

    /// Tells a rumour to the chosen peer.
    pub(super) fn tell_rumour(&mut self, choice: u64, cx: &mut Cx<'_>) {
        self.rumour_armed = false;
        if self.hot_now.is_empty() {
            self.hot_now.extend(self.hot_next.drain(..));
        }
        if let Some(mut rumour) = self.hot_now.pop_front() {
            match self.take_turn(&mut rumour, choice, cx) {
                RumourFate::Again => self.hot_now.push_front(rumour),
                RumourFate::Later => self.hot_next.push(rumour),
                RumourFate::Over => cx.note(probes::LOST_INTEREST),
            }
        }
        if !(self.hot_now.is_empty() && self.hot_next.is_empty()) {
            self.arm_rumour(cx);
        }
    }

    fn take_turn(&mut self, rumour: &mut Rumour, choice: u64, cx: &mut Cx<'_>) -> RumourFate {
        let record = cx.durable().table.at(rumour.cell).copied();
        // The cell has a newer record by now, which is a rumour of its own.
        let Some(record) = record.filter(|record| record.stamp == rumour.stamp) else {
            return RumourFate::Over;
        };

        let (variant, limit, sides) = (rumours(cx), cx.config().fan_out, coin_sides(cx));
        // One random number selects both the peer and the side of the coin, so that a search has only one choice to
        // enumerate.
        let (pick, tails) = (choice / sides, choice.is_multiple_of(sides));
        let unneeded = std::mem::take(&mut rumour.unneeded);
        let bored = match variant {
            Rumours::FeedbackCoin => unneeded && tails,
            Rumours::FeedbackCounter => rumour.count >= limit,
            _ => false,
        };

        let excluded = rumour.excluded(variant, cx);
        let peer = peers::pick(cx.config(), cx.me(), &excluded, pick);
        let Some(peer) = peer.filter(|_| !bored) else {
            return RumourFate::Over;
        };

        self.send(peer, Body::Rumour(record), cx);
        match variant {
            Rumours::ForwardOnce => {
                rumour.informed.push(peer);
                rumour.informed.sort_unstable();
                if rumour.informed.len() as u64 >= limit {
                    RumourFate::Over
                } else {
                    RumourFate::Again
                }
            }
            Rumours::BlindCoin if tails => RumourFate::Over,
            Rumours::BlindCounter => {
                rumour.count += 1;
                if rumour.count >= limit {
                    RumourFate::Over
                } else {
                    RumourFate::Later
                }
            }
            _ => RumourFate::Later,
        }
    }

    /// Records that a peer already knew a rumour.
    pub(super) fn was_known(&mut self, cell: Cell, stamp: Stamp) {
        let hot = self.hot_now.iter_mut().chain(&mut self.hot_next);
        for rumour in hot.filter(|hot| hot.cell == cell && hot.stamp == stamp) {
            rumour.unneeded = true;
            rumour.count += 1;
        }
    }

    /// Arms the rumour timer: for now if a rumour has another turn in this round, else for the next round.
    fn arm_rumour(&mut self, cx: &mut Cx<'_>) {
        let now = TimerRange::exactly(0);
        let (after, next) = match self.hot_now.front() {
            Some(rumour) => (now, Some(rumour)),
            None => (cx.config().round(), self.hot_next.first()),
        };
        let Some(rumour) = next else { return };
        let excluded = rumour.excluded(rumours(cx), cx);
        let choices = peers::count(cx.config(), cx.me(), &excluded) * coin_sides(cx);
        cx.set_timer_to_choose(Timer::Rumour, after, choices);
        self.rumour_armed = true;
    }
}

impl Rumour {
    /// Returns the nodes that must not be told: this node, the one that told it, and those that were told in this
    /// round. Most variants of Demers et al. choose among all other nodes each time.
    fn excluded(&self, variant: Rumours, cx: &Cx<'_>) -> Vec<NodeId> {
        let mut excluded = self.informed.clone();
        if cx.has(GossipBug::WrongPeerExcluded) {
            let after = |node: NodeId| NodeId::from_index((node.index() + 1) % cx.config().nodes);
            excluded.extend(self.from.map(after));
        } else {
            excluded.push(cx.me());
            if variant == Rumours::ForwardOnce {
                excluded.extend(self.from);
            }
        }
        excluded.sort_unstable();
        excluded.dedup();
        excluded
    }
}

/// Returns the variant in use.
pub(super) fn rumours(cx: &Cx<'_>) -> Rumours {
    match cx.config().rumours {
        Rumours::Off if cx.has(GossipBug::NoAntiEntropy) => Rumours::ForwardOnce,
        configured => configured,
    }
}

/// Returns whether a peer answers that it already knew a rumour.
pub(super) fn wants_feedback(cx: &Cx<'_>) -> bool {
    matches!(
        rumours(cx),
        Rumours::FeedbackCoin | Rumours::FeedbackCounter
    )
}

/// Returns how many sides the coin has. One of them is tails.
fn coin_sides(cx: &Cx<'_>) -> u64 {
    match rumours(cx) {
        Rumours::BlindCoin | Rumours::FeedbackCoin => cx.config().fan_out.max(1),
        _ => 1,
    }
}
