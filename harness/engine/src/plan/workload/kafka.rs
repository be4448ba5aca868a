//! A workload on logs: clients send messages to them, and poll them from an offset on.
//!
//! For example, a client is assigned log `1`, whose committed offset is 4. It polls from offset 4 and gets the messages
//! at 4 and 5. It commits 5, and polls from 6. Now and then, a client ends and another one begins. At the end, new
//! clients read all logs from the beginning, until nothing new has come for a while. Maelstrom's clients do the same.

use std::collections::BTreeMap;

use tribunal_core::draw::Draw;
use tribunal_histories::{Kind, Value};

use super::entry::{Entry, Options, System, USUAL};
use super::probe;
use crate::plan::declarations::{Declarations, Effect, Operation, Returns, defaults};
use crate::plan::generator::{Call, Context, Generator, Next, Update, once, seq};

pub(super) const ENTRY: Entry = Entry {
    name: "kafka",
    systems: &[System::Maelstrom, System::Program],
    model: "kafka",
    about: "Logs of messages. Clients send messages, poll the logs from an offset on, and commit how far they have \
            read, one message at a time and without transactions. A client that continues from an offset must get \
            every later message once and in order. Finds messages that are lost or duplicated, or that have two \
            offsets or none, and polls that go back or skip messages.",
    probes: &[
        probe::succeeded("a message was sent", "send"),
        probe::succeeded("offsets were committed", "commit"),
        probe::succeeded("a log was polled at the end", "final-poll"),
    ],
    evidence: &[&["send"], &["poll"]],
    optional: &["commit"],
    operations: |options| {
        Box::new(LogClients {
            logs: logs(options).collect(),
            sent: 0,
            clients: BTreeMap::new(),
        })
    },
    keys: |_| Vec::new(),
    final_operations: Some(|options| {
        let beginning: Offsets = logs(options).map(|log| (log, 0)).collect();
        let polls = LastPolls {
            places: beginning.clone(),
            beginning,
            due_us: 0,
        };
        seq([once(crash()), polls.boxed()]).time_limit(LAST_POLLS_US)
    }),
    ..USUAL
};

pub(super) const OPERATIONS: Declarations = Declarations {
    harmless_call: Some(|| Call::new("assign", Value::Nil, Value::list(["0".into()]))),
    ..Declarations::new(&[
        Operation {
            has_unique_value: true,
            ..Operation::new("send", Effect::Update).returning(Returns::Offsets)
        },
        defaults::POLL.returning(Returns::Offsets),
        defaults::ASSIGN.returning(Returns::Offsets),
        Operation::new("commit", Effect::Update),
    ])
};

/// How long the final polls take, in microseconds.
const LAST_POLLS_US: u64 = 10_000_000;

/// How long a client waits after a final poll that returned nothing.
const NOTHING_NEW_US: u64 = 1_000_000;

/// How often a client is assigned other logs, per million operations.
const ASSIGN_PPM: u32 = 60_000;

/// How often a client ends, per million operations.
const CRASH_PPM: u32 = 20_000;

/// An offset for each log: the next one to poll, or the committed one.
type Offsets = BTreeMap<Value, i64>;

fn logs(options: &Options) -> impl Iterator<Item = Value> {
    (0..options.keys.max(1)).map(|log| Value::text(&log.to_string()))
}

/// Makes the operations of all clients while there are faults.
#[derive(Clone)]
struct LogClients {
    logs: Vec<Value>,
    sent: i64,
    /// For each process, its client, once it was assigned logs.
    clients: BTreeMap<u32, LogClient>,
}

#[derive(Clone, Default)]
struct LogClient {
    /// For each log, the offset to poll next.
    places: Offsets,
    /// The offsets of messages that it got but has not committed.
    uncommitted: Option<Offsets>,
}

