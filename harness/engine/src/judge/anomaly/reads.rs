//! Recognises the common ways in which a read is wrong.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::verdict::Core;
use tribunal_histories::{History, Operation, Outcome, Value};

use super::Anomaly;
use crate::plan::declarations::{Effect, declared_effect, effect_of};
use crate::run::fault_spans::fault_spans;
use crate::run::values::cause_of_loss;

/// Operations that replace the value of an object.
const WRITES: [&str; 3] = ["write", "w", "put"];

/// Operations that add an element, where a read returns all elements.
const ADDS: [&str; 2] = ["append", "add"];

/// Operations that add an element, where a removal returns one element.
const INSERTS: [&str; 3] = ["enqueue", "push", "insert"];

fn is(history: &History, operation: &Operation, names: &[&str]) -> bool {
    names.contains(&history.function(operation.function)) && !is_read(history, operation)
}

/// Returns whether an operation is taken to store its argument: by its name, or because it is declared as an update.
fn is_write(history: &History, operation: &Operation) -> bool {
    let adds = is(history, operation, &ADDS) || is(history, operation, &INSERTS);
    let is_declared = declared_effect(history, operation) == Some(Effect::Update);
    is(history, operation, &WRITES) || is_declared && !adds && !operation.input.is_nil()
}

fn is_read(history: &History, operation: &Operation) -> bool {
    effect_of(history, operation) == Effect::Read
}

/// Returns the expected and the new value of a compare-and-set.
fn swap(history: &History, operation: &Operation) -> Option<(Value, Value)> {
    let input = history.value(operation.input);
    match input.as_items()? {
        [from, to] if effect_of(history, operation) == Effect::CompareAndSet => {
            Some((from.clone(), to.clone()))
        }
        _ => None,
    }
}

/// Returns the value or element that an operation writes.
fn written(history: &History, operation: &Operation) -> Option<Value> {
    let writes = [&WRITES[..], &ADDS, &INSERTS]
        .iter()
        .any(|names| is(history, operation, names));
    if writes {
        Some(history.value(operation.input))
    } else {
        swap(history, operation).map(|(_, to)| to)
    }
}

fn elements(value: &Value) -> Option<&[Value]> {
    match value {
        Value::List(elements) | Value::Set(elements) => Some(elements),
        _ => None,
    }
}

/// Returns whether the result of a read is nil, or a collection without this element.
fn lacks(found: &Value, element: &Value) -> bool {
    elements(found).map_or(found.is_nil(), |all| !all.contains(element))
}

/// Classifies a read that returned too little, by the write that it missed.
pub(super) fn missed_write(history: &History, core: &Core) -> Option<Anomaly> {
    let read = history.operation(core.impossible)?;
    if !is_read(history, &read) || read.outcome != Outcome::Ok {
        return None;
    }
    let found = history.value(read.output);
    let others = core
        .operations
        .iter()
        .filter_map(|invoked| history.operation(*invoked));
    let is_before = |other: &Operation| {
        other.outcome == Outcome::Ok && other.returned.is_some_and(|end| end < read.invoked)
    };
    let mut before: Vec<_> = others.clone().filter(is_before).collect();
    if before.is_empty() {
        // A concurrent read may stand in for the write that it has seen.
        let witnesses = others.filter(|other| other.invoked != read.invoked);
        let writes = witnesses.filter_map(|other| history.operation(last_writer(history, &other)?));
        before.extend(writes.filter(is_before));
    }

    let is_traced = cause_of_loss(history, &read).is_some();
    let stale_or_lost = |write: &Operation| {
        // A declaration does not say what an update leaves behind.
        let is_known = is(history, write, &WRITES) || is(history, write, &ADDS);
        let is_lost = is_traced || is_known && is_lost(history, &read, write);
        let (read, write) = (read.invoked, write.invoked);
        if is_lost {
            Anomaly::LostWrite {
                read,
                write,
                is_traced,
            }
        } else {
            Anomaly::StaleRead { read, write }
        }
    };

    let is_missed_add = |other: &&Operation| {
        is(history, other, &ADDS) && lacks(&found, &history.value(other.input))
    };
    if let Some(add) = before.iter().find(is_missed_add) {
        return Some(stale_or_lost(add));
    }

    let is_missed = |other: &&Operation| is_write(history, other) && other.input != read.output;
    let last_missed = before
        .iter()
        .filter(is_missed)
        .max_by_key(|other| other.returned);
    let is_absent = |write: &&Operation| {
        let may_add = before.len() == 1 && !is(history, write, &WRITES);
        found.is_nil() || may_add && lacks(&found, &history.value(write.input))
    };
    if let Some(write) = last_missed.filter(is_absent) {
        return Some(stale_or_lost(write));
    }

    let held = first_held(history, &read, &found);
    let overwriting = before
        .iter()
        .filter(|other| overwrites(history, other, &found, held))
        .max_by_key(|other| other.returned);
    if let Some(write) = overwriting {
        return Some(stale_or_lost(write));
    }

    let differs = |other: &&Operation| is_read(history, other) && other.output != read.output;
    let earlier = before
        .iter()
        .find(differs)
        .filter(|_| last_missed.is_none())?;
    Some(Anomaly::ContradictoryReads {
        read: read.invoked,
        earlier: earlier.invoked,
    })
}

