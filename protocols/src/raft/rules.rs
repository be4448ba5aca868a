//! The [step rules](crate::rules) of Raft. Sections are those of the dissertation.

use tribunal_histories::{NodeId, NodeSet, Role, Voters};

use super::log::Write;
use super::message::{Campaign, Message, Response};
use super::request::{Change, Request};
use super::state::{Cx, Raft};
use crate::contract::{ClientId, Input};
use crate::rules::{Outcome, Rules};
use crate::state_machine::Action;

pub(super) fn list(node: &Raft, input: &Input<Raft>, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    match input {
        Input::Message { from, message } => on_message(node, *from, message, cx, rules),
        Input::Request {
            client,
            sequence,
            request,
        } => match request {
            Request::Command(command) => {
                on_command(node, (*client, *sequence), command.action, rules)
            }
            Request::Change(change) => on_change(node, (*client, *sequence), *change, cx, rules),
        },
        Input::Synced if node.role == Role::Candidate && cx.synced().term < cx.durable().term => {
            rules.require("a candidate's own vote counts only on disk", |after| {
                after.node.role == Role::Candidate
            });
        }
        Input::Synced | Input::Timer { .. } => {}
    }

    if let Some(change) = node.leadership.change {
        answers_when_committed((change.client, change.sequence), change.target, rules);
    }
    if !node.leadership.reads.is_empty() {
        confirms_reads(node, rules);
    }
    if node.applied < node.applied_before_start {
        remembers_old_log(node, rules);
    }

    // Entries that are simply missing are left out, because ordinary crashes test that often.
    rules.skip_dependent_write(|write, after| match write {
        Write::Append { after: index, .. } => {
            let synced = after.synced.log.view().at(*index);
            synced.is_some() && synced != after.durable.log.view().at(*index)
        }
        _ => false,
    });
}

pub(super) fn on_boot(rules: &mut Rules<Raft>) {
    rules.require(
        "with leases, a restarted node assumes that a leader holds one (§6.4.1)",
        |after| after.node.heard_leader || !after.config.lease_reads,
    );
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

fn on_message(node: &Raft, from: NodeId, message: &Message, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    let current = cx.durable().term;
    if let Message::Appended { round, .. } = *message
        && node.role == Role::Leader
        && message.term() == current
    {
        let highest = round.max(node.leadership.answered_rounds[from.index()]);
        rules.require("an answer confirms only its own round", move |after| {
            let answered = after.node.leadership.answered_rounds.get(from.index());
            answered.is_none_or(|answered| *answered == highest)
        });
    }

    // Any step may begin with a compaction.
    let snapshot_after = cx.config().snapshot_after;
    let compacts =
        snapshot_after > 0 && node.applied >= cx.durable().snapshot.index + snapshot_after;
    if let Some(statement) = why_ignored(node, from, message, cx).filter(|_| !compacts) {
        rules.ignore(node, statement);
    }
}

fn why_ignored(node: &Raft, from: NodeId, message: &Message, cx: &Cx<'_>) -> Option<&'static str> {
    let (current, role) = (cx.durable().term, node.role);
    let has_other_leader = (role == Role::Leader || node.heard_leader) && node.leader != Some(from);
    let leads_in = |term| role == Role::Leader && term == current;

    match *message {
        Message::RequestVote(request) if request.campaign == Campaign::Election => {
            (has_other_leader && cx.config().sticks_to_leaders())
                .then_some("a node that hears from a leader ignores other candidates (§4.2.3)")
        }
        Message::Vote {
            term,
            granted: true,
            pre: true,
        } => (role != Role::PreCandidate || term != current + 1)
            .then_some("a pre-vote counts only for the election that asked for it"),
        _ if message.term() > current => None,
        Message::Vote { term, granted, .. } => {
            (role != Role::Candidate || term < current || !granted)
                .then_some("a vote counts only for the election that asked for it")
        }
        Message::Appended { .. } | Message::Refused(_) => (!leads_in(message.term()))
            .then_some("an answer counts only for the leader of its term"),
        Message::TimeoutNow { term } => (term < current || role != Role::Follower)
            .then_some("only a follower of the same term takes over the leadership (§3.10)"),
        _ => None,
    }
}

fn on_command(node: &Raft, operation: (ClientId, u32), action: Action, rules: &mut Rules<Raft>) {
    if action == Action::LocalRead && node.applied < node.applied_before_start {
        rules.require(
            "a restarted node serves local reads only after it has applied its old log",
            |after| {
                let mut replies = after.replies();
                replies.all(|(_, response)| matches!(response, Response::NotLeader(_)))
            },
        );
    }
    if action == Action::Read && node.role == Role::Leader && node.leadership.transfer.is_none() {
        on_read(node, operation, rules);
    }
}

fn on_read(node: &Raft, operation: (ClientId, u32), rules: &mut Rules<Raft>) {
    let round = node.leadership.round;
    let has_lease = node.leadership.leases.iter().any(|lease| lease.held);
    rules.require(
        "a read without a lease waits for a new round of heartbeats (§6.4)",
        move |after| {
            let last = after.node.leadership.reads.last();
            let waits = last.is_some_and(|read| {
                (read.client, read.sequence) == operation && read.round > round
            });
            waits || has_lease || voters(after).has_quorum(NodeSet::of(after.me))
        },
    );
    rules.require("a read waits until its index is applied (§6.4)", |after| {
        served_reads(after).all(|(_, index)| index <= after.node.applied)
    });
}

fn confirms_reads(node: &Raft, rules: &mut Rules<Raft>) {
    let (reads, old_voters) = (node.leadership.reads.clone(), node.in_force.voters);
    rules.require(
        "a waiting read is answered once a quorum has confirmed its round and its index is applied (§6.4)",
        move |after| {
            let answered = &after.node.leadership.answered_rounds;
            let is_confirmed = |round: u64, voters: Voters| {
                let nodes = NodeId::all(answered.len());
                let nodes = nodes.filter(|node| *node == after.me || answered[node.index()] >= round);
                voters.has_quorum(nodes.collect())
            };
            let is_ready = |(operation, index): ((ClientId, u32), u64)| {
                let mut same = reads.iter().filter(|read| (read.client, read.sequence) == operation);
                same.next().is_none_or(|read| {
                    // A lease may serve a copy of the request at once.
                    let has_lease = after.node.leadership.leases.iter().any(|lease| lease.held);
                    let mut either = [old_voters, voters(after)].into_iter();
                    index <= after.node.applied
                        && (has_lease || either.any(|voters| is_confirmed(read.round, voters)))
                })
            };
            after.node.role != Role::Leader || served_reads(after).all(is_ready)
        },
    );
}

/// Returns the reads that a step has answered, each with its read index.
fn served_reads(after: &Outcome<'_, Raft>) -> impl Iterator<Item = ((ClientId, u32), u64)> {
    after
        .replies()
        .filter_map(|(operation, response)| match response {
            Response::Read { index, .. } => Some((operation, *index)),
            _ => None,
        })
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
            after.node.applied_before_start >= kept.fold(old_end, u64::min)
        },
    );
}

