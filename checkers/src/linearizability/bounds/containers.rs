//! Counts the elements of a container. An element is certainly inside from the return of its insertion until a removal
//! begins that may have taken it.
//!
//! - An operation that finds the container empty needs a moment at which no element is certainly inside.
//! - A value cannot come out more often than it went in.
//! - In a FIFO queue, the third 5 to come out was not inserted before the third insertion of 5 began. All elements that
//!   were inserted before then must be out first.

use rustc_hash::FxHashMap;

use super::Moment;
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Calls, CompactOp, ObjectKind};

/// The most different values for which the order of a queue is checked. That takes a pass over them for each removal.
const FIFO_VALUES_MAX: usize = 64;

/// Counts the insertions and removals of one value.
#[derive(Default)]
struct Counts {
    /// The positions at which its insertions began, and at which the required ones returned.
    puts_begun: Vec<usize>,
    puts_done: Vec<usize>,
    takes_begun: usize,
    takes_done: usize,
}

impl Counts {
    /// Returns how many copies that were inserted before a position cannot have been removed by a call that returned
    /// this value.
    fn left_of(&self, position: usize) -> usize {
        let inserted = self.puts_done.partition_point(|done| *done < position);
        inserted.saturating_sub(self.takes_begun)
    }
}

pub(super) fn violated(
    model: &AnyModel,
    calls: &Calls<AnyOp>,
    moments: &[Moment],
) -> Option<usize> {
    // Only a container that starts empty has a kind.
    let kind = model.discipline();
    let mut values: Vec<Counts> = Vec::new();
    let mut indices = FxHashMap::default();
    // The sum of what is left of all values, and the removals with an unknown result that have begun.
    let (mut left, mut unknown) = (0, 0);
    let mut last_empty = 0;

    for &Moment {
        position,
        call,
        is_return,
    } in moments
    {
        let call = &calls.as_slice()[call];
        let op = calls.op(call);
        if left <= unknown {
            last_empty = position;
        }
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

        let index = *indices.entry(value).or_insert_with(|| {
            values.push(Counts::default());
            values.len() - 1
        });
        let counts = &mut values[index];
        left -= counts.left_of(usize::MAX);
        match (is_put, is_return) {
            (true, false) => counts.puts_begun.push(position),
            (true, true) => counts.puts_done.push(position),
            (false, false) => counts.takes_begun += 1,
            (false, true) => counts.takes_done += 1,
        }
        left += counts.left_of(usize::MAX);

        if is_return && !is_put && kind.is_some() {
            let Some(&inserted) = counts.puts_begun.get(counts.takes_done - 1) else {
                return Some(position);
            };
            let ahead = || {
                values
                    .iter()
                    .map(|other| other.left_of(inserted))
                    .sum::<usize>()
            };
            if kind == Some(ObjectKind::Fifo)
                && values.len() <= FIFO_VALUES_MAX
                && ahead() > unknown
            {
                return Some(position);
            }
        }
    }
    None
}
