//! Has the engine run the seeds of a test, and prints and stores the report.

mod next;
mod observer;
mod regressions;
mod symptoms;

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tribunal_engine::conclude::Conclusion;
use tribunal_engine::driver::{Found, Results, Subtotal, Test};
use tribunal_engine::investigate::regression::State;
use tribunal_engine::judge::RunResult;
use tribunal_engine::search::sweep::{self, Finish, Options};
use tribunal_engine::subject::{Description, Subject};
use tribunal_engine::util::command::{of_trace, program, quoted};
use tribunal_engine::util::date::Date;
use tribunal_engine::util::deadline::Deadline;
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_report::directory::{kept, new_directory, run_directory, write_json};
use tribunal_report::event::{Event, EventLog, SCHEMA};
use tribunal_report::exit::{Exit, Failure, INTERRUPTED, interrupted};
use tribunal_report::explanation::Explanation;
use tribunal_report::folder::{Ending, RunFolder, write_history, write_trace};
use tribunal_report::pages::html;
use tribunal_report::progress::{note, now};
use tribunal_report::terminal::{self, Detail};
use tribunal_report::{Fact, NEXT, Report, assertions, json, summary};

use crate::invocation::CommandLine;
use crate::options::{MessageFormat, OUT_DIR, SeedOptions, VerdictOptions};
use crate::outcome::{Finding, Outcome, Summary};
use crate::publish::{JsonOutput, publish, show};
use crate::{Invocation, interrupt};
use next::{can_help, next_flags, with_longer_runs};
use observer::{Observer, Seen};
use symptoms::SymptomRun;

pub use regressions::Regressions;

/// The subfolder of a run folder for runs that have no trace. It has a folder for each seed.
pub const RUNS: &str = "live";

/// A command that sweeps subjects over seeds.
pub struct Session<'a> {
    verdict: &'a VerdictOptions,
    command: &'a CommandLine,
    name: String,
    folder: RunFolder,
    events: RefCell<EventLog>,
    /// When the work began. An audit makes or starts its first run before the sweep, and that time counts too.
    pub began: Instant,
    /// How many operations each run should make, if the user has set that and no time limit.
    pub operations: Option<usize>,
    /// The file for what a search has learned.
    corpus: Option<PathBuf>,
    regressions: Regressions,
    /// Further lines for the report.
    pub facts: Vec<Fact>,
    /// The date at which the runs begin, unless that is the default.
    pub date: Option<Date>,
    pub programs: Option<Programs>,
}

/// Measures the real programs of an audit, for its report.
#[derive(Clone, Copy)]
pub struct Programs {
    /// Lists the name and the version of each program that a recorded run has started.
    pub versions: fn(&Path) -> Vec<(String, String)>,
    /// Lists the processor time of each part of the audit so far.
    pub cpu_times: fn() -> Vec<(&'static str, Duration)>,
}

impl<'a> Session<'a> {
    /// Creates the run folder, and records that the command has started. Its failures are kept under the name `test`.
    pub fn begin(
        verdict: &'a VerdictOptions,
        name: String,
        test: &str,
        invocation: &'a Invocation,
    ) -> anyhow::Result<Self> {
        let regressions = Regressions::read(verdict, Path::new(""), test)?;
        Self::begin_in(None, verdict, name, regressions, invocation)
    }

    /// Records that the command has started, in the given run folder or in a new one.
    pub fn begin_in(
        directory: Option<PathBuf>,
        verdict: &'a VerdictOptions,
        name: String,
        regressions: Regressions,
        invocation: &'a Invocation,
    ) -> anyhow::Result<Self> {
        interrupt::listen()?;
        let out = &verdict.report.out;
        let directory = directory.map_or_else(|| Self::create_directory(verdict, &name), Ok)?;
        let folder = RunFolder::at(
            out,
            directory,
            &invocation.arguments,
            json!(invocation.flags),
        );
        if verdict.report.verbose {
            for (flag, set) in &invocation.flags {
                note(&format!("{flag:<20} {:<24} {}", set.value, set.origin));
            }
        }

        let mut events = EventLog::new(
            folder.path(),
            verdict.report.message_format == MessageFormat::Json,
        );
        events.emit(&Event::Started {
            schema: SCHEMA,
            tool_version: env!("CARGO_PKG_VERSION"),
            command: folder.arguments(),
        });
        Ok(Self {
            verdict,
            command: &invocation.command,
            name,
            folder,
            events: RefCell::new(events),
            began: now(),
            operations: None,
            corpus: None,
            regressions,
            facts: Vec::new(),
            date: None,
            programs: None,
        })
    }

