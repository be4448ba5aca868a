//! The [step rules](crate::rules) of primary-backup.

mod backup;
mod primary;

use tribunal_histories::{NodeId, NodeSet, Role};

use super::config::Config;
use super::log::{Store, Write};
use super::message::{Message, Response, Timer};
use super::{Cx, PrimaryBackup};
use crate::contract::Input;
use crate::rules::{Operation, Outcome, Rules};
use crate::state_machine::{Action, Command, Output};

pub(super) fn list(
    node: &PrimaryBackup,
    input: &Input<PrimaryBackup>,
    cx: &Cx<'_>,
    rules: &mut Rules<PrimaryBackup>,
) {
    match (input, node.role == Role::Leader) {
        (Input::Message { from, message }, _) => on_message(node, *from, message, cx, rules),
        (
            &Input::Request {
                client,
                sequence,
                request,
            },
            _,
        ) => on_request(node, (client, sequence), request, cx, rules),
        (
            Input::Timer {
                timer: Timer::View, ..
            },
            false,
        ) => asks_for_view(cx, rules),
        (
            Input::Timer {
                timer: Timer::Heartbeat,
                ..
            },
            true,
        ) => primary::on_heartbeat(node, cx, rules),
        (Input::Synced, true) => primary::commits(node, rules),
        (Input::Timer { .. } | Input::Synced, _) => {}
    }

    if node.role == Role::Leader {
        primary::always(node, rules);
    }
    rules.keep_timers(node, input, cx, needed_timers);
    rules.keep_clients(node, input, waiting_clients);
    rules.require(
        "committed operations are applied, and a checkpoint covers no others",
        |after| {
            after.node.applied == after.node.commit && after.durable.checkpoint <= after.node.commit
        },
    );

    rules.require(
        "a disk that loses writes is in no later view than the node",
        |after| {
            after.writes().last().is_none_or(|write| {
                let disk = after.synced_with(write);
                (disk.synchronised..=after.durable.view).contains(&disk.view)
            })
        },
    );

    rules.skip_dependent_write(|write, after| {
        let (synced, written) = (after.synced, after.durable);
        let differs_at = |index| synced.log.record(index) != written.log.record(index);
        match *write {
            // Operations that are simply missing are left out, because ordinary crashes test that often.
            Write::Append { after: index, .. } => {
                synced.synchronised != written.synchronised
                    || differs_at(index) && index <= synced.log.last_index()
            }
            Write::Synchronise { after: index, .. } | Write::Checkpoint { index, .. } => {
                differs_at(index)
            }
            Write::View { .. } | Write::Truncate { .. } => false,
        }
    });
}

pub(super) fn on_boot(rules: &mut Rules<PrimaryBackup>) {
    rules.require(
        "a node starts from its checkpoint, and leads only without view changes, as n1",
        |after| {
            let is_primary = !after.config.view_change && after.me.index() == 0;
            (is_primary || after.node.applied == after.durable.checkpoint)
                && (after.node.role == Role::Leader) == is_primary
                && (!is_primary || after.durable.synchronised == after.durable.view.max(1))
        },
    );
    rules.start_timers(needed_timers);
}

fn needed_timers(node: &PrimaryBackup, _: &Store, config: &Config) -> Vec<Timer> {
    if node.role == Role::Leader {
        return vec![Timer::Heartbeat];
    }
    config
        .view_change
        .then_some(Timer::View)
        .into_iter()
        .collect()
}

fn waiting_clients(node: &PrimaryBackup) -> Vec<Operation> {
    let reads = node.primary_state.reads.iter();
    reads.map(|read| (read.client, read.sequence)).collect()
}

fn on_request(
    node: &PrimaryBackup,
    operation: Operation,
    command: Command,
    cx: &Cx<'_>,
    rules: &mut Rules<PrimaryBackup>,
) {
    if command.action == Action::LocalRead {
        let value = Response::Answer(Output::Value(node.machine.read(command.key)));
        rules.ignore(node, "a local read changes nothing");
        rules.reply(
            "a local read returns what the node has applied",
            operation,
            value,
        );
    } else if node.role == Role::Leader {
        primary::on_request(node, operation, command.action, cx, rules);
    } else {
        rules.reply(
            "only the primary serves clients",
            operation,
            Response::NotPrimary(node.primary),
        );
    }
}

