//! Checks numbers that must only grow, as in Jepsen's three `monotonic` workloads.
//!
//! | who reads | what it returns | judged by |
//! |---|---|---|
//! | CockroachDB's test | all rows, `[{:val 1, :sts 170} …]` | [`rows`]: sorted by time, the values grow |
//! | TiDB's test | some counters, `{:x 3, :y 5}` | [`counters`]: in some order of all reads, every counter grows |
//! | FaunaDB's test | the time and the value of a register, `[170 3]` | [`moments`]: both grow for every client |

mod counters;
mod moments;
mod rows;
mod seen;

use tribunal_histories::{History, Operation, Outcome, Value};

use crate::entry::CheckerEntry;
use crate::model::{Misfit, Shape};
use crate::plain::by_key::by_key;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Statistics, Verdict};
use seen::{NAME, Observation, Seen};

pub(crate) const ENTRY: CheckerEntry =
    CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check).without_initial();
const ABOUT: &str = "Numbers that only increase: rows whose values increase with their timestamps, counters that are \
                     read in groups, or a register that is read with its timestamp. No client may see a number \
                     decrease. (After the monotonic workloads of Jepsen's CockroachDB, TiDB and FaunaDB tests.)";
const OPERATIONS: &[Shape] = &[
    Shape::new(&["add"], "", "{val integer, sts time}"),
    Shape::new(
        &["inc"],
        "key, or nothing",
        "{key integer}, or [time integer]",
    ),
    Shape::new(
        &["read", "read-at"],
        "",
        "[{val integer, sts time} …], {key integer …} or [time integer]",
    ),
];

/// Judges the numbers of every key.
fn check(
    history: &History,
    _request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let record = |seen: &mut Seen, operation: Operation| {
        let function = history.function(operation.function);
        if !OPERATIONS
            .iter()
            .any(|shape| shape.names.contains(&function))
        {
            return Err(Misfit::Function);
        }
        seen.operations += 1;
        let value = history.value(operation.output);
        match operation.outcome {
            Outcome::Ok if Shaped::of(function, &value).is_none() => return Err(Misfit::Output),
            Outcome::Ok => seen.answered.push(Observation {
                operation,
                function: function.to_owned(),
                value,
            }),
            Outcome::Fail => seen.failed.push(value),
            Outcome::Info => {}
        }
        Ok(())
    };

    let judge = |key: &Value, seen: Seen| {
        let statistics = Statistics::of_object(seen.operations);
        judge(key, &seen).with_statistics(statistics)
    };
    by_key((NAME, OPERATIONS), history, stop, record, judge)
}

/// The shape of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shaped {
    Rows,
    Counters,
    Moment,
}

impl Shaped {
    fn of(function: &str, value: &Value) -> Option<Self> {
        match value {
            Value::Map(_) if function == "add" => Some(Self::Rows),
            Value::Map(_) => Some(Self::Counters),
            Value::List(items) => match &items[..] {
                [time, value] if !matches!(time, Value::Map(_)) && value.as_int().is_some() => {
                    Some(Self::Moment)
                }
                rows => rows
                    .iter()
                    .all(|row| matches!(row, Value::Map(_)))
                    .then_some(Self::Rows),
            },
            _ => None,
        }
    }
}

fn judge(key: &Value, seen: &Seen) -> Verdict {
    let shapes = seen.answered.iter();
    let shapes = shapes.filter_map(|one| Shaped::of(&one.function, &one.value));
    match shapes.max_by_key(|shape| *shape != Shaped::Rows) {
        Some(Shaped::Counters) => counters::judge(key, seen),
        Some(Shaped::Moment) => moments::judge(key, seen),
        Some(Shaped::Rows) => rows::judge(key, seen),
        None => {
            let why = "no operation succeeded";
            Verdict::unknown(NAME, why, vec!["the reads".to_owned()])
        }
    }
}
