//! Runs the seeds of a `#[test]` until one fails, and prints the report of the command line.

use std::ops::{ControlFlow, Range};
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_engine::conclusion::{Conclusion, Expectations};
use tribunal_engine::deadline::Deadline;
use tribunal_engine::finding::{Finding, Replay};
use tribunal_engine::investigate::{Effort, Investigator};
use tribunal_engine::judge::Outcomes;
use tribunal_engine::subject::Subject;
use tribunal_engine::sweep::{self, Options};
use tribunal_engine::verdict::Status;
use tribunal_report::explanation::Explanation;
use tribunal_report::{Fact, Report, summary};

use super::outcome::text_of;
use super::{Failure, Reason, files};

/// The time limit of one run. A run that takes longer is stopped, and is not valid.
const RUN_LIMIT: Duration = Duration::from_secs(60);

/// The time limit for shrinking a failure.
const SHRINK_LIMIT: Duration = Duration::from_secs(20);

/// One seed in this many runs twice, and both runs must be equal.
const TWICE_EVERY: u64 = 16;

/// How many runs may be undecided before the test gives up. Each may cost the whole time limit, and more of them would
/// not change the verdict.
const UNDECIDED_MAX: usize = 3;

/// A test of any subject.
pub(super) struct TestRun<'a> {
    pub(super) subject: &'a dyn Subject,
    /// Describes the runs: `central, 3 nodes`.
    pub(super) what: &'a str,
    /// Where the files of a failure are written.
    pub(super) trace_dir: Option<&'a Path>,
}

impl TestRun<'_> {
    /// Runs the seeds, and returns the conclusion if it is valid.
    pub(super) fn run(&self, seeds: Range<u64>) -> Result<Conclusion, Failure> {
        let options = Options {
            until: Some(Answer::Invalid),
            twice_every: TWICE_EVERY,
            ..Options::of(seeds, RUN_LIMIT)
        };
        let subjects = [self.subject];
        let swept = sweep::sweep(
            &subjects,
            &options,
            &AtomicBool::new(false),
            &mut |_, totals| {
                let undecided: usize = totals.undecided.values().map(|runs| runs.len()).sum();
                if undecided >= UNDECIDED_MAX || !totals.differing.is_empty() {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            },
        );

        // Several workers may fail at once. The lowest seed is reported, so that the test always says the same.
        if let Some((_, failing)) = swept.failures.into_values().min_by_key(|(run, _)| *run) {
            return Err(self.failure(failing));
        }
        if let Some(run) = swept.totals.differing.first() {
            return Err(self.nondeterministic(run.seed, None));
        }

        let conclusion = Conclusion::of(
            &subjects,
            swept.totals,
            swept.finish,
            swept.elapsed,
            Expectations::default(),
        );
        if conclusion.answer == Answer::Valid {
            return Ok(conclusion);
        }
        Err(Failure::of(
            Reason::Unknown,
            &Report::of_sweep("", self.what, &conclusion, Vec::new()),
        ))
    }

    fn failure(&self, failing: Outcomes) -> Failure {
        let (seed, violated) = (failing.seed, failing.violated.clone());
        let headline = failing.verdict.sentences.first().cloned();
        let Some(finding) = self.investigate(failing) else {
            return self.nondeterministic(seed, headline);
        };

        let mut explanation = Explanation::of_finding(&finding, 1);
        let reproduce = format!(".seeds({seed}..{})", seed.saturating_add(1));
        explanation.links.push(Fact::new("reproduce", reproduce));
        // The commands for a smaller run need the command line.
        explanation.more_links.clear();

        let mut report = Report::of_failure(self.what, explanation);
        if let Some(folder) = self.trace_dir {
            report.links = files::write(folder, &report, &finding);
        }
        Failure::new(Reason::Invalid { seed, violated }, text_of(&report))
    }

    /// Shrinks a failing run. Returns `None` if its seed does not repeat it.
    fn investigate(&self, failing: Outcomes) -> Option<Finding> {
        let seed = failing.seed;
        if self.subject.run(seed, false, &|| false).digest != failing.digest {
            return None;
        }

        let deadline = Deadline::in_time(SHRINK_LIMIT);
        let investigator = Investigator {
            effort: Effort::On,
            stop: &|| deadline.is_over(),
            interrupted: &|| false,
            progress: &|_| {},
        };
        let finding = investigator
            .investigate(self.subject, failing, vec![seed])
            .ok();
        finding.filter(|finding| !matches!(finding.replay, Replay::Different(_)))
    }

    /// Reports that two runs of a seed differ. One of them may have failed, with this headline.
    fn nondeterministic(&self, seed: u64, violation: Option<String>) -> Failure {
        let subject = self.subject.describe();
        let differs = format!(
            "{} is not deterministic: two runs of seed {seed} differ",
            subject.name
        );
        let mut report = match violation {
            Some(headline) => Report {
                notes: vec![differs],
                ..Report::new(self.what, Status::Invalid, headline)
            },
            None => Report::new(self.what, Status::Unknown, differs),
        };

        let divergence = sweep::divergence(self.subject, seed, 0);
        report.facts = summary::divergence(&divergence, subject.determinism_advice);
        Failure::of(Reason::NotDeterministic { seed }, &report)
    }
}
