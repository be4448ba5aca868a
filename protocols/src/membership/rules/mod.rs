//! The [step rules](crate::rules) of membership.

mod epochs;
mod gossip;
mod majority;
mod probing;

use tribunal_histories::{MemberStatus, NodeId, NodeSet};

use super::config::{Config, Style};
use super::message::{Message, Request, Timer};
use super::state::{Cx, Membership};
use super::table::{Life, Write};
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
        Input::Timer { timer, .. } => on_timer(node, timer, cx, rules),
        Input::Request {
            request: Request::Take(slot),
            ..
        } => epochs::on_take(node, slot, cx, rules),
        Input::Request { .. } => {}
        Input::Synced => return,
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
    gossip::always(rules);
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
        "a node starts in its last incarnation, with the configured masters and window",
        |after| {
            let (generation, incarnation) = after.durable.incarnation;
            let is_restored = after.node.table.members().iter().all(|member| {
                let is_stored = (member.member, member.generation) == (after.me, generation);
                member.incarnation == if is_stored { incarnation } else { 0 }
                    && member.votes == after.config.masters().contains(member.member)
            });
            is_restored
                && (after.config.style == Style::Swim
                    || after.node.contacts.window == after.config.window())
        },
    );
    epochs::on_boot(rules);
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
        gossip::on_news(node, from, news, rules);
        epochs::on_news(node, news, rules);
    }
    match node.style {
        Style::Redis => majority::on_message(node, from, message, cx, rules),
        Style::Swim => probing::on_message(node, from, message, cx, rules),
    }

    match *message {
        Message::Ping { number, behalf, .. } => {
            probing::answers(from, number, behalf, rules);
            gossip::spreads_news(node, from, rules);
        }
        Message::Leave { ref news } => {
            let generation = news.own.generation;
            rules.require("a node confirms that another one has left", move |after| {
                after.has_sent(from, &Message::Heard { generation })
            });
        }
        Message::VoteRequest { epoch } => epochs::on_request(from, epoch, cx, rules),
        Message::Vote { epoch } => epochs::on_vote(node, from, epoch, cx, rules),
        _ => {}
    }
}

fn on_timer(node: &Membership, timer: Timer, cx: &Cx<'_>, rules: &mut Rules<Membership>) {
    match timer {
        Timer::Tick | Timer::Period if !is_present(node, cx.me()) => {
            let announces = node.is_leaving && !peers(node, cx.me()).is_empty();
            rules.require(
                "a removed node sends nothing but its announcement",
                move |after| {
                    let told = after.receivers(|message| matches!(message, Message::Leave { .. }));
                    told == after.receivers(|_| true) && told.len() == usize::from(announces)
                },
            );
        }
        Timer::Tick => majority::on_tick(node, cx, rules),
        Timer::Period => probing::on_period(node, cx, rules),
        Timer::Answer => probing::on_silence(node, cx, rules),
        Timer::Suspicion(member) => probing::on_suspicion(node, member, rules),
    }
}

fn status(node: &Membership, member: NodeId) -> Option<MemberStatus> {
    node.table.find(member).map(|member| member.status)
}

fn is_present(node: &Membership, member: NodeId) -> bool {
    status(node, member).is_some_and(|status| status != MemberStatus::Removed)
}

/// Returns the other members that are not removed.
fn peers(node: &Membership, me: NodeId) -> NodeSet {
    let members = node.table.members().iter();
    let present =
        members.filter(|member| member.status != MemberStatus::Removed && member.member != me);
    present.map(|member| member.member).collect()
}

/// Returns whether a life has begun or ended in the step. That resets what failure detection knows of the member.
fn has_new_life(after: &Outcome<'_, Membership>) -> bool {
    after.writes().any(|write| matches!(write, Write::Life(..)))
}
