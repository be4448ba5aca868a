//! Runs the seeds of a test, and reports the result.

use std::convert::Infallible;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_engine::conclusion::Conclusion;
use tribunal_engine::deadline::Deadline;
use tribunal_engine::experiment::Experiment;
use tribunal_engine::investigation::{Case, Effort, Investigation};
use tribunal_engine::sweep::{Ended, Options, Sweep, sweep};
use tribunal_engine::totals::Totals;
use tribunal_histories::Digest;

use super::{Covered, Failure, Reason, drawn, kept};
use crate::conditions::{Conditions, NOT_YET, WAS_FALSE};
use crate::plan::Plan;

/// The longest time for one run. A run that takes longer is stopped and is not valid.
const RUN_LIMIT: Duration = Duration::from_secs(60);

/// The longest time to shrink a failing run.
const SHRINK_LIMIT: Duration = Duration::from_secs(20);

/// One seed in this many runs twice, and both runs must be equal.
const TWICE_EVERY: u64 = 16;

/// How many runs may be undecided before the test gives up. Each costs the full time limit, and more of them would not
/// change the answer.
const UNDECIDED_MAX: usize = 3;

/// The finished runs of a test.
pub(super) struct Swept {
    plan: Plan,
    sweep: Sweep,
    /// The first seed that fails.
    failing: Option<Failing>,
    /// Where files about a failure are written.
    trace_dir: Option<PathBuf>,
}

/// A run that fails.
struct Failing {
    seed: u64,
    digest: Digest,
    headline: String,
}

impl Failing {
    fn of(ended: &Ended) -> Option<Self> {
        let outcomes = ended.outcomes.as_ref().ok()?;
        let is_invalid = outcomes.verdict.answer() == Answer::Invalid;
        is_invalid.then(|| Self {
            seed: outcomes.seed,
            digest: outcomes.digest,
            headline: outcomes
                .verdict
                .sentences
                .first()
                .cloned()
                .unwrap_or_default(),
        })
    }
}

impl Swept {
    /// Runs the seeds of a plan until one fails.
    pub(super) fn of(plan: Plan, seeds: Range<u64>, trace_dir: Option<PathBuf>) -> Self {
        let options = Options {
            until: Some(Answer::Invalid),
            twice_every: TWICE_EVERY,
            ..Options::of(seeds, RUN_LIMIT)
        };

        let is_enough = AtomicBool::new(false);
        let mut failing: Option<Failing> = None;
        let plans = [plan];
        let swept = sweep(&plans, &options, &is_enough, |ended, totals| {
            // Several workers may find a failure before the sweep ends. The lowest seed is reported, so that the test
            // says the same each time.
            let is_first =
                |one: &Failing| failing.as_ref().is_none_or(|first| one.seed < first.seed);
            if let Some(first) = Failing::of(ended).filter(is_first) {
                failing = Some(first);
            }
            let undecided = totals.undecided.values().map(|runs| runs.len());
            if undecided.sum::<usize>() >= UNDECIDED_MAX {
                is_enough.store(true, Ordering::Relaxed);
            }
            Ok::<(), Infallible>(())
        });

        let (Ok(sweep), [plan]) = (swept, plans);
        Self {
            plan,
            sweep,
            failing,
            trace_dir,
        }
    }

    /// Decides whether the test passes.
    ///
    /// # Errors
    /// The reason why the test fails.
    pub(super) fn outcome(self) -> Result<Covered, Failure> {
        if let Some(failing) = &self.failing {
            return Err(self.story(failing));
        }
        if let Some(run) = self.sweep.totals.differing.first() {
            return Err(self.not_deterministic(run.seed, None));
        }

        let conditions = self.plan.conditions.clone();
        let what = format!("{}, {} nodes", self.plan.protocol.name, self.plan.nodes);
        let conclusion = Conclusion::of(&[self.plan], what, self.sweep, None);
        match conclusion.answer {
            Answer::Valid => match never(&conditions, &conclusion.totals) {
                Some(why) => Err(Failure::new(Reason::Unknown, format!(" UNKNOWN  {why}"))),
                None => Ok(Covered(conclusion)),
            },
            Answer::Invalid | Answer::Unknown => {
                Err(Failure::new(Reason::Unknown, conclusion.text()))
            }
        }
    }

