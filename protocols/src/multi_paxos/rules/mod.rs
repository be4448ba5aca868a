//! The [step rules](crate::rules) of Multi-Paxos.

mod acceptor;
mod leader;
mod reads;

use tribunal_histories::{NodeId, NodeSet, Role};

use super::config::{Config, Reads};
use super::message::{Message, Timer};
use super::stable::Stable;
use super::state::{Cx, MultiPaxos};
use crate::contract::Input;
use crate::rules::{Operation, Outcome, Rules};
use crate::state_machine::{Action, Command, Output, Response};

pub(super) fn list(
    node: &MultiPaxos,
    input: &Input<MultiPaxos>,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    match *input {
        Input::Message { from, ref message } => on_message(node, from, message, cx, rules),
        Input::Timer { timer, .. } => on_timer(node, timer, cx, rules),
        Input::Request {
            client,
            sequence,
            request,
        } => on_request(node, (client, sequence), request, cx, rules),
        Input::Synced => {}
    }

    acceptor::always(cx, rules);
    leader::announces(node, cx, rules);
    rules.keep_timers(node, input, cx, needed_timers);
    if node.role == Role::Leader {
        leader::fills_pipeline(node, rules);
        leader::answers_clients(node, rules);
        reads::confirms_reads(node, cx, rules);
    }
}

pub(super) fn on_boot(rules: &mut Rules<MultiPaxos>) {
    rules.require(
        "a node starts as a follower that grants a lease, unless it has lost its disk",
        |after| {
            let role = if after.durable.amnesic {
                Role::Recovering
            } else {
                Role::Follower
            };
            after.node.role == role && after.node.lease_granted
        },
    );
    rules.start_timers(needed_timers);
}

fn needed_timers(node: &MultiPaxos, _: &Stable, _: &Config) -> Vec<Timer> {
    let leads = node.role == Role::Leader;
    vec![if leads {
        Timer::Heartbeat
    } else {
        Timer::Election
    }]
}

fn on_message(
    node: &MultiPaxos,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    if let Some(statement) = why_ignored(node, message, cx) {
        acceptor::rejects_old_ballot(node, from, message, cx, rules);

        return match message {
            Message::Prepare { .. } | Message::Accept { .. } | Message::Heartbeat { .. } => {
                rules.ignore(node, statement)
            }
            _ => rules.discard(node, statement),
        };
    }

    match *message {
        Message::Promise(ref promise) => leader::on_promise(node, from, promise, cx, rules),
        Message::Accepted { ref votes, .. } => leader::on_votes(node, from, votes, cx, rules),
        Message::Nack { promised } => leader::on_rejection(node, promised, rules),
        Message::Alive { round, chosen, .. } => {
            reads::on_answer(node, from, round, rules);
            leader::on_progress(from, chosen, rules);
        }
        Message::Forward {
            client,
            sequence,
            command,
        } => on_request(node, (client, sequence), command, cx, rules),
        _ => acceptor::on_message(node, from, message, cx, rules),
    }
}

fn why_ignored(node: &MultiPaxos, message: &Message, cx: &Cx<'_>) -> Option<&'static str> {
    let (promised, role) = (cx.durable().promised, node.role);
    let has_lease = node.lease_granted || node.leadership.lease_round > node.lease_ended;

    match *message {
        Message::Prepare { .. } | Message::Accept { .. } if role == Role::Recovering => {
            Some("a node that has lost its disk neither promises nor votes")
        }
        Message::Prepare {
            recovers: false, ..
        } if has_lease && cx.config().reads == Reads::Lease => {
            Some("a node that grants or holds a lease promises nothing to a candidate")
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
        Message::Forward { .. } => {
            (role != Role::Leader).then_some("a command is forwarded only once")
        }
        _ => None,
    }
}

fn on_timer(node: &MultiPaxos, timer: Timer, cx: &Cx<'_>, rules: &mut Rules<MultiPaxos>) {
    match timer {
        Timer::Election if node.role != Role::Leader => {
            let highest = cx
                .durable()
                .promised
                .max(node.candidacy.ballot)
                .max(node.refused_for);
            let recovers = node.role == Role::Recovering;
            let first = if recovers {
                1
            } else {
                cx.durable().ledger.end() + 1
            };
            rules.require("a candidate takes a new ballot of its own", move |after| {
                let (ballot, nodes) = (after.node.candidacy.ballot, after.config.nodes as u64);
                ballot > highest && (ballot - 1) % nodes == after.me.index() as u64
            });
            rules.require(
                "a candidate asks all other nodes for the votes that it may lack",
                move |after| {
                    let (ballot, serial) = (after.node.candidacy.ballot, after.durable.serial);
                    let prepare = Message::Prepare {
                        ballot,
                        first,
                        serial,
                        recovers,
                    };
                    after.receivers(|message| *message == prepare) == peers(after)
                },
            );

            if recovers {
                rules.require(
                    "a node that has lost its disk promises nothing, even to itself",
                    |after| after.node.role == Role::Recovering && after.writes().next().is_none(),
                );
            } else {
                acceptor::promises_itself(first, cx, rules);
            }
        }
        Timer::Lease(round) => {
            let ended = round.max(node.lease_ended);
            rules.require("a lease ends with its timer", move |after| {
                after.node.lease_ended == ended
            });
        }
        Timer::Heartbeat if node.role == Role::Leader => leader::on_heartbeat(rules),
        Timer::Election | Timer::Heartbeat => {}
    }
}

fn on_request(
    node: &MultiPaxos,
    (client, sequence): Operation,
    command: Command,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    if command.action == Action::LocalRead {
        let value = Response::Answer(Output::Value(node.machine.read(command.key)));
        rules.ignore(node, "a local read changes nothing");
        rules.reply(
            "a local read returns what the node has applied",
            (client, sequence),
            value,
        );
    } else if node.role != Role::Leader {
        let leader = node.leader;
        let target = leader.filter(|leader| cx.config().forward && *leader != cx.me());
        rules.require(
            "a node that does not lead forwards a command, or names the leader",
            move |after| match target {
                Some(leader) => after.has_sent(
                    leader,
                    &Message::Forward {
                        client,
                        sequence,
                        command,
                    },
                ),
                None => after.has_replied((client, sequence), &Response::NotLeader(leader)),
            },
        );
    } else if command.action == Action::Read && cx.config().reads != Reads::Log {
        reads::on_read(node, (client, sequence), command.key, cx, rules);
    } else {
        leader::on_command(node, (client, sequence), rules);
    }
}

fn peers(after: &Outcome<'_, MultiPaxos>) -> NodeSet {
    NodeSet::all(after.config.nodes).without(NodeSet::of(after.me))
}
