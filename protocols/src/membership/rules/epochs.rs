//! Rules for slots and their configuration epochs.

use tribunal_histories::{NodeId, NodeSet, Ownership};

use super::is_present;
use crate::membership::config::Style;
use crate::membership::message::{Message, News, Response};
use crate::membership::state::{Cx, Membership, Take};
use crate::rules::Rules;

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

pub(super) fn on_take(node: &Membership, slot: u16, cx: &Cx<'_>, rules: &mut Rules<Membership>) {
    let is_master = is_present(node, cx.me()) && cx.config().masters().contains(cx.me());
    if usize::from(slot) >= node.slots.len() || !is_master {
        return rules.ignore(node, "only a master takes a slot, and only one that exists");
    }

    let old = node.epoch;
    rules.require(
        "a master asks all masters for votes in a new epoch",
        move |after| {
            let epoch = after.node.epoch;
            epoch > old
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

pub(super) fn on_request(from: NodeId, epoch: u64, cx: &Cx<'_>, rules: &mut Rules<Membership>) {
    let is_new = epoch > cx.durable().voted;
    rules.require(
        "a master votes only for a later epoch than before",
        move |after| {
            let votes = after.sent().eq([(from, &Message::Vote { epoch })]);
            after.durable.voted.min(after.node.epoch) >= epoch && votes == is_new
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
    let counted = node.take.as_ref().map(votes);
    let wins = counted.is_some_and(|votes| cx.config().masters().has_majority_in(votes));

    rules.require(
        "a slot is taken with the votes of a majority of the masters for that epoch",
        move |after| {
            let is_done = after
                .replies()
                .any(|(_, response)| *response == Response::Done { number: epoch });
            let pending = after.node.take.as_ref().map(|take| take.votes);
            is_done == wins && pending == counted.filter(|_| !wins)
        },
    );
}
