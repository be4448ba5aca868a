//! A small cache of the states that a thread has just generated.
//!
//! Most repeated states follow soon after the first: `a b` and `b a` lead to the same state from neighbours in the queue.
//! This cache fits in that of the processor, unlike the set of all states.

const SLOTS: usize = 1 << 13;

/// The last fingerprint that fell into each slot.
pub(super) struct RecentStates(Vec<u64>);

impl Default for RecentStates {
    /// Fills each slot with a number that belongs to another.
    fn default() -> Self {
        Self((1..=SLOTS as u64).collect())
    }
}

impl RecentStates {
    /// Adds a fingerprint. Returns false only if it was added before.
    #[inline]
    pub(super) fn insert(&mut self, fingerprint: u64) -> bool {
        std::mem::replace(&mut self.0[fingerprint as usize % SLOTS], fingerprint) != fingerprint
    }
}