impl LogClients {
    /// Returns the next call of a process.
    fn call(&mut self, process: u32, draw: &mut Draw) -> Call {
        let Some(client) = self.clients.get_mut(&process) else {
            // A new client first has to be assigned its logs.
            return self.assign(draw);
        };
        if let Some(offsets) = client.uncommitted.take() {
            return Call::new("commit", Value::Nil, map(&offsets));
        }

        if draw.chance(ASSIGN_PPM) {
            return self.assign(draw);
        }
        if draw.chance(CRASH_PPM) {
            return crash();
        }

        if draw.chance(500_000) {
            return Call::new("poll", Value::Nil, poll(&client.places));
        }
        self.sent += 1;
        let log = draw.pick(&self.logs).clone();
        let step = Value::list(["send".into(), log, self.sent.into()]);
        Call::new("send", Value::Nil, Value::list([step]))
    }

    /// Assigns some random logs to a client, or all if none is drawn.
    fn assign(&self, draw: &mut Draw) -> Call {
        let mut logs = self.logs.clone();
        logs.retain(|_| draw.chance(700_000));
        let logs = if logs.is_empty() { &self.logs } else { &logs };
        Call::new("assign", Value::Nil, Value::list(logs.iter().cloned()))
    }
}

impl Generator for LogClients {
    fn op(&mut self, context: &mut Context) -> Next {
        let mut next = context.invoke(|_| crash());
        if let Next::Operation(invocation) = &mut next {
            invocation.call = self.call(invocation.process, &mut context.draw);
        }
        next
    }

    fn update(&mut self, _: &mut Context, event: &Update<'_>) {
        let process = event.invocation.process;
        match (event.kind, event.invocation.call.function) {
            (Kind::Info, _) => {
                self.clients.remove(&process);
            }
            (Kind::Ok, "assign") => {
                let committed = offsets(event.value);
                let client = self.clients.entry(process).or_default();
                let before = std::mem::take(client).places;
                // A client that keeps a log continues where it was. A log that is new to it is read from the committed
                // offset.
                let place = |log| before.get(log).or_else(|| committed.get(log)).copied();
                let logs = event.invocation.call.value.as_items().unwrap_or_default();
                let places = logs
                    .iter()
                    .map(|log| (log.clone(), place(log).unwrap_or(0)));
                client.places = places.collect();
            }
            (Kind::Ok, "poll") => {
                let given = given(event.value);
                if let Some(client) = self.clients.get_mut(&process)
                    && !given.is_empty()
                {
                    advance(&mut client.places, &given);
                    client.uncommitted = Some(given);
                }
            }
            _ => {}
        }
    }
}

/// Makes the final polls of a thread, for one client after another.
#[derive(Clone)]
struct LastPolls {
    beginning: Offsets,
    places: Offsets,
    /// When to poll next, after a poll that returned nothing.
    due_us: u64,
}

impl Generator for LastPolls {
    fn op(&mut self, context: &mut Context) -> Next {
        if context.time_us < self.due_us {
            let until_us = Some(self.due_us);
            return Next::Pending { until_us };
        }
        context.invoke(|_| Call::new("final-poll", Value::Nil, poll(&self.places)))
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        match event.kind {
            Kind::Info => self.places = self.beginning.clone(),
            Kind::Ok => {
                let given = given(event.value);
                advance(&mut self.places, &given);
                if given.is_empty() {
                    self.due_us = context.time_us + NOTHING_NEW_US;
                }
            }
            Kind::Invoke | Kind::Fail => {}
        }
    }
}

/// Ends a client. Another one takes its place.
fn crash() -> Call {
    Call::new("crash", Value::Nil, Value::Nil)
}

/// Moves on to the offsets after those that a poll returned.
fn advance(places: &mut Offsets, given: &Offsets) {
    for (log, offset) in given {
        let place = places.entry(log.clone()).or_default();
        *place = (*place).max(offset.saturating_add(1));
    }
}

fn map(offsets: &Offsets) -> Value {
    let entries = offsets.iter();
    Value::map(entries.map(|(log, offset)| (log.clone(), (*offset).into())))
}

/// Returns a poll of these logs, from these offsets on.
fn poll(places: &Offsets) -> Value {
    Value::list([Value::list(["poll".into(), map(places)])])
}