    /// Creates a run folder. That of a replay does not become the latest.
    pub fn create_directory(verdict: &VerdictOptions, name: &str) -> Result<PathBuf, Failure> {
        let (out, is_replay) = (&verdict.report.out, verdict.regressions.replaying);
        let directory = is_replay.then(|| new_directory(out, name)).flatten();
        directory.map_or_else(|| run_directory(out, name), Ok)
    }

    /// Sets the file in which a search saves what it has learned.
    pub fn save_corpus(&mut self, path: Option<PathBuf>) {
        self.corpus = path;
    }

    pub fn directory(&self) -> &Path {
        self.folder.path()
    }

    /// Runs the seeds with each subject, and reports the result. `what` describes the runs.
    pub fn run(
        self,
        subjects: &[&dyn Subject],
        what: &str,
        seeds: &SeedOptions,
        options: &Options,
    ) -> anyhow::Result<Exit> {
        let test = Test {
            options,
            requested: seeds.requested(options),
            kept: &self.regressions.kept,
            shrink: self.verdict.shrink_limits(),
            first_failure_only: false,
            accept_untested: &self.verdict.accept_untested,
            interrupted: &INTERRUPTED,
        };
        let earlier = self.began.elapsed();
        let mut observer = Observer::new(&self, subjects, &test, what);
        let results = test.run(subjects, &mut observer);
        let seen = observer.finish();

        let mut results = results?;
        results.conclusion.elapsed += earlier;
        Ok(self.report(subjects, what, (seeds, options), &results, seen))
    }

    fn report(
        self,
        subjects: &[&dyn Subject],
        what: &str,
        (seeds, options): (&SeedOptions, &Options),
        results: &Results,
        seen: Seen,
    ) -> Exit {
        let flags = &self.verdict.report;
        let (conclusion, first) = (
            &results.conclusion,
            results.found.first().map(|it| &it.finding),
        );
        let explained = results
            .found
            .iter()
            .map(|it| self.explain(it, subjects[it.plan], results));
        let (failures, findings): (Vec<_>, Vec<_>) = explained.unzip();

        self.store_outcome(subjects, results, &failures, &findings);

        let mut report = report_of(results, &self.name, what, failures);
        if results.has_swept {
            report.add_properties(conclusion, &seen.checkers);
        }
        report
            .checked
            .extend(seen.checked(&conclusion.totals.evidence.assertions));
        report
            .facts
            .extend(self.divergence(subjects, options.twice_every, conclusion));
        report.facts.extend(early_stop(seeds, options, conclusion));
        report.facts.extend(shortfall(self.operations, conclusion));
        report.facts.extend(self.facts.iter().cloned());
        // The first run of an audit in real time may have been tried in a world.
        if subjects[0].repeat().is_possible() {
            report
                .statistics
                .extend(self.programs.and_then(|it| cpu_shares(&(it.cpu_times)())));
        }

        if first.is_none() {
            self.add_next_step(&mut report, subjects, (seeds, options), results, &seen);
        }
        if let ([subject], Some(seed), 1) = (subjects, seeds.seed, conclusion.totals.runs)
            && conclusion.finish != Finish::Interrupted
            && subject.repeat().has_steps()
        {
            let made = first.map(|it| &it.run).or(seen.recorded());
            kept(self.keep_run(*subject, seed, made, options.run_limit));
        }

        let exit = self.verdict.exit(conclusion);
        let recording = first.and_then(|it| it.artifacts.recording.as_deref());
        let ending = Ending {
            verdict: &json_of(results, what, &report, &findings),
            extra: html::with_programs(
                &seen.pictures(subjects, first, options.run_limit),
                &self
                    .programs
                    .zip(recording)
                    .map(|(it, folder)| (it.versions)(folder))
                    .unwrap_or_default(),
            ),
            runs: conclusion.totals.runs,
            exit,
            cases: None,
        };
        let events = JsonOutput::Events(self.events.into_inner());
        publish(flags, Some(self.folder), &mut report, &ending, events);
        if !flags.verbose {
            assertions::shorten(&mut report.table);
        }
        show(flags, &report);
        exit
    }

    /// Tells the reader of a report without a failure to look at a symptom, or how to search further.
    fn add_next_step(
        &self,
        report: &mut Report<'_>,
        subjects: &[&dyn Subject],
        (seeds, options): (&SeedOptions, &Options),
        results: &Results,
        seen: &Seen,
    ) {
        let conclusion = &results.conclusion;
        let symptom = seen.symptoms.first(&conclusion.decision);
        if let Some(shown) = symptom {
            self.point_to_symptom(report, shown, subjects[shown.run.plan]);
        } else if results.has_swept && can_help(self.command, subjects[0], conclusion) {
            let next = next_flags(
                subjects,
                (seeds, options),
                results.searched.as_ref(),
                conclusion,
            );
            let command = with_longer_runs(self.command, results.searched.as_ref(), conclusion);
            report.add_link(NEXT, command.with(&next));
        }
    }

