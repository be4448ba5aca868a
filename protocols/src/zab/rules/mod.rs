//! The [step rules](crate::rules) of ZAB. Steps are those of §5 of the paper.

mod broadcast;
mod election;
mod messages;
mod recovery;

use tribunal_histories::{NodeId, NodeSet, Phase};

use super::config::Config;
use super::history::{HardState, Write};
use super::message::{Message, ServerState, Timer};
use super::{Cx, Following, Leading, ServerPhase, Zab};
use crate::contract::{Input, TimerRange};
use crate::rules::{Outcome, Rules};

pub(super) fn list(node: &Zab, input: &Input<Zab>, cx: &Cx<'_>, rules: &mut Rules<Zab>) {
    match *input {
        Input::Message { from, ref message } => on_message(node, from, message, cx, rules),
        Input::Request {
            client,
            sequence,
            request,
        } => {
            broadcast::on_request(node, (client, sequence), request, cx, rules);
        }
        Input::Timer { timer, .. } => on_timer(node, timer, cx, rules),
        Input::Synced => {}
    }

    election::always(node, rules);
    recovery::always(node, rules);
    broadcast::always(node, cx, rules);
    messages::always(node, rules);
    rules.keep_timers(node, input, cx, needed_timers);
    rules.require("timers last as long as configured", |after| {
        after
            .timers()
            .all(|(timer, range)| range == duration(timer, after))
    });

    // Transactions that are simply missing are left out, because ordinary crashes test that often.
    rules.skip_dependent_write(|write, after| {
        let (synced, written) = (&after.synced.history, &after.durable.history);
        match write {
            Write::Current { .. } => synced.end() != written.end(),
            Write::Append {
                follows: (index, _),
                ..
            }
            | Write::Truncate((index, _))
            | Write::Compact((index, _)) => {
                let record = synced.view().at(*index);
                record.is_some() && record != written.view().at(*index)
            }
            Write::Accepted(_) | Write::Install { .. } => false,
        }
    });
}

pub(super) fn on_boot(rules: &mut Rules<Zab>) {
    rules.require(
        "a node starts from its snapshot, and has promised nothing to a leader",
        |after| {
            let (node, history) = (after.node, &after.durable.history);
            (node.applied, node.recalled, node.promised)
                == (history.start(), history.last_index(), None)
                && (node.committed, node.deliveries) == (node.applied, node.applied)
        },
    );

    rules.start_timers(needed_timers);
}

fn needed_timers(node: &Zab, _: &HardState, _: &Config) -> Vec<Timer> {
    let broadcasts = node.phase() == Phase::Broadcast;
    let (always, also) = match &node.stage {
        ServerPhase::Looking(election) => (Timer::Retry, election.agreed.then_some(Timer::Decide)),
        ServerPhase::Following(_) => (Timer::Leader, (!broadcasts).then_some(Timer::Retry)),
        ServerPhase::Leading(_) => (Timer::Quorum, broadcasts.then_some(Timer::Ping)),
    };
    [always].into_iter().chain(also).collect()
}

fn duration(timer: Timer, after: &Outcome<'_, Zab>) -> TimerRange {
    let config = after.config;
    match timer {
        Timer::Retry => TimerRange::exactly(config.retry_us),
        Timer::Decide => TimerRange::exactly(config.decide_us),
        Timer::Ping => TimerRange::exactly(config.ping_us),
        Timer::Leader | Timer::Quorum if after.node.phase() == Phase::Broadcast => {
            config.sync_limit()
        }
        Timer::Leader | Timer::Quorum => config.init_limit(),
    }
}

fn on_message(node: &Zab, from: NodeId, message: &Message, cx: &Cx<'_>, rules: &mut Rules<Zab>) {
    if let Some(statement) = why_ignored(node, from, message, cx) {
        match message {
            Message::Notification(_) | Message::FollowerInfo { .. } | Message::Propose(_) => {
                rules.ignore(node, statement)
            }
            _ => rules.discard(node, statement),
        }
        return answers_late_node(node, from, message, cx, rules);
    }

    match (&node.stage, message) {
        (ServerPhase::Looking(votes), Message::Notification(theirs)) => {
            election::on_notification(node, votes, from, *theirs, cx, rules);
        }
        (ServerPhase::Looking(_), _) => {}
        (ServerPhase::Following(_), _) => {
            recovery::as_follower(node, from, message, cx, rules);
            broadcast::as_follower(node, from, message, cx, rules);
        }
        (ServerPhase::Leading(leading), _) => {
            recovery::as_leader(leading, from, message, cx, rules);
            broadcast::as_leader(leading, from, message, cx, rules);
        }
    }
}

