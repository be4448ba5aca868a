//! Drives a test through its stages, for the command line and for `#[test]`.
//!
//! For example, a test has one kept failure and seeds 0 to 100:
//!
//! 1. The kept failure runs first, and no longer fails (`kept`).
//! 2. The seeds are swept (`stages`). Seeds 4 and 17 fail.
//! 3. Seed 4 is shrunk (`investigation`). Seed 17 needs the same faults, so it is the same failure (`groups`).
//! 4. The conclusion is invalid, with one finding.
//!
//! The driver prints and stores nothing. It tells a [`Listener`] what happens.

mod fit;
mod groups;
mod investigation;
mod kept;
mod listener;
mod requested;
mod stages;
mod subtotal;
#[cfg(test)]
mod tests;
mod unchecked;

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Result;
use tribunal_checkers::Answer;

pub use self::fit::SubjectFile;
use self::groups::Groups;
pub use self::investigation::ShrinkLimits;
pub use self::kept::Kept;
pub use self::listener::{KeptRun, Listener, Phase};
pub use self::requested::Requested;
use self::subtotal::Expected;
pub use self::subtotal::Subtotal;
use crate::conclude::{Conclusion, Expectations};
use crate::investigate::finding::Finding;
use crate::investigate::regression::{Excusing, Standing};
use crate::run::coverage::Topic;
use crate::search::guide::Searched;
use crate::search::sweep::{Options, Sweep};
use crate::subject::{Description, Subject, erased, groups_failures};

/// The settings of a test, apart from its subjects.
pub struct Test<'a> {
    pub options: &'a Options,
    pub requested: Requested,
    pub kept: &'a Kept,
    pub shrink: ShrinkLimits,
    /// True if no kept failure runs after one that still fails.
    pub first_failure_only: bool,
    pub accept_untested: &'a [Topic],
    pub interrupted: &'a AtomicBool,
}

/// The results of a test.
pub struct Results {
    pub conclusion: Conclusion,
    pub searched: Option<Searched>,
    pub found: Vec<Found>,
    /// The number of further symptoms, which were not investigated.
    pub left_out: usize,
    /// The result of each kept failure.
    pub standings: Vec<Standing>,
    /// False if only kept failures have run.
    pub has_swept: bool,
    expected: Expected,
}

/// A distinct failure.
pub struct Found {
    pub finding: Finding,
    /// The index of its subject.
    pub plan: usize,
    /// The ID of the kept failure whose run has shown it, if any.
    pub entry: Option<String>,
}

/// A test in progress.
struct Driver<'a> {
    test: &'a Test<'a>,
    /// The subjects, without their accepted failures.
    subjects: &'a [&'a dyn Subject],
    described: Vec<Description>,
    listener: &'a mut dyn Listener,
    standings: Vec<Standing>,
    found: Vec<Found>,
    groups: Groups,
    /// The number of runs that a search has not derived from others.
    plain_runs: u64,
    /// The cost of all runs of the sweep, in system calls.
    work: u64,
    /// True if the sweep has ended early, because a required operation fails even without faults.
    is_set_up_wrongly: bool,
}

impl Test<'_> {
    /// Runs the kept failures and then the seeds, and investigates what fails.
    ///
    /// # Errors
    /// If a subject cannot replay its own trace.
    pub fn run(&self, subjects: &[&dyn Subject], listener: &mut dyn Listener) -> Result<Results> {
        let accepted = &self.kept.accepted();
        let layout = &self.kept.layout();
        let excusing = Vec::from_iter(subjects.iter().map(|&subject| Excusing {
            subject,
            accepted,
            layout,
        }));

        let driver = Driver {
            test: self,
            subjects: &erased(&excusing),
            described: excusing.iter().map(Subject::describe).collect(),
            listener,
            standings: Vec::new(),
            found: Vec::new(),
            groups: Groups::default(),
            plain_runs: 0,
            work: 0,
            is_set_up_wrongly: false,
        };
        driver.run()
    }

    fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::Relaxed)
    }
}

impl Driver<'_> {
    fn run(mut self) -> Result<Results> {
        let test = self.test;
        self.run_kept()?;

        let mut quota = test.requested.quota.clone();
        if !self.found.is_empty() && test.options.until == Some(Answer::Invalid) {
            quota.runs = Some(0);
        }
        let has_swept = quota.runs != Some(0);
        let mut swept = self.sweep(&quota);

        self.investigate_by_property(&mut swept)?;
        let left_out = self.investigate_groups()?;

        let rows = test
            .requested
            .rows(self.subjects, test.options, &swept, self.plain_runs);
        let mut expected = Expectations {
            runs: test.requested.runs(self.subjects, test.options),
            rows: &rows,
            accept_untested: test.accept_untested,
        };
        // More runs would not help, so the report does not ask for them.
        if self.is_set_up_wrongly {
            (expected.runs, expected.rows) = (None, &[]);
        }
        let mut conclusion = Conclusion::of(
            self.subjects,
            swept.totals,
            swept.finish,
            swept.elapsed,
            expected,
        );
        conclusion.add_standings(&self.standings, has_swept, test.accept_untested);
        Ok(Results {
            conclusion,
            searched: if has_swept { swept.searched } else { None },
            found: self.found,
            left_out,
            standings: self.standings,
            has_swept,
            expected: Expected::of(expected),
        })
    }

    /// Investigates one run for each violated property, unless its subject's failures are grouped.
    fn investigate_by_property(&mut self, swept: &mut Sweep) -> Result<()> {
        let mut failures = Vec::from_iter(std::mem::take(&mut swept.failures).into_values());
        failures.retain(|(run, _)| !groups_failures(self.subjects[run.plan]));

        for (run, outcomes) in failures {
            let seeds = swept.seeds_violating(&outcomes.violated);
            let finding = self.investigate(run.plan, outcomes)?;
            let index = self.add(finding, run.plan, None);
            self.found[index].finding.seeds = seeds;
        }
        Ok(())
    }

    /// Adds a finding, unless shrinking has shown that it is an earlier one. Returns its index.
    fn add(&mut self, finding: Finding, plan: usize, entry: Option<String>) -> usize {
        let id = finding.fingerprint();
        let earlier = self
            .found
            .iter()
            .position(|it| it.finding.fingerprint() == id);
        earlier.unwrap_or_else(|| {
            self.found.push(Found {
                finding,
                plan,
                entry,
            });
            self.found.len() - 1
        })
    }
}
