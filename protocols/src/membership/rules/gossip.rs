//! Rules for spreading the table of members.

use tribunal_histories::{MemberStatus, MemberView, NodeId};

use super::has_new_life;
use crate::membership::config::Style;
use crate::membership::message::{Message, News};
use crate::membership::state::Membership;
use crate::membership::table::{Life, Write};
use crate::rules::{Outcome, Rules};

pub(super) fn always(rules: &mut Rules<Membership>) {
    rules.require("Meet and Leave messages list all members", |after| {
        after.sent().all(|(_, message)| match message {
            Message::Meet { news, .. } | Message::Leave { news } => {
                let mut members = after.node.table.members().iter();
                // An invitation may be sent while further news is being merged.
                members.all(|member| mentions(news, member.member)) || after.writes().count() > 1
            }
            _ => true,
        })
    });

    rules.require(
        "a new life is stored, and ends the probes and invitations of the last one",
        |after| {
            let node = after.node;
            after.writes().all(|write| {
                let Write::Life(member, life) = *write else {
                    return true;
                };
                let contact = node.contacts.contacts.get(member.index());
                after.durable.lives.get(&member).copied() == node.table.find(member).map(Life::of)
                    && node.probing.target != Some(member)
                    && contact.is_none_or(|contact| {
                        contact.unanswered_since.is_none()
                            && [contact.data_at, contact.pong_at] == [node.contacts.now; 2]
                    })
                    && (life.removed
                        || node.joins.iter().all(|join| join.member != member)
                        || !node.table.has(member))
            })
        },
    );
}

pub(super) fn on_news(node: &Membership, from: NodeId, news: &News, rules: &mut Rules<Membership>) {
    let newer_life = |old: &MemberView| {
        let known = node.table.find(old.member)?;
        (known.generation > old.generation && old.member != from).then_some(*known)
    };
    let is_later =
        |new: &&MemberView| node.table.find(new.member).map(Life::of) < Some(Life::of(new));
    for new in [&news.own].into_iter().chain(&news.others).filter(is_later) {
        let (member, life) = (new.member, Life::of(new));
        rules.require(
            "news of a later life replaces the earlier one",
            move |after| after.durable.lives.get(&member) >= Some(&life),
        );
    }

    for known in news.others.iter().filter_map(newer_life) {
        let reports = move |node: &Membership| {
            let all = node.contacts.reports.iter();
            all.filter(|report| report.about == known.member).count()
        };
        let before = reports(node);
        rules.require("news of an earlier life changes nothing", move |after| {
            after.node.table.find(known.member) == Some(&known) && reports(after.node) <= before
        });
    }
}

pub(super) fn spreads_news(node: &Membership, to: NodeId, rules: &mut Rules<Membership>) {
    let first_turn = node.gossip.turn;
    rules.require(
        "gossip says what its sender believes of the urgent members, and of the others in turn",
        move |after| match after.sent().last() {
            Some((_, Message::Pong { news, .. })) if !has_new_life(after) => {
                is_complete(news, first_turn, to, after) && is_faithful(news, after)
            }
            _ => true,
        },
    );
}

/// Checks the news of the only message of a step.
fn is_complete(
    news: &News,
    first_turn: usize,
    to: NodeId,
    after: &Outcome<'_, Membership>,
) -> bool {
    let (members, style) = (after.node.table.members(), after.node.style);
    let urgent = members.iter().filter(|member| match member.status {
        MemberStatus::Alive => false,
        MemberStatus::Suspect => style == Style::Redis || member.member == to,
        MemberStatus::Dead => style == Style::Swim && member.member == to,
        MemberStatus::Removed => member.member == to,
    });

    // If there was room and the turn is where it began, it has gone all the way round.
    let has_room = style == Style::Redis && urgent.clone().count() < after.config.sections;
    let passed = match (after.node.gossip.turn + members.len() - first_turn) % members.len() {
        0 if has_room => members.len(),
        passed => passed,
    };
    let in_turn = members.iter().cycle().skip(first_turn + 1).take(passed);

    let mut due = in_turn.filter(|member| member.member != to).chain(urgent);
    due.all(|member| mentions(news, member.member))
}

fn is_faithful(news: &News, after: &Outcome<'_, Membership>) -> bool {
    let node = after.node;
    let mut members = [&news.own].into_iter().chain(&news.others);
    (news.own.member, news.epoch, &news.slots) == (after.me, node.epoch, &node.slots)
        && members.all(|member| node.table.find(member.member) == Some(member))
}

fn mentions(news: &News, member: NodeId) -> bool {
    news.own.member == member || news.others.iter().any(|other| other.member == member)
}
