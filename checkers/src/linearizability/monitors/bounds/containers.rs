//! Counts the elements of a container. An element is certainly inside from the return of its insertion until a removal
//! begins that may have taken it.
//!
//! - An operation that finds the container empty needs a moment at which no element is certainly inside.
//! - A value cannot come out more often than it went in.
//! - In a FIFO queue, the third 5 to come out was not inserted before the third insertion of 5 began. All elements that
//!   were inserted before then must be out first.
//! - In a priority queue, a removal needs a moment at which no smaller element is certainly inside.

use rustc_hash::FxHashMap;
use tribunal_histories::Value;

use super::Moment;
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Calls, CompactOp, ObjectKind};

/// The most different values inside for which the order of a queue is checked. That takes a pass over them for each
/// removal.
const INSIDE_MAX: usize = 512;

/// Counts the insertions and removals of one value.
struct Counts<'a> {
    value: &'a Value,
    /// The positions at which its insertions began, and at which the required ones returned.
    puts_begun: Vec<usize>,
    puts_done: Vec<usize>,
    takes_begun: usize,
    takes_done: usize,
}

impl Counts<'_> {
    /// Returns how many copies that were inserted before a position cannot have been removed by a call that returned
    /// this value.
    fn left_of(&self, position: usize) -> usize {
        let inserted = self.puts_done.partition_point(|done| *done < position);
        inserted.saturating_sub(self.takes_begun)
    }

    fn left(&self) -> usize {
        self.puts_done.len().saturating_sub(self.takes_begun)
    }
}

/// The elements that are certainly inside, but for the removals with unknown results.
#[derive(Default)]
struct Inside<'a> {
    counts: Vec<Counts<'a>>,
    indices: FxHashMap<&'a Value, usize>,
    /// The values of which some copies are left, and the number of all these copies.
    present: Vec<usize>,
    left: usize,
}

impl<'a> Inside<'a> {
    /// Counts an event of an insertion or a removal, and returns the index of its value.
    fn count(&mut self, value: &'a Value, is_put: bool, moment: &Moment) -> usize {
        let index = *self.indices.entry(value).or_insert(self.counts.len());
        if index == self.counts.len() {
            self.counts.push(Counts {
                value,
                puts_begun: Vec::new(),
                puts_done: Vec::new(),
                takes_begun: 0,
                takes_done: 0,
            });
        }

        let counts = &mut self.counts[index];
        let before = counts.left();
        match (is_put, moment.is_return) {
            (true, false) => counts.puts_begun.push(moment.position),
            (true, true) => counts.puts_done.push(moment.position),
            (false, false) => counts.takes_begun += 1,
            (false, true) => counts.takes_done += 1,
        }
        self.left = self.left + counts.left() - before;
        match (before, counts.left()) {
            (0, 1) if self.present.len() < INSIDE_MAX => self.present.push(index),
            (1, 0) => self.present.retain(|other| *other != index),
            _ => {}
        }
        index
    }

    fn sum(&self, copies: impl Fn(&Counts<'_>) -> usize) -> usize {
        let present = self.present.iter();
        present.map(|index| copies(&self.counts[*index])).sum()
    }
}

pub(super) fn violated(
    model: &AnyModel,
    calls: &Calls<AnyOp>,
    moments: &[Moment],
) -> Option<usize> {
    // Only a container that starts empty has a kind.
    let kind = model.discipline();
    let mut inside = Inside::default();
    // The removals with an unknown result that have begun.
    let mut unknown = 0;
    let mut last_empty = 0;
    // The removals in flight from a priority queue that have had no moment without smaller elements.
    let mut blocked: Vec<(usize, &Value)> = Vec::new();

    for moment in moments {
        let (position, is_return) = (moment.position, moment.is_return);
        let call = &calls.as_slice()[moment.call];
        let op = calls.op(call);
        if inside.left <= unknown {
            last_empty = position;
        }
        blocked.retain(|(_, taken)| {
            inside.sum(|other| {
                if other.value < *taken {
                    other.left()
                } else {
                    0
                }
            }) > unknown
        });

        let (value, is_put) = match model.compact_op(op) {
            _ if is_return && !call.required => continue,
            CompactOp::Put(value) => (value, true),
            CompactOp::Take(value) => (value, false),
            CompactOp::TakeNone if is_return && last_empty <= call.invoked() => {
                return Some(position);
            }
            CompactOp::TakeSome => {
                unknown += usize::from(!is_return);
                continue;
            }
            CompactOp::TakeNone => continue,
            CompactOp::Other if model.observes_only(op) => continue,
            _ => return None,
        };
        let index = inside.count(value, is_put, moment);
        if is_put || !call.required || kind.is_none() {
            continue;
        }
        if !is_return {
            if kind == Some(ObjectKind::Priority) {
                blocked.push((moment.call, value));
            }
            continue;
        }

        let counts = &inside.counts[index];
        let Some(&inserted) = counts.puts_begun.get(counts.takes_done - 1) else {
            return Some(position);
        };
        let overtakes =
            kind == Some(ObjectKind::Fifo) && inside.sum(|other| other.left_of(inserted)) > unknown;
        if overtakes || blocked.iter().any(|(call, _)| *call == moment.call) {
            return Some(position);
        }
    }
    None
}