fn on_change(
    node: &Raft,
    operation: (ClientId, u32),
    change: Change,
    cx: &Cx<'_>,
    rules: &mut Rules<Raft>,
) {
    if node.role != Role::Leader {
        return;
    }

    let voters = node.in_force.voters;
    let target = match change {
        Change::Transfer(to) => return on_transfer(to == cx.me(), voters.contains(to), rules),
        Change::Reconfigure(nodes) => nodes,
        Change::Add(added) => voters.incoming.or(NodeSet::of(added)),
        Change::Remove(removed) => voters.incoming.without(NodeSet::of(removed)),
    };

    let unknown = target.without(NodeSet::all(cx.config().nodes));
    let is_possible = !target.is_empty() && unknown.is_empty();
    rules.require(
        "a change is impossible only if it leaves no voter or names an unknown node",
        move |after| is_possible != has_replied(after, &Response::Impossible),
    );
    if node.leadership.change.is_none() {
        answers_when_committed(operation, target, rules);
    }
}

fn on_transfer(is_to_self: bool, is_to_voter: bool, rules: &mut Rules<Raft>) {
    rules.require(
        "a transfer of the leadership to another voter is attempted (§3.10)",
        move |after| {
            if is_to_self {
                has_replied(after, &Response::Changed)
            } else if is_to_voter {
                after.node.leadership.transfer.is_some()
            } else {
                has_replied(after, &Response::Impossible)
            }
        },
    );
}

fn answers_when_committed(operation: (ClientId, u32), target: NodeSet, rules: &mut Rules<Raft>) {
    rules.require(
        "a change succeeds only when its final configuration is committed (§4.1)",
        move |after| {
            let mut replies = after.replies();
            let has_succeeded = replies.any(|reply| reply == (operation, &Response::Changed));
            let is_committed = after.node.in_force.index <= after.node.commit;
            !has_succeeded || is_committed && voters(after) == Voters::of(target)
        },
    );
}

fn has_replied(after: &Outcome<'_, Raft>, response: &Response) -> bool {
    after.replies().any(|(_, other)| other == response)
}

fn voters(after: &Outcome<'_, Raft>) -> Voters {
    after.node.in_force.voters
}
