//! Rules for snapshots and the log on disk.

use tribunal_histories::{NodeId, VotersRecord};

use super::replication;
use crate::raft::log::{HardState, Payload, Snapshot, Write};
use crate::raft::message::Message;
use crate::raft::state::{Cx, Raft};
use crate::rules::Rules;

pub(super) fn on_boot(rules: &mut Rules<Raft>) {
    rules.require(
        "a node starts from its snapshot, in no earlier term than its log",
        |after| {
            let (node, disk) = (after.node, after.durable);
            (node.commit, node.applied) == (disk.snapshot.index, disk.snapshot.index)
                && node.applied_before_start == disk.log.last_index()
                && disk.term >= disk.log.last_term()
        },
    );
}

pub(super) fn always(node: &Raft, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    compacts(node, cx, rules);
    remembers_old_log(node, rules);
    rules.require(
        "the log begins no later than the snapshot ends (§5.1)",
        |after| after.durable.log.start() <= after.durable.snapshot.index,
    );

    let end = cx.durable().log.last_index();
    rules.require(
        "the latest configuration in the log or the snapshot is in force (§4.1, §5.1)",
        move |after| {
            let only_appends = after.writes().all(|write| match write {
                Write::Append { after: index, .. } => *index == end,
                other => matches!(other, Write::Vote { .. }),
            });
            let last = after.durable.log.changes().last();
            last.is_none_or(|last| *last == after.node.in_force)
                && (only_appends || lists_changes(after.durable))
        },
    );

    // Entries that are simply missing are left out, because ordinary crashes test that often.
    rules.skip_dependent_write(|write, after| match write {
        Write::Append { after: index, .. } => {
            let synced = after.synced.log.view().at(*index);
            synced.is_some() && synced != after.durable.log.view().at(*index)
        }
        _ => false,
    });
}

/// Returns whether the log's list of configurations agrees with its entries and the snapshot.
fn lists_changes(disk: &HardState) -> bool {
    let (log, covered) = (&disk.log, disk.snapshot.index);
    let entries =
        (covered + 1..=log.last_index()).filter_map(|index| match log.entry(index)?.payload {
            Payload::Voters(voters) => Some(VotersRecord { index, voters }),
            _ => None,
        });

    let (earlier, later) = log.changes().split_at(
        log.changes()
            .partition_point(|change| change.index <= covered),
    );
    earlier.last().copied() == disk.snapshot.voters && entries.eq(later.iter().copied())
}

/// Returns whether the next step begins with a compaction.
pub(super) fn is_due(node: &Raft, cx: &Cx<'_>) -> bool {
    let threshold = cx.config().snapshot_after;
    threshold > 0 && node.applied >= cx.durable().snapshot.index + threshold
}

fn compacts(node: &Raft, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    let (applied, kept) = (node.applied, cx.config().entries_kept);
    let expected =
        is_due(node, cx).then(|| (applied, node.machine.digest(), applied.saturating_sub(kept)));

    rules.require(
        "a node takes a snapshot of what it has applied when its log reaches the threshold (§5.1.2)",
        move |after| {
            let taken = after.writes().find_map(|write| match write {
                Write::Snapshot { snapshot, start } if snapshot.index <= applied => {
                    Some((snapshot.index, snapshot.machine.digest(), *start))
                }
                _ => None,
            });
            taken == expected && taken.is_none_or(|(_, _, start)| after.durable.log.start() >= start)
        },
    );
}

pub(super) fn on_install(
    node: &Raft,
    from: NodeId,
    snapshot: &Snapshot,
    round: u64,
    cx: &Cx<'_>,
    rules: &mut Rules<Raft>,
) {
    replication::follows(from, rules);

    let (log, match_index) = (&cx.durable().log, snapshot.index);
    let (is_new, commit) = (match_index > node.commit, match_index.max(node.commit));
    let conflicts = log.view().at(match_index) != Some(snapshot.last);
    let end = if is_new && conflicts {
        match_index
    } else {
        log.last_index()
    };

    rules.require(
        "a follower installs a snapshot beyond its commit index, and keeps the entries that continue it (§5.1)",
        move |after| {
            let (disk, term) = (after.durable, after.durable.term);
            (after.node.commit, disk.log.last_index()) == (commit, end)
                && (!is_new || (disk.snapshot.index, disk.log.start()) == (match_index, match_index))
                && after.has_sent(from, &Message::Appended { term, match_index, round })
        },
    );
}

fn remembers_old_log(node: &Raft, rules: &mut Rules<Raft>) {
    let old_end = node.applied_before_start;
    rules.require(
        "a restarted node waits for all of its old log that was not cut off",
        move |after| {
            let kept = after.writes().map(|write| match write {
                Write::Append { after: index, .. } => *index,
                _ => after.durable.log.last_index(),
            });
            after.node.applied_before_start == kept.fold(old_end, u64::min)
        },
    );
}
