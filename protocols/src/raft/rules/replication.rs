//! Rules for log replication and commitment.

use tribunal_histories::{NodeId, NodeSet, Role};

use super::{Operation, voters};
use crate::raft::log::{Index, Payload};
use crate::raft::message::{Append, Message, Refused, Response, Timer};
use crate::raft::state::{Cx, Raft};
use crate::rules::{Outcome, Rules};

pub(super) fn always(node: &Raft, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    if node.role == Role::Leader {
        answers_commands(node.applied, rules);
    }

    let end = cx.durable().log.last_index();
    rules.require(
        "a leader sends its log, commit index and round as they are (§3.5)",
        move |after| {
            after.node.role != Role::Leader
                || after
                    .sent()
                    .all(|(_, message)| is_faithful(message, end, after))
        },
    );

    rules.require(
        "committed entries are applied, unless a snapshot waits for the disk (§3.5)",
        |after| {
            let applied = after.node.applied;
            applied == after.node.commit || applied < after.durable.snapshot.index
        },
    );
}

fn answers_commands(applied: Index, rules: &mut Rules<Raft>) {
    rules.require(
        "a leader answers the commands that it applies (§6.3)",
        move |after| {
            let mut entries = (applied + 1..=after.node.applied)
                .filter_map(|index| after.durable.log.entry(index));
            after.node.role != Role::Leader
                || entries.all(|entry| match entry.payload {
                    Payload::Command {
                        client, sequence, ..
                    } => {
                        let output = after.node.machine.answered(client, sequence);
                        output.is_none_or(|output| {
                            after.has_replied((client, sequence), &Response::Answer(output))
                        })
                    }
                    Payload::Noop | Payload::Voters(_) => true,
                })
        },
    );
}

fn is_faithful(message: &Message, old_end: Index, after: &Outcome<'_, Raft>) -> bool {
    let (node, disk) = (after.node, after.durable);
    match message {
        Message::Append(append) => {
            let mut entries = (append.prev_index + 1..).zip(&append.entries);
            let limit = after.config.entries_per_message as Index;
            let counts = old_end.saturating_sub(append.prev_index).min(limit)..=limit;

            (append.term, append.commit, append.round)
                == (disk.term, node.commit, node.leadership.round)
                && disk.log.term_at(append.prev_index) == Some(append.prev_term)
                && counts.contains(&(append.entries.len() as Index))
                && entries.all(|(index, entry)| disk.log.entry(index) == Some(entry))
        }
        Message::Install {
            term,
            snapshot,
            round,
        } => {
            (*term, snapshot.index, *round)
                == (disk.term, disk.snapshot.index, node.leadership.round)
        }
        _ => true,
    }
}

pub(super) fn on_command(node: &Raft, operation: Operation, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    let output = node.machine.answered(operation.0, operation.1);
    let next = cx.durable().log.last_index() + 1;
    rules.require(
        "a leader appends a command, unless its session has the answer (§6.3)",
        move |after| match (
            output,
            after.durable.log.entry(next).map(|entry| entry.payload),
        ) {
            (Some(output), None) => after.has_replied(operation, &Response::Answer(output)),
            (
                None,
                Some(Payload::Command {
                    client, sequence, ..
                }),
            ) => (client, sequence) == operation,
            _ => false,
        },
    );
}

pub(super) fn on_heartbeat(rules: &mut Rules<Raft>) {
    rules.require(
        "a heartbeat goes to all other voters and learners (§3.4)",
        |after| {
            let members = voters(after).all().or(after.node.leadership.learners);
            after.receivers(|_| true) == members.without(NodeSet::of(after.me))
        },
    );
}

