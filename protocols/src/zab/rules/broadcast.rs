//! Rules for broadcast and delivery.

use tribunal_histories::{NodeId, NodeSet, Phase};

use super::{following, is_looking, leading, others};
use crate::rules::{Operation, Outcome, Rules};
use crate::state_machine::{Action, Command, Key, Output, Response};
use crate::zab::history::{Index, Transaction, Write};
use crate::zab::message::{Message, Timer};
use crate::zab::{Cx, Leading, Zab};

pub(super) fn always(node: &Zab, cx: &Cx<'_>, rules: &mut Rules<Zab>) {
    rules.require(
        "a node delivers each committed transaction once (f.3.3)",
        |after| {
            let node = after.node;
            (node.applied, node.deliveries) == (node.committed, node.committed)
        },
    );

    rules.require("the counter of a zxid does not overflow", |after| {
        after.durable.history.last_zxid().counter <= after.config.counter_max
    });

    let (committed, was_established) = (node.committed, node.phase() == Phase::Broadcast);
    rules.require(
        "a leader commits what a quorum has stored, and tells its followers (l.3.2)",
        move |after| {
            let Some(leading) = leading(after) else {
                return true;
            };

            let holders = |index: Index| {
                leading
                    .stored
                    .iter()
                    .filter(move |(_, stored)| **stored >= index)
                    .map(|(node, _)| *node)
            };
            let later = leading
                .stored
                .values()
                .copied()
                .filter(|index| leading.phase == Phase::Broadcast && *index > committed);
            let decided = later
                .filter(|index| after.config.is_quorum(holders(*index).collect()))
                .max();
            let told = after.receivers(|message| matches!(message, Message::Commit { .. }));

            after.node.committed == decided.unwrap_or(committed)
                && (decided.is_none() || !was_established || told == followers(leading, after))
        },
    );

    answers_commands(node.applied, rules);
    rules.require(
        "a snapshot is the result of the transactions that it replaces",
        compacts_truly,
    );

    let start = cx.durable().history.start();
    rules.require(
        "compaction keeps the window and what followers lack, and at most one more window",
        move |after| {
            let (now, window) = (after.durable.history.start(), after.config.window);
            let lacking = leading(after)
                .into_iter()
                .flat_map(|leading| leading.stored.values().copied());
            let limit = lacking.fold(after.node.applied.saturating_sub(window), Index::min);

            let is_installed = after
                .writes()
                .any(|write| matches!(write, Write::Install { .. }));
            let is_overdue = after.node.committed > committed && limit > now + window;
            is_installed || (now == start || now <= limit) && !is_overdue
        },
    );
}

pub(super) fn on_request(
    node: &Zab,
    operation: Operation,
    command: Command,
    cx: &Cx<'_>,
    rules: &mut Rules<Zab>,
) {
    if command.action == Action::LocalRead {
        return on_local_read(node, operation, command.key, rules);
    }

    if !node.is_established() {
        rules.ignore(node, "only an established leader takes commands (l.3.1)");
        rules.require("a node that does not lead names its leader", move |after| {
            let leader = following(after).map(|following| following.leader);
            after.has_replied(operation, &Response::NotLeader(leader))
        });
    } else if let Some(output) = node.machine.answered(operation.0, operation.1) {
        rules.require(
            "a command that was delivered is answered from its session",
            move |after| {
                after.has_replied(operation, &Response::Answer(output))
                    && after.writes().next().is_none()
            },
        );
    } else {
        proposes(operation, cx, rules);
    }
}

fn on_local_read(node: &Zab, operation: Operation, key: Key, rules: &mut Rules<Zab>) {
    let response = if node.phase() == Phase::Broadcast && node.applied >= node.recalled {
        Response::Answer(Output::Value(node.machine.read(key)))
    } else {
        Response::NotLeader(None)
    };

    rules.reply(
        "a node serves local reads during broadcast, once it has delivered its old history",
        operation,
        response,
    );
}

/// Replays the compacted transactions, if the synced history still has them.
fn compacts_truly(after: &Outcome<'_, Zab>) -> bool {
    let (old, new) = (&after.synced.history, after.durable.history.snapshot());
    let compacts = after
        .writes()
        .any(|write| matches!(write, Write::Compact(_)));
    if !compacts || old.view().at(new.index) != Some(new.record) {
        return true;
    }

    let mut machine = old.snapshot().machine.clone();
    for done in (old.start() + 1..=new.index).filter_map(|index| old.transaction(index)) {
        machine.apply(done.client, done.sequence, done.command);
    }
    machine == new.machine && old.zxid_at(new.index) == Some(new.zxid)
}

fn answers_commands(applied: Index, rules: &mut Rules<Zab>) {
    rules.require(
        "an established leader answers the commands that it delivers",
        move |after| {
            let history = &after.durable.history;
            let mut delivered =
                (applied + 1..=after.node.applied).filter_map(|index| history.transaction(index));
            let is_answered = |transaction: &Transaction| {
                let (client, sequence) = (transaction.client, transaction.sequence);
                let output = after.node.machine.answered(client, sequence);
                output.is_none_or(|output| {
                    after.has_replied((client, sequence), &Response::Answer(output))
                })
            };

            !after.node.is_established() || delivered.all(is_answered)
        },
    );
}

