//! The [step rules](crate::rules) of membership.

mod churn;
mod epochs;
mod gossip;
mod majority;
mod probing;

use tribunal_histories::{MemberStatus, NodeId, NodeSet};

use super::config::{Config, Style};
use super::message::{Message, Timer};
use super::state::{Cx, Membership};
use super::table::{Life, Roster, Write};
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
        Input::Timer { timer, choice } => on_timer(node, timer, choice, cx, rules),
        Input::Request {
            client,
            sequence,
            request,
        } => churn::on_request(node, (client, sequence), request, cx, rules),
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
    let epoch = node.epoch;
    rules.require("the epoch never decreases", move |after| {
        after.node.epoch >= epoch
    });

    gossip::always(rules);
    churn::always(node, input, rules);
    rules.keep_timers(node, input, cx, needed_timers);
}

fn needed_timers(node: &Membership, _: &Roster, config: &Config) -> Vec<Timer> {
    if config.style == Style::Redis {
        return vec![Timer::Tick];
    }

    let suspected = node
        .table
        .members_where(|member| member.status == MemberStatus::Suspect);
    suspected
        .iter()
        .map(Timer::Suspicion)
        .chain([Timer::Period])
        .collect()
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
    rules.start_timers(needed_timers);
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
        Message::Meet {
            generation,
            ref news,
        } => {
            churn::on_invitation(node, generation, news, cx, rules);
            probing::answers(from, 0, None, rules);
        }
        Message::Leave { ref news } => {
            let generation = news.own.generation;
            rules.require("a node confirms that another one has left", move |after| {
                after.has_sent(from, &Message::Heard { generation })
            });
        }
        Message::Heard { generation } => churn::on_confirmation(node, generation, cx, rules),
        Message::VoteRequest { epoch } => epochs::on_request(node, from, epoch, cx, rules),
        Message::Vote { epoch } => epochs::on_vote(node, from, epoch, cx, rules),
        _ => {}
    }
}

fn on_timer(
    node: &Membership,
    timer: Timer,
    choice: u64,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    match timer {
        Timer::Tick | Timer::Period if !is_present(node, cx.me()) => {
            let peer = drawn(peers(node, cx.me()), choice).filter(|_| node.is_leaving);
            rules.require(
                "a removed node sends nothing but its announcement",
                move |after| {
                    let told = after.receivers(|message| matches!(message, Message::Leave { .. }));
                    told == after.receivers(|_| true) && told == peer.into_iter().collect()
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

/// Returns the node that the choice of a timer stands for.
fn drawn(nodes: NodeSet, choice: u64) -> Option<NodeId> {
    let place = choice.checked_rem(nodes.len() as u64)?;
    nodes.iter().nth(usize::try_from(place).ok()?)
}
