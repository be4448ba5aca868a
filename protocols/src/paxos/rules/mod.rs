//! The [step rules](crate::rules) of Paxos.

use tribunal_histories::{NodeId, NodeSet};

use super::ballot::Ballot;
use super::config::Config;
use super::disk::{HardState, Proposal};
use super::message::{Message, Request, Response, Timer};
use super::state::{Cx, Paxos, ProposerPhase, WaitingClient};
use crate::contract::Input;
use crate::rules::{Operation, Outcome, Rules};

pub(super) fn list(node: &Paxos, input: &Input<Paxos>, cx: &Cx<'_>, rules: &mut Rules<Paxos>) {
    match *input {
        Input::Message { from, ref message } => on_message(node, from, message, cx, rules),
        Input::Request {
            client, sequence, ..
        } => on_request(node, (client, sequence), cx, rules),
        Input::Timer {
            timer: Timer::Round,
            ..
        } => rules.require("a proposer tries again while clients wait", |after| {
            matches!(after.node.proposer.phase, ProposerPhase::Preparing { .. })
                != after.node.waiting.is_empty()
        }),
        Input::Timer {
            timer: Timer::Learn,
            ..
        } => rules.require(
            "a learner asks all others until it knows the value",
            |after| {
                after.receivers(|message| *message == Message::Ask) == peers(after)
                    && waits_to_learn(after)
            },
        ),
        Input::Synced => return,
    }

    let (used, promised) = (cx.durable().ballot, cx.durable().promised());
    rules.require("a promise is never lowered", move |after| {
        after.durable.promised() >= promised
    });

    let heard_of = node.proposer.heard_of;
    rules.require(
        "a proposer records a new ballot of its own before it uses it",
        move |after| {
            after.sent().all(|(_, message)| match *message {
                Message::Prepare { ballot } => {
                    ballot > used.max(heard_of)
                        && ballot == after.durable.ballot
                        && (ballot - 1) % after.config.nodes as u64 == after.me.index() as u64
                }
                _ => true,
            })
        },
    );

    rules.require("a proposer sends its requests to all acceptors", |after| {
        let asked = after
            .receivers(|message| matches!(message, Message::Prepare { .. } | Message::Accept(_)));
        asked.is_empty() || asked.len() == after.config.nodes
    });
    rules.require(
        "a node answers only with the value that it has learned",
        |after| {
            after.replies().all(|(_, response)| match *response {
                Response::Chosen(value) => after.node.learner.value() == Some(value),
                Response::Undecided => true,
                Response::Rejected => false,
            })
        },
    );

    rules.keep_timers(node, input, cx, needed_timers);
    rules.keep_clients(node, input, waiting_clients);
}

pub(super) fn on_boot(rules: &mut Rules<Paxos>) {
    rules.start_timers(needed_timers);
}

fn needed_timers(node: &Paxos, disk: &HardState, _: &Config) -> Vec<Timer> {
    let proposes = !node.waiting.is_empty() || node.proposer.phase != ProposerPhase::Idle;
    let learns = disk.accepted.is_some() && node.learner.learned.is_none();

    let timers = [
        proposes.then_some(Timer::Round),
        learns.then_some(Timer::Learn),
    ];
    timers.into_iter().flatten().collect()
}

fn waiting_clients(node: &Paxos) -> Vec<Operation> {
    let waiting = node.waiting.iter();
    waiting
        .map(|waiting| (waiting.client, waiting.sequence))
        .collect()
}

fn on_request(node: &Paxos, (client, sequence): Operation, cx: &Cx<'_>, rules: &mut Rules<Paxos>) {
    if let Some(value) = known(node, cx) {
        return rules.reply(
            "a node that knows the value answers at once",
            (client, sequence),
            Response::Chosen(value),
        );
    }

    let (waiting, used) = (node.waiting.clone(), cx.durable().ballot);
    rules.require(
        "a request replaces its client's earlier one, and waits for a ballot that begins after it",
        move |after| {
            let now = &after.node.waiting;
            let own = now.iter().filter(|other| other.client == client);
            let mut kept = waiting
                .iter()
                .filter(|other| other.client != client || other.sequence >= sequence);

            own.map(|own| own.sequence >= sequence).eq([true])
                && kept.all(|other| now.contains(other))
                && now
                    .iter()
                    .all(|other| other.since == used || waiting.contains(other))
        },
    );
}

fn on_message(
    node: &Paxos,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<Paxos>,
) {
    match *message {
        Message::Prepare { ballot } => on_prepare(node, from, ballot, cx, rules),
        Message::Accept(proposal) if proposal.ballot < cx.durable().promised() => {
            let (ballot, promised) = (proposal.ballot, cx.durable().promised());
            rules.ignore(node, "an acceptor does not vote below its promise");
            rules.require("a refusal names the ballot and the promise", move |after| {
                after.has_sent(from, &Message::Refused { ballot, promised })
                    == after.config.refusals
            });
        }
        Message::Accept(proposal) => {
            rules.require("an acceptor votes, and tells the learners", move |after| {
                let learners = if after.config.votes_to_all {
                    NodeSet::all(after.config.nodes)
                } else {
                    NodeSet::of(from)
                };
                after.durable.accepted == Some(proposal)
                    && after.receivers(|message| *message == Message::Accepted(proposal))
                        == learners
                    && waits_to_learn(after)
            })
        }
        Message::Promise { ballot, accepted } => {
            on_promise(node, from, ballot, accepted, cx, rules)
        }
        Message::Refused { ballot, promised } => on_refusal(node, ballot, promised, rules),
        Message::Accepted(vote) => on_vote(node, from, vote, cx, rules),
        Message::Chosen { value } => rules.require(
            "a learner takes the value from another, and answers its clients",
            move |after| has_decided(value, after),
        ),
        Message::Ask => {
            let chosen = node.learner.value().map(|value| Message::Chosen { value });
            let answer = chosen.or(cx.durable().accepted.map(Message::Accepted));
            rules.require(
                "a node tells a learner the chosen value, or its vote",
                move |after| after.sent().eq(answer.iter().map(|answer| (from, answer))),
            );
        }
    }
}

