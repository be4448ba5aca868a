//! Listens to the driver: shows progress, logs events, and remembers what the report needs.

use std::cell::RefMut;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::time::Duration;

use maud::{Html, html};
use tribunal_checkers::{Answer, CheckerEntry, Verdict};
use tribunal_engine::conclude::verdict::Status;
use tribunal_engine::driver::{KeptRun, Listener, Phase, Test};
use tribunal_engine::investigate::finding::Finding;
use tribunal_engine::judge::anomaly::decisive;
use tribunal_engine::judge::violated::Violated;
use tribunal_engine::judge::{AVAILABILITY, LIVENESS, RunResult, violated_by};
use tribunal_engine::run::assertions::Assertions;
use tribunal_engine::search::sweep::{Ended, Run};
use tribunal_engine::search::totals::Totals;
use tribunal_engine::subject::{Description, Sampling, Subject};
use tribunal_engine::util::command::flags_text;
use tribunal_engine::util::deadline::Deadline;
use tribunal_engine::util::quantity::counted;
use tribunal_histories::{SortedMap, SortedSet};
use tribunal_report::directory::kept;
use tribunal_report::event::{Event, EventLog};
use tribunal_report::exit::interrupted;
use tribunal_report::explain::violation_label;
use tribunal_report::folder::write_history;
use tribunal_report::pages::load::{charts, titled_charts};
use tribunal_report::pages::run::RunPicture;
use tribunal_report::progress::{Progress, note};
use tribunal_report::{Checked, sentences};

use super::symptoms::SymptomRuns;
use super::{RUNS, Session};
use crate::files::status::StatusFile;
use crate::files::{corpus, outputs};
use crate::invocation::GUIDED;

/// A search ends after this many runs if nothing has worked in any of them.
const HOPELESS_RUNS: u64 = 3;

/// The number of passing runs in virtual time whose files are kept. Their seeds bring the others back.
const PASSING_KEPT: u64 = 20;

pub(super) struct Observer<'a> {
    session: &'a Session<'a>,
    subjects: &'a [&'a dyn Subject],
    descriptions: Vec<Description>,
    /// The number of runs, if it is known in advance.
    runs: Option<u64>,
    /// The time limit of the sweep, if it is meant to end there.
    budget: Option<Duration>,
    events: RefMut<'a, EventLog>,
    status: StatusFile,
    progress: Progress,
    has_seen_unknown: bool,
    seen: Seen,
}

/// The facts about the runs that only the report needs.
#[derive(Default)]
pub(super) struct Seen {
    /// The number of runs that each checker has decided.
    pub(super) checkers: SortedMap<String, u64>,
    /// The run with the most kinds of faults, and then of successful operations. The page draws it if nothing fails.
    busiest: Option<(Run, RunResult)>,
    pub(super) symptoms: SymptomRuns,
}

impl<'a> Observer<'a> {
    pub(super) fn new(
        session: &'a Session<'a>,
        subjects: &'a [&'a dyn Subject],
        test: &Test<'_>,
        what: &str,
    ) -> Self {
        let runs = test.requested.runs(subjects, test.options);
        Self {
            session,
            subjects,
            descriptions: subjects.iter().map(|subject| subject.describe()).collect(),
            runs,
            budget: test.options.budget.filter(|_| test.options.work.is_none()),
            events: session.events.borrow_mut(),
            status: StatusFile::begin(session.directory(), what, runs, test.options),
            progress: Progress::without_end(session.verdict.quiet),
            has_seen_unknown: false,
            seen: Seen::default(),
        }
    }

    pub(super) fn finish(self) -> Seen {
        self.progress.finish();
        self.seen
    }
}