fn proposes(operation: Operation, cx: &Cx<'_>, rules: &mut Rules<Zab>) {
    let (disk, last) = (cx.durable(), cx.durable().history.last_zxid());
    let (epoch, index) = (disk.current_epoch, disk.history.last_index() + 1);
    let counter = if last.epoch == epoch {
        last.counter + 1
    } else {
        1
    };

    rules.require(
        "a leader proposes a command with the next zxid, or ends its epoch (l.3.1)",
        move |after| {
            let (Some(leading), Some(new)) =
                (leading(after), after.durable.history.transaction(index))
            else {
                return is_looking(after)
                    && counter > after.config.counter_max
                    && after.has_replied(operation, &Response::NotLeader(None));
            };
            (new.client, new.sequence) == operation
                && (new.zxid.epoch, new.zxid.counter) == (epoch, counter)
                && proposed(after).eq(followers(leading, after).iter().map(|node| (node, index)))
        },
    );
}

pub(super) fn as_follower(
    node: &Zab,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<Zab>,
) {
    match *message {
        Message::Propose(proposal) => {
            rules.require(
                "a follower stores and acknowledges the next proposal (f.3.2)",
                move |after| {
                    let (epoch, last) = (proposal.epoch, proposal.place);
                    after.durable.history.last_zxid() == last.zxid
                        && after.has_sent(from, &Message::Ack { epoch, last })
                },
            );
        }
        Message::UpToDate { committed, .. }
        | Message::Commit { committed, .. }
        | Message::Ping { committed, .. } => {
            let index = committed
                .index
                .min(cx.durable().history.last_index())
                .max(node.committed);
            let is_ping = matches!(message, Message::Ping { .. });
            rules.require(
                "a follower commits what its leader has committed (f.2.2, f.3.3)",
                move |after| {
                    let answered =
                        after.receivers(|message| matches!(message, Message::Pong { .. }));
                    (after.node.phase(), after.node.committed) == (Phase::Broadcast, index)
                        && after.has_armed(Timer::Leader)
                        && answered.contains(from) == is_ping
                },
            );
        }
        _ => {}
    }
}

pub(super) fn as_leader(
    before: &Leading,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<Zab>,
) {
    let (Message::Ack { last, .. }
    | Message::Pong { last, .. }
    | Message::AckNewLeader { last, .. }) = message
    else {
        return;
    };

    let known = before.stored.get(&from).copied().unwrap_or(0);
    let stored = last.index.min(cx.durable().history.last_index()).max(known);
    rules.require(
        "a leader records what a follower has stored",
        move |after| {
            leading(after).is_some_and(|leading| {
                leading.stored.get(&from) == Some(&stored) && leading.heard.contains(from)
            })
        },
    );
}

pub(super) fn on_ping(rules: &mut Rules<Zab>) {
    rules.require(
        "a leader pings its followers, and repeats the proposals that they lack",
        |after| {
            leading(after).is_some_and(|leading| {
                let lacking = followers(leading, after)
                    .iter()
                    .flat_map(|node| lacking(node, leading, after));
                after.receivers(|message| matches!(message, Message::Ping { .. }))
                    == followers(leading, after)
                    && proposed(after).eq(lacking)
            })
        },
    );
}

pub(super) fn on_quorum_check(before: &Leading, cx: &Cx<'_>, rules: &mut Rules<Zab>) {
    let heard = before.heard.or(NodeSet::of(cx.me()));
    let stays = before.phase == Phase::Broadcast && cx.config().is_quorum(heard);
    let kept = heard.and(before.stored.keys().copied().collect());

    rules.require(
        "an established leader stays if it has heard from a quorum, and drops silent followers",
        move |after| {
            leading(after).map(|leading| leading.stored.keys().copied().collect())
                == stays.then_some(kept)
        },
    );
}

fn followers(leading: &Leading, after: &Outcome<'_, Zab>) -> NodeSet {
    others(leading.stored.keys().copied(), after)
}

/// Returns the receiver and the index of each proposal that was sent.
fn proposed(after: &Outcome<'_, Zab>) -> impl Iterator<Item = (NodeId, Index)> {
    after.sent().filter_map(|(to, message)| match message {
        Message::Propose(proposal) => Some((to, proposal.place.index)),
        _ => None,
    })
}

/// Returns the same for the proposals that a follower has not stored.
fn lacking(
    node: NodeId,
    leading: &Leading,
    after: &Outcome<'_, Zab>,
) -> impl Iterator<Item = (NodeId, Index)> + use<> {
    let (stored, last) = (
        leading.stored.get(&node),
        after.durable.history.last_index(),
    );
    (stored.map_or(last, |stored| *stored) + 1..=last).map(move |index| (node, index))
}