    /// Adds what a report has for a failure: the faults before it, its files, and the command that repeats it.
    fn point_to_symptom(&self, report: &mut Report<'_>, shown: &SymptomRun, subject: &dyn Subject) {
        let seed = shown.run.seed;
        let faults = format!("in seed {seed}:\n{}", shown.faults);
        report.facts.insert(0, Fact::new("before it", faults));

        if let Some(folder) = &shown.files {
            report.add_link("files", folder.display());
        }
        let command = self.command_with(subject.parameters_of(seed, None));
        let flags = self.flags_of_run(&subject.describe(), seed);
        report.add_link("reproduce", command.with(&flags));
    }

    /// Returns the command of the test, with the values that a run has taken from the lists of parameters.
    fn command_with(&self, parameters: Vec<(String, String)>) -> CommandLine {
        let mut command = self.command.clone();
        for (name, value) in parameters {
            command.push("set", Some(format!("{name}={value}")));
        }
        command
    }

    /// Returns the flags that select one run.
    fn flags_of_run(&self, subject: &Description, seed: u64) -> Vec<(&'static str, String)> {
        let mut flags = subject.flags.clone();
        flags.extend(self.date.map(|it| ("date", it.to_string())));
        flags.push(("seed", seed.to_string()));
        flags
    }

    /// Writes the outcome, if another process waits for it. Each of the `failures` has its JSON in `details`.
    fn store_outcome(
        &self,
        subjects: &[&dyn Subject],
        results: &Results,
        failures: &[Explanation<'_>],
        details: &[Value],
    ) {
        let Some(path) = &self.verdict.outcome else {
            return;
        };

        let findings = results.found.iter().zip(failures).zip(details);
        let findings = findings.map(|((Found { finding, .. }, failure), json)| {
            let stored = Finding {
                violated: finding.run.violated.clone(),
                seed: Some(finding.run.seed),
                seeds: finding.seeds.clone(),
                seed_command: Some(finding.command.clone()),
                ..Finding::of(failure, json)
            };
            stored.with_files(&self.folder.failure_path(&failure.id))
        });

        let outcome = Outcome {
            conclusion: Summary::of_sweep(results),
            findings: findings.collect(),
            subtotal: Some(json!(Subtotal::of(subjects, results))),
        };
        kept(Outcome::write(Ok(&outcome), path));
    }

    /// Explains a finding and stores its files. Also returns it as JSON.
    fn explain<'f>(
        &self,
        found: &'f Found,
        subject: &dyn Subject,
        results: &Results,
    ) -> (Explanation<'f>, Value) {
        let (finding, is_test) = (&found.finding, self.command.test.is_some());
        let mut failure = Explanation::of_finding(finding, results.conclusion.totals.runs);
        let folder = self.folder.failure_path(&failure.id);
        let assertions = &results.conclusion.totals.evidence.assertions;
        let command =
            self.command_with(subject.parameters_of(finding.run.seed, finding.script.as_ref()));
        self.regressions
            .prepare(&command, self.date, finding, subject, assertions, &folder);

        let mut reproduce = command.with(&self.flags_of_run(&finding.subject, finding.run.seed));
        if let Some(id) = &found.entry {
            // The symptom decides, because fingerprints change between versions.
            let mut standings = results.standings.iter();
            let how = if standings.any(|it| it.id == *id && it.state == State::FailsDifferently) {
                "fails in another way"
            } else {
                "still fails"
            };
            failure.context[0] = format!("the kept failure {id} {how}");
            reproduce = if is_test {
                self.command.with(&[])
            } else {
                of_trace(&folder)
            };
        } else if !results.standings.is_empty() {
            failure.context.insert(0, "new".to_owned());
        }
        failure.links.push(Fact::new("reproduce", reproduce));
        failure
            .more_links
            .push(Fact::new("all flags", &finding.command));
        if finding.is_grouped && found.entry.is_none() && !is_test {
            let is_usual = self.verdict.out == Path::new(OUT_DIR);
            let name = if is_usual {
                failure.id.clone()
            } else {
                quoted(&folder.to_string_lossy())
            };
            failure
                .links
                .push(Fact::new("keep", format!("{} keep {name}", program())));
        }

        let json = self.folder.write_finding(finding, &mut failure);
        if is_test {
            // These commands need the test's own code.
            failure.more_links.clear();
            failure.drop_long_table(finding);
        }
        let text = terminal::plain_failure(&failure, Detail::Verbose);
        self.events.borrow_mut().emit(&Event::Failure {
            finding: &json,
            text,
        });
        (failure, json)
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

    /// Stores the history and the trace of a single seed, whatever its verdict is. Unless the run was `made` with a
    /// trace, it is repeated.
    fn keep_run(
        &self,
        subject: &dyn Subject,
        seed: u64,
        made: Option<&RunResult>,
        limit: Duration,
    ) -> Result<(), Failure> {
        let deadline = Deadline::in_time(limit);
        let record = || subject.run(seed, true, &|| interrupted() || deadline.is_over());
        let outcomes = made.cloned().unwrap_or_else(record);
        write_history(self.directory(), &outcomes.history)?;

        let Some(mut trace) = outcomes.trace else {
            return Ok(());
        };
        trace.header.command = Some(subject.command(seed));
        write_trace(&self.directory().join("trace.jsonl"), &trace)
    }
}

fn report_of<'f>(
    results: &Results,
    name: &str,
    what: &str,
    failures: Vec<Explanation<'f>>,
) -> Report<'f> {
    let mut report = Report::of_sweep(name, what, &results.conclusion, failures);
    report.offer_to_accept(&results.conclusion.decision);
    let declaration = results.conclusion.declaration();
    report
        .facts
        .extend(declaration.map(|it| Fact::new("if normal", it)));
    report.table = assertions::table(&results.conclusion.totals.evidence.assertions);
    if let Some(searched) = &results.searched {
        report.add_search(searched, &results.conclusion);
    }
    if !results.has_swept {
        report.without_sweep(&results.standings);
    }
    if results.left_out > 0 {
        let symptoms = counted(results.left_out as u64, "more symptom");
        report.add_fact("not shown", format!("{symptoms} of the same properties"));
    }
    report.add_standings(&results.standings);
    report
}

