//! Rules for backups.

use tribunal_histories::{NodeId, Role};

use crate::primary_backup::log::Index;
use crate::primary_backup::message::{Message, Replicate, Sync, Timer};
use crate::primary_backup::{Cx, PrimaryBackup};
use crate::rules::Rules;

pub(super) fn on_stream(
    node: &PrimaryBackup,
    from: NodeId,
    stream: &Replicate,
    cx: &Cx<'_>,
    rules: &mut Rules<PrimaryBackup>,
) {
    rules.require("a node follows the primary of its view", move |after| {
        (after.node.role, after.node.primary) == (Role::Follower, Some(from))
            && after.has_armed(Timer::View) == after.config.view_change
    });

    let (view, round, last) = (stream.view, stream.round, cx.durable().log.last_index());
    if cx.durable().synchronised != view {
        return rules.require(
            "a backup describes its log before it takes operations of a new view",
            move |after| {
                let log = &after.durable.log;
                let views = log
                    .entries_after(0)
                    .chunk_by(|one, other| one.view == other.view);
                let ends = views
                    .scan(0, |end, entries| {
                        *end += entries.len() as Index;
                        Some((entries[0].view, *end))
                    })
                    .collect();

                let join = Message::Join { view, ends };
                log.last_index() == last && after.sent().eq([(from, &join)])
            },
        );
    }

    let end = stream.after + stream.entries.len() as Index;
    let index = if stream.after <= last {
        last.max(end)
    } else {
        last
    };
    let commit = node.commit.max(stream.commit.min(index));
    rules.require(
        "a backup appends and acknowledges the operations that continue its log",
        move |after| {
            (after.durable.log.last_index(), after.node.commit) == (index, commit)
                && after.has_sent(from, &Message::Accepted { view, index, round })
        },
    );
}

pub(super) fn on_sync(node: &PrimaryBackup, missing: &Sync, rules: &mut Rules<PrimaryBackup>) {
    let (view, index) = (missing.view, missing.after + missing.entries.len() as Index);
    let commit = node.commit.max(missing.commit);
    rules.require(
        "a backup takes over the primary's log, and confirms no round with that",
        move |after| {
            let accepted = Message::Accepted {
                view,
                index,
                round: 0,
            };
            (
                after.durable.synchronised,
                after.durable.log.last_index(),
                after.node.commit,
            ) == (view, index, commit)
                && after
                    .sent()
                    .eq(after.node.primary.map(|primary| (primary, &accepted)))
        },
    );
}
