//! A sweep from the command line: runs the seeds, investigates the failures, and prints and stores the report.

mod investigation;
mod observer;
mod status;

use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};
use tribunal_engine::conclusion::{Conclusion, Expectations};
use tribunal_engine::deadline::Deadline;
use tribunal_engine::finding::Finding;
use tribunal_engine::guide::Searched;
use tribunal_engine::judge::Outcomes;
use tribunal_engine::subject::{Sampling, Subject, erased};
use tribunal_engine::sweep::{self, Finish, Options, Sweep};
use tribunal_report::directory::{kept, run_directory, write_json};
use tribunal_report::event::{Event, EventLog, SCHEMA};
use tribunal_report::explanation::Explanation;
use tribunal_report::folder::{Ending, RunFolder, write_history, write_trace};
use tribunal_report::progress::{Progress, note};
use tribunal_report::terminal::{self, Detail};
use tribunal_report::{Fact, Report, assertions, json, summary};

use super::interrupt::INTERRUPTED;
use super::plan::ANY;
use super::publish::{JsonOutput, publish, show};
use super::{
    AnswerArgs, Exit, Failure, MessageFormat, Resolved, SeedArgs, again, corpus, interrupt,
    interrupted,
};
use observer::Observer;
pub(crate) use status::STATUS_FILE;
use status::StatusFile;

/// The subfolder of a run folder for runs that have no trace. It has a folder for each seed.
pub(crate) const RUNS: &str = "live";

/// A command that sweeps subjects over seeds.
pub(crate) struct SweepCommand<'a> {
    answer: &'a AnswerArgs,
    name: String,
    folder: RunFolder,
    events: EventLog,
    /// The duration of a run that was made before the sweep.
    earlier: Duration,
    /// The file for what a search has learned.
    corpus: Option<PathBuf>,
}

/// A finding, and the flags that select its subject.
type Found = (Finding, String);

impl<'a> SweepCommand<'a> {
    /// Creates the run folder, and records that the command has started.
    pub(crate) fn begin(
        answer: &'a AnswerArgs,
        name: String,
        resolved: &Resolved,
    ) -> anyhow::Result<Self> {
        Self::begin_in(None, answer, name, resolved)
    }

    /// Records that the command has started, in the given run folder or in a new one.
    pub(crate) fn begin_in(
        directory: Option<PathBuf>,
        answer: &'a AnswerArgs,
        name: String,
        resolved: &Resolved,
    ) -> anyhow::Result<Self> {
        interrupt::listen()?;
        let out = &answer.report.out;
        let directory = directory.map_or_else(|| run_directory(out, &name), Ok)?;
        let folder = RunFolder::at(out, directory, serde_json::to_value(resolved)?);
        if answer.report.verbose {
            for (flag, set) in &resolved.0 {
                note(&format!("{flag:<20} {:<24} {}", set.value, set.origin));
            }
        }

        let mut events = EventLog::new(
            folder.path(),
            answer.report.message_format == MessageFormat::Json,
        );
        events.emit(&Event::Started {
            schema: SCHEMA,
            tool_version: env!("CARGO_PKG_VERSION"),
            command: folder.arguments(),
        });
        Ok(Self {
            answer,
            name,
            folder,
            events,
            earlier: Duration::ZERO,
            corpus: None,
        })
    }

    /// Adds the duration of a run that was made before the sweep.
    pub(crate) fn add_time(&mut self, time: Duration) {
        self.earlier += time;
    }

    /// Sets the file in which a search saves what it has learned.
    pub(crate) fn save_corpus(&mut self, path: Option<PathBuf>) {
        self.corpus = path;
    }

    pub(crate) fn directory(&self) -> &Path {
        self.folder.path()
    }

    /// Runs the seeds with each subject, and reports the result. `what` describes the runs.
    pub(crate) fn run<S: Subject>(
        self,
        subjects: &[S],
        what: String,
        seeds: &SeedArgs,
        options: &Options,
    ) -> anyhow::Result<Exit> {
        self.sweep(&erased(subjects), &what, seeds, options)
    }

