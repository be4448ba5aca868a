//! Rules for acceptors and learners.

use tribunal_histories::{NodeId, Role};

use crate::multi_paxos::message::{Message, Promise, Timer};
use crate::multi_paxos::stable::{Ballot, Proposal, Slot, Stable, Vote, Write};
use crate::multi_paxos::state::{Cx, MultiPaxos};
use crate::rules::{Outcome, Rules};

pub(super) fn always(cx: &Cx<'_>, rules: &mut Rules<MultiPaxos>) {
    let promised = cx.durable().promised;
    rules.require("a promise is never lowered", move |after| {
        after.durable.promised >= promised
    });

    rules.require("the disk records the end of a recovery", |after| {
        after.durable.amnesic == (after.node.role == Role::Recovering)
    });

    rules.require(
        "a chosen value is applied as soon as all earlier ones are",
        |after| {
            let first = after.node.learned.first_key_value();
            first.is_none_or(|(slot, _)| *slot > after.durable.ledger.end() + 1)
        },
    );

    rules.require(
        "a promise reports the acceptor's votes and the disks that it knows",
        |after| {
            after.sent().all(|(_, message)| match message {
                Message::Promise(promise) => is_faithful(promise, after),
                _ => true,
            })
        },
    );

    rules.skip_dependent_write(|write, after| {
        matches!(write, Write::Learn { after: slot, .. } if *slot > after.synced.ledger.end())
    });
}

fn is_faithful(promise: &Promise, after: &Outcome<'_, MultiPaxos>) -> bool {
    let disk = after.durable;
    let votes = disk
        .votes
        .range(promise.first..)
        .map(|(slot, vote)| (*slot, *vote));
    (promise.ballot, promise.serial, &promise.disks) == (disk.promised, disk.serial, &disk.disks)
        && votes.eq(promise.votes.iter().copied())
}

pub(super) fn on_message(
    node: &MultiPaxos,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    match *message {
        Message::Prepare {
            ballot,
            first,
            serial,
            ..
        } => on_prepare(from, ballot, first, serial, cx, rules),
        Message::Accept {
            ballot,
            ref proposals,
            chosen,
        } => {
            let votes = proposals.clone();
            rules.require(
                "an acceptor votes in a ballot that is not below its promise",
                move |after| {
                    let is_stored = |&(slot, value): &_| {
                        after.durable.votes.get(&slot) == Some(&Vote { ballot, value })
                    };
                    after.durable.promised == ballot
                        && votes.iter().all(is_stored)
                        && after.has_sent(from, &Message::Accepted { ballot, votes })
                },
            );
            follows(node, from, cx, rules);
            learns(node, ballot, chosen, cx, rules);
        }
        Message::Heartbeat {
            ballot,
            chosen,
            round,
        } => {
            let round = if node.role == Role::Recovering {
                0
            } else {
                round
            };
            rules.require(
                "a node confirms a heartbeat, unless it has lost its disk",
                move |after| {
                    let chosen = after.durable.ledger.end();
                    after.has_sent(
                        from,
                        &Message::Alive {
                            ballot,
                            chosen,
                            round,
                        },
                    )
                },
            );
            follows(node, from, cx, rules);
            learns(node, ballot, chosen, cx, rules);
        }
        Message::Chosen { ballot, chosen } => learns(node, ballot, chosen, cx, rules),
        Message::Learn {
            ballot,
            after: slot,
            ref values,
        } if slot <= cx.durable().ledger.end() => {
            catches_up(from, ballot, slot, values.clone(), cx, rules)
        }
        _ => {}
    }
}

fn on_prepare(
    from: NodeId,
    ballot: Ballot,
    first: Slot,
    serial: u32,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    let newest = serial.max(disk_of(from, cx.durable()));
    rules.require(
        "an acceptor promises a higher ballot, and records the disk of its candidate",
        move |after| {
            let promised = after.receivers(|message| match message {
                Message::Promise(own) => {
                    (own.ballot, own.first, own.asked) == (ballot, first, serial)
                }
                _ => false,
            });
            promised.contains(from)
                && after.node.role == Role::Follower
                && disk_of(from, after.durable) == newest
        },
    );
}

fn follows(node: &MultiPaxos, leader: NodeId, cx: &Cx<'_>, rules: &mut Rules<MultiPaxos>) {
    if node.role == Role::Recovering {
        rules.require(
            "a node that has lost its disk remembers the leader for its clients",
            move |after| after.node.leader == Some(leader),
        );
    } else if leader != cx.me() {
        rules.require(
            "a node follows a leader whose ballot it accepts, and grants it a lease",
            move |after| {
                let node = after.node;
                (node.role, node.leader) == (Role::Follower, Some(leader))
                    && node.lease_granted
                    && after.has_armed(Timer::Election)
            },
        );
    }
}

fn learns(
    node: &MultiPaxos,
    ballot: Ballot,
    chosen: Slot,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    let end = cx.durable().ledger.end();
    let known: Vec<Slot> = node.learned.keys().copied().collect();

    rules.require(
        "a node learns the chosen slots in which it has voted in the leader's ballot",
        move |after| {
            let mut open = after.durable.votes.range(end + 1..);
            open.all(|(slot, vote)| {
                let is_learned =
                    *slot <= after.durable.ledger.end() || after.node.learned.contains_key(slot);
                is_learned == (known.contains(slot) || *slot <= chosen && vote.ballot == ballot)
            })
        },
    );
}

pub(super) fn promises_itself(first: Slot, cx: &Cx<'_>, rules: &mut Rules<MultiPaxos>) {
    let serial = cx.durable().serial;
    let newest = serial.max(disk_of(cx.me(), cx.durable()));

    rules.require("a candidate promises its own ballot", move |after| {
        let expected = (after.node.candidacy.ballot, first, serial);
        let promised = after.receivers(|message| match message {
            Message::Promise(own) => (own.ballot, own.first, own.asked) == expected,
            _ => false,
        });

        promised.contains(after.me)
            && after.node.role == Role::Candidate
            && disk_of(after.me, after.durable) == newest
    });
}

pub(super) fn rejects_old_ballot(
    node: &MultiPaxos,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    let promised = cx.durable().promised;
    let is_rejected = match *message {
        Message::Prepare { ballot, .. } | Message::Accept { ballot, .. } => {
            ballot < promised && node.role != Role::Recovering
        }
        Message::Heartbeat { ballot, .. } => ballot < promised,
        _ => false,
    };

    let rejection = is_rejected.then_some(Message::Nack { promised });
    rules.require(
        "a ballot below the promise is rejected with that promise",
        move |after| {
            after
                .sent()
                .eq(rejection.iter().map(|rejection| (from, rejection)))
        },
    );
}

/// Returns the serial number of a node's newest known disk.
fn disk_of(node: NodeId, disk: &Stable) -> u32 {
    disk.disks.get(&node).copied().unwrap_or(0)
}

fn catches_up(
    from: NodeId,
    ballot: Ballot,
    slot: Slot,
    values: Vec<Proposal>,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    let old_end = cx.durable().ledger.end();

    rules.require(
        "a node learns the values that continue its ledger, and reports its progress",
        move |after| {
            let chosen = after.durable.ledger.end();
            let report = Message::Alive {
                ballot,
                chosen,
                round: 0,
            };

            after.durable.ledger.after(slot, values.len()) == values
                && after.has_sent(from, &report) == (chosen > old_end)
        },
    );
}
