//! Rules for the election, which follows ZooKeeper's `FastLeaderElection`.

use tribunal_histories::{NodeId, NodeSet, Phase};

use super::{following, is_looking, leading, others};
use crate::contract::Effect;
use crate::rules::{Outcome, Rules};
use crate::zab::election::Election;
use crate::zab::history::HardState;
use crate::zab::message::{Message, Notification, ServerState, Timer, Vote};
use crate::zab::{Cx, ServerPhase, Zab};

pub(super) fn always(node: &Zab, rules: &mut Rules<Zab>) {
    rules.require(
        "a notification has the round, vote and state of its sender",
        |after| {
            let standing = match after.node.stage {
                ServerPhase::Looking(_) => ServerState::Looking,
                ServerPhase::Following(_) => ServerState::Following,
                ServerPhase::Leading(_) => ServerState::Leading,
            };
            after.sent().all(|(_, message)| match message {
                Message::Notification(own) => {
                    (own.round, own.vote, own.standing)
                        == (after.node.round, after.node.vote, standing)
                }
                _ => true,
            })
        },
    );

    let round = node.round;
    let ServerPhase::Looking(Election { agreed, .. }) = node.stage else {
        return rules.require(
            "a node that loses its leader votes for itself in the next round",
            move |after| {
                !is_looking(after)
                    || (after.node.round, after.node.vote)
                        == (round + 1, own_vote(after.me, after.durable))
                        && tells_all(after)
            },
        );
    };
    rules.require(
        "a node waits to decide only while a quorum agrees with its vote",
        move |after| {
            let ServerPhase::Looking(election) = &after.node.stage else {
                return true;
            };

            let agreeing = election
                .votes
                .iter()
                .filter(|(_, vote)| **vote == after.node.vote);
            let agreeing: NodeSet = agreeing.map(|(voter, _)| *voter).collect();
            let is_agreed = after.config.is_quorum(agreeing.or(NodeSet::of(after.me)));
            let was_agreed = agreed && after.node.round == round;
            let is_cancelled = after.effects.contains(&Effect::CancelTimer(Timer::Decide));

            election.agreed == is_agreed
                && after.has_armed(Timer::Decide) == (is_agreed && !was_agreed)
                && (is_agreed || !agreed || is_cancelled)
        },
    );
}

pub(super) fn on_notification(
    node: &Zab,
    election: &Election,
    from: NodeId,
    theirs: Notification,
    cx: &Cx<'_>,
    rules: &mut Rules<Zab>,
) {
    if theirs.standing != ServerState::Looking {
        return joins(election, from, theirs.vote.leader, cx, rules);
    }

    let (is_new_round, old) = (theirs.round > node.round, node.vote);
    let own = if is_new_round {
        own_vote(cx.me(), cx.durable())
    } else {
        old
    };
    let rank = |vote: &Vote| {
        (
            cx.config().is_electable(vote.leader),
            vote.epoch,
            vote.zxid,
            vote.leader,
        )
    };
    let best = std::cmp::max_by_key(own, theirs.vote, rank);

    rules.require(
        "a node takes the better vote of the latest round, and announces a change",
        move |after| {
            let ServerPhase::Looking(election) = &after.node.stage else {
                return false;
            };
            (after.node.round, after.node.vote) == (theirs.round, best)
                && election.votes.get(&from) == Some(&theirs.vote)
                && (!is_new_round || election.votes.len() == 2)
                && (best == old || tells_all(after))
        },
    );
}

fn joins(election: &Election, from: NodeId, leader: NodeId, cx: &Cx<'_>, rules: &mut Rules<Zab>) {
    let follows = |node: NodeId| node == from || election.settled.get(&node) == Some(&leader);
    let votes = |node: NodeId| {
        election
            .votes
            .get(&node)
            .is_some_and(|vote| vote.leader == leader)
    };
    let supporters = cx.nodes().filter(|node| follows(*node) || votes(*node));
    let joins = follows(leader) && leader != cx.me() && cx.config().is_quorum(supporters.collect());

    rules.require(
        "a node joins a leader that confirms it and has a quorum",
        move |after| {
            let joined = following(after).map(|following| following.leader);
            joined == joins.then_some(leader)
                && joined.is_none_or(|leader| after.node.vote.leader == leader)
        },
    );
}

pub(super) fn on_decision(leader: NodeId, rules: &mut Rules<Zab>) {
    rules.require(
        "a node follows the node that it voted for, or leads (f.1.1)",
        move |after| {
            let has_role = if leader == after.me {
                leading(after).is_some()
            } else {
                following(after).is_some_and(|following| following.leader == leader)
            };
            let accepted = after.durable.accepted_epoch;
            has_role
                && after.node.phase() == Phase::Discovery
                && after.has_sent(leader, &Message::FollowerInfo { accepted })
        },
    );
}

fn own_vote(me: NodeId, disk: &HardState) -> Vote {
    Vote {
        epoch: disk.current_epoch,
        zxid: disk.history.last_zxid(),
        leader: me,
    }
}

pub(super) fn tells_all(after: &Outcome<'_, Zab>) -> bool {
    let told = after.receivers(|message| matches!(message, Message::Notification(_)));
    told == others(NodeId::all(after.config.nodes), after)
}