    fn sweep(
        mut self,
        subjects: &[&dyn Subject],
        what: &str,
        seeds: &SeedArgs,
        options: &Options,
    ) -> anyhow::Result<Exit> {
        let requested = requested_runs(subjects, seeds, options);
        let flags = &self.answer.report;
        let mut progress = Progress::towards(requested.unwrap_or(0), flags.quiet);
        let mut status = StatusFile::begin(self.directory(), what, requested, options);
        let mut observer = Observer::new(subjects, self.folder.path(), flags.verbose);
        let mut swept = sweep::sweep(subjects, options, &INTERRUPTED, &mut |ended, totals| {
            observer.observe(ended, totals, &mut self.events, &mut progress)
        });
        progress.finish();
        self.events.flush();
        if let (Some(path), Some(searched)) = (&self.corpus, &swept.searched) {
            kept(corpus::write(path, &searched.corpus));
        }

        let found = self.investigate(subjects, &mut swept, &mut status)?;
        let expected = Expectations {
            runs: requested,
            accept_untested: &self.answer.accept_untested,
        };
        let conclusion = Conclusion::of(
            subjects,
            swept.totals,
            swept.finish,
            swept.elapsed + self.earlier,
            expected,
        );
        let (failures, findings) = self.explain(&found, conclusion.totals.runs);

        let mut report = Report::of_sweep(&self.name, what, &conclusion, failures);
        let asserted = &conclusion.totals.evidence.assertions;
        report.offer_to_accept(&conclusion.decision);
        report.checked.extend(observer.checked(asserted));
        report.table = assertions::table(asserted);
        report
            .facts
            .extend(self.divergence(subjects, options.twice_every, &conclusion));
        if let Some(searched) = &swept.searched {
            report.add_search(searched);
        }
        if found.is_empty() {
            let next = next_command(subjects, options, swept.searched.as_ref(), &conclusion);
            report.links.push(Fact::new("next", next));
        }
        if let ([subject], Some(seed), 1) = (subjects, seeds.seed, conclusion.totals.runs)
            && conclusion.finish != Finish::Interrupted
            && subject.repeat().has_steps()
        {
            let failing = found.first().map(|(finding, _)| &finding.run);
            kept(self.keep_run(*subject, seed, failing, options.run_limit));
        }

        let exit = self.answer.exit(&conclusion);
        let mut verdict =
            json!({ "conclusion": json::conclusion(&conclusion, what), "findings": findings });
        if let Some(searched) = &swept.searched {
            verdict["search"] = json::search(searched);
        }
        let ending = Ending {
            verdict: &verdict,
            extra: observer.pictures(found.first().map(|(finding, _)| finding), options.run_limit),
            runs: conclusion.totals.runs,
            exit,
            cases: None,
        };
        let events = JsonOutput::Events(self.events);
        publish(flags, Some(self.folder), &mut report, &ending, events);
        if !flags.verbose {
            assertions::shorten(&mut report.table);
        }
        show(flags, &report);
        Ok(exit)
    }

    /// Investigates the representative run of each kind of failure.
    fn investigate(
        &self,
        subjects: &[&dyn Subject],
        swept: &mut Sweep,
        status: &mut StatusFile,
    ) -> anyhow::Result<Vec<Found>> {
        let mut found = Vec::new();
        for (violated, (run, outcomes)) in std::mem::take(&mut swept.failures) {
            let (subject, seeds) = (subjects[run.plan], swept.seeds_violating(&violated));
            let finding =
                investigation::investigate(self.answer, status, subject, outcomes, seeds)?;
            found.push((finding, subject.describe().flags));
        }
        Ok(found)
    }

