//! A stable sort whose code is compiled once for all types.
//!
//! Each use of std's `sort_by_key` generates the whole algorithm again, and every user's first test compiles all of
//! these copies. Here std sorts indices only: `[30, 10, 20]` gives the order `[1, 2, 0]`, and the items are then
//! swapped into it. The result is the same, but each comparison is an indirect call. So hot loops use std's sort
//! in release builds.

use std::cmp::Ordering;

/// Sorts a slice as std's stable sort does, with little generated code.
pub trait SortByIndex<T> {
    /// Sorts by a comparison.
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Sorts by a key.
    fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.order_by(|one, other| key(one).cmp(&key(other)));
    }

    /// Sorts by the items' own order.
    fn order(&mut self)
    where
        T: Ord,
    {
        self.order_by(T::cmp);
    }

    /// Sorts by the items' own order, as fast as std in a release build. Equal items must be identical.
    fn order_fast(&mut self)
    where
        T: Ord;

    /// Sorts by a key, as fast as std in a release build.
    fn order_fast_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T> SortByIndex<T> for [T] {
    fn order_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let order = sorted_indices(self.len(), &mut |one, other| {
            compare(&self[one], &self[other])
        });
        permute(order, &mut |one, other| self.swap(one, other));
    }

    fn order_fast(&mut self)
    where
        T: Ord,
    {
        #[cfg(debug_assertions)]
        self.order();
        #[cfg(not(debug_assertions))]
        self.sort_unstable();
    }

    fn order_fast_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K) {
        #[cfg(debug_assertions)]
        self.order_by_key(key);
        #[cfg(not(debug_assertions))]
        self.sort_by_key(key);
    }
}

fn sorted_indices(len: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut order: Vec<_> = (0..len).collect();
    order.sort_by(|one, other| compare(*one, *other));
    order
}

/// Moves the item at `order[place]` to `place`, one cycle after another.
fn permute(mut order: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..order.len() {
        let mut place = start;
        while order[place] != start {
            let from = std::mem::replace(&mut order[place], place);
            swap(place, from);
            place = from;
        }
        order[place] = place;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::SortByIndex;

    proptest! {
        #[test]
        fn it_sorts_as_std_does(items in prop::collection::vec((0..5u8, any::<u8>()), 0..40)) {
            let (mut ours, mut theirs) = (items.clone(), items);
            ours.order_by_key(|(key, _)| *key);
            theirs.sort_by_key(|(key, _)| *key);
            prop_assert_eq!(ours, theirs);
        }
    }
}
