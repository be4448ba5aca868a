//! A cache of the states that a thread has just generated.
//!
//! Most repeated states follow soon after the first: `a b` and `b a` lead to the same state from neighbours in the queue.
//! A state that is found here is neither copied nor looked up in the set of all states.

/// The cache begins small, because most searches are, and grows with the search.
const SLOTS_MIN: usize = 1 << 10;
const SLOTS_MAX: usize = 1 << 17;

pub(super) struct RecentStates {
    /// The last fingerprint that fell into each slot. Their number is a power of two.
    slots: Vec<u64>,
    inserted: usize,
}

impl Default for RecentStates {
    fn default() -> Self {
        Self::empty(SLOTS_MIN)
    }
}

impl RecentStates {
    /// Fills each slot with a number that belongs to another.
    fn empty(slots: usize) -> Self {
        Self {
            slots: (1..=slots as u64).collect(),
            inserted: 0,
        }
    }

    /// Adds a fingerprint. Returns false only if it was added before.
    #[inline]
    pub(super) fn insert(&mut self, fingerprint: u64) -> bool {
        self.inserted += 1;
        if self.inserted > self.slots.len() && self.slots.len() < SLOTS_MAX {
            *self = Self::empty(2 * self.slots.len());
        }

        let index = fingerprint as usize & (self.slots.len() - 1);
        std::mem::replace(&mut self.slots[index], fingerprint) != fingerprint
    }
}