fn on_message(
    node: &PrimaryBackup,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<PrimaryBackup>,
) {
    let view = message.view();
    if let Some(statement) = why_ignored(node, from, message, cx) {
        let current = cx.durable().view;
        if view == current || matches!(message, Message::Behind { .. } | Message::Accepted { .. }) {
            return rules.discard(node, statement);
        }

        rules.ignore(node, statement);
        return rules.require(
            "a node in an earlier view learns the current one",
            move |after| after.has_sent(from, &Message::Behind { view: current }),
        );
    }

    let is_later = view > cx.durable().view;
    if is_later {
        rules.require(
            "a node that hears of a later view enters it as a backup",
            move |after| (after.durable.view, after.node.role) == (view, Role::Follower),
        );
    }

    match *message {
        Message::RequestView {
            synchronised,
            last_index,
            ..
        } => {
            let store = cx.durable();
            let grants = (synchronised, last_index) >= (store.synchronised, store.log.last_index());
            rules.require(
                "a node votes for a log as complete as its own",
                move |after| {
                    after.has_sent(from, &Message::Granted { view }) == grants
                        && (after.durable.voted_for == Some(from)) == grants
                },
            );
        }
        Message::Replicate(ref stream) => backup::on_stream(node, from, stream, cx, rules),
        _ if is_later => {}
        Message::Granted { .. } => on_vote(node, from, cx, rules),
        Message::Sync(ref missing) if node.role == Role::Follower => {
            backup::on_sync(node, missing, rules)
        }
        Message::Join { ref ends, .. } => primary::on_join(from, ends, cx, rules),
        Message::Accepted { index, round, .. } => {
            primary::on_accepted(node, from, index, round, rules)
        }
        Message::Sync(_) | Message::Behind { .. } => {}
    }
}

fn why_ignored(
    node: &PrimaryBackup,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
) -> Option<&'static str> {
    let store = cx.durable();

    match *message {
        _ if message.view() < store.view => Some("a message of an earlier view changes nothing"),
        _ if message.view() > store.view => None,
        Message::RequestView {
            synchronised,
            last_index,
            ..
        } => {
            let is_behind =
                (synchronised, last_index) < (store.synchronised, store.log.last_index());
            (is_behind || store.voted_for.is_some_and(|other| other != from))
                .then_some("a node votes once in a view, and only for a log as complete as its own")
        }
        Message::Granted { .. } => {
            (node.role != Role::Candidate).then_some("a vote counts only for a candidate")
        }
        Message::Accepted { .. } | Message::Join { .. } => {
            (node.role != Role::Leader).then_some("only the primary counts backups")
        }
        Message::Sync(ref missing) => {
            let fits = store.log.record(missing.after) == Some(missing.follows);
            (store.synchronised == missing.view || !fits)
                .then_some("a backup replaces its log once in a view, from a point that it shares with the primary")
        }
        Message::Replicate(_) | Message::Behind { .. } => None,
    }
}

fn asks_for_view(cx: &Cx<'_>, rules: &mut Rules<PrimaryBackup>) {
    let store = cx.durable();
    let (view, synchronised, last_index) =
        (store.view + 1, store.synchronised, store.log.last_index());
    rules.require(
        "a node asks all others for the next view, and votes for itself",
        move |after| {
            let request = Message::RequestView {
                view,
                synchronised,
                last_index,
            };
            (after.durable.view, after.durable.voted_for) == (view, Some(after.me))
                && after.receivers(|message| *message == request) == peers(after)
                && (after.node.role == Role::Leader) == (after.config.nodes == 1)
        },
    );
}

fn on_vote(node: &PrimaryBackup, from: NodeId, cx: &Cx<'_>, rules: &mut Rules<PrimaryBackup>) {
    let votes = node.votes.or(NodeSet::of(from));
    let wins = NodeSet::all(cx.config().nodes).has_majority_in(votes);
    rules.require(
        "a view begins with the votes of a majority, who are its first members",
        move |after| {
            let (state, store) = (&after.node.primary_state, after.durable);
            if wins {
                (state.members, state.start, store.synchronised)
                    == (votes, store.log.last_index(), store.view)
            } else {
                (after.node.role, after.node.votes) == (Role::Candidate, votes)
            }
        },
    );
}

fn peers(after: &Outcome<'_, PrimaryBackup>) -> NodeSet {
    NodeSet::all(after.config.nodes).without(NodeSet::of(after.me))
}
