//! Investigates a failing run within a limit of time or work.

use std::cell::{Cell, OnceCell, RefCell};
use std::time::Duration;

use anyhow::Result;

use super::{Driver, Phase};
use crate::investigate::finding::Finding;
use crate::investigate::shrink::Budget;
use crate::investigate::{Effort, Investigator};
use crate::judge::RunResult;
use crate::plan::script::Script;
use crate::subject::Repeat;
use crate::util::deadline::Deadline;

/// The default work for shrinking a run of real programs, which takes about a minute of CPU time.
const SCRIPT_WORK: u64 = 1_500_000;
/// One in this many parts of a budget is reserved for measuring when a cluster went wrong.
const MEASURING_SHARE: u32 = 4;

/// The default number of attempts at a run of real programs, if the sweep had a number of runs.
const SCRIPT_ATTEMPTS: usize = 100;

/// The timeout for replaying and describing the steps of a failure, unless that of a run is longer.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(60);

/// The time for describing the smallest run so far after Ctrl-C.
const GRACE: Duration = Duration::from_millis(500);

/// The user's limits on shrinking one failure. Without any, a fixed amount of work is the limit.
#[derive(Clone, Debug)]
pub struct ShrinkLimits {
    pub effort: Effort,
    pub budget: Option<Duration>,
    /// The limit on runs of real programs.
    pub runs: Option<usize>,
    /// The result of shrinking the same run before, from which to continue.
    pub earlier: Option<Script>,
}

impl ShrinkLimits {
    /// Returns the limits on attempts and on work. `has_runs` is true if the sweep had a number of runs.
    fn resolve(&self, repeat: &Repeat<'_>, has_runs: bool) -> (usize, u64) {
        if self.runs.is_some() || self.budget.is_some() {
            return (self.runs.unwrap_or(usize::MAX), u64::MAX);
        }

        match repeat {
            Repeat::Steps(steps) => (usize::MAX, steps.shrink_work()),
            Repeat::Script(it) if it.has_real_programs() && has_runs => (SCRIPT_ATTEMPTS, u64::MAX),
            Repeat::Script(it) if it.has_real_programs() => (usize::MAX, SCRIPT_WORK),
            // A simulation limits its own attempts.
            Repeat::Script(_) | Repeat::Seed | Repeat::Never => (usize::MAX, u64::MAX),
        }
    }
}

impl Driver<'_> {
    /// Shrinks and describes a failing run of the subject with this index.
    pub(super) fn investigate(&mut self, plan: usize, run: RunResult) -> Result<Finding> {
        let test = self.test;
        let subject = self.subjects[plan];
        let seed = run.seed;
        self.listener.notify(Phase::InvestigationBegan(&run));

        let has_steps = subject.repeat().has_steps();
        let has_runs = test.requested.quota.runs.is_some();
        let (attempts_max, work_max) = test.shrink.resolve(&subject.repeat(), has_runs);
        let budget = test.shrink.budget.unwrap_or(Duration::MAX);
        let reserved = match subject.repeat() {
            Repeat::Script(scripted) if scripted.cluster().is_some() => budget / MEASURING_SHARE,
            _ => Duration::ZERO,
        };
        let shrinking = Deadline::in_time(budget - reserved);
        let measuring = Deadline::in_time(budget);

        let limit = DESCRIBE_TIMEOUT.max(test.options.run_limit);
        let describing = Cell::new(Deadline::in_time(limit));
        let stop = || {
            // The time that shrinking takes does not count towards the timeout.
            describing.set(Deadline::in_time(limit));
            test.is_interrupted() || shrinking.is_over()
        };
        let grace = OnceCell::new();
        let is_over = || {
            if !has_steps {
                // Describing such a run takes as long as the run itself, which has its own limit.
                test.is_interrupted()
            } else if test.is_interrupted() {
                grace.get_or_init(|| Deadline::in_time(GRACE)).is_over()
            } else {
                describing.get().is_over()
            }
        };

        let faults = subject.describe().server_faults;
        let earlier = test.shrink.earlier.clone().map(|it| it.resolved(faults));
        let listener = RefCell::new(&mut *self.listener);
        let investigator = Investigator {
            effort: test.shrink.effort,
            budget: Budget {
                attempts_max,
                work_max,
                stop: &stop,
                is_spent: &|| test.is_interrupted() || measuring.is_over(),
                interrupted: &is_over,
            },
            earlier: earlier.as_ref(),
            progress: &|to| listener.borrow_mut().notify(Phase::Shrunk { seed, to }),
        };
        let finding = investigator.investigate(subject, run, Vec::new())?;

        if has_steps && finding.story.is_none() && describing.get().is_over() {
            self.listener
                .notify(Phase::InvestigationTimedOut { seed, limit });
        }
        Ok(finding)
    }
}
