//! Checks an eventually consistent counter: in the end, it must include every acknowledged addition exactly once.
//!
//! After Maelstrom's pn-counter workload. A final read must return the sum of all acknowledged additions, plus the sum
//! of any subset of those whose outcome is unknown. Final reads are marked `:final? true` or called `final-read`. In a
//! history without them, the last read is final, if it began after all additions had ended. Any other read must only be
//! between the sum of all negative additions that had begun and the sum of all positive ones.

use tribunal_histories::{History, Operation, Outcome, Value};

use crate::entry::CheckerEntry;
use crate::model::{Misfit, Shape, acknowledged, first};
use crate::plain::by_key::{by_key, out_of_bounds};
use crate::plain::final_reads::{FinalReads, MARKS, READS};
use crate::plain::possible_sums::{PossibleSums, TOO_MANY_SUMS};
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Statistics, Verdict};
use crate::wording::{all, count, range, read_of};

pub(crate) const ENTRY: CheckerEntry = CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check)
    .also_named(&["g-counter"])
    .reading(MARKS);
pub(crate) const NAME: &str = "pn-counter";
const ABOUT: &str = "An eventually consistent counter. Each final read must equal the sum of all acknowledged \
                     additions and some indeterminate ones. Every other read must be a sum that the additions so far \
                     allow. Final reads are named final-read or marked `:final? true`; if there are none, the last \
                     read is used. (After Maelstrom's pn-counter.)";
const OPERATIONS: &[Shape] = &[
    Shape::new(&["add"], "integer", ""),
    Shape::new(READS, "", "integer"),
];

/// The additions and reads of one key.
#[derive(Debug, Default)]
struct CounterHistory {
    /// The additions with their amounts, sorted by invocation.
    additions: Vec<(Operation, i64)>,
    /// The reads with their results.
    reads: Vec<(Operation, i64)>,
    final_reads: FinalReads,
    /// The position at which the last addition began or was acknowledged.
    last_change: Option<usize>,
}

/// Judges the counter of every key.
fn check(history: &History, request: &CheckRequest, stop: Stop<'_>) -> Result<Verdict, CheckError> {
    let initial = first(&request.initial());
    let initial = initial.map_err(|expected| request.wrong_initial(NAME, expected))?;
    let record = |counter: &mut CounterHistory, operation| counter.record(history, operation);
    let judge = |key: &Value, counter: CounterHistory| {
        let operations = counter.additions.len() + counter.reads.len();
        let verdict = counter.judge(history, key, initial.into());
        verdict.with_statistics(Statistics::of_object(operations))
    };
    by_key((NAME, OPERATIONS), history, stop, record, judge)
}

impl CounterHistory {
    fn record(&mut self, history: &History, operation: Operation) -> Result<(), Misfit> {
        match history.function(operation.function) {
            "add" => {
                let returned = operation
                    .returned
                    .filter(|_| operation.outcome == Outcome::Ok);
                // An addition that crashed never ends, so a read that begins after it may be the last one.
                let change = returned.unwrap_or(operation.invoked);
                self.last_change = self.last_change.max(Some(change));
                let amount = history.value(operation.input);
                let amount = amount.as_int().ok_or(Misfit::Input)?;
                acknowledged(history, &operation)?;
                self.additions.push((operation, amount));
            }
            function if READS.contains(&function) => {
                self.final_reads.read(history, &operation);
                if operation.outcome == Outcome::Ok {
                    let value = history.value(operation.output);
                    let value = value.as_int().ok_or(Misfit::Output)?;
                    self.reads.push((operation, value));
                }
            }
            _ => return Err(Misfit::Function),
        }
        Ok(())
    }

