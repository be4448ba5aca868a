//! The [step rules](crate::rules) of gossip.

mod exchange;
mod rumours;
mod tombstones;

use tribunal_histories::NodeId;

use super::config::{Config, Mode};
use super::disk::{Change, HardState, Write};
use super::message::{Body, Message, Timer};
use super::request::{Ask, Object, Request};
use super::table::Cell;
use super::{Cx, Gossip};
use crate::contract::Input;
use crate::rules::{Operation, Rules};
use crate::state_machine::{self, Output};

pub(super) fn list(node: &Gossip, input: &Input<Gossip>, cx: &Cx<'_>, rules: &mut Rules<Gossip>) {
    match *input {
        Input::Message { from, ref message } => on_message(node, from, message, cx, rules),
        Input::Request {
            client,
            sequence,
            request,
        } => on_request(node, (client, sequence), request, cx, rules),
        Input::Timer {
            timer: Timer::Gossip,
            ..
        } => exchange::on_round(cx, rules),
        Input::Timer {
            timer: Timer::Rumour,
            choice,
        } => rumours::on_turn(node, choice, cx, rules),
        Input::Synced => return,
    }

    exchange::always(rules);
    rumours::always(rules);
    rules.keep_timers(node, input, cx, needed_timers);
    tombstones::always(rules);

    let (sent, clock) = (node.sent, cx.durable().clock);
    rules.require("the numbers of messages grow", move |after| {
        let mut numbers = after.sent().map(|(_, message)| message.number);
        numbers.all(|number| {
            number.boot == after.durable.boots
                && (sent + 1..=after.node.sent).contains(&number.count)
        })
    });

    rules.require(
        "the clock is not behind any record that the node has had",
        move |after| {
            let mut records = after.durable.table.records().iter();
            let stored = after.durable.clock;
            (clock..=after.node.clock).contains(&stored)
                && records.all(|record| record.stamp.time <= stored)
        },
    );

    let served = cx.durable().served;
    rules.require(
        "the writes that serve clients are numbered without gaps",
        move |after| {
            let new = after
                .writes()
                .filter(|write| matches!(write, Write::Serve { .. }));
            after.durable.served == served + new.count() as u64
        },
    );

    rules.skip_dependent_write(|write, after| {
        matches!(write, Write::Serve { .. }) && after.durable.served > after.synced.served + 1
    });
}

pub(super) fn on_boot(rules: &mut Rules<Gossip>) {
    rules.require(
        "a node counts its starts, and continues with the clock on its disk",
        |after| after.durable.boots > after.synced.boots && after.node.clock >= after.durable.clock,
    );
    rules.start_timers(needed_timers);
}

fn needed_timers(node: &Gossip, _: &HardState, config: &Config) -> Vec<Timer> {
    let timers = [
        (config.mode != Mode::Off).then_some(Timer::Gossip),
        rumours::hot(node).next().map(|_| Timer::Rumour),
    ];
    timers.into_iter().flatten().collect()
}

fn on_message(
    node: &Gossip,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<Gossip>,
) {
    let floor = cx.durable().floors.get(&from);
    if floor.is_some_and(|floor| message.number < *floor) {
        return rules.discard(
            node,
            "a message from before a collected tombstone changes nothing",
        );
    }

    exchange::on_message(from, &message.body, cx, rules);
    tombstones::on_message(message, rules);
    if let Body::Known(cell, stamp) = message.body {
        rumours::on_feedback(node, cell, stamp, rules);
    }
}

fn on_request(
    node: &Gossip,
    (client, sequence): Operation,
    request: Request,
    cx: &Cx<'_>,
    rules: &mut Rules<Gossip>,
) {
    let table = &cx.durable().table;
    let cell = match request.object {
        Object::Register(key) => Cell::register(key),
        Object::Counter(key) => Cell::share(key, cx.me()),
    };
    let old = table.at(cell).and_then(|record| record.value);
    let session = cx
        .durable()
        .sessions
        .get(&client)
        .filter(|(last, _)| *last >= sequence);

    let (output, new) = match (request.ask, session) {
        (Ask::Read | Ask::FinalRead, _) => {
            let parts = table.records().iter().filter(|record| {
                (record.cell.key, record.cell.owner.is_some()) == (cell.key, cell.owner.is_some())
            });
            let sum = parts
                .filter_map(|record| record.value)
                .reduce(|sum, part| sum + part);
            (
                Output::Value(sum.map_or(
                    state_machine::Object::Absent,
                    state_machine::Object::Integer,
                )),
                None,
            )
        }
        (_, Some((last, _))) if *last > sequence => {
            return rules.discard(node, "an old request changes nothing");
        }
        (_, Some((_, output))) => (output.clone(), None),
        (Ask::Cas(expected, _), None) if old != Some(expected) => (Output::Mismatch, None),
        (Ask::Write(value) | Ask::Cas(_, value), None) => (Output::Done, Some(Some(value))),
        (Ask::Add(amount), None) => (Output::Done, Some(Some(old.unwrap_or(0) + amount))),
        (Ask::Delete, None) => (Output::Done, Some(None)),
    };
    rules.require(
        "a node serves a request from its own table, once",
        move |after| {
            let written = after.writes().find_map(|write| match write {
                Write::Serve {
                    change: Some(Change::Put(record)),
                    ..
                } if after.durable.table.at(cell) == Some(record) => Some(record.value),
                _ => None,
            });
            let is_remembered = matches!(output, Output::Value(_))
                || after.durable.sessions.get(&client) == Some(&(sequence, output.clone()));

            after.has_replied((client, sequence), &output) && written == new && is_remembered
        },
    );
}
