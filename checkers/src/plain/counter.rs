//! The plain check of a counter: every read must be within the limits that the additions before and during it allow.
//!
//! After `jepsen.checker/counter`, which requires less than linearizability, because it judges each read by itself.
//! There, additions are positive; here, they may also be negative. An addition certainly counts if it was acknowledged
//! before the read began. It may count if it began before the read returned, and did not fail. The lower limit is the
//! sum of all additions that certainly count and of the negative ones that may count. The upper limit includes the
//! positive ones instead.

use std::collections::BTreeMap;

use tribunal_histories::{History, Operation, Outcome, Value, ValueId};

use crate::entry::CheckerEntry;
use crate::model::{Change, Misfit, Recorded, ReportedSum, Shape, change, first};
use crate::plain::by_key::{Checker, out_of_bounds};
use crate::request::{CheckError, CheckRequest, Stop, stopped};
use crate::verdict::{Statistics, Verdict};
use crate::wording::{all, range, read_of};

pub(crate) const ENTRY: CheckerEntry = CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check);
const NAME: &str = "counter";
const ABOUT: &str = "A counter. Every read must be at least the sum of the additions that had certainly taken effect, \
                     and at most the sum of those that may have. Decrements are supported. The counter starts at 0, \
                     or at the initial value. Weaker than linearizable-counter.";
const OPERATIONS: &[Shape] = crate::model::COUNTER_OPERATIONS;

/// The sums of the additions so far. They have 128 bits, which no history can exceed.
#[derive(Clone, Copy, Debug, Default)]
struct CounterSums {
    /// The increments that have begun and not failed.
    increments: i128,
    /// The acknowledged increments.
    sure_increments: i128,
    /// The decrements that have begun and not failed, as a negative number.
    decrements: i128,
    /// The acknowledged decrements, as a negative number.
    sure_decrements: i128,
}

/// A counter while its history is processed.
#[derive(Debug, Default)]
pub(crate) struct Counter {
    now: CounterSums,
    /// For each read in flight, by the position of its invocation: the sums when it began.
    began: BTreeMap<usize, CounterSums>,
    reads: usize,
}

/// Judges every read of every key. The first one that is out of bounds is the counterexample.
fn check(history: &History, request: &CheckRequest, stop: Stop<'_>) -> Result<Verdict, CheckError> {
    let initial =
        first(&request.initial()).map_err(|expected| request.wrong_initial(NAME, expected))?;
    let turn = |counter: &mut Counter, operation: &Operation, begins| {
        let recorded = Recorded::of(history, operation, operation.outcome == Outcome::Ok);
        let change = change(&recorded)?;
        // The result of an addition is ignored here. `linearizable-counter` judges it.
        if let Some(Change::Add(_, ReportedSum::Number(_))) = change {
            return Err(Misfit::Output);
        }
        match change {
            _ if operation.outcome == Outcome::Fail => {}
            None => {}
            Some(Change::Add(amount, _)) => counter.add(amount, begins),
            Some(Change::Read(_)) if begins => counter.begin_read(operation.invoked),
            Some(Change::Read(value)) => {
                let bounds = counter.bounds(operation.invoked, initial);
                if !(bounds.0..=bounds.1).contains(&i128::from(value)) {
                    let key = history.value(operation.key);
                    return Ok(Some(refuted(key, operation, value, bounds)));
                }
            }
        }
        Ok(None)
    };
    by_turns((NAME, OPERATIONS), history, stop, turn, judge)
}

/// Passes the beginning and the end of every operation to the object with its key, until one is wrong. If none is,
/// `judge` returns the verdict on all objects.
///
/// # Errors
/// If the checker does not know an operation.
pub(crate) fn by_turns<T: Default>(
    checker: Checker,
    history: &History,
    stop: Stop<'_>,
    turn: impl Fn(&mut T, &Operation, bool) -> Result<Option<Verdict>, Misfit>,
    judge: impl Fn(&[&T]) -> Verdict,
) -> Result<Verdict, CheckError> {
    let mut objects: BTreeMap<ValueId, T> = BTreeMap::new();
    let mut statistics = Statistics::default();
    for position in 0..history.len() {
        if let Some(verdict) = stopped(checker.0, position, stop) {
            return Ok(verdict);
        }
        let Some((operation, begins)) = turn_at(history, position) else {
            continue;
        };
        // Each operation has two turns but counts once.
        statistics.operations += u64::from(begins);
        let object = objects.entry(operation.key).or_default();
        let wrong = turn(object, &operation, begins)
            .map_err(|misfit| CheckError::misfit(checker, history, &operation, misfit))?;
        if let Some(verdict) = wrong {
            return Ok(verdict.with_statistics(statistics));
        }
    }

    statistics.partitions = objects.len() as u64;
    let objects: Vec<&T> = objects.values().collect();
    Ok(judge(&objects).with_statistics(statistics))
}

/// Returns the client operation that begins or returns at a position, and whether it begins.
fn turn_at(history: &History, position: usize) -> Option<(Operation, bool)> {
    let pair = history.pair(position);
    let operation = history.operation(pair.map_or(position, |pair| pair.min(position)))?;
    let begins = operation.invoked == position;
    (begins || operation.returned == Some(position)).then_some((operation, begins))
}

impl Counter {
    /// Processes the beginning or the acknowledgement of an addition.
    pub(crate) fn add(&mut self, amount: i64, begins: bool) {
        let sum = match (begins, amount > 0) {
            (true, true) => &mut self.now.increments,
            (true, false) => &mut self.now.decrements,
            (false, true) => &mut self.now.sure_increments,
            (false, false) => &mut self.now.sure_decrements,
        };
        *sum += i128::from(amount);
    }

    /// Processes the beginning of a read.
    pub(crate) fn begin_read(&mut self, invoked: usize) {
        self.began.insert(invoked, self.now);
    }

    /// Returns the lowest and the highest possible result of a read that began at a position and returns now.
    pub(crate) fn bounds(&mut self, invoked: usize, initial: i64) -> (i128, i128) {
        self.reads += 1;
        let began = self.began.remove(&invoked).unwrap_or_default();
        let initial = i128::from(initial);
        (
            initial + began.sure_increments + self.now.decrements,
            initial + began.sure_decrements + self.now.increments,
        )
    }
}

/// Returns the verdict if no read was out of bounds. As in Jepsen, a counter without reads is valid, but the evidence
/// says that nothing was observed.
fn judge(counters: &[&Counter]) -> Verdict {
    let count = counters.iter().map(|counter| counter.reads).sum();
    let sentence = match count {
        0 => {
            "the counter was never read, so there is nothing to contradict the additions".to_owned()
        }
        _ => format!("the counter is within its bounds in {}", all(count, "read")),
    };
    Verdict::observed(NAME, count, vec![sentence])
}

/// Returns the verdict for a read that is out of bounds.
fn refuted(key: Value, read: &Operation, value: i64, bounds: (i128, i128)) -> Verdict {
    let (lower, upper) = bounds;
    let because = if i128::from(value) < lower {
        format!(
            "The additions acknowledged before the read, with all decrements that may have taken effect, sum to \
             {lower}, so it cannot return less."
        )
    } else {
        format!(
            "The additions acknowledged before the read, with all increments that may have taken effect, sum to \
             {upper}, so it cannot return more."
        )
    };

    let headline = format!(
        "{} returned {value}, not {}",
        read_of(&key, read),
        range(lower, upper)
    );
    let counterexample = out_of_bounds(key, read, value.into(), bounds);
    Verdict::refuted(NAME, counterexample, vec![headline, because])
}