    /// Explains the findings and stores their files. Also returns them as JSON.
    fn explain<'f>(&mut self, found: &'f [Found], runs: u64) -> (Vec<Explanation<'f>>, Vec<Value>) {
        let explain = |(finding, flags): &'f Found| {
            let mut failure = Explanation::of_finding(finding, runs);
            let reproduce = again::with_seeds(&format!("{flags}--seed {}", finding.run.seed));
            failure.links.push(Fact::new("reproduce", reproduce));
            failure
                .more_links
                .push(Fact::new("all flags", &finding.command));

            let json = self.folder.write_finding(finding, &mut failure);
            if tribunal_audit::embedded::host().is_some() {
                // These commands need the test's own code.
                failure.more_links.clear();
                tribunal_simulator::testing::drop_long_table(&mut failure, finding);
            }
            let text = terminal::plain_failure(&failure, Detail::Verbose);
            self.events.emit(&Event::Failure {
                finding: &json,
                text,
            });
            (failure, json)
        };
        found.iter().map(explain).unzip()
    }

    /// If two runs of a seed differed, finds and stores the first difference.
    fn divergence(
        &self,
        subjects: &[&dyn Subject],
        twice_every: u64,
        conclusion: &Conclusion,
    ) -> Vec<Fact> {
        let Some(run) = conclusion.totals.differing.first() else {
            return Vec::new();
        };
        let subject = subjects[run.plan];
        let divergence = sweep::divergence(subject, run.seed, twice_every);
        kept(write_json(
            &self.directory().join("parting.json"),
            &divergence,
        ));
        summary::divergence(&divergence, subject.describe().determinism_advice)
    }

    /// Stores the history and the trace of a single seed, whatever its verdict is. A failing run was recorded already.
    fn keep_run(
        &self,
        subject: &dyn Subject,
        seed: u64,
        failing: Option<&Outcomes>,
        limit: Duration,
    ) -> Result<(), Failure> {
        let deadline = Deadline::in_time(limit);
        let record = || subject.run(seed, true, &|| interrupted() || deadline.is_over());
        let outcomes = failing.cloned().unwrap_or_else(record);
        write_history(self.directory(), &outcomes.history)?;

        let Some(mut trace) = outcomes.trace else {
            return Ok(());
        };
        trace.header.command = Some(subject.command(seed));
        write_trace(&self.directory().join("trace.jsonl"), &trace)
    }
}

/// Returns the number of runs, unless it is open: if the seeds have no end, if a default budget may end the sweep, or if
/// a search adds runs.
fn requested_runs(subjects: &[&dyn Subject], seeds: &SeedArgs, options: &Options) -> Option<u64> {
    let range = &options.seeds;
    let is_search = subjects
        .iter()
        .any(|subject| subject.describe().sampling == Sampling::Search);
    let is_open = range.end == u64::MAX || options.budget != seeds.budget || is_search;
    let runs = range.end.saturating_sub(range.start);
    (!is_open).then(|| runs.saturating_mul(sweep::runs_per_seed(subjects) as u64))
}

/// Returns the command that continues a sweep without failures.
fn next_command(
    subjects: &[&dyn Subject],
    options: &Options,
    searched: Option<&Searched>,
    conclusion: &Conclusion,
) -> String {
    again::with_seeds(&match searched {
        Some(searched) => next_search(searched, conclusion.elapsed),
        None => any_workload(subjects) + &next_seeds(options, conclusion),
    })
}

/// Returns the flags for a search of new seeds that is ten times as long.
fn next_search(searched: &Searched, elapsed: Duration) -> String {
    let minutes = (elapsed.as_secs() / 6).max(1).next_multiple_of(10);
    format!(
        "--seeds {}.. --budget {minutes}m",
        searched.corpus.next_seed
    )
}

/// Returns the flag that keeps sampling subjects when seeds are given, if this sweep sampled them.
fn any_workload(subjects: &[&dyn Subject]) -> String {
    let sampled = subjects
        .iter()
        .filter(|subject| subject.describe().is_sampled())
        .count();
    if sampled > subjects.len() - sampled {
        format!("--workload {ANY} ")
    } else {
        String::new()
    }
}

/// Returns the seeds to run next: those that an incomplete sweep did not reach, or else ten times as many new ones.
fn next_seeds(options: &Options, conclusion: &Conclusion) -> String {
    let range = &options.seeds;
    let reached = range
        .start
        .saturating_add(conclusion.totals.runs / conclusion.runs_per_seed.max(1));
    if range.end != u64::MAX && reached < range.end {
        // Runs end in any order, so the last few seeds before an interrupt may not have finished.
        let first = reached.saturating_sub(options.jobs as u64).max(range.start);
        return format!("--seeds {first}..{}", range.end);
    }

    let end = range.end.min(reached);
    match end.saturating_sub(range.start) {
        0 | 1 => "--seeds 0..20".to_owned(),
        _ => format!("--seeds {end}..{}", end.saturating_mul(10)),
    }
}