/// Returns the value that a register holds right after a successful operation.
fn value_after(history: &History, operation: &Operation) -> Option<Value> {
    if is_read(history, operation) {
        Some(history.value(operation.output))
    } else if is_write(history, operation) {
        Some(history.value(operation.input))
    } else {
        swap(history, operation).map(|(_, to)| to)
    }
}

/// Returns the first return of an operation after which the object of a read held a value.
fn first_held(history: &History, read: &Operation, value: &Value) -> Option<usize> {
    let holding = history.operations().filter(|other| {
        other.key == read.key
            && other.outcome == Outcome::Ok
            && value_after(history, other).as_ref() == Some(value)
    });
    holding.filter_map(|other| other.returned).min()
}

/// Returns whether a write or a compare-and-set replaced `value`, which the register `held` before the operation began.
///
/// If the two writes overlap, a read may be right about their order.
fn overwrites(
    history: &History,
    operation: &Operation,
    value: &Value,
    held: Option<usize>,
) -> bool {
    let stores_another = !is_read(history, operation)
        && value_after(history, operation).is_some_and(|stored| stored != *value);
    let swaps_it = swap(history, operation).is_some_and(|(from, _)| from == *value);

    stores_another && (swaps_it || held.is_some_and(|end| end < operation.invoked))
}

/// Returns whether a write that `read` has missed is also missing from the final state, although nothing replaced it.
///
/// Repeated misses alone do not show that, because a replica may lag for long.
fn is_lost(history: &History, read: &Operation, write: &Operation) -> bool {
    let (value, is_add) = (history.value(write.input), is(history, write, &ADDS));
    let ends_after = |other: &Operation, event| other.returned.is_none_or(|end| end > event);
    let others = history.operations().filter(|other| {
        other.key == write.key && other.invoked != write.invoked && other.outcome != Outcome::Fail
    });

    let mut last_read = read.invoked;
    for other in others {
        if !is_read(history, &other) {
            if !is(history, &other, &ADDS) && ends_after(&other, write.invoked) {
                return false;
            }
        } else if other.outcome == Outcome::Ok && ends_after(&other, read.invoked) {
            let found = history.value(other.output);
            let misses_it = found.is_nil() || is_add && lacks(&found, &value);
            if !misses_it {
                return false;
            }
            last_read = last_read.max(other.invoked);
        }
    }

    is_final(history, last_read)
}

/// Returns whether all faults have ended before an event, and clients only read after it.
fn is_final(history: &History, event: usize) -> bool {
    let mut later = history.operations().filter(|other| other.invoked > event);
    let mut ends = fault_spans(history).into_iter().map(|fault| fault.ended);

    later.all(|other| is_read(history, &other))
        && ends.all(|end| end.is_some_and(|end| end < event))
}

/// Returns the result of an operation, or the value that a compare-and-set has found.
fn observed(history: &History, observer: &Operation) -> Value {
    swap(history, observer).map_or(history.value(observer.output), |(from, _)| from)
}

