//! The timers that faults should outlast.

use std::ops::Range;

use crate::plan::choices::SeedChoices;

/// The timers of a system's programs, in microseconds.
#[derive(Clone, Debug, Default)]
pub struct Timers {
    /// Those that the subject file states, and those that the programs have set so far.
    pub stated_us: Vec<u64>,
    pub seen_us: Vec<u64>,
    /// The time by which the run may still be extended to wait for them.
    pub extension_us: u64,
}

impl Timers {
    /// The longest extension for timers that are not stated.
    pub const EXTENSION_MAX_US: u64 = 900_000_000;

    /// Returns the time in which a fault can outlast any stated timer.
    pub fn stated_wait_us(&self) -> u64 {
        self.stated_us.iter().max().map_or(0, |it| above(*it).end)
    }

    /// Returns whether a seed is reserved for a stated timer.
    pub fn is_reserved(&self, choices: SeedChoices) -> bool {
        !self.stated_us.is_empty() && choices.outlasts_timer
    }
}

/// Returns the durations that outlast a timer by a little.
pub(super) fn above(timer_us: u64) -> Range<u64> {
    timer_us + timer_us / 10..timer_us + timer_us / 3
}
