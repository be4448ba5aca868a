//! Parses a history of logs: who sent which messages, and who received which ones at which offsets.
//!
//! Operations have the same values as in Jepsen: a list of steps. `[:send k v]` ends as `[:send k [offset v]]`, and
//! `[:poll]` as `[:poll {k [[offset v] …]}]`. A transaction may have several of both. `assign [k …]` and `subscribe [k
//! …]` determine which logs a process polls from then on.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_histories::{History, Operation, Outcome, Process, Value};

use crate::model::{Misfit, field};
use crate::plain::final_reads::is_marked;
use crate::request::CheckError;

/// Messages with their offsets, in the order in which they were returned.
pub(super) type Messages = Vec<(i64, Value)>;

/// The field that lists the logs which were reassigned within the group during an operation.
pub(super) const REBALANCE_LOG: &str = "rebalance-log";

/// The field of an `assign` after which polls start with the first message.
pub(super) const SEEK_TO_BEGINNING: &str = "seek-to-beginning?";

/// A parsed operation.
#[derive(Clone, Debug)]
pub(super) struct KafkaOp {
    pub(super) process: Process,
    pub(super) outcome: Outcome,
    /// True if it succeeded, or if it crashed and a successful poll returned one of its messages.
    pub(super) is_committed: bool,
    /// The positions of its invocation and of its completion.
    pub(super) invoked: usize,
    pub(super) returned: Option<usize>,
    /// Empty unless it sent or polled messages.
    pub(super) exchange: Exchange,
    pub(super) assignment: Option<Assignment>,
}

/// The logs that a process polls from now on.
#[derive(Clone, Debug)]
pub(super) struct Assignment {
    pub(super) keys: BTreeSet<Value>,
    /// True if other members of the group may get them instead.
    pub(super) is_shared: bool,
    /// True if polls start with the first message of each log.
    pub(super) begins_anew: bool,
}

/// The messages that an operation sent and received.
#[derive(Clone, Debug, Default)]
pub(super) struct Exchange {
    /// The messages that it sent, in order.
    pub(super) sent: Vec<SentMessage>,
    /// True if it polled.
    pub(super) polls: bool,
    /// The messages that it received. Logs without new messages may be missing.
    pub(super) found: BTreeMap<Value, Messages>,
    /// The polled logs, if the invocation names them.
    pub(super) asked: Option<BTreeSet<Value>>,
    /// The logs that were reassigned in the meantime. Their messages may begin anywhere.
    pub(super) rebalanced: BTreeSet<Value>,
    /// True if it is one of the final polls.
    pub(super) is_final: bool,
    /// True if the completion of a poll only repeats its invocation.
    pub(super) lacks_result: bool,
}

/// A message that was sent to a log, and its offset, if that is known.
#[derive(Clone, Debug)]
pub(super) struct SentMessage {
    pub(super) key: Value,
    pub(super) message: Value,
    pub(super) offset: Option<i64>,
}

/// Parses an operation.
///
/// # Errors
/// If the checker does not know it.
pub(super) fn read(history: &History, operation: &Operation) -> Result<KafkaOp, CheckError> {
    let misfit = |misfit| {
        let entry = (super::NAME, super::OPERATIONS);
        CheckError::misfit(entry, history, operation, misfit)
    };
    let input = history.value(operation.input);
    let is_ok = operation.outcome == Outcome::Ok;
    let output = is_ok.then(|| history.value(operation.output));
    let function = history.function(operation.function);

    let mut exchange = Exchange::default();
    let mut assignment = None;
    match function {
        "send" | "poll" | "final-poll" | "txn" => {
            exchange.rebalanced = rebalanced(history, operation);
            exchange.is_final = function == "final-poll" || is_marked(history, operation);
            exchange.ask(&input).ok_or_else(|| misfit(Misfit::Input))?;
            if let Some(output) = &output {
                exchange
                    .answer(output)
                    .ok_or_else(|| misfit(Misfit::Output))?;
            } else if let Some(completion) = history.pair(operation.invoked) {
                // An operation that failed or crashed may report how far it got, or only an error.
                let mut partial = exchange.clone();
                if partial
                    .answer(&history.value(history.events()[completion].value))
                    .is_some()
                {
                    exchange = partial;
                }
            }
        }
        "assign" | "subscribe" => {
            let marked = history.other_field(operation.invoked, SEEK_TO_BEGINNING);
            let returned = output.filter(|keys| !keys.is_nil());
            assignment = Some(Assignment {
                keys: keys(&returned.unwrap_or(input)),
                is_shared: function == "subscribe",
                begins_anew: marked == Some(Value::Bool(true)),
            });
        }
        // Jepsen's test also does these, which do not move messages.
        "commit" | "crash" | "debug-topic-partitions" => {}
        _ => return Err(misfit(Misfit::Function)),
    }
    Ok(KafkaOp {
        process: operation.process,
        outcome: operation.outcome,
        is_committed: is_ok,
        invoked: operation.invoked,
        returned: operation.returned,
        exchange,
        assignment,
    })
}

