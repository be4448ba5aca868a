//! Rules for discovery and synchronization.

use tribunal_histories::{NodeId, NodeSet, Phase, Zxid};

use super::{following, is_looking, leading, others};
use crate::rules::{Outcome, Rules};
use crate::zab::history::{Epoch, History, Write};
use crate::zab::message::{AckEpoch, Message, Sync};
use crate::zab::{Cx, Leading, Zab};

pub(super) fn always(node: &Zab, rules: &mut Rules<Zab>) {
    let old_end = node.recalled;
    rules.require(
        "a restarted node waits for all of its old history that was not cut off",
        move |after| after.node.recalled == old_end.min(after.durable.history.last_index()),
    );

    rules.require(
        "a node reports its promise and its history as they are (f.1.1, f.1.2)",
        reports_truly,
    );

    rules.require(
        "an epoch is recorded only together with its initial history (f.2.1)",
        |after| {
            after.writes().all(|write| match write {
                Write::Current { follows, .. } => *follows == Some(after.durable.history.end()),
                _ => true,
            })
        },
    );

    rules.require(
        "a leader sends a follower what turns its history into the leader's (l.2.1)",
        |after| {
            after.sent().all(|(to, message)| match message {
                Message::Sync { answers, how, .. } => {
                    let announced =
                        after.receivers(|message| matches!(message, Message::NewLeader { .. }));
                    repairs(how, answers.1, &after.durable.history)
                        && announced.contains(to) != matches!(how, Sync::Trunc(_))
                }
                _ => true,
            })
        },
    );
}

fn reports_truly(after: &Outcome<'_, Zab>) -> bool {
    let disk = after.durable;
    after.sent().all(|(to, message)| match *message {
        Message::FollowerInfo { accepted } => accepted == disk.accepted_epoch,
        Message::AckEpoch(report) => {
            (report.current, report.last) == (disk.current_epoch, disk.history.last_zxid())
                && report.epoch == disk.accepted_epoch
                && report.promises == (after.node.promised == Some(to))
        }
        _ => true,
    })
}

/// Returns whether this is the way from a history that ends with `last` to the leader's.
fn repairs(how: &Sync, last: Zxid, history: &History) -> bool {
    let shared = history.index_of(last);
    match how {
        Sync::Diff(missing) => shared.is_some_and(|index| history.behind(index) == missing),
        Sync::Trunc(to) => {
            *to < last && history.index_of(*to) == Some(history.last_not_after(last))
        }
        Sync::Snap(snapshot, rest) => {
            last < snapshot.zxid
                && snapshot.index == history.start()
                && history.behind(snapshot.index) == rest
        }
    }
}

pub(super) fn as_follower(
    node: &Zab,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<Zab>,
) {
    match *message {
        Message::NewEpoch { epoch } => {
            let accepted = cx.durable().accepted_epoch;
            let promised = if epoch > accepted {
                Some(from)
            } else {
                node.promised
            };
            rules.require(
                "a follower promises only a higher epoch, and leaves for a lower one (f.1.2)",
                move |after| {
                    let joined =
                        following(after).map(|following| (following.epoch, following.phase));
                    joined == (epoch >= accepted).then_some((epoch, Phase::Synchronization))
                        && (after.durable.accepted_epoch, after.node.promised)
                            == (accepted.max(epoch), promised)
                        && (joined.is_none() || asks_leader(after))
                },
            );
        }
        Message::Sync { ref how, .. } => {
            let end = end_after(how, &cx.durable().history);
            let committed = match how {
                Sync::Snap(snapshot, _) => snapshot.index.max(node.committed),
                _ => node.committed,
            };
            let is_cut = matches!(how, Sync::Trunc(_));
            rules.require(
                "a follower takes over the history of its leader (f.2.1)",
                move |after| {
                    (
                        Some(after.durable.history.last_zxid()),
                        after.node.committed,
                    ) == (end, committed)
                        && (!is_cut || asks_leader(after))
                },
            );
        }
        Message::NewLeader { epoch, last } => rules.require(
            "a follower that has the initial history records the epoch and acknowledges it (f.2.1)",
            move |after| {
                following(after).is_some_and(|following| {
                    following.synchronized && following.phase == Phase::Synchronization
                }) && after.durable.current_epoch == epoch
                    && after.has_sent(from, &Message::AckNewLeader { epoch, last })
            },
        ),
        _ => {}
    }
}

