//! Rules for the primary.

use tribunal_histories::{NodeId, NodeSet, Role};

use super::{asks_for_view, peers};

use crate::primary_backup::clients::WaitingRead;
use crate::primary_backup::log::{Index, ViewNumber};
use crate::primary_backup::message::{Message, Replicate, Response};
use crate::primary_backup::{Cx, PrimaryBackup};
use crate::rules::{Operation, Outcome, Rules};
use crate::state_machine::Action;

pub(super) fn always(node: &PrimaryBackup, rules: &mut Rules<PrimaryBackup>) {
    rules.require(
        "the primary streams what a backup lacks, with its commit index and round",
        |after| {
            after.sent().all(|(to, message)| match message {
                Message::Replicate(stream) => is_faithful(stream, to, after),
                _ => true,
            })
        },
    );

    let applied = node.applied;
    rules.require(
        "the primary answers the operations that it applies",
        move |after| {
            let mut entries = (applied + 1..=after.node.applied)
                .filter_map(|index| after.durable.log.entry(index));
            after.node.role != Role::Leader
                || entries.all(|entry| {
                    let output = after.node.machine.answered(entry.client, entry.sequence);
                    output.is_none_or(|output| {
                        after.has_replied((entry.client, entry.sequence), &Response::Answer(output))
                    })
                })
        },
    );

    let waiting = node.primary_state.reads.clone();
    rules.require(
        "a read is answered once a majority has confirmed its round and its index is applied",
        move |after| {
            let now = &after.node.primary_state.reads;
            let mut served = waiting.iter().filter(|read| !now.contains(read));
            after.node.role != Role::Leader
                || served.all(|read| is_ready(read, after))
                    && now.front().is_none_or(|read| !is_ready(read, after))
        },
    );
}

fn is_faithful(stream: &Replicate, to: NodeId, after: &Outcome<'_, PrimaryBackup>) -> bool {
    let (state, log) = (&after.node.primary_state, &after.durable.log);
    let matched = state.matched[to.index()].unwrap_or(log.last_index());
    let lacking = log
        .entries_after(matched)
        .iter()
        .take(after.config.entries_per_message);
    (stream.after, stream.commit, stream.round) == (matched, after.node.commit, state.round)
        && stream.view == after.durable.view
        && lacking.eq(&stream.entries)
}

fn is_ready(read: &WaitingRead, after: &Outcome<'_, PrimaryBackup>) -> bool {
    let (all, answered) = (
        NodeSet::all(after.config.nodes),
        &after.node.primary_state.answered,
    );
    let confirmed = all
        .iter()
        .filter(|node| *node == after.me || answered[node.index()] >= read.round);
    after.node.applied >= read.index
        && (!after.config.view_change || all.has_majority_in(confirmed.collect()))
}

pub(super) fn on_request(
    node: &PrimaryBackup,
    operation: Operation,
    action: Action,
    cx: &Cx<'_>,
    rules: &mut Rules<PrimaryBackup>,
) {
    if action == Action::Read {
        let (round, index) = (
            node.primary_state.round,
            node.commit.max(node.primary_state.start),
        );
        let asks_others = cx.config().view_change && cx.config().nodes > 1;
        let waits = asks_others || node.applied < index;
        return rules.require(
            "a read waits for a new round, and for the operations of earlier views",
            move |after| {
                let last = after.node.primary_state.reads.back();
                last.is_some_and(|read| (read.round, read.index) == (round + 1, index)) == waits
                    && after.has_answered(operation) != waits
            },
        );
    }

    let (output, next) = (
        node.machine.answered(operation.0, operation.1),
        cx.durable().log.last_index() + 1,
    );

    rules.require(
        "the primary appends an operation, unless its session has the answer",
        move |after| match (output, after.durable.log.entry(next)) {
            (Some(output), None) => after.has_replied(operation, &Response::Answer(output)),
            (None, Some(entry)) => {
                (entry.client, entry.sequence) == operation && entry.view == after.durable.view
            }
            _ => false,
        },
    );
}

pub(super) fn on_heartbeat(node: &PrimaryBackup, cx: &Cx<'_>, rules: &mut Rules<PrimaryBackup>) {
    rules.require("a heartbeat writes a checkpoint", |after| {
        after.durable.checkpoint == after.node.commit
    });

    let state = &node.primary_state;
    let mut backups = state.members.without(NodeSet::of(cx.me())).iter();
    if cx.config().view_change
        && backups.any(|backup| state.silent[backup.index()] >= cx.config().silent_heartbeats_max)
    {
        return asks_for_view(cx, rules);
    }
    rules.require(
        "the primary stays while all members answer, and streams to all nodes",
        |after| {
            after.node.role == Role::Leader
                && after.receivers(|message| matches!(message, Message::Replicate(_)))
                    == peers(after)
        },
    );
}

pub(super) fn on_join(
    from: NodeId,
    ends: &[(ViewNumber, Index)],
    cx: &Cx<'_>,
    rules: &mut Rules<PrimaryBackup>,
) {
    let view_at = |index: Index| {
        ends.iter()
            .find(|(_, end)| *end >= index)
            .map(|(view, _)| *view)
    };
    let entries = (1..).zip(cx.durable().log.entries_after(0));
    let shared = entries
        .take_while(|(index, entry)| view_at(*index) == Some(entry.view))
        .count() as Index;

    rules.require(
        "the primary sends a new backup all operations after those that they share",
        move |after| {
            let log = &after.durable.log;
            let told = after.receivers(|message| match message {
                Message::Sync(missing) => {
                    (missing.view, missing.after, missing.commit)
                        == (after.durable.view, shared, after.node.commit)
                        && log.record(shared) == Some(missing.follows)
                        && missing.entries == log.entries_after(shared)
                }
                _ => false,
            });
            told.contains(from)
        },
    );
}

pub(super) fn on_accepted(
    node: &PrimaryBackup,
    from: NodeId,
    index: Index,
    round: u64,
    rules: &mut Rules<PrimaryBackup>,
) {
    let (state, backup) = (&node.primary_state, from.index());
    let expected = (
        state.matched[backup].max(Some(index)),
        state.answered[backup].max(round),
        0,
    );

    rules.require(
        "an acknowledgement makes a backup a member, and counts for its own index and round",
        move |after| {
            let state = &after.node.primary_state;
            state.members.contains(from)
                && (
                    state.matched[backup],
                    state.answered[backup],
                    state.silent[backup],
                ) == expected
        },
    );
    commits(node, rules);
}

pub(super) fn commits(node: &PrimaryBackup, rules: &mut Rules<PrimaryBackup>) {
    let old = node.commit;
    rules.require(
        "an operation is committed when all members have it on disk",
        move |after| {
            let state = &after.node.primary_state;
            let own = after
                .synced
                .log
                .last_index()
                .min(after.durable.log.last_index());
            let backups = state.members.and(peers(after)).iter();
            let everywhere = backups
                .map(|backup| state.matched[backup.index()].unwrap_or(0))
                .fold(own, Index::min);
            after.node.commit == old.max(everywhere)
        },
    );
}
