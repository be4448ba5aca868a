//! The common part of plain checkers: passes operations to them, and judges each key by itself.

use std::collections::BTreeMap;

use tribunal_histories::{History, Operation, Value, ValueId};

use crate::model::{Misfit, Shape};
use crate::request::{CheckError, Stop, stopped};
use crate::verdict::{Counterexample, Verdict};

/// A checker's name for error messages, and the operations that it knows.
pub(crate) type Checker = (&'static str, &'static [Shape]);

/// Passes all operations to a checker, in the order of their invocations. Returns a verdict if the checker has one
/// before the end, or if the check was stopped.
///
/// # Errors
/// If the checker does not know an operation.
pub(crate) fn walk(
    checker: Checker,
    history: &History,
    stop: Stop<'_>,
    mut see: impl FnMut(Operation) -> Result<Option<Verdict>, Misfit>,
) -> Result<Option<Verdict>, CheckError> {
    for (count, operation) in history.operations().enumerate() {
        let seen = match stopped(checker.0, count, stop) {
            None => see(operation),
            stopped => Ok(stopped),
        };
        let verdict =
            seen.map_err(|misfit| CheckError::misfit(checker, history, &operation, misfit))?;
        if verdict.is_some() {
            return Ok(verdict);
        }
    }
    Ok(None)
}

/// Passes each operation to the object with its key, and then judges all objects in the order of their keys.
///
/// # Errors
/// If the checker does not know an operation.
pub(crate) fn by_key<T: Default>(
    checker: Checker,
    history: &History,
    stop: Stop<'_>,
    record: impl Fn(&mut T, Operation) -> Result<(), Misfit>,
    judge: impl Fn(&Value, T) -> Verdict,
) -> Result<Verdict, CheckError> {
    let mut objects: BTreeMap<ValueId, T> = BTreeMap::new();
    let stopped = walk(checker, history, stop, |operation| {
        record(objects.entry(operation.key).or_default(), operation)?;
        Ok(None)
    })?;
    if let Some(verdict) = stopped {
        return Ok(verdict);
    }

    let objects = objects.into_iter();
    let mut named: Vec<_> = objects
        .map(|(key, object)| (history.value(key), object))
        .collect();
    named.sort_by(|a, b| a.0.cmp(&b.0));
    let verdicts = named.into_iter().map(|(key, object)| judge(&key, object));
    Ok(Verdict::of_parts(checker.0, verdicts.collect()))
}

/// Returns the evidence that the result of a read is impossible. Numbers are limited to 64 bits, as in reports.
pub(crate) fn out_of_bounds(
    key: Value,
    read: &Operation,
    value: i128,
    (lower, upper): (i128, i128),
) -> Counterexample {
    let clamped =
        |bound: i128| i64::try_from(bound).unwrap_or(if bound < 0 { i64::MIN } else { i64::MAX });
    Counterexample::OutOfBounds {
        key,
        read: read.invoked,
        value: clamped(value),
        lower: clamped(lower),
        upper: clamped(upper),
    }
}
