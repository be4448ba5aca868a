//! The [step rules](crate::rules) of ZAB. Steps are those of §5 of the paper.

use tribunal_histories::{NodeId, NodeSet, Phase};

use super::history::Write;
use super::message::{Message, ServerState, Timer};
use super::{Cx, Following, Leading, ServerPhase, Zab};
use crate::contract::Input;
use crate::rules::{Outcome, Rules};
use crate::state_machine::{Action, Response};

pub(super) fn list(node: &Zab, input: &Input<Zab>, cx: &Cx<'_>, rules: &mut Rules<Zab>) {
    match (input, &node.stage) {
        (Input::Message { from, message }, _) => {
            if let Some(statement) = why_ignored(node, *from, message, cx) {
                rules.ignore(node, statement);
            }
        }
        (Input::Request { request, .. }, _) if request.action == Action::LocalRead => {
            on_local_read(node, rules);
        }
        (
            Input::Timer {
                timer: Timer::Quorum,
                ..
            },
            ServerPhase::Leading(leading),
        ) => on_quorum_check(leading, cx, rules),
        _ => {}
    }

    if node.applied < node.recalled {
        let old_end = node.recalled;
        rules.require(
            "a restarted node waits for all of its old history that was not cut off",
            move |after| after.node.recalled >= old_end.min(after.durable.history.last_index()),
        );
    }
    rules.require(
        "a node reports its promise and its history as they are (f.1.1, f.1.2)",
        reports_truly,
    );
    rules.require("the counter of a zxid does not overflow", |after| {
        after.durable.history.last_zxid().counter <= after.config.counter_max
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
        },
    );
}

fn reports_truly(after: &Outcome<'_, Zab>) -> bool {
    let disk = after.durable;
    after.sent().all(|(to, message)| match *message {
        Message::FollowerInfo { accepted } => accepted == disk.accepted_epoch,
        Message::AckEpoch(report) => {
            (report.current, report.last) == (disk.current_epoch, disk.history.last_zxid())
                && report.epoch == disk.accepted_epoch
                && report.promises == (after.node.promised == Some(to))
        }
        _ => true,
    })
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

fn on_local_read(node: &Zab, rules: &mut Rules<Zab>) {
    let serves = node.phase() == Phase::Broadcast && node.applied >= node.recalled;
    rules.require(
        "a node serves local reads during broadcast, once it has delivered its old history",
        move |after| {
            let mut replies = after.replies();
            replies.all(|(_, response)| matches!(response, Response::Answer(_)) == serves)
        },
    );
}

fn on_quorum_check(leading: &Leading, cx: &Cx<'_>, rules: &mut Rules<Zab>) {
    let heard = leading.heard.or(NodeSet::of(cx.me()));
    let stays = leading.phase == Phase::Broadcast && cx.config().is_quorum(heard);
    rules.require(
        "a leader stays only if it is established and has heard from a quorum",
        move |after| matches!(after.node.stage, ServerPhase::Leading(_)) == stays,
    );
}