fn end_after(how: &Sync, history: &History) -> Option<Zxid> {
    let (base, added) = match how {
        Sync::Diff(missing) => (history.last_zxid(), missing),
        Sync::Snap(snapshot, rest) => (snapshot.zxid, rest),
        Sync::Trunc(to) => return history.zxid_at(history.last_not_after(*to)),
    };
    Some(added.last().map_or(base, |last| last.zxid))
}

pub(super) fn as_leader(
    before: &Leading,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<Zab>,
) {
    match *message {
        Message::FollowerInfo { .. } if before.epoch > 0 => {
            rules.require(
                "a leader gives up if a follower has promised a later epoch",
                is_looking,
            );
        }
        Message::FollowerInfo { accepted } => on_info(before, from, accepted, cx, rules),
        Message::AckEpoch(report) if before.phase == Phase::Discovery => {
            on_promise(before, from, report, cx, rules)
        }
        Message::AckEpoch(_) => rules
            .require("a late follower is synchronized (l.3.3)", move |after| {
                synchronized(after) == others([from], after)
            }),
        Message::AckNewLeader { .. } => {
            let followers = before.stored.keys().copied().chain([from]);
            let was_established = before.phase == Phase::Broadcast;
            let is_established =
                was_established || cx.config().is_quorum(followers.clone().collect());
            let told: Vec<_> = followers
                .filter(|node| is_established && (!was_established || *node == from))
                .collect();

            rules.require(
                "a leader is established once a quorum has its history, and says so (l.2.2, l.3.4)",
                move |after| {
                    (after.node.phase() == Phase::Broadcast) == is_established
                        && after.receivers(|message| matches!(message, Message::UpToDate { .. }))
                            == others(told, after)
                },
            );
        }
        _ => {}
    }
}

fn on_info(before: &Leading, from: NodeId, accepted: Epoch, cx: &Cx<'_>, rules: &mut Rules<Zab>) {
    let (informed, newest) = (
        before.informed.or(NodeSet::of(from)),
        before.newest.max(accepted),
    );
    let epoch = if cx.config().is_quorum(informed) {
        newest + 1
    } else {
        0
    };

    rules.require(
        "a new epoch is higher than all that a quorum has accepted (l.1.1)",
        move |after| {
            let state =
                leading(after).map(|leading| (leading.informed, leading.newest, leading.epoch));
            let told = after.receivers(|message| *message == Message::NewEpoch { epoch });
            state == Some((informed, newest, epoch))
                && (epoch == 0
                    || after.durable.accepted_epoch >= epoch
                        && told == others(informed.iter(), after))
        },
    );
}

fn on_promise(
    before: &Leading,
    from: NodeId,
    report: AckEpoch,
    cx: &Cx<'_>,
    rules: &mut Rules<Zab>,
) {
    let own = (cx.durable().current_epoch, cx.durable().history.last_zxid());
    let phase = if !report.promises {
        Phase::Discovery
    } else if (report.current, report.last) > own {
        Phase::Election
    } else if cx.config().is_quorum(before.promised.or(NodeSet::of(from))) {
        Phase::Synchronization
    } else {
        Phase::Discovery
    };

    rules.require(
        "synchronization begins when a quorum without a newer history has promised (l.1.2)",
        move |after| {
            let has_begun = |leading: &Leading| {
                (leading.initial, leading.epoch)
                    == (
                        after.durable.history.last_index(),
                        after.durable.current_epoch,
                    )
                    && synchronized(after) == others(leading.ends.keys().copied(), after)
            };
            after.node.phase() == phase
                && (phase != Phase::Synchronization || leading(after).is_some_and(has_begun))
        },
    );
}

fn synchronized(after: &Outcome<'_, Zab>) -> NodeSet {
    after.receivers(|message| matches!(message, Message::Sync { .. }))
}

/// Returns whether a follower has sent its leader the message that asks for the next step of the recovery.
pub(super) fn asks_leader(after: &Outcome<'_, Zab>) -> bool {
    following(after).is_some_and(|following| {
        let asked = after.receivers(|message| match message {
            Message::FollowerInfo { .. } => following.phase == Phase::Discovery,
            Message::AckEpoch(_) => {
                following.phase == Phase::Synchronization && !following.synchronized
            }
            Message::AckNewLeader { .. } => following.synchronized,
            _ => false,
        });
        asked.contains(following.leader) == (following.phase != Phase::Broadcast)
    })
}