impl Listener for Observer<'_> {
    fn notify(&mut self, phase: Phase<'_>) {
        let options = self.session.verdict;
        let invalid = |seed| {
            format!(
                "{} {}  seed {seed}",
                Status::Invalid.symbol(),
                Status::Invalid.word()
            )
        };

        match phase {
            Phase::KeptBegan(entry) => self
                .progress
                .tick(&format!("running the kept failure {}", entry.id)),
            Phase::SweepBegan => {
                self.progress.finish();
                let earlier = self.session.began.elapsed();
                self.progress = Progress::towards(self.runs.unwrap_or(0), options.quiet)
                    .with_clock(earlier, self.budget.map(|it| it + earlier));
                self.progress.at(0, 0);
            }
            Phase::SweepEnded(swept) => {
                self.progress.finish();
                self.progress = Progress::without_end(options.quiet);
                self.events.flush();
                if let (Some(path), Some(searched)) = (&self.session.corpus, &swept.searched) {
                    outputs::defer_error(corpus::write(path, &searched.corpus));
                }
            }
            Phase::InvestigationBegan(run) => {
                let headline = sentences::headline(decisive(&run.verdict));
                let headline = headline.lines().next().unwrap_or_default();
                let text = format!(
                    "{}: {headline}; investigating (Ctrl-C skips this)",
                    invalid(run.seed)
                );
                self.progress.say(&text);
                self.status.set(&text);
            }
            Phase::Shrunk { seed, to } => {
                let operations = counted(to.operations as u64, "operation");
                let faults = counted(to.faults as u64, "fault");
                let text = format!(
                    "{}: shrunk to {operations}, {faults} (Ctrl-C keeps this)",
                    invalid(seed)
                );
                self.progress.tick(&text);
                self.status.set(&text);
            }
            Phase::InvestigationTimedOut { .. } if options.quiet => {}
            Phase::InvestigationTimedOut { seed, limit } => {
                let text = format!(
                    "note: the steps of seed {seed} could not be described within {} s; a longer `--run-timeout` allows more time",
                    limit.as_secs()
                );
                self.progress.aside(|| note(&text));
            }
        }
    }

    fn store_kept(&mut self, run: KeptRun<'_>) -> PathBuf {
        self.session.regressions.store(&run)
    }

    fn run_ended(&mut self, ended: &Ended, totals: &Totals) -> ControlFlow<()> {
        let Self {
            events, progress, ..
        } = self;
        let description = &self.descriptions[ended.run.plan];
        progress.at(totals.runs, totals.failing());
        let drawn = drawn_flags(description, ended.run.seed);
        let answer = ended.answer(&self.session.verdict.accept_untested);
        events.emit(&event_of(description, &drawn, ended, answer));
        if self.session.verdict.verbose {
            progress.aside(|| note(&line_of(&drawn, ended, answer)));
        }
        let Ok(outcomes) = &ended.outcomes else {
            return ControlFlow::Continue(());
        };

        let subject = self.subjects[ended.run.plan];

        self.seen.add_checkers(&outcomes.verdict);
        self.seen.symptoms.add(ended, outcomes, subject, totals);
        let is_busier = |(run, busiest): &(Run, RunResult)| {
            (activity(outcomes), *run) > (activity(busiest), ended.run)
        };
        if self.seen.busiest.as_ref().is_none_or(is_busier) {
            self.seen.busiest = Some((ended.run, (**outcomes).clone()));
        }

        // Without a trace, a run is slow to repeat or cannot be repeated at all, so it is stored and announced now.
        if !subject.repeat().has_steps() {
            events.flush();
            if totals.valid > PASSING_KEPT
                && answer == Answer::Valid
                && let Some(recording) = subject.artifacts(outcomes).recording
            {
                // A folder that remains does no harm.
                let _ = std::fs::remove_dir_all(recording);
                return ControlFlow::Continue(());
            }
            kept(write_history(
                &self
                    .session
                    .directory()
                    .join(RUNS)
                    .join(outcomes.seed.to_string()),
                &outcomes.history,
            ));
            let failures = totals.failures.get(&outcomes.violated);
            let is_first_unknown = outcomes.verdict.answer() == Answer::Unknown
                && self.descriptions[ended.run.plan].sampling == Sampling::Search
                && !std::mem::replace(&mut self.has_seen_unknown, true);
            if is_first_unknown || failures.is_some_and(|runs| runs.len() == 1) {
                let headline = sentences::headline(&outcomes.verdict);
                let what = headline.lines().next().unwrap_or_default();
                progress.say(&format!("seed {}: {what}", outcomes.seed));
            }
        }

        let is_hopeless = totals.runs >= HOPELESS_RUNS && totals.valid + totals.operations.ok == 0;
        if is_hopeless && self.descriptions[0].sampling == Sampling::Search {
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    }
}

impl Seen {
    /// Returns the busiest run, if it has a trace already.
    pub(super) fn recorded(&self) -> Option<&RunResult> {
        let (_, outcomes) = self.busiest.as_ref()?;
        outcomes.trace.is_some().then_some(outcomes)
    }

