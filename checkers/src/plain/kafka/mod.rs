//! Checks logs like those of Kafka: clients send messages to them, and poll them from an offset on.
//!
//! After `jepsen.tests.kafka`. Anomalies have the same names here, and what is no anomaly there is none here. If
//! clients subscribe, a log may go to another member of the group between two polls. If that happens during an
//! operation, the messages of that log may begin anywhere. There is one difference: a message that nobody has polled
//! counts as *unseen* only if a later poll said that there was nothing more.

mod anomalies;
mod reading;

use std::collections::BTreeMap;

use tribunal_histories::{History, Outcome, Value};

use crate::entry::CheckerEntry;
use crate::model::Shape;
use crate::plain::final_reads::MARKS;
use crate::request::{CheckError, CheckRequest, Stop, stopped};
use crate::verdict::{Statistics, Verdict};
use crate::wording;

use anomalies::{ALL, LogAnomaly};
use reading::{KafkaOp, REBALANCE_LOG, SEEK_TO_BEGINNING, read};

pub(crate) const ENTRY: CheckerEntry = CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check)
    .without_initial()
    .reading(FIELDS);
const FIELDS: &[&str] = &[MARKS[0], MARKS[1], REBALANCE_LOG, SEEK_TO_BEGINNING];
pub(crate) const NAME: &str = "kafka";
const ABOUT: &str = "Logs of messages, as in Kafka. Each message has its own offset. A consumer must receive every \
                     message in order, without duplicates or gaps. Every acknowledged message must eventually be \
                     polled. A transaction may send and poll several times. (After Jepsen's kafka workload.)";
const OPERATIONS: &[Shape] = &[
    Shape::new(
        &["send"],
        "[[send key message]]",
        "[[send key [offset message]]]",
    ),
    Shape::new(
        &["poll", "final-poll"],
        "[[poll]]",
        "[[poll {key [[offset message] …]}]]",
    ),
    Shape::new(
        &["txn"],
        "[[send key message] [poll] …]",
        "the same, with offsets and polled messages",
    ),
    Shape::new(&["assign", "subscribe"], "[key …]", ""),
    Shape::new(&["commit", "crash", "debug-topic-partitions"], "", ""),
];

/// A history of logs, with everything that the checks look up.
struct LogHistory {
    /// All operations, sorted by invocation.
    ops: Vec<KafkaOp>,
    /// For each log and offset, the messages that are there, each with the index of the first operation that says so.
    placed: BTreeMap<Value, BTreeMap<i64, BTreeMap<Value, usize>>>,
    /// For each log and message, the index of the operation that sent it.
    sent: BTreeMap<(Value, Value), usize>,
    /// For each log and message, the index of the first successful operation that received it.
    polled: BTreeMap<(Value, Value), usize>,
}

impl LogHistory {
    fn of(ops: Vec<KafkaOp>) -> Self {
        let mut logs = Self {
            ops,
            placed: BTreeMap::new(),
            sent: BTreeMap::new(),
            polled: BTreeMap::new(),
        };

        for (index, op) in logs.ops.iter().enumerate() {
            for sent in &op.exchange.sent {
                logs.sent
                    .insert((sent.key.clone(), sent.message.clone()), index);
            }
            if op.outcome == Outcome::Ok {
                for (key, _, message) in op.exchange.received() {
                    logs.polled
                        .entry((key.clone(), message.clone()))
                        .or_insert(index);
                }
            }
        }
        for message in logs.polled.keys() {
            if let Some(sender) = logs.sent.get(message).map(|sender| &mut logs.ops[*sender]) {
                sender.is_committed |= sender.outcome == Outcome::Info;
            }
        }
        logs.place_messages();
        logs
    }

