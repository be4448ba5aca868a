//! The [step rules](crate::rules) of Multi-Paxos.

use tribunal_histories::{NodeId, NodeSet, Role};

use super::config::Reads;
use super::message::{Message, Timer};
use super::state::{Cx, MultiPaxos, QuorumRead};
use crate::contract::Input;
use crate::rules::{Outcome, Rules};
use crate::state_machine::Action;

pub(super) fn list(
    node: &MultiPaxos,
    input: &Input<MultiPaxos>,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    match input {
        Input::Message { from, message } => on_message(node, *from, message, cx, rules),
        Input::Timer { timer, .. } => on_timer(node, *timer, cx, rules),
        Input::Request { request, .. } if request.action == Action::Read => {
            on_read(node, cx, rules)
        }
        Input::Request { .. } | Input::Synced => {}
    }
    if node.role == Role::Leader {
        confirms_reads(node, cx, rules);
    }

    let promised = cx.durable().promised;
    rules.require("a promise is never lowered", move |after| {
        after.durable.promised >= promised
    });
    rules.require("the disk records the end of a recovery", |after| {
        after.durable.amnesic == (after.node.role == Role::Recovering)
    });
}

fn on_message(
    node: &MultiPaxos,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    if let Some(statement) = why_ignored(node, message, cx) {
        return rules.ignore(node, statement);
    }

    if let Message::Alive { round, .. } = *message {
        let highest = round.max(node.leadership.answered_rounds[from.index()]);
        rules.require("an answer confirms only its own round", move |after| {
            after.node.leadership.answered_rounds[from.index()] == highest
        });
    }
}

fn why_ignored(node: &MultiPaxos, message: &Message, cx: &Cx<'_>) -> Option<&'static str> {
    let (promised, role) = (cx.durable().promised, node.role);
    match *message {
        Message::Prepare { .. } | Message::Accept { .. } if role == Role::Recovering => {
            Some("a node that has lost its disk neither promises nor votes")
        }
        Message::Prepare { ballot, .. } => {
            (ballot <= promised).then_some("an acceptor promises only a higher ballot")
        }
        Message::Accept { ballot, .. } | Message::Heartbeat { ballot, .. } => {
            (ballot < promised).then_some("an acceptor follows no ballot below its promise")
        }
        Message::Promise(ref promise) => {
            let is_awaited = matches!(role, Role::Candidate | Role::Recovering)
                && (promise.ballot, promise.asked) == (node.candidacy.ballot, cx.durable().serial);
            (!is_awaited)
                .then_some("a promise counts only for the ballot and the disk that asked for it")
        }
        Message::Accepted { ballot, .. } | Message::Alive { ballot, .. } => (role != Role::Leader
            || ballot != node.leadership.ballot)
            .then_some("an answer counts only for the leader of its ballot"),
        _ => None,
    }
}

fn on_timer(node: &MultiPaxos, timer: Timer, cx: &Cx<'_>, rules: &mut Rules<MultiPaxos>) {
    match timer {
        Timer::Election if node.role != Role::Leader => {
            let highest = cx.durable().promised.max(node.candidacy.ballot);
            rules.require("a candidate takes a new ballot of its own", move |after| {
                let (ballot, nodes) = (after.node.candidacy.ballot, after.config.nodes as u64);
                ballot > highest && (ballot - 1) % nodes == after.me.index() as u64
            });
        }
        Timer::Lease(round) => rules.require("a lease ends with its timer", move |after| {
            after.node.lease_ended >= round
        }),
        Timer::Election | Timer::Heartbeat => {}
    }
}

fn on_read(node: &MultiPaxos, cx: &Cx<'_>, rules: &mut Rules<MultiPaxos>) {
    let asks_others = cx.config().reads != Reads::Log && cx.config().nodes > 1;
    let has_lease = node.leadership.lease_round > node.lease_ended;
    if node.role == Role::Leader && asks_others && !has_lease {
        let waiting = node.leadership.reads.len();
        rules.require("a read without a lease waits", move |after| {
            after.node.leadership.reads.len() > waiting
        });
    }
}

fn confirms_reads(node: &MultiPaxos, cx: &Cx<'_>, rules: &mut Rules<MultiPaxos>) {
    let (waiting, lease_round) = (node.leadership.reads.clone(), node.leadership.lease_round);
    let (round, has_lease) = (node.round, lease_round > node.lease_ended);
    let slot = cx.durable().ledger.end().max(node.leadership.inherited);

    rules.require(
        "a read waits for the chosen and inherited slots and a new round of heartbeats, and for nothing else",
        move |after| {
            let now = &after.node.leadership.reads;
            let is_sound = |read: &QuorumRead| read.slot >= slot && (has_lease || read.round > round);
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
            now <= lease_round || is_confirmed(now, after)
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