    /// Shrinks a failing run for some seconds, and describes what is left of it.
    fn story(&self, failing: &Failing) -> Failure {
        let seed = failing.seed;
        let case = Case {
            plan: &self.plan,
            seed,
            seeds: &[seed],
            trace: Path::new(""),
            shrink: Effort::On,
        };
        let deadline = Deadline::in_time(SHRINK_LIMIT);
        let investigated = Plan::investigate(case, &|| deadline.is_over()).ok();

        // The seed has run again here. If this run went another way, its steps would explain another failure.
        let is_same = |found: &Investigation| {
            found.outcomes.digest == failing.digest && found.finding.replays != Some(false)
        };
        let Some(mut investigation) = investigated.filter(is_same) else {
            return self.not_deterministic(seed, Some(&failing.headline));
        };
        // Nodes that will never agree repeat themselves until their time is over.
        let finding = &mut investigation.finding;
        let is_last = |row: &String| row.contains(NOT_YET);
        if let Some(last) = finding.table.iter().rposition(is_last) {
            finding.table.truncate(last + 1);
        }

        let mut lines = vec![
            finding.story(),
            format!(
                "  seed     {seed}: `.seeds({seed}..{})` makes this run again",
                seed + 1
            ),
        ];
        let violated = finding.violated.clone();
        if let Some(folder) = &self.trace_dir {
            let written = kept::write(folder, &investigation);
            lines.extend(written.unwrap_or_else(|error| vec![drawn::not_written(folder, &error)]));
        }
        let text = lines.join("\n");
        Failure::new(Reason::Invalid { seed, violated }, text)
    }

    /// Reports that two runs of a seed differ. One of them may have failed, but the seed no longer names a run, so its
    /// steps would explain nothing.
    fn not_deterministic(&self, seed: u64, headline: Option<&str>) -> Failure {
        let name = self.plan.protocol.name;
        let first = match headline {
            Some(headline) => format!(" INVALID  {headline}   seed {seed}\n          and "),
            None => " UNKNOWN  ".to_owned(),
        };
        let text = format!(
            "{first}{name} is not deterministic: {}\n          \
             An actor does the same whenever the same happens to it. It has the time and random numbers from its context\n          \
             alone, and iterates no hash map.",
            self.parting(seed)
        );
        Failure::new(Reason::NotDeterministic { seed }, text)
    }

    /// Describes the first step in which two runs of a seed differ.
    fn parting(&self, seed: u64) -> String {
        let steps = || {
            // Runs both again, because the first two kept no steps.
            let trace = self.plan.run(seed, true, &|| false).trace;
            let steps = trace.iter().flat_map(|trace| trace.steps());
            steps.map(str::to_owned).collect::<Vec<_>>()
        };
        let (one, other) = (steps(), steps());
        let Some(place) =
            (0..one.len().max(other.len())).find(|place| one.get(*place) != other.get(*place))
        else {
            return format!("the steps of seed {seed} cannot be taken again");
        };

        let step = |steps: &[String]| match steps.get(place) {
            Some(step) => format!("`{step}`"),
            None => "the end".to_owned(),
        };
        format!(
            "step {} of seed {seed} was {} in one run and {} in another",
            place + 1,
            step(&one),
            step(&other)
        )
    }
}

/// Returns the condition that was true in no run, if there is one.
fn never(conditions: &Conditions, totals: &Totals) -> Option<String> {
    let is_missing = |name: &&str| totals.notes.get(*name).is_none_or(|runs| *runs == 0);
    let asked = conditions.sometimes.iter().map(|(name, _)| *name);
    let was_false = conditions.eventually.is_some().then_some(WAS_FALSE);
    let missing = asked.chain(was_false).find(is_missing)?;
    Some(format!("no run showed this: {missing}"))
}
