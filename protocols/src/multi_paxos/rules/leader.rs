//! Rules for candidates and leaders.

use tribunal_histories::{NodeId, NodeSet, Role, SortedMap, Unordered};

use super::peers;
use crate::multi_paxos::message::{Message, Promise};
use crate::multi_paxos::stable::{Ballot, Proposal, Slot, Stable, Vote};
use crate::multi_paxos::state::{Cx, MultiPaxos, Promised};
use crate::rules::{Operation, Outcome, Rules};
use crate::state_machine::Response;

pub(super) fn on_promise(
    node: &MultiPaxos,
    from: NodeId,
    promise: &Promise,
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    let mut promises = node.candidacy.promises.clone();
    let new = Promised {
        serial: promise.serial,
        disks: promise.disks.clone(),
        votes: promise.votes.clone(),
    };
    let is_outdated = promises
        .insert(from, new)
        .is_some_and(|old| old.serial > promise.serial);
    records_promises(node.role, promises.clone(), rules);

    let disks: Vec<_> = promises
        .values()
        .flat_map(|promised| promised.disks.clone())
        .collect();
    promises.retain(|acceptor, promised| {
        disks
            .iter()
            .all(|(node, serial)| node != acceptor || *serial <= promised.serial)
    });
    let (all, standing) = (
        NodeSet::all(cx.config().nodes),
        promises.keys().copied().collect(),
    );
    let votes: Vec<_> = promises
        .values()
        .flat_map(|promised| promised.votes.clone())
        .collect();

    if node.role == Role::Recovering {
        let (is_done, ballot) = (
            !is_outdated && !all.has_majority_in(all.without(standing)),
            promise.ballot,
        );
        rules.require(
            "a recovery takes over the votes and disks of nodes that meet every majority",
            move |after| {
                after.durable.amnesic != is_done
                    && (!is_done
                        || (after.durable.promised, after.node.role) == (ballot, Role::Follower)
                            && takes_over(&votes, &disks, after.durable))
            },
        );
    } else {
        let (wins, ballot) = (
            !is_outdated && all.has_majority_in(standing),
            promise.ballot,
        );
        rules.require(
            "a candidate leads with promises of a majority of current disks, and adopts votes",
            move |after| {
                (after.node.role == Role::Leader) == wins
                    && (!wins || after.node.leadership.ballot == ballot && adopts(&votes, after))
            },
        );
    }
}

/// Returns whether a disk has the highest of these votes and the newest of these disks, and no others.
fn takes_over(votes: &[(Slot, Vote)], disks: &[(NodeId, u32)], disk: &Stable) -> bool {
    let has_vote = |(slot, vote): &(Slot, Vote)| {
        disk.votes
            .get(slot)
            .is_some_and(|own| own.ballot >= vote.ballot)
    };
    let has_disk = |(node, serial): &(NodeId, u32)| disk.disks.get(node) >= Some(serial);
    let (mut own_votes, mut own_disks) = (disk.votes.iter(), disk.disks.iter());

    votes.iter().all(has_vote)
        && disks.iter().all(has_disk)
        && own_votes.all(|(slot, vote)| votes.contains(&(*slot, *vote)))
        && own_disks.all(|(node, serial)| disks.contains(&(*node, *serial)))
}

/// Returns whether a new leader has proposed a value for each open slot up to the last vote.
fn adopts(votes: &[(Slot, Vote)], after: &Outcome<'_, MultiPaxos>) -> bool {
    let (leadership, end) = (&after.node.leadership, after.durable.ledger.end());
    let is_proposed = |slot: Slot| {
        let reported = votes.iter().filter(|(other, _)| *other == slot);
        let highest = reported
            .map(|(_, vote)| vote)
            .max_by_key(|vote| vote.ballot);
        let learned = after.node.learned.get(&slot).copied();
        let value = learned
            .or(highest.map(|vote| vote.value))
            .unwrap_or(Proposal::Noop);
        leadership
            .proposed
            .get(&slot)
            .is_some_and(|(own, _)| *own == value)
    };

    let slots = votes
        .iter()
        .map(|(slot, _)| slot)
        .chain(after.node.learned.keys());

    leadership.inherited == slots.copied().fold(end, Slot::max)
        && leadership.next_slot == leadership.inherited + 1
        && (end + 1..=leadership.inherited).all(is_proposed)
}

pub(super) fn on_rejection(node: &MultiPaxos, promised: Ballot, rules: &mut Rules<MultiPaxos>) {
    let is_beaten = promised > node.leadership.ballot.max(node.candidacy.ballot)
        && node.role != Role::Recovering;
    let role = if is_beaten { Role::Follower } else { node.role };
    let highest = promised.max(node.refused_for);
    rules.require(
        "a leader or candidate steps down only for a higher ballot",
        move |after| after.node.role == role && after.node.refused_for == highest,
    );
}

pub(super) fn on_command(
    node: &MultiPaxos,
    (client, sequence): Operation,
    rules: &mut Rules<MultiPaxos>,
) {
    let taken =
        |node: &MultiPaxos| node.leadership.next_slot + node.leadership.waiting.len() as Slot;
    let (before, output) = (taken(node), node.machine.answered(client, sequence));
    rules.require(
        "a leader takes a command, unless its session has the answer",
        move |after| {
            taken(after.node) == before + Slot::from(output.is_none())
                && output.map_or_else(
                    || has_operation(after.node, (client, sequence)),
                    |output| after.has_replied((client, sequence), &Response::Answer(output)),
                )
        },
    );
}

