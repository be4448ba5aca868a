//! Checks that each acknowledged operation has a line with its key.
//!
//! A missing line is a violation only if the run has waited for it, and the pattern has found the line of some other
//! operation. Otherwise the pattern may be wrong, and the verdict is unknown.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::Verdict;
use tribunal_checkers::verdict::Incident;
use tribunal_histories::{History, NodeId, Operation, Outcome, Value};
use tribunal_report::explain::{asked, whole};

use super::{Checked, Output, further_keys};
use crate::config::tables::output::{AtLeastOnce, OperationPart};
use crate::ending::invalid;
use crate::omissions::OUTPUT_INCONCLUSIVE;
use crate::output::shown;

const ADVICE: &str = "If a job or its retry takes longer, raise `eventually_ms`. A worker must flush its line before it acknowledges a job.";

/// An operation, and the key that its line must have.
type Keyed = (Operation, String);

impl AtLeastOnce {
    /// Returns the key of an operation, if it has one that a line can show.
    fn key_of(&self, history: &History, operation: &Operation) -> Option<String> {
        let mut value = &history.value(match self.part {
            OperationPart::Key => operation.key,
            OperationPart::Value => operation.input,
            OperationPart::Result => operation.output,
        });
        for step in &self.path {
            value = match value {
                Value::Map(fields) => &fields.iter().find(|it| it.0.as_name() == Some(step))?.1,
                _ => value.as_items()?.get(step.parse::<usize>().ok()?)?,
            };
        }

        match value {
            Value::Int(_) | Value::Number(_) => Some(value.to_string()),
            _ => value.as_name().map(str::to_owned),
        }
    }

    /// Lists the acknowledged operations. The error names one that has no key.
    fn acknowledged(&self, history: &History) -> Result<Vec<Keyed>, String> {
        let operations = history.operations().filter(|it| {
            it.outcome == Outcome::Ok && history.function(it.function) == self.operation
        });
        let keyed = operations.map(|it| match self.key_of(history, &it) {
            Some(key) => Ok((it, key)),
            None => Err(format!(
                "`{}` has no number or string to look for; give it a value, or correct `by`",
                shown(&whole(history, &it))
            )),
        });
        keyed.collect()
    }

    /// Returns when each key was first printed, and the nodes that have printed any.
    fn printed(
        &self,
        output: &Output<'_>,
        expected: &BTreeSet<String>,
    ) -> (BTreeMap<String, u64>, BTreeSet<NodeId>) {
        let mut printed = BTreeMap::new();
        let mut workers = BTreeSet::new();
        for line in &output.lines {
            for key in line.keys(&self.pattern) {
                printed.entry(unpadded(key, expected)).or_insert(line.at_us);
                workers.insert(line.node);
            }
        }
        (printed, workers)
    }

    fn violation(
        &self,
        history: &History,
        missing: Vec<Keyed>,
        workers: Vec<NodeId>,
        waited_us: u64,
    ) -> Verdict {
        let (first, key) = &missing[0];
        let acknowledged_ns = first.returned.and_then(|it| history.events()[it].time_ns());
        let mut sentences = vec![
            format!(
                "{} was acknowledged, but never processed",
                shown(&asked(history, first))
            ),
            format!(
                "No line matched '{}' with key {}, even {:.1} s after all faults had ended.",
                self.pattern,
                shown(key),
                waited_us as f64 / 1e6
            ),
        ];

        let incident = Incident {
            at_us: acknowledged_ns.unwrap_or_default() / 1_000,
            operations: missing.iter().map(|it| it.0.invoked).collect(),
            keys: missing.into_iter().map(|it| it.1).collect(),
            lines: Vec::new(),
        };
        sentences.extend(further_keys(&incident.keys));
        sentences.push(ADVICE.to_owned());
        invalid(self.name, workers, sentences).with_incident(incident)
    }
}

/// The state of the acknowledged operations.
#[derive(Debug, Default)]
pub(crate) struct Jobs {
    pub(crate) finished: u64,
    pub(crate) missing: u64,
    /// The time at which the latest was finished.
    pub(crate) last_us: u64,
}

impl Jobs {
    pub(in crate::server) fn count(
        properties: &[AtLeastOnce],
        output: &Output<'_>,
        history: &History,
    ) -> Self {
        let mut jobs = Self::default();
        for property in properties {
            let expected = property
                .acknowledged(history)
                .into_iter()
                .flatten()
                .map(|it| it.1)
                .collect();
            let (printed, _) = property.printed(output, &expected);
            for key in &expected {
                match printed.get(key) {
                    Some(at_us) => {
                        (jobs.finished, jobs.last_us) =
                            (jobs.finished + 1, jobs.last_us.max(*at_us))
                    }
                    None => jobs.missing += 1,
                }
            }
        }
        jobs
    }
}

/// Reads a printed `007` as `7`, unless `007` itself is expected.
fn unpadded(key: String, expected: &BTreeSet<String>) -> String {
    match key.parse::<i128>() {
        Ok(number) if !expected.contains(&key) => number.to_string(),
        _ => key,
    }
}

/// Judges the property. `waited_us` is the time after the faults for which the output is complete, if that was long enough.
pub(crate) fn check(
    property: &AtLeastOnce,
    output: &Output<'_>,
    history: &History,
    waited_us: Option<u64>,
) -> Checked {
    let AtLeastOnce {
        name,
        operation,
        pattern,
        ..
    } = property;
    let unknown = |why: &str| Checked::unknown(name, why);
    let acknowledged = match property.acknowledged(history) {
        Ok(acknowledged) => acknowledged,
        Err(why) => return unknown(&why),
    };

    let expected = BTreeSet::from_iter(acknowledged.iter().map(|it| it.1.clone()));
    let (printed, workers) = property.printed(output, &expected);

    let count = acknowledged.len() as u64;
    let (done, mut missing): (Vec<_>, Vec<_>) = acknowledged
        .into_iter()
        .partition(|it| printed.contains_key(&it.1));
    if missing.is_empty() {
        if count > 1 && expected.len() == 1 {
            return unknown(&format!(
                "every `{operation}` has the same key; give each its own value"
            ));
        }
        return Checked {
            count,
            objection: None,
            omission: (expected.len() < done.len()).then(|| {
                OUTPUT_INCONCLUSIVE.case(
                    "key-shared",
                    format!(
                        "some operations share a key of “{property}”, so one line counted for all of them: give each \
                         its own",
                        property = (*name)
                    ),
                )
            }),
        };
    }
    let Some(waited_us) = waited_us else {
        return unknown("lines are missing, but the run or a log was cut short");
    };

    let late = output.shutdown.iter().flat_map(|it| it.keys(pattern));
    let late = BTreeSet::from_iter(late.map(|key| unpadded(key, &expected)));
    missing.retain(|it| !late.contains(&it.1));
    if missing.is_empty() {
        return unknown(
            "some lines appeared only when the nodes were stopped; flush each line, or raise `eventually_ms`",
        );
    }
    if done.is_empty() {
        return unknown(&format!(
            "no line matched '{pattern}' with the key of any `{operation}`; check the pattern, and that the workers run and flush their output"
        ));
    }

    let verdict = property.violation(history, missing, workers.into_iter().collect(), waited_us);
    Checked {
        count,
        objection: Some(verdict),
        omission: None,
    }
}
