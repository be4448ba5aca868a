//! The full check of a set with additions only: follows every element from its addition to the last reads.
//!
//! After `jepsen.checker/set-full`, with three differences. An element that a read has twice is *duplicated*, which the
//! original ignores. An element is *lost* if the last read lacks it, as there. But if there are marked final reads
//! ([`final_reads`]), each of them counts, so a single node that lacks an element is enough. And an element is
//! *unexpected* if nobody added it, or if its addition failed.
//!
//! An element is *known* once its addition was acknowledged, or a read with it has returned. If a later read lacks it,
//! it is *stale*. An eventually consistent set may do that, and the verdict says how long it took.
//!
//! [`final_reads`]: crate::plain::final_reads

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use tribunal_histories::{History, Operation, Outcome, Value};

use crate::entry::CheckerEntry;
use crate::model::{Misfit, Shape, acknowledged, items};
use crate::plain::by_key::by_key;
use crate::plain::final_reads::{FinalReads, MARKS, READS};
use crate::plain::wrong_elements::WrongElements;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Statistics, Verdict};
use crate::wording::{all, counted, of_key};

pub(crate) const ENTRY: CheckerEntry =
    CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check).reading(MARKS);
pub(crate) const NAME: &str = "set-full";
const ABOUT: &str = "An eventually consistent grow-only set, or broadcast messages. Every final read must contain \
                     each acknowledged or observed element exactly once, and no element that was never added. \
                     Elements that were temporarily missing are reported as stale, with the delay. Final reads are \
                     named final-read or marked `:final? true`; if there are none, the last read is used.";
const OPERATIONS: &[Shape] = &[
    Shape::new(&["add", "broadcast"], "element", ""),
    Shape::new(READS, "", "[element …]"),
];

/// What is known about an element.
#[derive(Debug)]
struct SetElement {
    add: Operation,
    /// The position from which on it is known.
    known: Option<usize>,
    /// The last read that lacks it although it was already known, by the position of its invocation.
    last_absent: Option<usize>,
}

impl SetElement {
    /// Records that the same element is added once more. It may be there since the first addition that did not fail,
    /// and is known since the first one that was acknowledged.
    fn add_again(&mut self, again: Self) {
        if self.add.outcome == Outcome::Fail {
            *self = again;
        } else if again.add.outcome != Outcome::Fail {
            self.known = self.known.into_iter().chain(again.known).min();
        }
    }
}

/// The adds and reads of one key.
#[derive(Debug, Default)]
struct SetHistory {
    elements: BTreeMap<Value, SetElement>,
    /// The reads with their results, sorted by invocation.
    reads: Vec<(Operation, Vec<Value>)>,
    final_reads: FinalReads,
}

/// Judges the set of every key.
fn check(history: &History, request: &CheckRequest, stop: Stop<'_>) -> Result<Verdict, CheckError> {
    if !request.initial().is_nil() {
        return Err(request.wrong_initial(NAME, "none: the set starts empty"));
    }
    let record = |set: &mut SetHistory, operation| set.record(history, operation);
    let judge = |key: &Value, set: SetHistory| {
        let operations = set.elements.len() + set.reads.len();
        judge(history, key, set).with_statistics(Statistics::of_object(operations))
    };
    by_key((NAME, OPERATIONS), history, stop, record, judge)
}

impl SetHistory {
    fn record(&mut self, history: &History, operation: Operation) -> Result<(), Misfit> {
        let function = history.function(operation.function);
        if ["add", "broadcast"].contains(&function) {
            acknowledged(history, &operation)?;
            let element = SetElement {
                add: operation,
                known: operation
                    .returned
                    .filter(|_| operation.outcome == Outcome::Ok),
                last_absent: None,
            };
            let value = history.value(operation.input);
            match self.elements.entry(value) {
                Entry::Vacant(place) => _ = place.insert(element),
                // A client has tried to add the same element again, for example after a timeout.
                Entry::Occupied(mut before) => before.get_mut().add_again(element),
            }
            return Ok(());
        }

        if !READS.contains(&function) {
            return Err(Misfit::Function);
        }
        self.final_reads.read(history, &operation);
        if operation.outcome == Outcome::Ok {
            let output = history.value(operation.output);
            let seen = items(&output).ok_or(Misfit::Output)?;
            self.reads.push((operation, seen.to_vec()));
        }
        Ok(())
    }

    /// Marks elements as known when the first read with them returned, unless they were known before.
    fn learn_from_reads(&mut self) {
        for (read, seen) in &self.reads {
            for element in seen {
                if let Some(element) = self.elements.get_mut(element) {
                    let known = element.known.into_iter().chain(read.returned);
                    element.known = known.min();
                }
            }
        }
    }

