//! Rules for failure detection in the style of SWIM. Sections are those of the paper.

use tribunal_histories::{MemberStatus, MemberView, NodeId, NodeSet};

use super::{has_new_life, is_present, peers, status};
use crate::membership::message::{Message, Timer};
use crate::membership::state::{Cx, Membership};
use crate::membership::table::Life;
use crate::rules::Rules;

pub(super) fn on_message(
    node: &Membership,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    if let Some(news) = message.news().filter(|_| is_present(node, cx.me())) {
        for belief in [&news.own].into_iter().chain(&news.others) {
            on_belief(node, *belief, cx, rules);
        }
    }

    match *message {
        Message::PingFor { target, number, .. } => {
            sends(target, Probe::Ping(number, Some(from)), rules)
        }
        Message::Pong { number, behalf, .. } => match behalf {
            Some(asker) => sends(asker, Probe::Reached(from, number), rules),
            None => ends_probe(node, from, number, rules),
        },
        Message::Reached { target, number, .. } => ends_probe(node, target, number, rules),
        _ => {}
    }
}

fn on_belief(node: &Membership, belief: MemberView, cx: &Cx<'_>, rules: &mut Rules<Membership>) {
    let member = belief.member;
    let Some(&known) = node
        .table
        .find(member)
        .filter(|known| Life::of(known) == Life::of(&belief))
    else {
        return;
    };

    let overrides = (belief.incarnation, belief.status) > (known.incarnation, known.status)
        && known.status != MemberStatus::Removed;
    let is_refuted = overrides && member == cx.me() && belief.status != MemberStatus::Alive;
    let expected = if is_refuted {
        (belief.incarnation + 1, MemberStatus::Alive)
    } else if overrides && member != cx.me() {
        (belief.incarnation, belief.status)
    } else {
        (known.incarnation, known.status)
    };

    rules.require(
        "a later incarnation or a worse status overrides, and a node refutes suspicions (§4.2)",
        move |after| {
            let now = after
                .node
                .table
                .find(member)
                .map(|now| (now.incarnation, now.status));
            has_new_life(after)
                || now == Some(expected)
                    && after.has_armed(Timer::Suspicion(member))
                        == (overrides && expected.1 == MemberStatus::Suspect)
                    && (!is_refuted || after.durable.incarnation == (known.generation, expected.0))
        },
    );
}

pub(super) fn answers(
    from: NodeId,
    number: u64,
    behalf: Option<NodeId>,
    rules: &mut Rules<Membership>,
) {
    sends(from, Probe::Pong(number, behalf), rules);
}

/// A message of a probe, without its news.
#[derive(PartialEq)]
enum Probe {
    Ping(u64, Option<NodeId>),
    Pong(u64, Option<NodeId>),
    Reached(NodeId, u64),
}

fn sends(to: NodeId, expected: Probe, rules: &mut Rules<Membership>) {
    let probe = |message: &Message| match *message {
        Message::Ping { number, behalf, .. } => Some(Probe::Ping(number, behalf)),
        Message::Pong { number, behalf, .. } => Some(Probe::Pong(number, behalf)),
        Message::Reached { target, number, .. } => Some(Probe::Reached(target, number)),
        _ => None,
    };
    rules.require(
        "a probe is answered or relayed to the node that asked (§3.1)",
        move |after| {
            let mut sent = after.sent();
            sent.any(|(receiver, message)| {
                receiver == to && probe(message).as_ref() == Some(&expected)
            })
        },
    );
}

fn ends_probe(node: &Membership, target: NodeId, number: u64, rules: &mut Rules<Membership>) {
    let probed = node.probing.target;
    let is_answer = probed == Some(target) && node.probing.number == number;
    rules.require(
        "a probe ends with the answer to it, and with no other (§3.1)",
        move |after| {
            has_new_life(after) || after.node.probing.target == probed.filter(|_| !is_answer)
        },
    );
}

pub(super) fn on_period(node: &Membership, cx: &Cx<'_>, rules: &mut Rules<Membership>) {
    if !helpers(node, cx).is_empty() {
        return on_silence(node, cx, rules);
    }

    if let Some(&silent) = node
        .probing
        .target
        .and_then(|target| node.table.find(target))
    {
        // A node whose disk is behind may have held back the ping itself.
        let is_suspected = silent.status == MemberStatus::Alive && cx.durable() == cx.synced();
        let status = if is_suspected {
            MemberStatus::Suspect
        } else {
            silent.status
        };
        rules.require(
            "a member that has not answered by the end of the period is suspected (§4.2)",
            move |after| {
                after.node.table.find(silent.member) == Some(&MemberView { status, ..silent })
                    && after.has_armed(Timer::Suspicion(silent.member)) == is_suspected
            },
        );
    }

    let (number, others) = (node.probing.number, peers(node, cx.me()));
    let waiting = node.probing.waiting.and(others);
    let due = if waiting.is_empty() { others } else { waiting };
    rules.require(
        "each member is probed once before any is probed again (§4.3)",
        move |after| {
            let probing = &after.node.probing;
            let Some(target) = probing.target else {
                return due.is_empty();
            };

            let pinged = after.receivers(|message| match *message {
                Message::Ping { number, .. } => number == probing.number,
                _ => false,
            });
            due.contains(target)
                && (pinged, probing.waiting)
                    == (NodeSet::of(target), due.without(NodeSet::of(target)))
                && probing.number > number
                && !probing.asked
                && after.has_armed(Timer::Answer)
        },
    );
}

pub(super) fn on_silence(node: &Membership, cx: &Cx<'_>, rules: &mut Rules<Membership>) {
    let (helpers, probe) = (
        helpers(node, cx),
        (node.probing.target, node.probing.number),
    );

    rules.require(
        "a node asks others to ping a silent member before it suspects it (§3.1)",
        move |after| {
            let asked = after.receivers(|message| match *message {
                Message::PingFor { target, number, .. } => (Some(target), number) == probe,
                _ => false,
            });
            asked.without(helpers).is_empty()
                && asked.len() == helpers.len().min(after.config.helpers)
                && after.node.probing.target == probe.0
        },
    );
}

/// Returns the members that may still be asked to ping the target of the probe.
fn helpers(node: &Membership, cx: &Cx<'_>) -> NodeSet {
    let target = node.probing.target.filter(|_| !node.probing.asked);
    let can_help = |peer: &NodeId| {
        target.is_some_and(|target| target != *peer)
            && status(node, *peer) != Some(MemberStatus::Dead)
    };
    peers(node, cx.me()).iter().filter(can_help).collect()
}

pub(super) fn on_suspicion(node: &Membership, member: NodeId, rules: &mut Rules<Membership>) {
    let expected = node.table.find(member).map(|&known| match known.status {
        MemberStatus::Suspect => MemberView {
            status: MemberStatus::Dead,
            ..known
        },
        _ => known,
    });

    rules.require(
        "a suspicion that is not refuted in time is confirmed (§4.2)",
        move |after| after.node.table.find(member) == expected.as_ref(),
    );
}
