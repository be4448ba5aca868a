//! Tells apart unequal values that have the same hash.
//!
//! A user's `Hash` may skip a field. If it skips `writes`, then `Store { value: 1, writes: 1 }` is variant 0 of its hash,
//! and `Store { value: 1, writes: 2 }` variant 1. Any variant but 0 becomes a part of the value's fingerprint.

use std::sync::{Mutex, PoisonError};

use rustc_hash::FxHashMap;
use tribunal_protocols::cluster::{SharedPacket, SharedState};

/// The node states and packets that a search has seen. Unlike tables, these are shared by all threads and never emptied.
#[derive(Default)]
pub(crate) struct Variants {
    pub(super) states: ByHash<SharedState>,
    pub(super) packets: ByHash<SharedPacket>,
}

pub(super) struct ByHash<T>(Mutex<FxHashMap<u64, Vec<T>>>);

impl<T> Default for ByHash<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone + PartialEq> ByHash<T> {
    /// Returns the position of a value among those with its hash.
    pub(super) fn intern(&self, hash: u64, value: &T) -> usize {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let values = all.entry(hash).or_insert_with(|| vec![value.clone()]);
        values.iter().position(|it| it == value).unwrap_or_else(|| {
            values.push(value.clone());
            values.len() - 1
        })
    }
}