    /// Finds the first read that has an element twice, or one that nobody can have added.
    fn unfounded(&self, key: &Value) -> Option<Verdict> {
        self.reads.iter().find_map(|(read, seen)| {
            let mut sorted: Vec<_> = seen.iter().collect();
            sorted.sort_unstable();
            let mut duplicated: Vec<_> = sorted
                .windows(2)
                .filter(|pair| pair[0] == pair[1])
                .map(|pair| pair[0].clone())
                .collect();
            duplicated.dedup();
            sorted.dedup();
            let founded = |element: &Value| {
                // A failed addition added nothing, and one that began after the return of the read cannot be the
                // source.
                self.elements.get(element).is_some_and(|known| {
                    known.add.outcome != Outcome::Fail && Some(known.add.invoked) < read.returned
                })
            };
            let unexpected: Vec<_> = sorted
                .into_iter()
                .filter(|element| !founded(element))
                .cloned()
                .collect();
            let is_wrong = !duplicated.is_empty() || !unexpected.is_empty();
            let wrong = WrongElements {
                lost: Vec::new(),
                unexpected,
                duplicated,
            };
            is_wrong.then(|| wrong.refute(NAME, key, read))
        })
    }

    /// Records which reads lack known elements. If a final read does, returns the verdict on the first such read.
    fn missing(&mut self, history: &History, key: &Value) -> Option<Verdict> {
        for (read, seen) in &self.reads {
            let mut seen: Vec<_> = seen.iter().collect();
            seen.sort_unstable();
            let mut lost = Vec::new();
            for (value, element) in &mut self.elements {
                let was_known = element.known.is_some_and(|known| known < read.invoked);
                if was_known && seen.binary_search(&value).is_err() {
                    element.last_absent = Some(read.invoked);
                    lost.push(value.clone());
                }
            }
            if !lost.is_empty() && self.final_reads.is_final(history, read) {
                let wrong = WrongElements {
                    lost,
                    ..WrongElements::default()
                };
                return Some(wrong.refute(NAME, key, read));
            }
        }
        None
    }

    /// For each stale element, returns how long after it was known some read still lacked it, in nanoseconds.
    fn staleness_ns(&self, history: &History) -> Vec<u64> {
        let time_ns = |position: usize| history.events().get(position)?.time_ns();
        let mut delays: Vec<_> = self
            .elements
            .values()
            .filter_map(|element| {
                let (known, absent) = (element.known?, element.last_absent?);
                Some(
                    time_ns(absent)
                        .unwrap_or(0)
                        .saturating_sub(time_ns(known).unwrap_or(0)),
                )
            })
            .collect();
        delays.sort();
        delays
    }
}

fn judge(history: &History, key: &Value, mut set: SetHistory) -> Verdict {
    set.learn_from_reads();
    if let Some(verdict) = set.unfounded(key).or_else(|| set.missing(history, key)) {
        return verdict;
    }

    let place = of_key(key);
    let is_final = |(read, _): &&(Operation, _)| set.final_reads.is_final(history, read);
    let final_reads = set.reads.iter().filter(is_final);
    let finals = final_reads.clone().count();
    let shown = BTreeSet::from_iter(final_reads.flat_map(|(_, seen)| seen)).len();
    let undecided = |why: String| {
        let left = vec![format!("the final contents of the set{place}")];
        Verdict::unknown(NAME, why, left)
    };
    if finals == 0 {
        return undecided(format!("no final read of the set{place} succeeded"));
    }

    if shown == 0 {
        let why =
            format!("no element of the set{place} was acknowledged or read before the final reads");
        return undecided(why);
    }

    let sentences = vec![
        format!(
            "{}{place} returned {}, without duplicates",
            all(finals, "final read"),
            all(shown, "element")
        ),
        staleness(&set.staleness_ns(history)),
    ];
    Verdict::observed(NAME, set.reads.len(), sentences)
}

/// Describes for how long elements were stale.
fn staleness(delays_ns: &[u64]) -> String {
    let Some(longest) = delays_ns.last() else {
        return "no read was stale".to_owned();
    };
    let millis = |delay_ns: u64| delay_ns as f64 / 1e6;
    format!(
        "{} stale, for {:.1} ms (median) and {:.1} ms (maximum)",
        counted(delays_ns.len(), "element was", "elements were"),
        millis(delays_ns[delays_ns.len() / 2]),
        millis(*longest),
    )
}
