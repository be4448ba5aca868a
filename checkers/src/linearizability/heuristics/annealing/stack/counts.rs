//! Counts the elements of each value on a stack, modulo 256.
//!
//! For example, in `push 1, push 2, pop 3, pop 1` the outer pair has equal values. But there is a 2 more after it than
//! before it, and a 3 less, so the two counts have a distance of 2. In a legal order, each pop leaves the counts that its
//! push found.

/// The number of counts. If there are more values, some share one.
const LANES: usize = 8;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts([i8; LANES]);

impl Counts {
    /// Returns the counts with so many more elements of a value.
    #[inline]
    pub(super) fn with(self, value: u32, more: i8) -> Self {
        // All lanes are added at once. A store to a single one would stall the next load of them all.
        let more = u64::from(more.cast_unsigned()) << (8 * (value as usize % LANES));
        let more = more.to_le_bytes();
        Self(std::array::from_fn(|lane| {
            self.0[lane].wrapping_add(more[lane].cast_signed())
        }))
    }

    /// Returns how many elements would have to be added or removed to get the other counts.
    #[inline]
    pub(super) fn distance(self, other: Self) -> i32 {
        let difference = |lane: usize| self.0[lane].wrapping_sub(other.0[lane]).unsigned_abs();
        (0..LANES).map(|lane| i32::from(difference(lane))).sum()
    }
}
