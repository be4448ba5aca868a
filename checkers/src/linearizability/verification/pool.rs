//! Verifies an order of operations on an unordered queue, without listing what crashed dequeues may have removed.
//!
//! For example, 1 and 2 are enqueued, and a dequeue crashes. It is assumed to have removed the newest element, 2. If a
//! later dequeue returns 2, the crashed one must have removed an older element instead, here 1. Choosing the newest
//! is always safe, because an older element can replace a newer one in every crashed dequeue.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use tribunal_histories::ValueId;

use crate::linearizability::record::RecordKind;

/// An unordered queue whose elements are numbered in the order of their enqueues.
#[derive(Clone, Default)]
pub(super) struct Pool {
    enqueued: u32,
    /// For each value, the elements that no dequeue has returned.
    unreturned: FxHashMap<ValueId, Vec<u32>>,
    /// Those that no crashed dequeue is assumed to have removed either.
    present: BTreeSet<u32>,
}

impl Pool {
    /// Applies an operation, and returns whether it is possible. Returns `None` if only the model can tell.
    pub(super) fn advance(&mut self, kind: RecordKind, value: ValueId) -> Option<bool> {
        Some(match kind {
            RecordKind::Put => {
                self.enqueued += 1;
                self.unreturned
                    .entry(value)
                    .or_default()
                    .push(self.enqueued);
                self.present.insert(self.enqueued)
            }
            RecordKind::Take => self.take(value).is_some(),
            RecordKind::TakeSome => self.present.pop_last().is_some(),
            RecordKind::TakeNone => self.present.is_empty(),
            _ => return None,
        })
    }

    fn take(&mut self, value: ValueId) -> Option<u32> {
        let elements = self.unreturned.get_mut(&value)?;
        let newest = elements.pop()?;
        if elements.is_empty() {
            self.unreturned.remove(&value);
        }

        let removed = *self.present.range(..=newest).next_back()?;
        self.present.take(&removed)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::Values;

    use super::*;

    /// Tries all sequences of operations on two values. `possible` has their counts in each possible queue.
    fn compare(pool: &Pool, possible: &BTreeSet<[i32; 2]>, depth: u32) {
        use RecordKind::{Put, Take, TakeNone, TakeSome};

        let operations: [(_, _, &[[i32; 2]]); 6] = [
            (Put, 0, &[[1, 0]]),
            (Put, 1, &[[0, 1]]),
            (Take, 0, &[[-1, 0]]),
            (Take, 1, &[[0, -1]]),
            (TakeSome, 0, &[[-1, 0], [0, -1]]),
            (TakeNone, 0, &[[0, 0]]),
        ];
        for (kind, value, changes) in operations {
            let changed = possible
                .iter()
                .flat_map(|[a, b]| changes.iter().map(move |[x, y]| [a + x, b + y]));
            let after = BTreeSet::from_iter(
                changed.filter(|&[a, b]| a.min(b) >= 0 && (kind != TakeNone || a + b == 0)),
            );

            let mut pool = pool.clone();
            assert_eq!(
                pool.advance(kind, Values::default().intern_int(value)),
                Some(!after.is_empty())
            );
            if depth > 1 && !after.is_empty() {
                compare(&pool, &after, depth - 1);
            }
        }
    }

    #[test]
    fn it_agrees_with_trying_every_removal() {
        compare(&Pool::default(), &BTreeSet::from([[0, 0]]), 9);
    }
}