fn answers_late_node(
    node: &Zab,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<Zab>,
) {
    match (message, &node.stage) {
        (Message::Notification(theirs), _) => {
            let is_looking = theirs.standing == ServerState::Looking;
            rules.require(
                "a node answers a lagging voter with its current vote",
                move |after| after.receivers(|_| true).contains(from) == is_looking,
            );
        }
        (Message::FollowerInfo { .. }, &ServerPhase::Leading(Leading { epoch, .. }))
            if from != cx.me() =>
        {
            rules.require(
                "a leader sends the new epoch to a late follower (l.3.3)",
                move |after| after.has_sent(from, &Message::NewEpoch { epoch }),
            );
        }
        _ => {}
    }
}

fn on_timer(node: &Zab, timer: Timer, cx: &Cx<'_>, rules: &mut Rules<Zab>) {
    match (timer, &node.stage) {
        (Timer::Retry, ServerPhase::Looking(_)) => rules.require(
            "a node without a leader repeats its vote",
            election::tells_all,
        ),
        (Timer::Retry, ServerPhase::Following(_)) => rules.require(
            "a follower repeats its last message until it is up to date",
            recovery::asks_leader,
        ),
        (Timer::Decide, ServerPhase::Looking(_)) => election::on_decision(node.vote.leader, rules),
        (Timer::Leader, ServerPhase::Following(_)) => {
            rules.require("a follower leaves a leader that is silent", is_looking);
        }
        (Timer::Ping, ServerPhase::Leading(_)) => broadcast::on_ping(rules),
        (Timer::Quorum, ServerPhase::Leading(leading)) => {
            broadcast::on_quorum_check(leading, cx, rules)
        }
        _ => {}
    }
}

fn why_ignored(node: &Zab, from: NodeId, message: &Message, cx: &Cx<'_>) -> Option<&'static str> {
    match (&node.stage, message) {
        (ServerPhase::Looking(_), Message::Notification(theirs)) => {
            (theirs.standing == ServerState::Looking && theirs.round < node.round)
                .then_some("a vote of an earlier round does not count")
        }
        (ServerPhase::Looking(_), _) => {
            Some("a node without a leader takes part only in the election")
        }
        (ServerPhase::Following(following), _) => (!is_awaited(following, from, message, cx))
            .then_some(
                "a follower obeys only its leader, and only in the epoch and phase of the message",
            ),
        (ServerPhase::Leading(leading), _) => (!is_counted(leading, from, message, cx)).then_some(
            "a leader counts only the answers of its own epoch, in the order of the phases",
        ),
    }
}

fn is_awaited(following: &Following, from: NodeId, message: &Message, cx: &Cx<'_>) -> bool {
    let (phase, last) = (following.phase, cx.durable().history.last_zxid());
    let lacks_history = phase == Phase::Synchronization && !following.synchronized;

    let (epoch, is_due) = match *message {
        Message::NewEpoch { .. } => (following.epoch, phase == Phase::Discovery),
        Message::Sync { epoch, answers, .. } => {
            let is_current = answers == (cx.durable().current_epoch, last);
            (epoch, lacks_history && is_current)
        }
        Message::NewLeader { epoch, last: end } => (epoch, lacks_history && end.zxid == last),
        Message::UpToDate { epoch, .. } => (
            epoch,
            phase == Phase::Synchronization && following.synchronized,
        ),
        Message::Propose(proposal) => (
            proposal.epoch,
            following.synchronized && proposal.after == last,
        ),
        Message::Commit { epoch, .. } | Message::Ping { epoch, .. } => {
            (epoch, phase == Phase::Broadcast)
        }
        _ => return false,
    };
    from == following.leader && epoch == following.epoch && is_due
}

fn is_counted(leading: &Leading, from: NodeId, message: &Message, cx: &Cx<'_>) -> bool {
    let (epoch, is_due) = match *message {
        Message::FollowerInfo { accepted } => {
            return leading.epoch == 0 || accepted > leading.epoch;
        }
        Message::AckEpoch(promise) => (promise.epoch, true),
        Message::AckNewLeader { epoch, last } => {
            let needed = leading.initial.max(cx.durable().history.start());
            (
                epoch,
                leading.phase != Phase::Discovery && last.index >= needed,
            )
        }
        Message::Ack { epoch, .. } | Message::Pong { epoch, .. } => {
            (epoch, leading.stored.contains_key(&from))
        }
        _ => return false,
    };
    epoch == leading.epoch && is_due
}

fn is_looking(after: &Outcome<'_, Zab>) -> bool {
    matches!(after.node.stage, ServerPhase::Looking(_))
}

fn leading<'a>(after: &Outcome<'a, Zab>) -> Option<&'a Leading> {
    match &after.node.stage {
        ServerPhase::Leading(leading) => Some(leading),
        _ => None,
    }
}

fn following<'a>(after: &Outcome<'a, Zab>) -> Option<&'a Following> {
    match &after.node.stage {
        ServerPhase::Following(following) => Some(following),
        _ => None,
    }
}

/// Returns these nodes without the one that took the step.
fn others(nodes: impl IntoIterator<Item = NodeId>, after: &Outcome<'_, Zab>) -> NodeSet {
    nodes.into_iter().filter(|node| *node != after.me).collect()
}
