//! Rules for membership changes and transfers of the leadership.

use tribunal_histories::{NodeId, NodeSet, Role, Voters};

use super::{Operation, voters};
use crate::raft::config::MembershipChange;
use crate::raft::message::{Message, Response, Timer};
use crate::raft::request::Change;
use crate::raft::state::{Cx, Raft};
use crate::rules::{Outcome, Rules};

pub(super) fn always(node: &Raft, rules: &mut Rules<Raft>) {
    if node.role != Role::Leader {
        return;
    }

    if let Some(change) = node.leadership.change {
        let operation = (change.client, change.sequence);
        answers_when_committed(operation, change.target, rules);
        rules.require(
            "a change that is under way is not reported as impossible",
            move |after| !after.has_replied(operation, &Response::Impossible),
        );
    }

    rules.require(
        "a change that may go on waits only for new voters that are behind (§4.2.1)",
        |after| {
            let (node, leadership) = (after.node, &after.node.leadership);
            let may_go_on = node.role == Role::Leader
                && node.commit >= node.in_force.index.max(leadership.first_index);
            let is_behind =
                |learner: NodeId| leadership.peers[learner.index()].match_index < node.commit;
            let is_under_way = leadership.change.is_some() || voters(after).is_joint();

            leadership.learners.and(voters(after).all()).is_empty()
                && (!may_go_on || is_under_way == leadership.learners.iter().any(is_behind))
        },
    );

    let old = node.in_force;
    rules.require(
        "a change waits for the last one, an entry of this term, and new voters (§4.1, §4.2.1)",
        move |after| {
            let node = after.node;
            node.role != Role::Leader
                || node.in_force == old
                || node.commit >= old.index.max(node.leadership.first_index)
                    && is_next(old.voters, after)
        },
    );

    let was_asked = node
        .leadership
        .transfer
        .is_some_and(|transfer| transfer.asked);
    rules.require(
        "a leader hands over once, as soon as the target has its whole log (§3.10)",
        move |after| {
            let told = after.receivers(|message| matches!(message, Message::TimeoutNow { .. }));
            let leadership = &after.node.leadership;
            let due = leadership.transfer.filter(|transfer| {
                !was_asked
                    && leadership.peers[transfer.to.index()].match_index
                        == after.durable.log.last_index()
            });
            told == due.iter().map(|transfer| transfer.to).collect()
                && (due.is_none() || leadership.handed_over)
        },
    );
}

/// Returns whether the voters after a step may follow these.
fn is_next(old: Voters, after: &Outcome<'_, Raft>) -> bool {
    let (new, leadership) = (voters(after), &after.node.leadership);
    if old.is_joint() {
        return new == Voters::of(old.incoming);
    }

    let (added, removed) = (
        new.incoming.without(old.incoming),
        old.incoming.without(new.incoming),
    );
    let is_step = |target: NodeSet| match after.config.membership_change {
        MembershipChange::Joint => new == Voters::joint(old.incoming, target),
        MembershipChange::Single => {
            added.or(removed).len() == 1 && added.without(target).or(removed.and(target)).is_empty()
        }
    };
    leadership
        .change
        .is_some_and(|change| is_step(change.target))
        && added
            .iter()
            .all(|node| leadership.peers[node.index()].match_index >= after.node.commit)
}

pub(super) fn on_change(
    node: &Raft,
    operation: Operation,
    change: Change,
    cx: &Cx<'_>,
    rules: &mut Rules<Raft>,
) {
    let voters = node.in_force.voters;
    let target = match change {
        Change::Transfer(to) => return on_transfer(node, operation, to, cx, rules),
        Change::Reconfigure(nodes) => nodes,
        Change::Add(added) => voters.incoming.or(NodeSet::of(added)),
        Change::Remove(removed) => voters.incoming.without(NodeSet::of(removed)),
    };

    let unknown = target.without(NodeSet::all(cx.config().nodes));
    let is_possible = !target.is_empty() && unknown.is_empty();
    rules.require(
        "a change is impossible only if it leaves no voter or names an unknown node",
        move |after| is_possible != after.has_replied(operation, &Response::Impossible),
    );

    match node.leadership.change {
        None => {
            rules.require(
                "a leader takes on the change that was asked for",
                move |after| {
                    let pending = after.node.leadership.change;
                    pending.map_or(after.has_answered(operation), |pending| {
                        pending.target == target
                    })
                },
            );
            answers_when_committed(operation, target, rules);
        }
        Some(pending) => {
            rules.require("a leader makes one change at a time (§4.1)", move |after| {
                let is_another = is_possible && (pending.client, pending.sequence) != operation;
                after.node.leadership.change == Some(pending)
                    && after.has_replied(operation, &Response::NotNow) == is_another
            })
        }
    }
}

fn on_transfer(
    node: &Raft,
    operation: Operation,
    to: NodeId,
    cx: &Cx<'_>,
    rules: &mut Rules<Raft>,
) {
    let statement = "a leader attempts one transfer at a time, to another voter (§3.10)";

    if to == cx.me() {
        rules.reply(statement, operation, Response::Changed);
    } else if !node.in_force.voters.contains(to) {
        rules.reply(statement, operation, Response::Impossible);
    } else if node.leadership.transfer.is_some() {
        rules.reply(statement, operation, Response::NotNow);
    } else {
        rules.require(statement, move |after| {
            after
                .node
                .leadership
                .transfer
                .is_some_and(|transfer| transfer.to == to)
        });
    }
}

pub(super) fn on_time_limit(timer: Timer, rules: &mut Rules<Raft>) {
    rules.require(
        "a change or transfer that takes too long is given up (§3.10, §4.2.1)",
        move |after| {
            let leadership = &after.node.leadership;
            let has_ended = match timer {
                Timer::CatchUp => leadership.change.is_none() && leadership.learners.is_empty(),
                _ => leadership.transfer.is_none(),
            };
            has_ended
                && after
                    .replies()
                    .all(|(_, response)| *response == Response::NotNow)
        },
    );
}

fn answers_when_committed(operation: Operation, target: NodeSet, rules: &mut Rules<Raft>) {
    rules.require(
        "a change succeeds only when its final configuration is committed (§4.1)",
        move |after| {
            let has_succeeded = after.has_replied(operation, &Response::Changed);
            let is_committed = after.node.in_force.index <= after.node.commit;
            !has_succeeded || is_committed && voters(after) == Voters::of(target)
        },
    );
}
