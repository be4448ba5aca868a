//! Rules for reads and leases.

use tribunal_histories::{NodeId, NodeSet, Role};

use crate::multi_paxos::config::Reads;
use crate::multi_paxos::message::{Message, Timer};
use crate::multi_paxos::state::{Cx, MultiPaxos, QuorumRead};
use crate::rules::{Operation, Outcome, Rules};
use crate::state_machine::{Key, Output, Response};

pub(super) fn on_answer(
    node: &MultiPaxos,
    from: NodeId,
    round: u64,
    rules: &mut Rules<MultiPaxos>,
) {
    let highest = round.max(node.leadership.answered_rounds[from.index()]);
    rules.require("an answer confirms only its own round", move |after| {
        after.node.leadership.answered_rounds[from.index()] == highest
    });
}

pub(super) fn on_read(
    node: &MultiPaxos,
    operation: Operation,
    key: Key,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    let has_lease = node.leadership.lease_round > node.lease_ended;
    let may_answer = has_lease || cx.config().nodes == 1;

    rules.require("a read without a lease waits", move |after| {
        let value = Response::Answer(Output::Value(after.node.machine.read(key)));
        let last = after.node.leadership.reads.back();

        last.is_some_and(|read| ((read.client, read.sequence), read.key) == (operation, key))
            || may_answer && after.has_replied(operation, &value)
    });
}

pub(super) fn confirms_reads(node: &MultiPaxos, cx: &Cx<'_>, rules: &mut Rules<MultiPaxos>) {
    let (waiting, lease_round) = (node.leadership.reads.clone(), node.leadership.lease_round);
    let (round, has_lease) = (node.round, lease_round > node.lease_ended);
    let slot = cx.durable().ledger.end().max(node.leadership.inherited);

    rules.require(
        "a read waits only for the chosen and inherited slots and a new round of heartbeats",
        move |after| {
            let now = &after.node.leadership.reads;
            let is_sound = |read: &QuorumRead| {
                (read.slot, read.round) == (slot, if has_lease { 0 } else { round + 1 })
            };
            let mut served = waiting.iter().filter(|read| !now.contains(read));
            let mut new = now.iter().filter(|read| !waiting.contains(read));

            after.node.role != Role::Leader
                || served.all(|read| is_ready(read, after))
                    && new.all(is_sound)
                    && !now.iter().any(|read| is_ready(read, after))
        },
    );

    rules.require(
        "a lease begins when a majority has answered its round",
        move |after| {
            let now = after.node.leadership.lease_round;
            now <= lease_round || now <= after.node.round && is_confirmed(now, after)
        },
    );

    rules.require(
        "each round of heartbeats has a new number, and starts the timer of its lease",
        move |after| {
            after.sent().all(|(_, message)| match *message {
                Message::Heartbeat { round: new, .. } => {
                    new > round
                        && new == after.node.round
                        && after.node.leadership.answered_rounds[after.me.index()] == new
                        && after.has_armed(Timer::Lease(new))
                            == (after.config.reads == Reads::Lease)
                }
                _ => true,
            })
        },
    );
}

fn is_ready(read: &QuorumRead, after: &Outcome<'_, MultiPaxos>) -> bool {
    after.durable.ledger.end() >= read.slot && is_confirmed(read.round, after)
}

fn is_confirmed(round: u64, after: &Outcome<'_, MultiPaxos>) -> bool {
    let (all, answered) = (
        NodeSet::all(after.config.nodes),
        &after.node.leadership.answered_rounds,
    );
    let confirmed = all.iter().filter(|node| answered[node.index()] >= round);
    all.has_majority_in(confirmed.collect())
}
