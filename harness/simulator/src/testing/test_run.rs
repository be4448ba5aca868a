//! Has the engine run a `#[test]` until a seed fails, and prints the report of the command line.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::mpsc::Sender;
use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_engine::conclude::Conclusion;
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::driver::{Listener, Phase, Requested, ShrinkLimits, Test};
use tribunal_engine::investigate::Effort;
use tribunal_engine::investigate::finding::{Finding, Replay};
use tribunal_engine::judge::RunResult;
use tribunal_engine::search::sweep::{self, Options};
use tribunal_engine::search::totals::{Ended, Totals};
use tribunal_engine::subject::Subject;
use tribunal_report::explanation::Explanation;
use tribunal_report::{Fact, Report, summary};

use super::outcome::text_of;
use super::regressions::Regressions;
use super::seeds::Seeds;
use super::{Failure, Reason, Topic, files, watchdog};

/// The time limit of one run. A run that takes longer is stopped, and is not valid.
const RUN_LIMIT: Duration = Duration::from_secs(60);

/// If no run ends for this long, the code under test never returns.
const STUCK: Duration = Duration::from_secs(75);

/// The number of seeds, unless the test or the environment names others.
const USUAL_SEEDS: u64 = 100;

/// One seed in this many runs twice, and both runs must be equal.
const TWICE_EVERY: u64 = 16;

/// How many runs may be undecided before the test gives up. Each may cost the whole time limit, and more of them would
/// not change the verdict.
const UNDECIDED_MAX: usize = 3;

/// The subject limits the work of shrinking, so the result does not depend on how busy the machine is.
const SHRINK: ShrinkLimits = ShrinkLimits {
    effort: Effort::On,
    budget: None,
    runs: None,
    earlier: None,
};

/// Feeds the watchdog until a run fails. Shrinking that run may take any time.
enum Watch {
    Running(Sender<()>),
    Failed(Box<RunResult>),
}

impl Watch {
    fn beat(&self) {
        if let Self::Running(heartbeat) = self {
            // Nobody listens once the test counts as stuck.
            let _ = heartbeat.send(());
        }
    }

    fn failing_run(self) -> Option<Box<RunResult>> {
        match self {
            Self::Running(_) => None,
            Self::Failed(run) => Some(run),
        }
    }
}

impl Listener for Watch {
    fn notify(&mut self, phase: Phase<'_>) {
        self.beat();
        if let Phase::InvestigationBegan(run) = phase {
            *self = Self::Failed(Box::new(run.clone()));
        }
    }

    fn run_ended(&mut self, _: &Ended, totals: &Totals) -> ControlFlow<()> {
        self.beat();
        let undecided: usize = totals.undecided.values().map(|runs| runs.len()).sum();
        if undecided >= UNDECIDED_MAX {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }
}

/// Does some work with the code under test, and fails if that never returns. The work reports each finished run.
pub(super) fn unless_stuck<T: Send + 'static>(
    work: impl FnOnce(Sender<()>) -> T + Send + 'static,
) -> Result<T, Failure> {
    watchdog::unless_stuck(STUCK, work).ok_or_else(|| {
        Failure::unknown(format!(
            "no run has ended for {} s: a step or a task blocks, or loops without returning",
            STUCK.as_secs()
        ))
    })
}

/// A test of any subject.
pub(super) struct TestRun<'a> {
    pub(super) subject: Arc<dyn Subject>,
    /// Describes the runs: `central, 3 nodes`.
    pub(super) what: &'a str,
    /// Where the files of a failure are written.
    pub(super) trace_dir: Option<&'a Path>,
    /// The topics that need not be tested.
    pub(super) accepted: &'a [Topic],
}

impl TestRun<'_> {
    /// Runs the stored seeds and then the others. Returns the conclusion if it is valid.
    pub(super) fn run(
        &self,
        seeds: &Seeds,
        stored: Option<&Regressions>,
    ) -> Result<Conclusion, Failure> {
        let kept = stored
            .map(Regressions::read)
            .transpose()?
            .unwrap_or_default();
        let options = Options {
            until: Some(Answer::Invalid),
            twice_every: TWICE_EVERY,
            budget: seeds.budget,
            ..Options::of(seeds.range.clone().unwrap_or(0..USUAL_SEEDS), RUN_LIMIT)
        };
        let requested = Requested {
            is_one_seed: seeds.single().is_some(),
            ..Requested::default()
        };
        let subject = Arc::clone(&self.subject);
        let accepted = self.accepted.to_vec();

        let (results, failing) = unless_stuck(move |heartbeat| {
            let test = Test {
                options: &options,
                requested,
                kept: &kept,
                shrink: SHRINK,
                first_failure_only: true,
                accept_untested: &accepted,
                interrupted: &AtomicBool::new(false),
            };
            let mut watch = Watch::Running(heartbeat);
            (test.run(&[&*subject], &mut watch), watch.failing_run())
        })?;
        if let Some(failing) = failing {
            let found = results.ok().and_then(|mut it| it.found.pop());
            return Err(self.failure(&failing, found.map(|it| it.finding)));
        }

        let conclusion = results.expect("only an investigation can fail").conclusion;
        if let Some(run) = conclusion.totals.differing.first() {
            return Err(self.nondeterministic(run.seed));
        }
        if conclusion.answer() == Answer::Valid {
            return Ok(conclusion);
        }
        let report = Report::of_sweep("", self.what, &conclusion, Vec::new());
        Err(Failure::of_doubts(&conclusion.decision, report))
    }

    fn failure(&self, failing: &RunResult, finding: Option<Finding>) -> Failure {
        let seed = failing.seed;
        let violated = failing.violated.clone();
        let reason = Reason::Invalid { seed, violated };
        let Some(mut finding) = finding.filter(|it| !matches!(it.replay, Replay::Different(_)))
        else {
            // The history is wrong, whether or not it happens again.
            let explanation = Explanation::of(&failing.history, &failing.verdict, None);
            let mut report = Report::of_failure(self.what, explanation);
            let differs = self.differs(seed);
            report.notes = vec![format!("This run was not shrunk, because {differs}.")];
            report.facts = self.divergence(seed);
            return Failure::of(reason, &report);
        };

        finding.seeds = vec![seed];
        let mut explanation = Explanation::of_finding(&finding, 1);
        let reproduce = format!(
            ".seeds({seed}..{}), or TRIBUNAL_SEED={seed}",
            seed.saturating_add(1)
        );
        explanation.links.push(Fact::new("reproduce", reproduce));
        // The commands for a smaller run need the command line.
        explanation.more_links.clear();

        let mut report = Report::of_failure(self.what, explanation);
        if let Some(folder) = self.trace_dir {
            report.links = files::write(folder, &report, &finding.history, finding.trace.as_ref());
        }
        report.failures[0].drop_long_table(&finding);
        Failure::new(reason, text_of(&report))
    }

    fn nondeterministic(&self, seed: u64) -> Failure {
        let mut report = Report::new(self.what, Status::Unknown, self.differs(seed));
        report.facts = self.divergence(seed);
        Failure::of(Reason::NotDeterministic { seed }, &report)
    }

    fn differs(&self, seed: u64) -> String {
        let name = self.subject.describe().name;
        format!("{name} is not deterministic: two runs of seed {seed} differ")
    }

    /// Says where two runs of a seed differ, and what to do.
    fn divergence(&self, seed: u64) -> Vec<Fact> {
        let divergence = sweep::divergence(&*self.subject, seed, 0);
        summary::divergence(&divergence, self.subject.describe().determinism_advice)
    }
}