fn on_refusal(node: &Paxos, refused: Ballot, promised: Ballot, rules: &mut Rules<Paxos>) {
    let phase = match node.proposer.phase {
        ProposerPhase::Preparing { ballot, .. }
        | ProposerPhase::Proposing(Proposal { ballot, .. })
            if ballot == refused =>
        {
            ProposerPhase::Idle
        }
        ref other => other.clone(),
    };

    rules.require(
        "a refusal ends only the ballot that it answers",
        move |after| after.node.proposer.phase == phase && after.node.proposer.heard_of >= promised,
    );
}

fn on_prepare(node: &Paxos, from: NodeId, ballot: Ballot, cx: &Cx<'_>, rules: &mut Rules<Paxos>) {
    let (promised, accepted) = (cx.durable().promised(), cx.durable().accepted);
    let (answer, promised) = match known(node, cx) {
        Some(value) => (Some(Message::Chosen { value }), promised),
        None if ballot < promised => (
            cx.config()
                .refusals
                .then_some(Message::Refused { ballot, promised }),
            promised,
        ),
        None => (Some(Message::Promise { ballot, accepted }), ballot),
    };
    rules.require(
        "an acceptor promises a ballot that is not below its promise, and reports its vote",
        move |after| {
            after.durable.promised() == promised
                && after.sent().eq(answer.iter().map(|answer| (from, answer)))
        },
    );
}

fn on_promise(
    node: &Paxos,
    from: NodeId,
    ballot: Ballot,
    accepted: Option<Proposal>,
    cx: &Cx<'_>,
    rules: &mut Rules<Paxos>,
) {
    let mut promises = match &node.proposer.phase {
        ProposerPhase::Preparing {
            ballot: own,
            promises,
        } if *own == ballot => promises.clone(),
        _ => {
            return rules.discard(
                node,
                "a promise counts only for the ballot that asked for it",
            );
        }
    };
    promises.insert(from, accepted);

    let is_complete = cx
        .config()
        .prepare_quorum
        .is_reached(promises.keys().copied().collect(), cx.config().nodes);
    let highest = promises.values().flatten().max().map(|vote| vote.value);
    let phase = match highest.or(node.waiting.iter().find_map(WaitingClient::value)) {
        _ if !is_complete => ProposerPhase::Preparing { ballot, promises },
        Some(value) => ProposerPhase::Proposing(Proposal { ballot, value }),
        None => ProposerPhase::Idle,
    };

    let is_answered = |waiting: &&WaitingClient| {
        phase == ProposerPhase::Idle && waiting.request == Request::Read && waiting.since < ballot
    };
    let answered = node.waiting.iter().filter(is_answered);
    let answered: Vec<_> = answered
        .map(|waiting| (waiting.client, waiting.sequence))
        .collect();
    rules.require(
        "an empty ballot answers the reads that arrived before it began",
        move |after| after.replies().map(|(operation, _)| operation).eq(answered),
    );

    rules.require(
        "a proposer with a quorum of promises proposes the highest vote, or else its own value",
        move |after| after.node.proposer.phase == phase,
    );
}

fn on_vote(node: &Paxos, from: NodeId, vote: Proposal, cx: &Cx<'_>, rules: &mut Rules<Paxos>) {
    let has_voted = |acceptor: &NodeId| {
        let last = node.learner.heard.get(acceptor.index()).copied().flatten();
        last == Some(vote) || *acceptor == from && last < Some(vote)
    };
    let is_chosen = cx
        .config()
        .accept_quorum
        .is_reached(cx.nodes().filter(has_voted).collect(), cx.config().nodes);
    let announces = is_chosen
        && !cx.config().votes_to_all
        && node.proposer.phase == ProposerPhase::Proposing(vote);
    let known = node.learner.value();

    rules.require(
        "a value is learned when the latest votes of a quorum are for its ballot",
        move |after| {
            let told = after.receivers(|message| *message == Message::Chosen { value: vote.value });
            let has_learned = if is_chosen {
                has_decided(vote.value, after)
            } else {
                after.node.learner.value() == known
            };
            has_learned
                && waits_to_learn(after)
                && told
                    == if announces {
                        peers(after)
                    } else {
                        NodeSet::EMPTY
                    }
        },
    );
}

/// Returns the chosen value, if the node knows it and may use it without a ballot.
fn known(node: &Paxos, cx: &Cx<'_>) -> Option<i64> {
    node.learner.value().filter(|_| !cx.config().fresh_ballots)
}

fn has_decided(value: i64, after: &Outcome<'_, Paxos>) -> bool {
    let node = after.node;
    node.learner.value() == Some(value)
        && node.waiting.is_empty()
        && node.proposer.phase == ProposerPhase::Idle
}

fn waits_to_learn(after: &Outcome<'_, Paxos>) -> bool {
    after.has_armed(Timer::Learn) == after.node.learner.learned.is_none()
}

fn peers(after: &Outcome<'_, Paxos>) -> NodeSet {
    NodeSet::all(after.config.nodes).without(NodeSet::of(after.me))
}
