//! Limits the work on a level, so that the result does not depend on the speed of the machine.

use std::cell::Cell;

use crate::request::Stop;

/// Why a level is undecided if its budget has ended.
pub(super) const NOT_REQUESTED: &str = "it was not requested";

/// The steps that are left. A step is a visit of a transaction, a read, a write or an edge.
pub(super) struct Budget<'a> {
    left: Cell<usize>,
    stop: Stop<'a>,
}

impl<'a> Budget<'a> {
    pub(super) fn new(steps: usize, stop: Stop<'a>) -> Self {
        Self {
            left: Cell::new(steps),
            stop,
        }
    }

    pub(super) fn unlimited(stop: Stop<'a>) -> Self {
        Self::new(usize::MAX, stop)
    }

    /// Returns another budget for the same check.
    pub(super) fn with_steps(&self, steps: usize) -> Self {
        Self::new(steps, self.stop)
    }

    /// Takes some steps.
    ///
    /// # Errors
    /// If fewer are left, or the check was stopped. The error says why the level is undecided.
    pub(super) fn spend(&self, steps: usize) -> Result<(), String> {
        if (self.stop)() {
            return Err("the check was stopped".to_owned());
        }

        let left = self.left.get().checked_sub(steps);
        self.left.set(left.unwrap_or(0));
        left.map(drop).ok_or_else(|| NOT_REQUESTED.to_owned())
    }
}
