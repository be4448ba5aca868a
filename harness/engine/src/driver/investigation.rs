//! Investigates a failing run within a limit of time or work.

use std::cell::{OnceCell, RefCell};
use std::time::Duration;

use anyhow::Result;

use super::{Driver, Phase};
use crate::investigate::finding::Finding;
use crate::investigate::shrink::Budget;
use crate::investigate::{Effort, Investigator};
use crate::judge::Outcomes;
use crate::plan::script::Script;
use crate::subject::Repeat;
use crate::util::deadline::Deadline;

/// The default budget for removing steps from a trace.
const TRACE_BUDGET: Duration = Duration::from_secs(20);
/// The default budget for shrinking the script of a simulation.
const SCRIPT_BUDGET: Duration = Duration::from_secs(60);
/// The default work for shrinking a run of real programs, which takes about a minute of CPU time.
const SCRIPT_WORK: u64 = 1_500_000;
/// One in this many parts of a budget is reserved for measuring when a cluster went wrong.
const MEASURING_SHARE: u32 = 4;

/// The default number of attempts, and the time, if shrinking is bounded by work.
const SHRINK_ATTEMPTS: usize = 100;
const NO_DEADLINE: Duration = Duration::from_secs(365 * 24 * 3600);

/// The time for recording and describing the steps of a failure, in addition to the time for shrinking it.
const DESCRIBE_BUDGET: Duration = Duration::from_secs(8);

/// The time for describing the smallest run so far after Ctrl-C.
const GRACE: Duration = Duration::from_millis(500);

/// The user's limits on shrinking one failure.
#[derive(Clone, Debug)]
pub struct ShrinkLimits {
    pub effort: Effort,
    pub budget: Option<Duration>,
    /// The number of attempts at a script. It replaces the default budget.
    pub runs: Option<usize>,
    /// The result of shrinking the same run before, from which to continue.
    pub earlier: Option<Script>,
}

impl ShrinkLimits {
    /// Returns the time, the number of attempts and the work. `by_work` is true if the sweep had a number of runs.
    fn resolve(&self, repeat: &Repeat<'_>, by_work: bool) -> (Duration, usize, u64) {
        let by_work = by_work && self.budget.is_none();
        let attempts = self.runs.or(by_work.then_some(SHRINK_ATTEMPTS));
        let is_real = matches!(repeat, Repeat::Script(it) if it.has_real_programs());
        if is_real && attempts.is_none() && self.budget.is_none() {
            return (NO_DEADLINE, usize::MAX, SCRIPT_WORK);
        }

        let time = match (self.effort, attempts) {
            (Effort::Off, _) => Duration::ZERO,
            (_, Some(_)) => NO_DEADLINE,
            _ if repeat.has_steps() => TRACE_BUDGET,
            _ => SCRIPT_BUDGET,
        };
        (
            self.budget.unwrap_or(time),
            attempts.unwrap_or(usize::MAX),
            u64::MAX,
        )
    }
}

impl Driver<'_> {
    /// Shrinks and describes a failing run of the subject with this index.
    pub(super) fn investigate(&mut self, plan: usize, run: Outcomes) -> Result<Finding> {
        let test = self.test;
        let subject = self.subjects[plan];
        let seed = run.seed;
        self.listener.notify(Phase::InvestigationBegan(&run));

        let has_steps = subject.repeat().has_steps();
        let by_work = test.requested.quota.runs.is_some();
        let (budget, attempts_max, work_max) = test.shrink.resolve(&subject.repeat(), by_work);
        let limit = budget + DESCRIBE_BUDGET;
        let reserved = match subject.repeat() {
            Repeat::Script(scripted) if scripted.cluster().is_some() => budget / MEASURING_SHARE,
            _ => Duration::ZERO,
        };
        let shrinking = Deadline::in_time(budget.saturating_sub(reserved));
        let measuring = Deadline::in_time(budget);
        let describing = Deadline::in_time(limit);
        let grace = OnceCell::new();
        let is_over = || {
            if !has_steps {
                // Describing such a run takes as long as the run itself, which has its own limit.
                test.is_interrupted()
            } else if test.is_interrupted() {
                grace.get_or_init(|| Deadline::in_time(GRACE)).is_over()
            } else {
                describing.is_over()
            }
        };

        let listener = RefCell::new(&mut *self.listener);
        let investigator = Investigator {
            effort: test.shrink.effort,
            budget: Budget {
                attempts_max,
                work_max,
                stop: &|| test.is_interrupted() || shrinking.is_over(),
                is_spent: &|| test.is_interrupted() || measuring.is_over(),
                interrupted: &is_over,
            },
            earlier: test.shrink.earlier.as_ref(),
            progress: &|to| listener.borrow_mut().notify(Phase::Shrunk { seed, to }),
        };
        let finding = investigator.investigate(subject, run, Vec::new())?;

        if has_steps && finding.story.is_none() && describing.is_over() {
            self.listener
                .notify(Phase::InvestigationTimedOut { seed, limit });
        }
        Ok(finding)
    }
}
