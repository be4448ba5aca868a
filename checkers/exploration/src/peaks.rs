//! Records the most that any path of a search has used of each bound.
//!
//! For example, `--terms 9` with one election timeout only ever reaches term 1.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::bounds::{KINDS_MAX, Timeouts};
use super::state::BudgetUsed;
use super::statistics::UsedBounds;

/// The highest values so far, of all threads.
#[derive(Debug, Default)]
pub(super) struct Peaks {
    term: AtomicU64,
    crashes: AtomicU64,
    restarts: AtomicU64,
    duplicates: AtomicU64,
    drops: AtomicU64,
    cuts: AtomicU64,
    resends: AtomicU64,
    late: AtomicU64,
    timeouts: [AtomicU64; KINDS_MAX + 1],
    /// 1 for each kind of timer that was armed.
    armed: [AtomicU64; KINDS_MAX + 1],
}

impl Peaks {
    pub(super) fn see_term(&self, term: u64) {
        raise(&self.term, term);
    }

    pub(super) fn see_late(&self, packets: usize) {
        raise(&self.late, packets as u64);
    }

    pub(super) fn see_armed(&self, kind: usize) {
        raise(&self.armed[kind], 1);
    }

    /// Notes a timeout, which a state counts only if it has a bound.
    pub(super) fn see_timeout(&self, kind: usize) {
        raise(&self.timeouts[kind], 1);
    }

    /// Notes a restart, which a state counts only if it has a bound.
    pub(super) fn see_restart(&self) {
        raise(&self.restarts, 1);
    }

    pub(super) fn see_budget(&self, used: &BudgetUsed) {
        raise(&self.crashes, used.crashes.into());
        raise(&self.restarts, used.restarts.into());
        raise(&self.duplicates, used.duplicates.into());
        raise(&self.drops, used.drops.into());
        raise(&self.cuts, used.cuts.into());
        raise(&self.resends, used.resends.into());
        for (peak, count) in self.timeouts.iter().zip(used.timeouts) {
            raise(peak, count.into());
        }
    }

    /// Returns all values, for checkpoints and workers.
    pub(super) fn all(&self) -> impl Iterator<Item = &AtomicU64> {
        let Self {
            term,
            crashes,
            restarts,
            duplicates,
            drops,
            cuts,
            resends,
            late,
            timeouts,
            armed,
        } = self;
        let single = [
            term, crashes, restarts, duplicates, drops, cuts, resends, late,
        ];
        single.into_iter().chain(timeouts).chain(armed)
    }

    /// Returns the result, given the kinds of timers that are known by name.
    pub(super) fn used(&self, timeouts: &Timeouts, mut timers: BTreeSet<String>) -> UsedBounds {
        let count = |peak: &AtomicU64| u8::try_from(peak.load(Relaxed)).unwrap_or(u8::MAX);
        let named = timeouts.named.iter().zip(&self.armed[1..]);
        timers.extend(
            named
                .filter(|(_, armed)| count(armed) > 0)
                .map(|((name, _), _)| name.clone()),
        );

        UsedBounds {
            term: self.term.load(Relaxed),
            crashes: count(&self.crashes),
            restarts: count(&self.restarts),
            duplicates: count(&self.duplicates),
            drops: count(&self.drops),
            cuts: count(&self.cuts),
            resends: count(&self.resends),
            late: count(&self.late),
            timeouts: self
                .timeouts
                .iter()
                .take(timeouts.named.len() + 1)
                .map(count)
                .collect(),
            timers,
        }
    }
}

/// Most of the time a read is enough, and threads do not wait for each other.
#[inline]
fn raise(peak: &AtomicU64, value: u64) {
    if peak.load(Relaxed) < value {
        peak.fetch_max(value, Relaxed);
    }
}
