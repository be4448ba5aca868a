//! The [step rules](crate::rules) of membership. Sections are those of the SWIM paper.

use tribunal_histories::{MemberStatus, MemberView, NodeId, NodeSet};

use super::config::{Config, Style};
use super::message::{Message, News, Request, Response, Timer};
use super::state::{Cx, Membership, Take};
use super::table::Life;
use crate::contract::{Input, TimerRange};
use crate::rules::{Outcome, Rules};

pub(super) fn list(
    node: &Membership,
    input: &Input<Membership>,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    match *input {
        Input::Message { from, ref message } => on_message(node, from, message, cx, rules),
        Input::Timer {
            timer: Timer::Period,
            ..
        } => probes_in_turn(node, rules),
        Input::Request {
            request: Request::Take(slot),
            ..
        } if usize::from(slot) >= node.slots.len() => {
            rules.ignore(node, "a slot that does not exist cannot be taken");
        }
        _ => {}
    }

    let is_confirmed = matches!(
        input,
        Input::Message {
            message: Message::Heard { .. },
            ..
        }
    );
    if (node.table.has(cx.me()) || node.is_leaving) && !is_confirmed {
        rules.require(
            "a removed node announces that until a member confirms it",
            |after| after.node.table.has(after.me) || after.node.is_leaving,
        );
    }

    rules.require("timers last as long as configured", |after| {
        after
            .timers()
            .all(|(timer, range)| range == duration(timer, after.config))
    });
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
}

pub(super) fn on_boot(rules: &mut Rules<Membership>) {
    rules.require(
        "a node starts with the members on its disk, and otherwise with the founders",
        |after| {
            NodeId::all(after.config.nodes).all(|node| {
                let listed = after.node.table.find(node).map(Life::of);
                let life = |generation, removed| Life {
                    generation,
                    removed,
                };
                match after.durable.lives.get(&node) {
                    Some(stored) => listed == Some(*stored),
                    None if after.config.is_founder(node) => listed == Some(life(1, false)),
                    None => listed == (node == after.me).then_some(life(0, true)),
                }
            })
        },
    );
    rules.require(
        "a node starts in no earlier epoch than its last vote",
        |after| after.node.epoch >= after.durable.voted,
    );
}

fn duration(timer: Timer, config: &Config) -> TimerRange {
    match timer {
        Timer::Tick => Config::about(config.tick_us),
        Timer::Period => Config::about(config.period_us),
        Timer::Answer => TimerRange::exactly(config.answer_us),
        Timer::Suspicion(_) => Config::about(config.suspicion_us),
    }
}

fn on_message(
    node: &Membership,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    if let Some(news) = message.news() {
        on_news(node, from, news, rules);
    }

    match *message {
        Message::Ping { number, behalf, .. } => {
            sends(from, Probe::Pong(number, behalf), rules);
            spreads_news(node, from, rules);
        }
        Message::PingFor { target, number, .. } => {
            sends(target, Probe::Ping(number, Some(from)), rules)
        }
        Message::Pong { number, behalf, .. } if node.style == Style::Swim => match behalf {
            Some(asker) => sends(asker, Probe::Reached(from, number), rules),
            None => ends_probe(node, from, number, rules),
        },
        Message::Reached { target, number, .. } => ends_probe(node, target, number, rules),
        Message::VoteRequest { epoch } => {
            let is_new = epoch > cx.durable().voted;
            rules.require(
                "a master votes only for a later epoch than before",
                move |after| {
                    let votes = after.sent().eq([(from, &Message::Vote { epoch })]);
                    after.durable.voted >= epoch && votes == is_new
                },
            );
        }
        Message::Vote { epoch } => on_vote(node, from, epoch, cx, rules),
        _ => {}
    }
}

fn on_vote(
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

fn on_news(node: &Membership, from: NodeId, news: &News, rules: &mut Rules<Membership>) {
    let newer_life = |old: &MemberView| {
        let known = node.table.find(old.member)?;
        (known.generation > old.generation && old.member != from).then_some(*known)
    };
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
            // News of another life ends it as well.
            let has_learned = after.writes().next().is_some();
            has_learned || after.node.probing.target == probed.filter(|_| !is_answer)
        },
    );
}

fn probes_in_turn(node: &Membership, rules: &mut Rules<Membership>) {
    let (number, waiting) = (node.probing.number, node.probing.waiting);
    rules.require(
        "each member is probed once before any is probed again (§4.3)",
        move |after| {
            let probing = &after.node.probing;
            let Some(target) = probing.target.filter(|_| probing.number > number) else {
                return true;
            };

            let others = after.node.table.present().without(NodeSet::of(after.me));
            let due = if waiting.and(others).is_empty() {
                others
            } else {
                waiting.and(others)
            };
            due.contains(target) && probing.waiting == due.without(NodeSet::of(target))
        },
    );
}

fn spreads_news(node: &Membership, to: NodeId, rules: &mut Rules<Membership>) {
    let first_turn = node.gossip.turn;
    rules.require(
        "gossip names the urgent members, and the others in turn",
        move |after| {
            let has_learned = after.writes().next().is_some();
            match after.sent().last() {
                Some((_, Message::Pong { news, .. })) if !has_learned => {
                    is_complete(news, first_turn, to, after)
                }
                _ => true,
            }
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

fn mentions(news: &News, member: NodeId) -> bool {
    news.own.member == member || news.others.iter().any(|other| other.member == member)
}