/// Gives the logs in results of polls the names that sends use. In a JSON object, the number 7 becomes `"7"`.
pub(super) fn restore_numeric_keys(ops: &mut [KafkaOp]) {
    let sent = ops.iter().flat_map(|op| &op.exchange.sent);
    let sent = BTreeSet::from_iter(sent.map(|it| it.key.clone()));
    if sent.iter().all(|key| key.as_int().is_none()) {
        return;
    }

    let restored = |key: Value| match key.as_name().map(str::parse) {
        Some(Ok(number)) if !sent.contains(&key) => Value::Int(number),
        _ => key,
    };
    for KafkaOp { exchange, .. } in ops {
        let found = std::mem::take(&mut exchange.found).into_iter();
        exchange.found = found
            .map(|(key, messages)| (restored(key), messages))
            .collect();
        exchange.asked = exchange
            .asked
            .take()
            .map(|keys| keys.into_iter().map(restored).collect());
    }
}

/// Returns the logs that were reassigned during an operation.
fn rebalanced(history: &History, operation: &Operation) -> BTreeSet<Value> {
    let returned = operation.returned.unwrap_or(operation.invoked);
    let log = history.other_field(returned, REBALANCE_LOG);
    let events = log.as_ref().and_then(Value::as_items).unwrap_or_default();
    let lists = events.iter().filter_map(|event| field(event, "keys"));
    lists.flat_map(keys).collect()
}

impl Exchange {
    /// Lists the received messages, each after its log and its offset.
    pub(super) fn received(&self) -> impl Iterator<Item = (&Value, i64, &Value)> {
        self.found.iter().flat_map(|(key, messages)| {
            messages
                .iter()
                .map(move |(offset, message)| (key, *offset, message))
        })
    }

    /// Parses the steps of the invocation. Returns `None` if there are none, or if one is neither a poll nor a send.
    fn ask(&mut self, steps: &Value) -> Option<()> {
        let steps = steps.as_items().filter(|steps| !steps.is_empty())?;
        for step in steps {
            match step.as_items()? {
                [name, key, message] if name.as_name() == Some("send") => {
                    self.sent.push(SentMessage {
                        key: key.clone(),
                        message: message.clone(),
                        offset: None,
                    });
                }
                // `[:poll]` polls all assigned logs, and `[:poll [k …]]` some of them.
                [name, asked @ ..] if name.as_name() == Some("poll") && asked.len() < 2 => {
                    self.polls = true;
                    if let Some(asked) = asked.first().filter(|asked| !asked.is_nil()) {
                        self.asked.get_or_insert_default().extend(keys(asked));
                    }
                }
                _ => return None,
            }
        }
        Some(())
    }

    /// Parses the steps of the answer: the offsets of sent messages, and the polled messages.
    fn answer(&mut self, steps: &Value) -> Option<()> {
        let mut sent = self.sent.iter_mut();
        for step in steps.as_items()? {
            match step.as_items()? {
                [name, _, placed] if name.as_name() == Some("send") => {
                    // The offset is nil if the client does not know it.
                    let sent = sent.next()?;
                    sent.offset = match placed.as_items() {
                        Some([offset, _]) if *placed != sent.message => offset.as_int(),
                        _ => None,
                    };
                }
                [name] if name.as_name() == Some("poll") => self.lacks_result = true,
                [name, found] if name.as_name() == Some("poll") => {
                    for (key, messages) in messages(found)? {
                        self.found.entry(key).or_default().extend(messages);
                    }
                }
                _ => return None,
            }
        }
        sent.next().is_none().then_some(())
    }
}

/// Parses the messages of a poll, by log.
fn messages(found: &Value) -> Option<Vec<(Value, Messages)>> {
    let Value::Map(logs) = found else {
        return found.is_nil().then(Vec::new);
    };
    let pair = |pair: &Value| match pair.as_items()? {
        [offset, message] => Some((offset.as_int()?, message.clone())),
        _ => None,
    };
    let log = |(key, messages): &(Value, Value)| {
        let messages = messages.as_items()?.iter().map(pair);
        Some((key.clone(), messages.collect::<Option<_>>()?))
    };
    logs.iter().map(log).collect()
}

/// Returns the logs that a list or a map names.
fn keys(value: &Value) -> BTreeSet<Value> {
    match value {
        Value::Map(entries) => entries.iter().map(|(key, _)| key.clone()).collect(),
        other => other
            .as_items()
            .unwrap_or_default()
            .iter()
            .cloned()
            .collect(),
    }
}
