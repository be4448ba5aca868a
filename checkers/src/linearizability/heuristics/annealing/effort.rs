//! Limits the work of annealing, and decides whether it begins again.
//!
//! For example, 998 of 1,000 results are right after a second, and the other two stay wrong. Then the order has frozen
//! in a way that no single move improves. With other random numbers, it mostly freezes in a better way.

/// Annealing begins again only if it has left at most this many results wrong, and only so often.
const WRONG_MAX: usize = 4;
const RESTARTS_MAX: usize = 2;

pub(super) struct Effort {
    left: u64,
    failures: usize,
    was_close: bool,
}

impl Effort {
    pub(super) fn new(work_max: u64) -> Self {
        Self {
            left: work_max,
            failures: 0,
            was_close: false,
        }
    }

    /// Repeats a try for as long as it nearly succeeds.
    pub(super) fn retry<T>(mut self, mut one: impl FnMut(&mut Self) -> Option<T>) -> Option<T> {
        loop {
            let found = one(&mut self);
            let was_close = std::mem::take(&mut self.was_close);
            if found.is_some() || !was_close || self.failures > RESTARTS_MAX {
                return found;
            }
        }
    }

    /// Returns how many more places may be tried.
    pub(super) fn left(&self) -> u64 {
        self.left
    }

    pub(super) fn failures(&self) -> usize {
        self.failures
    }

    /// Records a try that has done so much work, and left so many results wrong at best.
    pub(super) fn fail(&mut self, work: u64, wrong: usize) {
        self.left = self.left.saturating_sub(work);
        self.failures += 1;
        self.was_close = wrong <= WRONG_MAX && self.left > 0;
    }
}
