//! The account of what shrinking has spent of its budget.
//!
//! Attempts run in parallel, but are charged as if they had run in order. So a limit on attempts or work ends the
//! shrinking at the same candidate on every machine.

use std::sync::atomic::{AtomicU64, Ordering};

use tracing::trace;

use super::Shrinker;
use super::trials::in_parallel;
use crate::judge::RunResult;
use crate::plan::script::Script;
use crate::subject::Attempt;
use crate::util::log::SHRINKER;

/// Returns a numbered candidate's script, its variation, and for how long its run is like others.
type Candidate<'a> = dyn Fn(usize) -> (Script, u64, u64) + Sync + 'a;

impl Shrinker<'_> {
    /// Returns whether this percentage of the attempts or of the work is spent.
    pub(super) fn has_spent(&self, percent: u64) -> bool {
        let reaches = |spent: u64, limit: u64| 100 * spent >= limit.saturating_mul(percent);
        reaches(self.state.tried as u64, self.attempts_max as u64)
            || reaches(self.work, self.work_max)
    }

    /// Runs `count` candidates, and returns the first that fails within the budget. Runs of later ones are cancelled.
    pub(super) fn run_batch(
        &mut self,
        count: usize,
        candidate: &Candidate<'_>,
    ) -> Option<(usize, (Attempt, RunResult))> {
        let count = count.min(self.attempts_max - self.state.tried);
        let (trials, left) = (self.trials, self.work_max.saturating_sub(self.work));
        let meters = Vec::from_iter((0..count).map(|_| AtomicU64::new(0)));
        let work_before = |index: usize| -> u64 {
            meters[..index]
                .iter()
                .map(|it| it.load(Ordering::Relaxed))
                .sum()
        };

        let found = in_parallel(
            trials.subject.jobs(),
            count,
            self.stop,
            &|index, cancelled| {
                let (script, variation, shared_us) =
                    (work_before(index) < left).then(|| candidate(index))?;
                trials.failing(&script, variation, shared_us, &meters[index], cancelled)
            },
        );
        let found = found.filter(|it| work_before(it.0) < left);

        let needed = found.as_ref().map_or(count, |it| it.0 + 1);
        let tried = (0..needed).take_while(|it| work_before(*it) < left).count();
        if found.is_some() || !(self.stop)() {
            self.state.tried += tried;
            self.work += work_before(tried);
        }
        trace!(target: SHRINKER, candidates = tried - usize::from(found.is_some()), work = self.work, "reject");
        found
    }
}
