//! Deprecated names for the sorts of the standard library.

#![allow(deprecated, reason = "this module defines the deprecated trait")]

use std::cmp::Ordering;

/// Sorts a slice.
#[deprecated(note = "use `sort`, `sort_by` and `sort_by_key` of the standard library")]
pub trait SortByIndex<T> {
    /// Calls [`slice::sort_by`].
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

    /// Calls [`slice::sort_unstable`].
    fn order_fast(&mut self)
    where
        T: Ord;

    /// Calls [`slice::sort_by_key`].
    fn order_fast_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T> SortByIndex<T> for [T] {
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering) {
        self.sort_by(compare);
    }

    fn order_fast(&mut self)
    where
        T: Ord,
    {
        self.sort_unstable();
    }

    fn order_fast_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K) {
        self.sort_by_key(key);
    }
}