pub(super) fn fills_pipeline(node: &MultiPaxos, rules: &mut Rules<MultiPaxos>) {
    let next = node.leadership.next_slot;
    rules.require(
        "a leader proposes waiting commands to all nodes while its pipeline has room",
        move |after| {
            let leadership = &after.node.leadership;
            let limit = after.durable.ledger.end() + after.config.pipeline as Slot + 1;
            let asked = after.receivers(|message| matches!(message, Message::Accept { .. }));

            (leadership.waiting.is_empty() || leadership.next_slot >= limit)
                && (leadership.next_slot <= next
                    || leadership.next_slot <= limit && asked.len() == after.config.nodes)
        },
    );
}

pub(super) fn answers_clients(node: &MultiPaxos, rules: &mut Rules<MultiPaxos>) {
    let executed = node.executed.len();
    let before: Vec<_> = waiting(node).collect();

    rules.require(
        "a leader answers what it executes, and all waiting clients when it steps down",
        move |after| {
            let is_kept = |operation: &Operation| {
                has_operation(after.node, *operation) || after.has_answered(*operation)
            };
            let mut executions = after.node.executed[executed..].iter();

            before.iter().all(is_kept)
                && (after.node.role != Role::Leader
                    || executions.all(|done| after.has_answered((done.client, done.sequence))))
        },
    );
}

/// Returns the queued commands and the reads of a leader.
fn waiting(node: &MultiPaxos) -> impl Iterator<Item = Operation> {
    let (queued, reads) = (node.leadership.waiting.iter(), node.leadership.reads.iter());
    let queued = queued.map(|&(client, sequence, _)| (client, sequence));

    queued.chain(reads.map(|read| (read.client, read.sequence)))
}

/// Returns whether an operation waits at a leader, or has been proposed by it.
fn has_operation(node: &MultiPaxos, operation: Operation) -> bool {
    let mut proposed = node.leadership.proposed.values();
    let is_its_command = |value: &Proposal| match *value {
        Proposal::Command {
            client, sequence, ..
        } => (client, sequence) == operation,
        Proposal::Noop => false,
    };

    waiting(node).any(|other| other == operation)
        || proposed.any(|(value, _)| is_its_command(value))
}

pub(super) fn announces(node: &MultiPaxos, cx: &Cx<'_>, rules: &mut Rules<MultiPaxos>) {
    let (old_end, has_led) = (cx.durable().ledger.end(), node.role == Role::Leader);

    rules.require(
        "a leader sends its own ballot, and tells the others how many slots are chosen",
        move |after| {
            let (own, end) = (after.node.leadership.ballot, after.durable.ledger.end());
            let is_faithful = |message: &Message| match *message {
                Message::Accept { ballot, chosen, .. }
                | Message::Heartbeat { ballot, chosen, .. }
                | Message::Chosen { ballot, chosen } => (ballot, chosen) == (own, end),
                Message::Learn { ballot, .. } => ballot == own,
                _ => true,
            };
            let has_news = has_led && after.node.role == Role::Leader && end > old_end;
            let told = after.receivers(|message| matches!(message, Message::Chosen { .. }));

            after.sent().all(|(_, message)| is_faithful(message))
                && (!has_news || told == peers(after))
        },
    );
}

pub(super) fn on_votes(
    node: &MultiPaxos,
    from: NodeId,
    votes: &[(Slot, Proposal)],
    cx: &Cx<'_>,
    rules: &mut Rules<MultiPaxos>,
) {
    let all = NodeSet::all(cx.config().nodes);
    let counted = votes.iter().filter_map(|(slot, _)| {
        let voters = node.leadership.proposed.get(slot)?.1.or(NodeSet::of(from));
        Some((
            *slot,
            Some(voters).filter(|voters| !all.has_majority_in(*voters)),
        ))
    });

    let counted: Vec<_> = counted.collect();
    rules.require(
        "a value is chosen with the votes of a majority",
        move |after| {
            counted.into_iter().all(|(slot, pending)| {
                let is_learned =
                    slot <= after.durable.ledger.end() || after.node.learned.contains_key(&slot);
                let voters = after
                    .node
                    .leadership
                    .proposed
                    .get(&slot)
                    .map(|(_, voters)| *voters);
                voters == pending && (pending.is_some() || is_learned)
            })
        },
    );
}

pub(super) fn on_heartbeat(rules: &mut Rules<MultiPaxos>) {
    rules.require(
        "a leader sends heartbeats, and repeats the proposals that lack votes",
        |after| {
            let proposed = after.node.leadership.proposed.values();
            let lacking = proposed.flat_map(|(_, voters)| peers(after).without(*voters).iter());
            after.receivers(|message| matches!(message, Message::Heartbeat { .. })) == peers(after)
                && after.receivers(|message| matches!(message, Message::Accept { .. }))
                    == lacking.collect()
        },
    );
}

pub(super) fn on_progress(from: NodeId, chosen: Slot, rules: &mut Rules<MultiPaxos>) {
    rules.require(
        "a leader sends a node the chosen values that it lacks",
        move |after| {
            let taught = after.receivers(
                |message| matches!(message, Message::Learn { after, .. } if *after == chosen),
            );
            taught.contains(from) == (chosen < after.durable.ledger.end())
        },
    );
}

fn records_promises(
    role: Role,
    promises: Unordered<SortedMap<NodeId, Promised>>,
    rules: &mut Rules<MultiPaxos>,
) {
    rules.require(
        "a candidate records a promise with the disk that made it",
        move |after| after.node.role != role || after.node.candidacy.promises == promises,
    );
}