/// Returns the last update that may have stored the value which a read or a compare-and-set has found.
pub(super) fn last_writer(history: &History, observer: &Operation) -> Option<usize> {
    let seen = observed(history, observer);
    let is_observer = is_read(history, observer) || swap(history, observer).is_some();
    if !is_observer || seen.is_nil() {
        return None;
    }

    let begun = history
        .operations()
        .take_while(|it| Some(it.invoked) < observer.returned);
    let writers = begun.filter(|it| {
        it.key == observer.key
            && it != observer
            && it.outcome != Outcome::Fail
            && !is_read(history, it)
            && value_after(history, it).as_ref() == Some(&seen)
    });
    writers.last().map(|it| it.invoked)
}

/// Returns the first update that writes a value, to any key.
pub(super) fn first_writer(history: &History, value: &Value) -> Option<Operation> {
    history
        .operations()
        .find(|it| written(history, it).as_ref() == Some(value))
}

/// Returns the updates that an operation has observed, although they failed or began only after it had completed.
pub(super) fn impossible_sources(history: &History, observer: &Operation) -> Vec<usize> {
    let seen = observed(history, observer);
    let values = BTreeSet::from_iter(elements(&seen).unwrap_or_default().iter().chain([&seen]));

    let mut writers: BTreeMap<Value, Vec<Operation>> = BTreeMap::new();
    for other in history
        .operations()
        .filter(|other| other.key == observer.key && other != observer)
    {
        let value = written(history, &other).unwrap_or_else(|| history.value(other.input));
        if !value.is_nil() && values.contains(&value) {
            writers.entry(value).or_default().push(other);
        }
    }

    let source = |writers: &Vec<Operation>| {
        let begun = writers.partition_point(|it| Some(it.invoked) < observer.returned);
        let (earlier, later) = writers.split_at(begun);
        let failed = earlier.last().filter(|it| it.outcome == Outcome::Fail);
        let is_unexplained = earlier.iter().all(|it| it.outcome == Outcome::Fail);
        let future = later
            .iter()
            .find(|it| is_unexplained && it.outcome != Outcome::Fail);
        [failed, future].map(|source| source.map(|it| it.invoked))
    };
    writers.values().flat_map(source).flatten().collect()
}

/// Classifies an operation that returned a value which no operation writes.
pub(super) fn unwritten(history: &History, core: &Core) -> Option<Anomaly> {
    let [only] = core.operations[..] else {
        return None;
    };
    let read = history.operation(only)?;
    let has_any = |names: &[&str]| history.operations().any(|it| is(history, &it, names));
    let (has_values, has_elements) = (has_any(&WRITES) || has_any(&INSERTS), has_any(&ADDS));

    let output = history.value(read.output);
    let candidates = match &output {
        Value::List(_) | Value::Set(_) | Value::Map(_) if has_values => return None,
        _ if has_values => vec![output.clone()],
        Value::Bool(true) if has_elements => vec![history.value(read.input)],
        _ if has_elements => elements(&output)?.to_vec(),
        _ => return None,
    };

    let writes = history.operations().filter(|other| other.key == read.key);
    let values: BTreeSet<_> = writes
        .filter_map(|other| written(history, &other))
        .collect();
    let value = candidates
        .into_iter()
        .find(|value| !value.is_nil() && !values.contains(value))?;

    let other_key = first_writer(history, &value).map(|other| history.value(other.key));
    Some(Anomaly::UnwrittenValue {
        read: only,
        value,
        other_key,
    })
}

/// Classifies a read of a bank whose total is off by `difference`, if exactly one concurrent transfer has that amount.
pub(super) fn torn(history: &History, read: usize, difference: u64) -> Option<Anomaly> {
    let read = history.operation(read)?;
    let overlaps = |other: &Operation| {
        read.returned.is_none_or(|end| other.invoked < end)
            && other.returned.is_none_or(|end| read.invoked < end)
    };
    let amount = |other: &Operation| {
        let Value::Map(fields) = history.value(other.input) else {
            return None;
        };
        let (_, amount) = fields
            .iter()
            .find(|(name, _)| name.as_name() == Some("amount"))?;
        amount.as_int().map(i64::unsigned_abs)
    };

    let mut transfers = history.operations().filter(|other| {
        is(history, other, &["transfer"])
            && other.outcome != Outcome::Fail
            && overlaps(other)
            && amount(other) == Some(difference)
    });
    let transfer = transfers
        .next()
        .filter(|_| transfers.next().is_none())?
        .invoked;
    Some(Anomaly::TornRead {
        read: read.invoked,
        transfer,
    })
}