/// Says that a failure has ended the test before it had made its `--runs`, or the time before it had done its usual work.
fn early_stop(seeds: &SeedOptions, options: &Options, conclusion: &Conclusion) -> Option<Fact> {
    if conclusion.finish == Finish::Budget && options.work.is_some() {
        let text = "at the time limit, before the usual work was done; use --runs for the same runs on any machine";
        return Some(Fact::new("stopped", text));
    }

    let requested = seeds.runs?;
    let done = conclusion.totals.runs;
    if conclusion.finish != Finish::Found || conclusion.totals.failing() == 0 || done >= requested {
        return None;
    }

    let mut text = format!("at the first failure, after {done} of {requested} runs");
    if options.until.is_none() {
        text += "; add --budget to look for more";
    }
    Some(Fact::new("stopped", text))
}

/// Says so if runs without a failure have made fewer operations than `wanted`.
fn shortfall(wanted: Option<usize>, conclusion: &Conclusion) -> Option<Fact> {
    let (wanted, totals) = (wanted? as u64, &conclusion.totals);
    let made = totals.operations.total() + totals.operations.unsent;
    let each = made.checked_div(totals.runs)?;
    (each < wanted && totals.valid == totals.runs).then(|| {
        let (each, wanted) = (grouped(each), counted(wanted, "operation"));
        let text = format!(
            "runs made {each} of {wanted} on average; set a longer --time-limit, or a higher --rate"
        );
        Fact::new("short", text)
    })
}

/// Says where the processor time of an audit in virtual time has gone.
fn cpu_shares(parts: &[(&str, Duration)]) -> Option<Fact> {
    let total: Duration = parts.iter().map(|(_, time)| time).sum();
    if total.is_zero() {
        return None;
    }

    let shares = parts
        .iter()
        .map(|(name, time)| format!("{name} {:.0}%", 100.0 * time.div_duration_f64(total)));
    let shares = Vec::from_iter(shares).join(", ");
    Some(Fact::new(
        "CPU",
        format!("about {:.1} s: {shares}", total.as_secs_f64()),
    ))
}

fn json_of(results: &Results, what: &str, report: &Report<'_>, findings: &[Value]) -> Value {
    let mut conclusion = json::conclusion(&results.conclusion, what);
    conclusion["headline"] = match findings.len() {
        0 => report.headline.clone().into(),
        count => summary::failing(&results.conclusion, count).into(),
    };
    if !results.standings.is_empty() {
        conclusion["regressions"] = json!(results.standings);
    }

    let mut verdict = json!({ "conclusion": conclusion, "findings": findings });
    if let Some(searched) = &results.searched {
        verdict["search"] = json::search(searched);
    }
    verdict
}
