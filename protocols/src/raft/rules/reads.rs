//! Rules for reads and leases.

use tribunal_histories::{NodeId, NodeSet, Role, Voters};

use super::{Operation, voters};
use crate::raft::message::{Response, Timer};
use crate::raft::state::{Cx, Raft};
use crate::rules::{Outcome, Rules};
use crate::state_machine::{Key, Output};

pub(super) fn always(node: &Raft, rules: &mut Rules<Raft>) {
    if node.role != Role::Leader {
        return;
    }

    if !node.leadership.reads.is_empty() {
        confirms_reads(node, rules);
    }

    let round = node.leadership.round;
    rules.require(
        "a lease begins before its round, needs a quorum, and ends with a transfer (§6.4.1)",
        move |after| {
            let leadership = &after.node.leadership;
            let may_have_one = after.config.lease_reads && !leadership.handed_over;
            (0..).zip(&leadership.leases).all(|(number, lease)| {
                (!after.has_armed(Timer::Lease(number)) || lease.round > round)
                    && (lease.round == 0 || may_have_one)
                    && (!lease.held
                        || lease.round > 0 && is_confirmed(lease.round, voters(after), after))
            })
        },
    );
}

pub(super) fn on_heartbeat(node: &Raft, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    let is_free = node.leadership.leases.iter().any(|lease| !lease.held);
    let asks = cx.config().lease_reads && is_free && !node.leadership.handed_over;
    rules.require(
        "a heartbeat asks for a lease, unless both are held (§6.4.1)",
        move |after| (after.has_armed(Timer::Lease(0)) || after.has_armed(Timer::Lease(1))) == asks,
    );
}

pub(super) fn on_lease_end(number: u8, rules: &mut Rules<Raft>) {
    rules.require("a lease ends with its timer (§6.4.1)", move |after| {
        let lease = after.node.leadership.leases[usize::from(number)];
        lease.round == 0 && !lease.held
    });
}

pub(super) fn on_answer(node: &Raft, from: NodeId, round: u64, rules: &mut Rules<Raft>) {
    let highest = round.max(node.leadership.answered_rounds[from.index()]);
    rules.require("an answer confirms only its own round", move |after| {
        let answered = after.node.leadership.answered_rounds.get(from.index());
        let is_heard = round == 0 || after.node.leadership.heard.contains(from);
        answered.is_none_or(|answered| *answered == highest && is_heard)
    });

    rules.require(
        "a read that is confirmed and applied waits no longer (§6.4)",
        |after| {
            after.node.leadership.reads.first().is_none_or(|read| {
                read.index > after.node.applied || !is_confirmed(read.round, voters(after), after)
            })
        },
    );
}

pub(super) fn on_local_read(node: &Raft, operation: Operation, key: Key, rules: &mut Rules<Raft>) {
    let response = if node.applied < node.applied_before_start {
        Response::NotLeader(None)
    } else {
        Response::Answer(Output::Value(node.machine.read(key)))
    };

    rules.reply(
        "a restarted node serves local reads once it has applied its old log",
        operation,
        response,
    );
}

pub(super) fn on_read(node: &Raft, operation: Operation, key: Key, rules: &mut Rules<Raft>) {
    let (round, index) = (
        node.leadership.round,
        node.commit.max(node.leadership.first_index),
    );
    let has_lease = node.leadership.leases.iter().any(|lease| lease.held);

    rules.require(
        "a read without a lease waits for a new round of heartbeats (§6.4)",
        move |after| {
            let last = after.node.leadership.reads.last();
            let waits = last.is_some_and(|read| {
                (read.client, read.sequence) == operation
                    && (read.key, read.round, read.index) == (key.0, round + 1, index)
            });
            let may_answer = has_lease || voters(after).has_quorum(NodeSet::of(after.me));
            waits || may_answer && after.has_replied(operation, &answer(key, index, after))
        },
    );

    rules.require(
        "a read waits until its index is applied (§6.4)",
        move |after| served_reads(after).next().is_none() || after.node.applied >= index,
    );
}

fn confirms_reads(node: &Raft, rules: &mut Rules<Raft>) {
    let (reads, old_voters) = (node.leadership.reads.clone(), node.in_force.voters);
    rules.require(
        "a read is answered once its round is confirmed and its index is applied (§6.4)",
        move |after| {
            let is_ready = |(operation, index): (Operation, u64)| {
                let mut same = reads
                    .iter()
                    .filter(|read| (read.client, read.sequence) == operation);
                same.next().is_none_or(|read| {
                    // A lease may serve a copy of the request at once.
                    let has_lease = after.node.leadership.leases.iter().any(|lease| lease.held);
                    let mut either = [old_voters, voters(after)].into_iter();
                    index <= after.node.applied
                        && (has_lease
                            || either.any(|voters| is_confirmed(read.round, voters, after)))
                })
            };
            after.node.role != Role::Leader || served_reads(after).all(is_ready)
        },
    );
}

fn is_confirmed(round: u64, voters: Voters, after: &Outcome<'_, Raft>) -> bool {
    let answered = &after.node.leadership.answered_rounds;
    let nodes = NodeId::all(answered.len());
    let nodes = nodes.filter(|node| *node == after.me || answered[node.index()] >= round);
    voters.has_quorum(nodes.collect())
}

/// Returns the reads that a step has answered, each with its read index.
fn served_reads(after: &Outcome<'_, Raft>) -> impl Iterator<Item = (Operation, u64)> {
    after
        .replies()
        .filter_map(|(operation, response)| match response {
            Response::Read { index, .. } => Some((operation, *index)),
            _ => None,
        })
}

/// Returns the answer to a read that has waited for `index`.
fn answer(key: Key, index: u64, after: &Outcome<'_, Raft>) -> Response {
    Response::Read {
        object: after.node.machine.read(key),
        term: after.durable.term,
        index,
    }
}