fn offsets(value: &Value) -> Offsets {
    let Value::Map(entries) = value else {
        return Offsets::new();
    };
    let entries = entries.iter();
    entries
        .filter_map(|(key, offset)| Some((key.clone(), offset.as_int()?)))
        .collect()
}

/// For each log of which a poll returned something, returns the highest offset.
fn given(value: &Value) -> Offsets {
    let Some(Value::Map(logs)) = argument(value, 1) else {
        return Offsets::new();
    };
    let highest = |(key, messages): &(Value, Value)| {
        let offsets = messages.as_items()?.iter();
        let highest = offsets
            .filter_map(|pair| pair.as_items()?.first()?.as_int())
            .max()?;
        Some((key.clone(), highest))
    };
    logs.iter().filter_map(highest).collect()
}

/// Returns a part of the only step of a transaction.
fn argument(value: &Value, index: usize) -> Option<&Value> {
    value.as_items()?.first()?.as_items()?.get(index)
}

/// Returns the value for the completion of a call: a send with its offset, a poll with pairs of offsets and messages
/// for each log, an assignment with the committed offsets.
///
/// # Errors
/// If the answer has the wrong form: the expected one.
pub fn answered(call: &Call, answer: &Value) -> Result<Value, &'static str> {
    match call.function {
        "send" => {
            if answer.as_int().is_none() {
                return Err("an integer");
            }
            let (key, message) = (argument(&call.value, 1), argument(&call.value, 2));
            let placed = Value::list([answer.clone(), message.cloned().unwrap_or_default()]);
            let step = ["send".into(), key.cloned().unwrap_or_default(), placed];
            Ok(Value::list([Value::list(step)]))
        }
        "poll" | "final-poll" => {
            let is_pair = |pair: &Value| matches!(pair.as_items(), Some([offset, _]) if offset.as_int().is_some());
            let are_pairs = |messages: &Value| match messages.as_items() {
                Some(pairs) => pairs.iter().all(is_pair),
                None => messages.is_nil(),
            };
            let Value::Map(logs) = answer else {
                return Err("an object");
            };
            if !logs.iter().all(|(_, messages)| are_pairs(messages)) {
                return Err("an object with lists of [offset, message] pairs");
            }
            let logs = logs.iter().filter(|(_, messages)| !messages.is_nil());
            let step = ["poll".into(), Value::map(logs.cloned())];
            Ok(Value::list([Value::list(step)]))
        }
        "assign" => {
            // A log without a committed offset is read from the beginning.
            let keys = call.value.as_items().unwrap_or_default().iter();
            let known = offsets(answer);
            let place = |key: &Value| known.get(key).map_or(Value::Nil, |known| (*known).into());
            Ok(Value::map(keys.map(|key| (key.clone(), place(key)))))
        }
        _ => Ok(Value::Nil),
    }
}

/// Returns the key and value of a call as clients use them: a message with its log, offsets for each log, or logs.
pub fn arguments(call: &Call) -> (Value, Value) {
    let part = |index| argument(&call.value, index).cloned().unwrap_or_default();
    match call.function {
        "send" => (part(1), part(2)),
        "poll" | "final-poll" => (Value::Nil, part(1)),
        _ => (Value::Nil, call.value.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_goes_on_where_it_was() {
        let places = Offsets::from([("0".into(), 4)]);
        let call = Call::new("poll", Value::Nil, poll(&places));
        assert_eq!(arguments(&call).1, map(&places));
        let messages = Value::list([4, 6].map(|offset| Value::list([offset.into(), 9.into()])));
        let answer = Value::map([("0".into(), messages), ("1".into(), Value::Nil)]);
        let polled = answered(&call, &answer).unwrap();
        assert_eq!(polled.to_string(), r#"[["poll" {"0" [[4 9] [6 9]]}]]"#);
        assert_eq!(given(&polled), Offsets::from([("0".into(), 6)]));
    }
}