pub(super) fn on_append(
    node: &Raft,
    from: NodeId,
    append: &Append,
    cx: &Cx<'_>,
    rules: &mut Rules<Raft>,
) {
    follows(from, rules);

    let (log, old_commit) = (&cx.durable().log, node.commit);
    let Append {
        term,
        prev_index,
        commit,
        round,
        ..
    } = *append;
    let holds = |index, term| index < log.start() || log.term_at(index) == Some(term);
    if !holds(prev_index, append.prev_term) {
        let old_end = log.view().last();
        let is_answer = move |refusal: &Refused| {
            (refusal.term, refusal.prev_index, refusal.round) == (term, prev_index, round)
                && (1..=prev_index).contains(&refusal.conflict_index)
        };
        return rules.require(
            "a follower rejects entries that do not continue its log (§3.5)",
            move |after| {
                let refused = after.receivers(
                    |message| matches!(message, Message::Refused(refusal) if is_answer(refusal)),
                );
                refused.contains(from)
                    && (after.durable.log.view().last(), after.node.commit) == (old_end, old_commit)
            },
        );
    }

    let match_index = prev_index + append.entries.len() as Index;
    let mut entries = (prev_index + 1..).zip(&append.entries);
    let end = match append.entries.last() {
        Some(last) if !entries.all(|(index, entry)| holds(index, entry.term)) => {
            (match_index, last.term)
        }
        _ => (log.last_index(), log.last_term()),
    };
    rules.require(
        "a follower stores the entries that it lacks, and cuts its log off only at a conflict (§3.5)",
        move |after| {
            (after.durable.log.last_index(), after.durable.log.last_term()) == end
                && after.has_sent(from, &Message::Appended { term, match_index, round })
        },
    );

    rules.require(
        "a follower commits what the leader has committed, up to the last new entry (§3.5)",
        move |after| after.node.commit == old_commit.max(commit.min(match_index)),
    );
}

pub(super) fn follows(leader: NodeId, rules: &mut Rules<Raft>) {
    rules.require(
        "a node follows the leader of its term (§3.4)",
        move |after| {
            (after.node.role, after.node.leader) == (Role::Follower, Some(leader))
                && after.has_armed(Timer::Election)
        },
    );
}

pub(super) fn on_appended(
    node: &Raft,
    from: NodeId,
    match_index: Index,
    cx: &Cx<'_>,
    rules: &mut Rules<Raft>,
) {
    let highest = match_index.max(node.leadership.peers[from.index()].match_index);
    rules.require(
        "a leader records what a follower has stored (§3.5)",
        move |after| {
            let progress = after.node.leadership.peers.get(from.index());
            progress.is_none_or(|progress| {
                progress.match_index == highest && progress.next_index > highest
            })
        },
    );
    commits(node, Some((from, highest)), cx, rules);
}

pub(super) fn on_refusal(node: &Raft, from: NodeId, refusal: Refused, rules: &mut Rules<Raft>) {
    let known = node.leadership.peers[from.index()].match_index;
    rules.require(
        "after a rejection, a leader retries earlier, but not before the entries that match (§3.5)",
        move |after| {
            let retried = after.receivers(|message| match message {
                Message::Append(append) => (known..refusal.prev_index).contains(&append.prev_index),
                other => matches!(other, Message::Install { .. }),
            });
            retried.contains(from) == (refusal.prev_index > known)
                && after.node.leadership.peers[from.index()].match_index == known
        },
    );
}

pub(super) fn on_synced(node: &Raft, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    rules.require("a snapshot is loaded once it is on disk (§5.1)", |after| {
        after.node.applied >= after.synced.snapshot.index
    });
    if node.role == Role::Leader {
        commits(node, None, cx, rules);
    }
}

/// Requires the commit index that follows from the match indexes, one of which the step may raise.
fn commits(node: &Raft, raised: Option<(NodeId, Index)>, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    let log = &cx.durable().log;
    let stored = |holder: NodeId| match raised {
        _ if holder == cx.me() => cx.synced().log.last_index().min(log.last_index()),
        Some((follower, index)) if follower == holder => index,
        _ => node.leadership.peers[holder.index()].match_index,
    };
    let nodes = || NodeId::all(cx.config().nodes);
    let is_committed = |index: &Index| {
        let holders = nodes().filter(|holder| stored(*holder) >= *index);
        log.term_at(*index) == Some(cx.durable().term)
            && node.in_force.voters.has_quorum(holders.collect())
    };

    let later = nodes().map(stored).filter(|index| *index > node.commit);
    let commit = later.filter(is_committed).max().unwrap_or(node.commit);
    rules.require(
        "a leader commits the last entry of its term that a quorum has stored (§3.6.2)",
        move |after| after.node.commit == commit,
    );
}