    /// Collects the offsets of committed sends and of all polls, and completes the sends that do not know theirs. A poll
    /// has seen the log even if its transaction aborted.
    fn place_messages(&mut self) {
        let mut offsets: BTreeMap<(Value, Value), i64> = BTreeMap::new();
        for (index, op) in self.ops.iter().enumerate() {
            let sent = op.exchange.sent.iter().filter(|_| op.is_committed);
            let sent = sent.filter_map(|sent| Some((&sent.key, sent.offset?, &sent.message)));
            for (key, offset, message) in sent.chain(op.exchange.received()) {
                let messages = self
                    .placed
                    .entry(key.clone())
                    .or_default()
                    .entry(offset)
                    .or_default();
                messages.entry(message.clone()).or_insert(index);
                offsets
                    .entry((key.clone(), message.clone()))
                    .or_insert(offset);
            }
        }

        for sent in self.ops.iter_mut().flat_map(|op| &mut op.exchange.sent) {
            if sent.offset.is_none() {
                sent.offset = offsets
                    .get(&(sent.key.clone(), sent.message.clone()))
                    .copied();
            }
        }
    }

    /// Returns whether the last successful poll has no result, as in Maelstrom's `history.edn`.
    fn lacks_final_polls(&self) -> bool {
        let exchanges = self.ops.iter().rev().filter(|op| op.outcome == Outcome::Ok);
        exchanges
            .map(|op| &op.exchange)
            .find(|it| it.polls)
            .is_some_and(|it| it.lacks_result)
    }

    /// Returns a known message between two offsets.
    fn between(&self, key: &Value, after: i64, before: i64) -> Option<(i64, &Value)> {
        let log = self.placed.get(key).filter(|_| after < before)?;
        let (offset, messages) = log.range(after.saturating_add(1)..before).next()?;
        Some((*offset, messages.keys().next()?))
    }
}

/// Judges all logs.
fn check(
    history: &History,
    _request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let mut ops = Vec::new();
    for operation in history.operations() {
        if let Some(verdict) = stopped(NAME, ops.len(), stop) {
            return Ok(verdict);
        }
        ops.push(read(history, &operation)?);
    }

    reading::restore_numeric_keys(&mut ops);
    let logs = LogHistory::of(ops);
    let statistics = Statistics {
        partitions: logs.placed.len() as u64,
        operations: logs.ops.len() as u64,
        ..Statistics::default()
    };

    // The first anomaly becomes the headline, because it may be the cause of the others.
    let mut found: Vec<(&str, LogAnomaly)> = Vec::new();
    for (name, find) in ALL.iter() {
        match stopped(NAME, 0, stop) {
            Some(verdict) if found.is_empty() => return Ok(verdict),
            Some(_) => break,
            None => found.extend(find(&logs).map(|anomaly| (*name, anomaly))),
        }
    }

    let verdict = if let Some(((name, first), others)) = found.split_first() {
        refuted(name, first, others)
    } else if logs.lacks_final_polls() {
        let why = "the results of the final polls are missing (Maelstrom writes them to history.txt; keep it beside history.edn)";
        Verdict::unknown(NAME, why, vec!["lost messages".to_owned()])
    } else {
        let (sent, polled) = (logs.committed().count(), logs.polled.len());
        match polled {
            0 => {
                let why = "no poll returned a message, so there is no order to check";
                Verdict::unknown(NAME, why, Vec::new())
            }
            count => {
                let sentence = format!(
                    "{} committed and {polled} polled, each at one offset, in order and without gaps",
                    wording::count(sent, "message")
                );
                Verdict::observed(NAME, count, vec![sentence])
            }
        }
    };
    Ok(verdict.with_statistics(statistics))
}

fn refuted(name: &str, anomaly: &LogAnomaly, others: &[(&str, LogAnomaly)]) -> Verdict {
    let mut sentences = vec![
        format!("{name}: {}", anomaly.headline),
        format!("{}.", anomaly.because),
    ];
    if !others.is_empty() {
        let names: Vec<_> = others.iter().map(|(name, _)| *name).collect();
        sentences.push(format!(
            "Other anomalies in this history: {}.",
            names.join(", ")
        ));
    }
    let operations = anomaly.operations.clone();
    Verdict::contradiction(NAME, anomaly.key.clone(), operations, sentences)
}
