//! The [step rules](crate::rules) of Raft. Sections are those of the dissertation.

mod election;
mod membership;
mod reads;
mod replication;
mod storage;

use tribunal_histories::{NodeId, Role, Voters};

use super::config::Config;
use super::log::HardState;
use super::message::{Campaign, Message, Refused, Response, Timer};
use super::request::Request;
use super::state::{Cx, Raft};
use crate::contract::Input;
use crate::rules::{Operation, Outcome, Rules};
use crate::state_machine::Action;

pub(super) fn list(node: &Raft, input: &Input<Raft>, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    match *input {
        Input::Message { from, ref message } => on_message(node, from, message, cx, rules),
        Input::Request {
            client,
            sequence,
            request,
        } => on_request(node, (client, sequence), request, cx, rules),
        Input::Timer { timer, .. } => on_timer(node, timer, cx, rules),
        Input::Synced => {
            election::on_synced(node, cx, rules);
            replication::on_synced(node, cx, rules);
        }
    }

    election::always(node, rules);
    membership::always(node, rules);
    reads::always(node, rules);
    replication::always(node, cx, rules);
    storage::always(node, cx, rules);

    rules.keep_timers(node, input, cx, needed_timers);
    rules.keep_clients(node, input, waiting_clients);
    rules.require(
        "a node reports no operation as abandoned, because it may still take effect",
        |after| {
            after
                .replies()
                .all(|(_, response)| *response != Response::Abandoned)
        },
    );

    let heard_of = match *input {
        Input::Message { from, ref message } if why_ignored(node, from, message, cx).is_none() => {
            election::term_in_use(message)
        }
        _ => 0,
    };
    election::keeps_term(heard_of.max(cx.durable().term), rules);
}

fn needed_timers(node: &Raft, _: &HardState, config: &Config) -> Vec<Timer> {
    let (leads, leadership) = (node.role == Role::Leader, &node.leadership);
    let timers = [
        (!leads).then_some(Timer::Election),
        leads.then_some(Timer::Heartbeat),
        (leads && config.check_quorum).then_some(Timer::CheckQuorum),
        leadership.change.map(|_| Timer::CatchUp),
        leadership.transfer.map(|_| Timer::Transfer),
        (leadership.leases[0].round > 0).then_some(Timer::Lease(0)),
        (leadership.leases[1].round > 0).then_some(Timer::Lease(1)),
    ];
    timers.into_iter().flatten().collect()
}

fn waiting_clients(node: &Raft) -> Vec<Operation> {
    let leadership = &node.leadership;
    let reads = leadership
        .reads
        .iter()
        .map(|read| (read.client, read.sequence));
    let change = leadership
        .change
        .map(|change| (change.client, change.sequence));
    let transfer = leadership
        .transfer
        .map(|transfer| (transfer.client, transfer.sequence));

    reads.chain(change).chain(transfer).collect()
}

pub(super) fn on_boot(rules: &mut Rules<Raft>) {
    rules.require(
        "with leases, a restarted node assumes that a leader holds one (§6.4.1)",
        |after| after.node.heard_leader || !after.config.lease_reads,
    );
    rules.start_timers(needed_timers);
    storage::on_boot(rules);
}

fn on_message(node: &Raft, from: NodeId, message: &Message, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    if let Some(statement) = why_ignored(node, from, message, cx) {
        rejects_old_leader(from, message, cx, rules);

        // Any step may begin with a compaction.
        return match message {
            _ if storage::is_due(node, cx) => {}
            Message::Append(_) | Message::Install { .. } => rules.ignore(node, statement),
            _ => rules.discard(node, statement),
        };
    }

    let is_current = message.term() == cx.durable().term;
    match *message {
        Message::RequestVote(request) => election::on_request(node, from, request, cx, rules),
        Message::Vote {
            granted: true, pre, ..
        } if pre || is_current => {
            election::on_vote(node, from, rules);
        }
        Message::Append(ref append) => replication::on_append(node, from, append, cx, rules),
        Message::Install {
            ref snapshot,
            round,
            ..
        } => {
            storage::on_install(node, from, snapshot, round, cx, rules);
        }
        Message::Appended {
            match_index, round, ..
        } if is_current => {
            reads::on_answer(node, from, round, rules);
            replication::on_appended(node, from, match_index, cx, rules);
        }
        Message::Refused(refusal) if is_current => {
            // A rejection without a conflict answers a message of an earlier term.
            let round = if refusal.conflict_index > 0 {
                refusal.round
            } else {
                0
            };
            reads::on_answer(node, from, round, rules);
            replication::on_refusal(node, from, refusal, rules);
        }
        Message::TimeoutNow { .. } => election::on_timeout_now(node, cx, rules),
        _ => {}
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
        Message::Append(_) | Message::Install { .. } => {
            (message.term() < current).then_some("a leader of an earlier term is rejected (§3.3)")
        }
        Message::Appended { .. } | Message::Refused(_) => (!leads_in(message.term()))
            .then_some("an answer counts only for the leader of its term"),
        Message::TimeoutNow { term } => (term < current || role != Role::Follower)
            .then_some("only a follower of the same term takes over the leadership (§3.10)"),
        Message::RequestVote(_) => None,
    }
}

fn on_request(
    node: &Raft,
    operation: Operation,
    request: Request,
    cx: &Cx<'_>,
    rules: &mut Rules<Raft>,
) {
    match request {
        Request::Command(command) if command.action == Action::LocalRead => {
            reads::on_local_read(node, operation, command.key, rules);
        }
        _ if node.role != Role::Leader => {
            let hint = Response::NotLeader(node.leader);
            rules.reply("only the leader serves clients (§6.2)", operation, hint);
        }
        Request::Change(change) => membership::on_change(node, operation, change, cx, rules),
        Request::Command(_) if node.leadership.transfer.is_some() => rules.reply(
            "a leader takes no commands during a transfer (§3.10)",
            operation,
            Response::NotNow,
        ),
        Request::Command(command) if command.action == Action::Read => {
            reads::on_read(node, operation, command.key, rules);
        }
        Request::Command(_) => replication::on_command(node, operation, cx, rules),
    }
}

fn on_timer(node: &Raft, timer: Timer, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    match (timer, node.role == Role::Leader) {
        (Timer::Election, false) => election::on_timeout(node, cx, rules),
        (Timer::Heartbeat, true) => {
            replication::on_heartbeat(rules);
            reads::on_heartbeat(node, cx, rules);
        }
        (Timer::CheckQuorum, true) => election::on_quorum_check(node, cx, rules),
        (Timer::CatchUp | Timer::Transfer, true) => membership::on_time_limit(timer, rules),
        (Timer::Lease(number), true) => reads::on_lease_end(number, rules),
        _ => {}
    }
}

fn voters(after: &Outcome<'_, Raft>) -> Voters {
    after.node.in_force.voters
}

fn rejects_old_leader(leader: NodeId, message: &Message, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    let (prev_index, round) = match message {
        Message::Append(append) => (append.prev_index, append.round),
        Message::Install {
            snapshot, round, ..
        } => (snapshot.index, *round),
        _ => return,
    };
    let refusal = Refused {
        term: cx.durable().term,
        prev_index,
        conflict_index: 0,
        conflict_term: 0,
        round,
    };

    rules.require(
        "a leader of an earlier term learns the current one (§3.3)",
        move |after| after.has_sent(leader, &Message::Refused(refusal)),
    );
}
