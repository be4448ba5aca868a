//! Rules for slots and their configuration epochs.

use tribunal_histories::{NodeId, NodeSet, Ownership};

use crate::membership::config::Style;
use crate::membership::message::{Message, News, Response};
use crate::membership::state::{Cx, Membership, Take};
use crate::rules::{Operation, Outcome, Rules};

pub(super) fn on_boot(rules: &mut Rules<Membership>) {
    rules.require(
        "a node starts with the claims on its disk, and otherwise founding masters own the slots",
        |after| {
            let (config, slots) = (after.config, &after.node.slots);
            let count = if config.style == Style::Redis {
                config.slots
            } else {
                0
            };
            let is_restored =
                |(slot, claim): (u16, &Ownership)| match after.durable.slots.get(&slot) {
                    Some(stored) => claim == stored,
                    None => {
                        config.is_founder(claim.owner) && config.masters().contains(claim.owner)
                    }
                };
            slots.len() == usize::from(count) && (0..).zip(slots).all(is_restored)
        },
    );

    rules.require(
        "a node starts in no earlier epoch than its last vote and its claims",
        |after| {
            let claims = after.node.slots.iter().map(|claim| claim.epoch);
            after.node.epoch >= claims.fold(after.durable.voted, u64::max)
        },
    );
}

pub(super) fn on_take(
    node: &Membership,
    operation: Operation,
    slot: u16,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    let exists = usize::from(slot) < node.slots.len();
    if !exists || !cx.config().masters().contains(cx.me()) {
        let statement = "only a master takes a slot, and only one that exists";
        let refusal = if exists {
            Response::Elsewhere
        } else {
            Response::NoSuchObject
        };
        rules.ignore(node, statement);
        return rules.reply(statement, operation, refusal);
    }

    let ((client, sequence), epoch) = (operation, node.epoch + 1);
    let take = Take {
        client,
        sequence,
        slot,
        epoch,
        votes: NodeSet::EMPTY,
    };
    rules.require(
        "a master asks all masters for votes in a new epoch",
        move |after| {
            (after.node.epoch, after.node.take.as_ref()) == (epoch, Some(&take))
                && after.receivers(|message| *message == Message::VoteRequest { epoch })
                    == after.config.masters()
        },
    );
}

pub(super) fn on_news(node: &Membership, news: &News, rules: &mut Rules<Membership>) {
    let claims = (0..).zip(node.slots.iter().zip(&news.slots));
    let differences = claims.filter(|(_, (own, theirs))| own != theirs);
    for (slot, (&own, &theirs)) in differences {
        rules.require(
            "the claim with the later epoch wins, and is stored",
            move |after| {
                let claim = after.node.slots[usize::from(slot)];
                if theirs.epoch > own.epoch {
                    claim == theirs && after.durable.slots.get(&slot) == Some(&theirs)
                } else {
                    claim == own
                }
            },
        );
    }

    let epoch = news.epoch.max(node.epoch);
    rules.require(
        "a node adopts the latest epoch that it hears of",
        move |after| after.node.epoch == epoch,
    );
}

pub(super) fn on_request(
    node: &Membership,
    from: NodeId,
    epoch: u64,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    let is_new = epoch > cx.durable().voted;
    let latest = (epoch.max(cx.durable().voted), epoch.max(node.epoch));
    rules.require(
        "a master votes only for a later epoch than before",
        move |after| {
            let votes = after.sent().eq([(from, &Message::Vote { epoch })]);
            (after.durable.voted, after.node.epoch) == latest && votes == is_new
        },
    );
}

pub(super) fn on_vote(
    node: &Membership,
    from: NodeId,
    epoch: u64,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    let votes = |take: &Take| {
        let new = if take.epoch == epoch {
            NodeSet::of(from)
        } else {
            NodeSet::EMPTY
        };
        take.votes.or(new)
    };
    let (take, counted) = (node.take, node.take.as_ref().map(votes));
    let wins = counted.is_some_and(|votes| cx.config().masters().has_majority_in(votes));

    rules.require(
        "a slot is taken with the votes of a majority of the masters for that epoch",
        move |after| {
            let is_done = take.as_ref().is_some_and(|take| has_taken(take, after));
            let pending = after.node.take.as_ref().map(|take| take.votes);
            is_done == wins && pending == counted.filter(|_| !wins)
        },
    );
}

/// Returns whether the client has its answer, and the slot belongs to this node or to a later claim.
fn has_taken(take: &Take, after: &Outcome<'_, Membership>) -> bool {
    let claim = after.node.slots[usize::from(take.slot)];
    let own = Ownership {
        epoch: take.epoch,
        owner: after.me,
    };
    let is_stored = after.durable.slots.get(&take.slot) == Some(&claim);

    after.has_replied(
        (take.client, take.sequence),
        &Response::Done { number: take.epoch },
    ) && (claim == own && is_stored || claim.epoch > own.epoch && after.writes().next().is_none())
}
