//! Rules for what the messages between a leader and its followers say.

use crate::rules::{Outcome, Rules};
use crate::zab::history::{Epoch, History, Index};
use crate::zab::message::{Message, Place, Propose};
use crate::zab::{ServerPhase, Zab};

pub(super) fn always(node: &Zab, rules: &mut Rules<Zab>) {
    rules.require("a message has the epoch of its sender", |after| {
        let own = match &after.node.stage {
            ServerPhase::Looking(_) => None,
            ServerPhase::Following(following) => Some(following.epoch),
            ServerPhase::Leading(leading) => Some(leading.epoch),
        };
        let mut epochs = after.sent().filter_map(|(_, message)| epoch(message));
        epochs.all(|epoch| Some(epoch) == own)
    });

    let committed = node.committed;
    rules.require(
        "a message names transactions by their place in its sender's history",
        move |after| {
            after
                .sent()
                .all(|(_, message)| is_faithful(message, committed, after))
        },
    );
}

fn epoch(message: &Message) -> Option<Epoch> {
    match *message {
        Message::Notification(_) | Message::FollowerInfo { .. } => None,
        Message::AckEpoch(report) => Some(report.epoch),
        Message::Propose(proposal) => Some(proposal.epoch),
        Message::NewEpoch { epoch }
        | Message::Sync { epoch, .. }
        | Message::NewLeader { epoch, .. }
        | Message::AckNewLeader { epoch, .. }
        | Message::UpToDate { epoch, .. }
        | Message::Ack { epoch, .. }
        | Message::Commit { epoch, .. }
        | Message::Ping { epoch, .. }
        | Message::Pong { epoch, .. } => Some(epoch),
    }
}

fn is_faithful(message: &Message, old_commit: Index, after: &Outcome<'_, Zab>) -> bool {
    let (history, commit) = (&after.durable.history, after.node.committed);
    match *message {
        Message::NewLeader { last, .. }
        | Message::AckNewLeader { last, .. }
        | Message::Ack { last, .. }
        | Message::Pong { last, .. } => {
            (last.index, last.zxid) == (history.last_index(), history.last_zxid())
        }
        Message::Commit { committed, .. } | Message::Ping { committed, .. } => {
            committed.index == commit && has_place(history, committed)
        }
        Message::UpToDate { committed, .. } => {
            (old_commit..=commit).contains(&committed.index) && has_place(history, committed)
        }
        Message::Propose(Propose {
            after: zxid,
            transaction,
            place,
            ..
        }) => {
            let previous = Place {
                zxid,
                index: place.index - 1,
            };
            transaction.zxid == place.zxid
                && has_place(history, place)
                && has_place(history, previous)
        }
        _ => true,
    }
}

/// Returns whether a history has this zxid at this index, or has compacted the index away.
fn has_place(history: &History, place: Place) -> bool {
    place.index < history.start() || history.zxid_at(place.index) == Some(place.zxid)
}
