//! The [step rules](crate::rules) of Paxos.

use super::message::{Message, Response};
use super::state::{Cx, Paxos, ProposerPhase};
use crate::contract::Input;
use crate::rules::Rules;

pub(super) fn list(node: &Paxos, input: &Input<Paxos>, cx: &Cx<'_>, rules: &mut Rules<Paxos>) {
    match input {
        Input::Message { message, .. } => on_message(node, message, cx, rules),
        Input::Request { .. } => {
            let (waiting, used) = (node.waiting.clone(), cx.durable().ballot);
            rules.require(
                "a request waits for a ballot that begins after it",
                move |after| {
                    let mut now = after.node.waiting.iter();
                    now.all(|client| client.since >= used || waiting.contains(client))
                },
            );
        }
        Input::Timer { .. } | Input::Synced => {}
    }

    let (used, promised) = (cx.durable().ballot, cx.durable().promised());
    rules.require("a promise is never lowered", move |after| {
        after.durable.promised() >= promised
    });
    rules.require(
        "a proposer records a new ballot of its own before it uses it",
        move |after| {
            after.sent().all(|(_, message)| match *message {
                Message::Prepare { ballot } => {
                    ballot > used
                        && ballot == after.durable.ballot
                        && (ballot - 1) % after.config.nodes as u64 == after.me.index() as u64
                }
                _ => true,
            })
        },
    );
}

fn on_message(node: &Paxos, message: &Message, cx: &Cx<'_>, rules: &mut Rules<Paxos>) {
    match *message {
        Message::Accept(proposal) if proposal.ballot < cx.durable().promised() => {
            rules.ignore(node, "an acceptor does not vote below its promise");
        }
        Message::Promise { ballot, .. } => match node.proposer.phase {
            ProposerPhase::Preparing { ballot: own, .. } if own == ballot => {
                answers_earlier_reads(node, ballot, rules);
            }
            _ => rules.ignore(
                node,
                "a promise counts only for the ballot that asked for it",
            ),
        },
        _ => {}
    }
}

fn answers_earlier_reads(node: &Paxos, ballot: u64, rules: &mut Rules<Paxos>) {
    let late = node
        .waiting
        .iter()
        .filter(|waiting| waiting.since >= ballot);
    let late: Vec<_> = late
        .map(|waiting| (waiting.client, waiting.sequence))
        .collect();

    rules.require(
        "an empty ballot answers only the reads that arrived before it began",
        move |after| {
            let mut replies = after.replies();
            replies.all(|(operation, response)| {
                *response != Response::Undecided || !late.contains(&operation)
            })
        },
    );
}