    fn judge(&self, history: &History, key: &Value, initial: i128) -> Verdict {
        let reads = self.reads.iter();
        let finals = reads.filter(|(read, _)| self.is_final(history, read));
        let finals: Vec<_> = finals.collect();
        let sums = self.in_the_end(initial);
        for (read, value) in &finals {
            if let Some(because) = sums.exclude(i128::from(*value)) {
                let bounds = (sums.lower, sums.upper);
                return refuted(key, read, *value, bounds, because);
            }
        }

        let begun = self.begun(initial);
        for (read, value) in &self.reads {
            // The limits are stored for the beginning of each addition, so a read can look them up by position.
            let before = begun.partition_point(|(invoked, _)| Some(*invoked) < read.returned);
            let bounds = before
                .checked_sub(1)
                .map_or((initial, initial), |last| begun[last].1);
            if !(bounds.0..=bounds.1).contains(&i128::from(*value)) {
                let because = format!(
                    "Given the additions that began before the read completed, the value must be {}.",
                    range(bounds.0, bounds.1)
                );
                return refuted(key, read, *value, bounds, because);
            }
        }

        let undecided = |why: &str| {
            let left = vec!["the final value of the counter".to_owned()];
            Verdict::unknown(NAME, why, left)
        };
        if finals.is_empty() {
            return undecided("no final read of the counter succeeded");
        }

        if !sums.are_listed() {
            return undecided(TOO_MANY_SUMS);
        }

        let acknowledged = self.with_outcome(Outcome::Ok).count();
        if acknowledged == 0 {
            return undecided("no addition was acknowledged");
        }

        let sentence = format!(
            "{} returned the sum of {} ({}) and some of {}",
            all(finals.len(), "final read"),
            all(acknowledged, "acknowledged addition"),
            initial + self.sum(),
            count(
                self.with_outcome(Outcome::Info).count(),
                "indeterminate addition"
            ),
        );
        Verdict::observed(NAME, self.reads.len(), vec![sentence])
    }

    /// Returns whether a read is final.
    fn is_final(&self, history: &History, read: &Operation) -> bool {
        let is_late = self.last_change.is_none_or(|change| change < read.invoked);
        self.final_reads.is_final(history, read) && (is_late || self.final_reads.are_named())
    }

    /// Lists the amounts of all additions with this outcome.
    fn with_outcome(&self, outcome: Outcome) -> impl Iterator<Item = i128> + '_ {
        let additions = self.additions.iter();
        additions
            .filter(move |(addition, _)| addition.outcome == outcome)
            .map(|(_, amount)| i128::from(*amount))
    }

    /// Returns the sum of the acknowledged additions.
    fn sum(&self) -> i128 {
        self.with_outcome(Outcome::Ok).sum()
    }

    /// Returns the possible values of the counter after all additions have ended.
    fn in_the_end(&self, initial: i128) -> PossibleSums {
        let pending: Vec<_> = self.with_outcome(Outcome::Info).collect();
        PossibleSums::new(initial + self.sum(), &pending)
    }

    /// For each position at which an addition began, returns the lowest and the highest value that a read can return
    /// from then on.
    fn begun(&self, initial: i128) -> Vec<(usize, (i128, i128))> {
        let additions = self.additions.iter();
        let additions = additions.filter(|(addition, _)| addition.outcome != Outcome::Fail);
        let mut bounds = (initial, initial);
        additions
            .map(|(addition, amount)| {
                let amount = i128::from(*amount);
                bounds = (bounds.0 + amount.min(0), bounds.1 + amount.max(0));
                (addition.invoked, bounds)
            })
            .collect()
    }
}

/// Returns the verdict for a read that no subset of the additions explains.
fn refuted(
    key: &Value,
    read: &Operation,
    value: i64,
    bounds: (i128, i128),
    because: String,
) -> Verdict {
    let headline = format!(
        "{} returned {value}, which is not a possible sum of the additions",
        read_of(key, read)
    );
    let counterexample = out_of_bounds(key.clone(), read, value.into(), bounds);
    Verdict::refuted(NAME, counterexample, vec![headline, because])
}
