//! Finds the largest value that a system and its client accept.
//!
//! A run without faults writes ever larger values, and reads each at every node. A refusal sets the limit. A system that
//! was written for numbers may do anything with a text, but one that stores texts must not cut a value or crash.

use crate::omissions::LARGE_VALUE_MISHANDLED;
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::evidence::Symptom;
use tribunal_engine::plan::script::{Script, ScriptedOperation};
use tribunal_engine::plan::workload::large_values::{SIZES, is_damaged, padded};
use tribunal_engine::util::quantity::grouped;
use tribunal_engine::util::text::shown;
use tribunal_histories::{History, Kind, Value};
use tribunal_report::sentences;

/// The time between two operations.
const GAP_US: u64 = 100_000;

/// The source of the limit on the size of values.
#[derive(Clone, Debug)]
pub enum ValueLimit {
    Known(u64),
    Probed(ValueProbe),
}

#[derive(Clone, Debug)]
pub struct ValueProbe {
    /// The operation that writes a value.
    pub(crate) write: &'static str,
    pub(crate) key: Value,
    /// The number of clients that read.
    pub(crate) readers: usize,
}

/// Returns the argument of a compare-and-set that no value matches.
fn wrong_comparison() -> Value {
    Value::list([padded(0, SIZES[0]), Value::Int(0)])
}

/// The result of a probe.
#[derive(Clone, Debug, Default)]
pub(super) struct Probed {
    /// The size of the largest values that runs write.
    pub(super) bytes_max: u64,
    pub(super) symptom: Option<Symptom>,
}

impl ValueProbe {
    /// Judges the run of its script. Runs then write the first size that has gone wrong, to prove that with a report.
    pub(super) fn judge(&self, history: &History, verdict: &Verdict) -> Probed {
        let largest = self.largest(history);
        let next = SIZES.into_iter().find(|it| *it > largest);
        let stores_texts = largest > 0 || history.records().any(|it| is_damaged(&it.value));
        match next.filter(|_| stores_texts && verdict.answer() == Answer::Invalid) {
            Some(bytes) => Probed {
                bytes_max: bytes,
                symptom: Some(LARGE_VALUE_MISHANDLED.with(format!(
                    "a value of {} bytes was neither stored nor refused ({what}): if clients never write such values, \
                     set `value_bytes_max` in [faults]",
                    grouped(bytes),
                    what = shown(sentences::headline(verdict))
                ))),
            },
            None => Probed {
                bytes_max: largest,
                symptom: None,
            },
        }
    }

    pub(super) fn script(&self) -> Script {
        let mut calls = Vec::new();
        for (number, size) in (1..).zip(SIZES) {
            calls.push((0, self.write, padded(number, size)));
            calls.extend((0..self.readers).map(|thread| (thread, "read", Value::Nil)));
            // A comparison of numbers could take the value for its prefix.
            if self.write == "write" {
                calls.push((0, "cas", wrong_comparison()));
            }
        }

        let operations =
            (1..)
                .zip(calls)
                .map(|(step, (thread, function, value))| ScriptedOperation {
                    at_us: step * GAP_US,
                    thread,
                    function: function.to_owned(),
                    key: self.key.clone(),
                    value,
                    is_last: false,
                });
        Script {
            operations: operations.collect(),
            ..Script::default()
        }
    }

    /// Returns the size up to which all readers have seen each value, and no wrong comparison has succeeded.
    fn largest(&self, history: &History) -> u64 {
        let results: Vec<_> = history
            .records()
            .filter(|event| event.kind == Kind::Ok)
            .collect();
        // The probes after the script have their own comparisons, which succeed.
        if results
            .iter()
            .any(|it| &*it.function == "cas" && it.value == wrong_comparison())
        {
            return 0;
        }

        let is_seen = |(number, size): &(i64, u64)| {
            let reads = results.iter().filter(|event| &*event.function == "read");
            let newest = reads.map(|read| {
                read.value
                    .as_items()
                    .and_then(<[_]>::last)
                    .unwrap_or(&read.value)
            });
            newest
                .filter(|value| **value == padded(*number, *size))
                .count()
                >= self.readers
        };

        // The first writes may come before the cluster has a leader.
        (1..)
            .zip(SIZES)
            .skip_while(|it| !is_seen(it))
            .take_while(is_seen)
            .last()
            .map_or(0, |it| it.1)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::judge::history_of;
    use tribunal_histories::{EventRecord, Process};

    use super::*;

    #[test]
    fn the_limit_is_at_the_first_failure_after_a_success() {
        let read = |index: usize| {
            [
                (Kind::Invoke, Value::Nil),
                (Kind::Ok, padded(index as i64 + 1, SIZES[index])),
            ]
            .map(|(kind, value)| {
                EventRecord::new(Process::Client(0), kind, "read", Value::Nil, value)
            })
        };
        let probe = ValueProbe {
            write: "write",
            key: Value::Nil,
            readers: 1,
        };
        assert_eq!(
            probe.largest(&history_of([read(1), read(3)].concat())),
            SIZES[1]
        );
    }
}
