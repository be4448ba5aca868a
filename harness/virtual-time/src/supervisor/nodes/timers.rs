//! Learns the timers of nodes from their timeouts, and from how their attempts to connect back off.
//!
//! For example, a thread waits for at most 30 s, is woken after 2 s, and waits for the remaining 28 s. That is one timer of
//! 30 s. Another node connects at 0, 0.1, 0.3, 0.7 and 1.5 s, so it has a back-off of at least 1.5 s.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::MICROSECOND;
use crate::hosts::Host;
use crate::kernel::{NEVER, SECOND, Time};

/// The lengths of timers that are recorded. Shorter ones only poll.
const RECORDED: RangeInclusive<Time> = SECOND / 20..=600 * SECOND;

/// Two deadlines or attempts that are closer than this are the same.
const SAME: Time = SECOND / 100;

/// The number of growing pauses that make a back-off.
const BACK_OFF_STEPS: u32 = 4;

#[derive(Debug, Default)]
pub(super) struct Timers {
    /// The number of waits, with or without a timeout.
    pub(super) waits: u64,
    /// The number of times that each rounded length was set.
    counts: BTreeMap<Time, u64>,
    /// The last deadline of each thread.
    deadlines: BTreeMap<i32, Time>,
    retries: BTreeMap<Host, Retries>,
}

/// Attempts to connect with growing pauses.
#[derive(Clone, Copy, Debug, Default)]
struct Retries {
    first: Time,
    last: Time,
    pause: Time,
    steps: u32,
}

impl Timers {
    /// Records that a thread has begun to wait, or has set a timer.
    pub(super) fn note_deadline(&mut self, thread: i32, now: Time, until: Time) {
        self.waits += 1;
        if until == NEVER {
            return;
        }

        let earlier = self.deadlines.insert(thread, until);
        if earlier.is_none_or(|it| it.abs_diff(until) >= SAME) {
            self.record(until.saturating_sub(now));
        }
    }

    pub(super) fn note_connect(&mut self, host: Host, now: Time) {
        let fresh = Retries {
            first: now,
            last: now,
            ..Retries::default()
        };
        let retries = self.retries.entry(host).or_insert(fresh);
        let pause = now - retries.last;
        if pause < SAME {
            return;
        }

        let grows =
            retries.steps == 0 || (retries.pause + SAME..=4 * retries.pause).contains(&pause);
        *retries = if grows {
            Retries {
                last: now,
                pause,
                steps: retries.steps + 1,
                ..*retries
            }
        } else {
            fresh
        };
        let Retries { first, steps, .. } = *retries;
        if steps >= BACK_OFF_STEPS {
            self.record(now - first);
        }
    }

    /// Counts a length, rounded to two digits.
    fn record(&mut self, length: Time) {
        if RECORDED.contains(&length) {
            let unit = 10_u64.pow(length.ilog10() - 1);
            *self
                .counts
                .entry((length + unit / 2) / unit * unit)
                .or_default() += 1;
        }
    }

    /// Returns the most frequent length for each power of two, in microseconds. Others are mostly its remainders.
    pub(super) fn lengths_us(&self) -> Vec<u64> {
        let all = Vec::from_iter(
            self.counts
                .iter()
                .map(|(length, count)| (*count, length / MICROSECOND)),
        );
        let groups = all.chunk_by(|one, next| one.1.ilog2() == next.1.ilog2());
        groups
            .filter_map(|group| Some(group.iter().max()?.1))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remainders_of_a_timeout_are_not_timers() {
        let mut timers = Timers::default();
        for second in 0..30 {
            timers.note_deadline(1, second * SECOND + 700, 30 * SECOND);
            timers.note_deadline(2, second * SECOND, NEVER);
        }
        assert_eq!(timers.lengths_us(), [30_000_000]);
    }

    #[test]
    fn only_growing_pauses_are_a_back_off() {
        let lengths = |tenths: [u64; 5]| {
            let mut timers = Timers::default();
            for tenth in tenths {
                timers.note_connect(1, tenth * SECOND / 10);
            }
            timers.lengths_us()
        };
        assert_eq!(lengths([0, 1, 3, 7, 15]), [1_500_000]);
        assert!(lengths([0, 4, 8, 12, 16]).is_empty());
    }
}