    /// Lists what was checked, apart from cluster properties.
    pub(super) fn checked(&self, assertions: &Assertions) -> impl Iterator<Item = Checked> {
        let assertions = assertions.iter().filter(|it| !it.is_missed());
        let assertions = assertions.map(|it| Violated::Assertion(&it.message).to_string());
        self.checkers
            .keys()
            .cloned()
            .chain(assertions)
            .map(|name| Checked {
                id: name.clone(),
                name,
            })
    }

    /// Draws a run over time: the failing one if there is one, and otherwise the busiest.
    pub(super) fn pictures(
        self,
        subjects: &[&dyn Subject],
        finding: Option<&Finding>,
        limit: Duration,
    ) -> Html {
        let faults = subjects
            .first()
            .map_or_default(|it| it.describe().server_faults);
        if let Some(finding) = finding {
            return if finding.trace.is_some() {
                Html::default()
            } else if finding.shrinking.is_some() {
                titled_charts(
                    &finding.run.history,
                    faults,
                    "Rate and latency before shrinking",
                )
            } else {
                charts(&finding.run.history, faults)
            };
        }
        let Some((run, mut outcomes)) = self.busiest else {
            return Html::default();
        };

        let subject = subjects[run.plan];
        let has_steps = subject.repeat().has_steps();
        if has_steps && outcomes.trace.is_none() && !interrupted() {
            let deadline = Deadline::in_time(limit);
            outcomes = subject.run(run.seed, true, &|| deadline.is_over());
        }
        let picture = match &outcomes.trace {
            Some(trace) => RunPicture::of_trace(trace, &outcomes.history),
            None => RunPicture::of_history(&outcomes.history),
        };
        html! {
            @if let Some(picture) = picture {
                section { h2 { "One of the runs" } (picture.part(&format!("seed {}", run.seed), faults)) }
            }
            @if !has_steps { (charts(&outcomes.history, faults)) }
        }
    }

    fn add_checkers(&mut self, verdict: &Verdict) {
        let mut names = SortedSet::new();
        for part in verdict
            .parts
            .iter()
            .filter(|part| part.answer() != Answer::Unknown)
        {
            let checker = part.checker.as_str();
            let name = match CheckerEntry::named(checker) {
                Some(_) => violated_by(checker),
                None if [LIVENESS, AVAILABILITY].contains(&checker) => checker,
                None => continue,
            };
            names.insert(name);
        }

        for name in names {
            *self.checkers.entry(name.to_owned()).or_default() += 1;
        }
    }
}

/// Counts the kinds of faults in a run, and its successful operations.
fn activity(run: &RunResult) -> (usize, u64) {
    let kinds = run.coverage.faults.values().filter(|it| it.count > 0);
    (kinds.count(), run.operations.ok)
}

fn event_of<'a>(
    subject: &'a Description,
    drawn: &'a str,
    ended: &'a Ended,
    answer: Answer,
) -> Event<'a> {
    let (seed, workload) = (ended.run.seed, subject.workload().name);
    match &ended.outcomes {
        Ok(outcomes) => Event::Run {
            seed,
            workload,
            drawn,
            answer: answer.name(),
            violated: &outcomes.violated,
            digest: outcomes.digest,
            operations: outcomes.operations,
        },
        Err(message) => Event::Panicked {
            seed,
            workload,
            message,
        },
    }
}

/// Returns the flags that a seed has chosen.
fn drawn_flags(subject: &Description, seed: u64) -> String {
    let mut flags = subject.flags.clone();
    if let Some((_, value)) = flags.iter_mut().find(|it| it.0 == GUIDED) {
        *value = seed.to_string();
    }

    flags_text(&flags)
}

/// Describes a run on one line.
fn line_of(drawn: &str, ended: &Ended, answer: Answer) -> String {
    let seed = match drawn {
        "" => ended.run.seed.to_string(),
        flags => format!("{}, {flags}", ended.run.seed),
    };
    match &ended.outcomes {
        Ok(outcomes) => {
            let answer = answer.name();
            let violated = violation_label(&outcomes.violated);
            format!("seed {seed}: {answer} {violated} {}", outcomes.digest)
        }
        Err(message) => format!("seed {seed}: panicked: {message}"),
    }
}
