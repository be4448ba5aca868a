//! Caches which calls can take effect in each state, as long as the calls in flight stay the same.

use std::ops::Range;

use super::automaton::StateId;
use super::configuration::Slots;

/// A call that can take effect in a state.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Move {
    /// Its slot; 0 if it crashed.
    pub(crate) slot: Slots,
    /// Twice its class, plus 1 if it is required.
    pub(crate) kind: u32,
    /// The call. If it crashed: the index of its class among the crashed ones.
    pub(crate) call: u32,
    /// The state after it.
    pub(crate) state: StateId,
}

/// The cached moves from each state.
#[derive(Debug, Default)]
pub(crate) struct Moves {
    pub(crate) all: Vec<Move>,
    /// For each state: the round in which its moves were computed, and their range.
    ranges: Vec<(u64, u32, u32)>,
    /// For each state: the round in which this was computed, and the observers in flight that are possible.
    observed: Vec<(u64, Slots)>,
    round: u64,
}

impl Moves {
    /// Forgets all moves, because the calls in flight have changed.
    pub(crate) fn forget(&mut self) {
        self.round += 1;
        self.all.clear();
    }

    /// Returns the range of the moves from a state, if they are cached.
    #[inline]
    pub(crate) fn from(&self, state: StateId) -> Option<Range<usize>> {
        let (round, begin, end) = *self.ranges.get(state as usize)?;
        (round == self.round).then_some(begin as usize..end as usize)
    }

    /// Marks the moves from `begin` to the end of the list as those of a state.
    pub(crate) fn know(&mut self, state: StateId, begin: usize) -> Range<usize> {
        let number = |index: usize| u32::try_from(index).expect("fewer than 2^32 fit in memory");
        let range = begin..self.all.len();
        let state = state as usize;
        if self.ranges.len() <= state {
            self.ranges.resize(state + 1, (0, 0, 0));
        }
        self.ranges[state] = (self.round, number(range.start), number(range.end));
        range
    }

    /// Returns the observers in flight that are possible in a state, if they are cached.
    #[inline]
    pub(crate) fn observed(&self, state: StateId) -> Option<Slots> {
        let (round, observed) = *self.observed.get(state as usize)?;
        (round == self.round).then_some(observed)
    }

    /// Caches the observers in flight that are possible in a state.
    pub(crate) fn know_observed(&mut self, state: StateId, observed: Slots) -> Slots {
        let state = state as usize;
        if self.observed.len() <= state {
            self.observed.resize(state + 1, (0, 0));
        }
        self.observed[state] = (self.round, observed);
        observed
    }

    /// Estimates its memory in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.all.len() * size_of::<Move>()
            + self.ranges.len() * size_of::<(u64, u32, u32)>()
            + self.observed.len() * size_of::<(u64, Slots)>()
    }
}
