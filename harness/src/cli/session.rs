//! A sweep from the command line: makes and shows runs, investigates failures, and writes all files.
//!
//! Everything here is the same for all kinds of [`Experiment`]: the directory of the run, the events, the findings, the
//! conclusion, and the exit code.

use std::convert::Infallible;
use std::fs::OpenOptions;
use std::io::Write;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use maud::{Markup, html as markup};
use serde::Serialize;
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::conclusion::Conclusion;
use tribunal_engine::deadline::Deadline;
use tribunal_engine::experiment::{Experiment, Pace};
use tribunal_engine::finding::{Finding, fingerprint};
use tribunal_engine::investigation::{Case, Effort, Investigation};
use tribunal_engine::judge::Outcomes;
use tribunal_engine::story::Story;
use tribunal_engine::sweep::{self, Ended, Finish, Run, Sweep};
use tribunal_engine::totals::Totals;
use tribunal_histories::{History, SortedMap, Trace};
use tribunal_report::directory::{kept, latest, run_directory, write_json, write_text};
use tribunal_report::event::{Event, EventLog, SCHEMA};
use tribunal_report::explain::Glance;
use tribunal_report::pages::html;
use tribunal_report::pages::load::charts;
use tribunal_report::pages::run::RunPicture;
use tribunal_report::progress::{Progress, note};
use tribunal_report::sketch::sketch;
use tribunal_report::terminal::{columns, print, show};
use tribunal_report::{brief, junit, markdown};

use super::artefacts::{self, RunJson};
use super::interrupt::INTERRUPTED;
use super::judged::TestCases;
use super::plan::ANY;
use super::{
    AnswerArgs, Exit, Failure, MessageFormat, Resolved, SeedArgs, again, interrupt, interrupted,
};

/// The folder in the run's directory for the files of real processes. It has a folder for each seed.
pub(crate) const RUNS: &str = "live";

pub(crate) struct SweepCommand<'a> {
    answer: &'a AnswerArgs,
    name: String,
    directory: PathBuf,
    events: EventLog,
    record: RunJson<'a>,
    judged: TestCases,
    /// The number of runs that were made.
    runs: u64,
    add_time: Duration,
    /// For each finding, in order, the short description and the picture.
    glances: Vec<Glance>,
    /// For each finding, in order, the flags that its command needs besides the user's.
    flags: Vec<String>,
    /// The parts of the report: each failure, and how real processes behaved during a run.
    failures: Vec<Markup>,
    load: Markup,
    /// The picture of a run, and the run's seed, for when nothing is wrong.
    picture: Option<(u64, RunPicture)>,
    /// The run with the most successful operations: their number, and the run's plan and seed.
    busiest: Option<(u64, (usize, u64))>,
}

/// For each violated property, the first failing run of real processes, with the position of its plan. Such runs cannot
/// be repeated for an investigation.
type RealFailures = SortedMap<String, (usize, Outcomes)>;

impl<'a> SweepCommand<'a> {
    /// Creates the run's directory, and records that the run has begun.
    pub(crate) fn begin(
        answer: &'a AnswerArgs,
        name: String,
        resolved: &'a Resolved,
    ) -> anyhow::Result<Self> {
        Self::begin_in(None, answer, name, resolved)
    }

    /// Records that the run has begun, in the given directory or in a new one.
    pub(crate) fn begin_in(
        directory: Option<PathBuf>,
        answer: &'a AnswerArgs,
        name: String,
        resolved: &'a Resolved,
    ) -> anyhow::Result<Self> {
        interrupt::listen()?;
        let directory = match directory {
            Some(directory) => directory,
            None => run_directory(&answer.out, &name)?,
        };
        let record = RunJson::begun(resolved);
        kept(write_json(&directory.join("run.json"), &record));
        if answer.verbose {
            for (flag, set) in &resolved.0 {
                note(&format!("{flag:<20} {:<24} {}", set.value, set.origin));
            }
        }

        let to_stdout = answer.message_format == MessageFormat::Json;
        let mut events = EventLog::new(&directory, to_stdout);
        events.emit(&Event::Started {
            schema: SCHEMA,
            tool_version: record.tool_version,
            command: &record.command,
        });
        Ok(Self {
            answer,
            name,
            directory,
            events,
            record,
            judged: TestCases::default(),
            runs: 0,
            add_time: Duration::ZERO,
            glances: Vec::new(),
            flags: Vec::new(),
            failures: Vec::new(),
            load: Markup::default(),
            picture: None,
            busiest: None,
        })
    }

    /// Adds the time of a run that was made earlier.
    pub(crate) fn add_time(&mut self, time: Duration) {
        self.add_time += time;
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Runs these seeds with each plan, and reports the result. `what` describes the runs in words.
    pub(crate) fn run<E: Experiment>(
        mut self,
        plans: &[E],
        what: String,
        seeds: &SeedArgs,
        options: &sweep::Options,
    ) -> anyhow::Result<Exit> {
        let range = &options.seeds;
        // If the number of runs depends on the time, the progress cannot show a total. That is so if the seeds have no
        // end, and also for a default time limit.
        let is_number = range.end < u64::MAX && options.budget == seeds.budget;
        let seed_count = range.end.saturating_sub(range.start);
        let runs = seed_count.saturating_mul(sweep::runs_per_seed(plans) as u64);
        let asked = is_number.then_some(runs);
        let mut progress = Progress::towards(asked.unwrap_or(0), self.answer.quiet);
        let (mut sweep, real) = self.sweep(plans, options, &mut progress);
        sweep.elapsed += self.add_time;
        self.runs = sweep.totals.runs;
        let findings = self.investigate(plans, &sweep.totals, real, &progress)?;
        self.judged.see_properties(plans, &sweep.totals);
        self.compare(plans, options.twice_every, &sweep.totals);
        let accepted = &self.answer.accept_untested;
        let conclusion = Conclusion::accepting(accepted, plans, what, sweep, asked);
        // With named seeds, nothing is drawn unless the command says so.
        let drawn = plans.iter().filter(|plan| plan.is_drawn()).count();
        let any = match drawn > plans.len() - drawn {
            true => format!("--workload {ANY} "),
            false => String::new(),
        };
        let next = next_seeds(
            range,
            conclusion
                .totals
                .runs
                .div_ceil(sweep::runs_per_seed(plans) as u64),
        );
        let next = again::with_seeds(&format!("{any}{next}"));
        let exit = self.conclude(&conclusion, &findings, next);

        // If there is only one seed, its run is kept whatever the result is.
        if let ([plan], Some(seed)) = (plans, seeds.seed)
            && conclusion.totals.runs == 1
            && conclusion.finish != Finish::Interrupted
            && plan.pace().has_steps()
        {
            let deadline = Deadline::in_time(options.run_limit);
            kept(self.keep_run(plan, seed, &deadline));
        }

        if findings.is_empty() && conclusion.finish == Finish::Complete {
            let run = self.busiest.map_or((0, range.start), |(_, run)| run);
            let again = picture_of(plans, run, &options.run_limit);
            self.picture = again.or_else(|| self.picture.take());
        }
        kept(self.finish(&conclusion, &findings, exit));
        Ok(exit)
    }

    fn sweep<E: Experiment>(
        &mut self,
        plans: &[E],
        options: &sweep::Options,
        progress: &mut Progress,
    ) -> (Sweep, RealFailures) {
        let mut real = RealFailures::new();
        let watch = |ended: &Ended, totals: &Totals| {
            progress.at(totals.runs, totals.failing());
            if self.answer.verbose {
                let drawn = plans[ended.run.plan].drawn_flags();
                progress.aside(|| note(&run_line(ended, &drawn)));
            }
            let plan = &plans[ended.run.plan];
            self.events
                .emit(&event_of(plan, plan.drawn_flags().trim_end(), ended));
            let Ok(outcomes) = &ended.outcomes else {
                return Ok::<_, Infallible>(());
            };
            self.judged.see(&outcomes.verdict);
            let run = (outcomes.operations.ok, (ended.run.plan, ended.run.seed));
            let is_busier = |(ok, known): (u64, (usize, u64))| (ok, run.1) < (run.0, known);
            if self.busiest.is_none_or(is_busier) {
                self.busiest = Some(run);
            }
            if !E::IS_OURS && self.picture.is_none() {
                let picture = match &outcomes.trace {
                    Some(trace) => RunPicture::of_trace(trace, &outcomes.history),
                    None => RunPicture::of_history(&outcomes.history),
                };
                self.picture = picture.map(|picture| (ended.run.seed, picture));
            }
            let alike = totals.failures.get(&outcomes.violated);
            let is_new = outcomes.verdict.answer() == Answer::Invalid
                && alike.is_some_and(|runs| runs.len() == 1);
            if is_new && !E::IS_OURS {
                // The violation is reported at once, because finding out where and why takes more time.
                let what = outcomes.verdict.sentences.first();
                let what = what.map_or("", String::as_str);
                progress.say(&format!("seed {}: {what}", ended.run.seed));
            }
            if !plan.pace().has_steps() {
                let folder = self.directory.join(RUNS).join(outcomes.seed.to_string());
                kept(artefacts::history(&folder, &outcomes.history));
                // If there are several runs, the first failing one is shown, or else the first.
                if self.load.0.is_empty() || is_new && real.is_empty() {
                    self.load = charts(&outcomes.history);
                }
                if is_new {
                    let failure = (ended.run.plan, (**outcomes).clone());
                    real.insert(outcomes.violated.clone(), failure);
                }
            }
            Ok(())
        };

        let Ok(sweep) = sweep::sweep(plans, options, &INTERRUPTED, watch);
        progress.finish();
        (sweep, real)
    }

    /// Investigates the first run of each kind of failure, and reports the results.
    fn investigate<E: Experiment>(
        &mut self,
        plans: &[E],
        totals: &Totals,
        mut real: RealFailures,
        progress: &Progress,
    ) -> anyhow::Result<Vec<Finding>> {
        let mut findings = Vec::new();
        for (violated, runs) in &totals.failures {
            // A run of the first workload needs no further flags to be seen again.
            let is_fixed = |run: &&Run| !plans[run.plan].is_drawn();
            let fixed = runs.iter().find(is_fixed).copied();
            let telling = totals.most_telling(violated);
            let telling = telling.filter(|run| is_fixed(&run)).or(fixed).or(telling);
            let Some(Run { seed, plan }) = telling else {
                continue;
            };
            self.flags.push(plans[plan].drawn_flags());
            let seeds: Vec<_> = runs.iter().map(|run| run.seed).collect();
            let folder = |plan: &E| self.folder_of(&fingerprint(plan.subject(), violated));
            // A run in real time cannot be repeated. Everything about it was kept when it failed.
            if let Some((plan, outcomes)) = real.remove(violated) {
                let plan = &plans[plan];
                let mut finding = plan.unrecorded(&outcomes, &folder(plan).join("history.jsonl"));
                finding.seeds = seeds;
                let lesser = self.lesser(plan, &outcomes, &mut finding, progress);
                let told = lesser.as_ref().unwrap_or(&outcomes);
                let shown = (&told.history, &told.verdict);
                let story = plan.overheard(told, &interrupted);
                self.report(&mut finding, &outcomes, None, story.as_ref(), shown);
                findings.push(finding);
                continue;
            }
            let plan = &plans[plan];
            progress.say(&format!("investigating seed {seed}: {violated}"));
            let case = Case {
                plan,
                seed,
                seeds: &seeds,
                trace: &folder(plan).join("trace.jsonl"),
                shrink: self.answer.shrink,
            };
            let deadline = self.answer.shrink_deadline(true);
            let Investigation {
                mut finding,
                outcomes,
                full,
                trace,
                story,
                shown: (history, verdict),
            } = E::investigate(case, &|| interrupted() || deadline.is_over())?;
            let (traces, shown) = (Some((&trace, &full)), (&history, &verdict));
            self.report(&mut finding, &outcomes, traces, story.as_ref(), shown);
            findings.push(finding);
        }
        Ok(findings)
    }

    /// Looks for a smaller run with the same failure, and describes it in the finding.
    fn lesser<E: Experiment>(
        &self,
        plan: &E,
        outcomes: &Outcomes,
        finding: &mut Finding,
        progress: &Progress,
    ) -> Option<Outcomes> {
        // In real time, a smaller run that passes proves nothing, because it may fail the next time.
        if self.answer.shrink == Effort::Off || plan.pace() != Pace::VirtualTime {
            return None;
        }
        let deadline = self.answer.shrink_deadline(false);
        let stop = || interrupted() || deadline.is_over();
        let found = plan.lesser(outcomes, &stop, &|text| progress.say(text));
        let Some((shrinking, lesser)) = found else {
            progress
                .say("no smaller run was found that fails so; --shrink-budget gives it more time");
            return None;
        };

        finding.shrinking = Some(shrinking);
        finding.table = sketch(&lesser.history, &lesser.verdict, &|process| {
            let node = plan.beside(process)?;
            Some(plan.describe_node(lesser.seed, node).0)
        });
        if let Some((headline, because)) = lesser.verdict.sentences.split_first() {
            (finding.headline, finding.because) = (headline.clone(), because.to_vec());
        }
        Some(lesser)
    }

    fn folder_of(&self, fingerprint: &str) -> PathBuf {
        self.directory.join("failures").join(fingerprint)
    }

    /// Reports a failure, and stores everything that is known about it.
    fn report(
        &mut self,
        finding: &mut Finding,
        outcomes: &Outcomes,
        traces: Option<(&Trace, &Trace)>,
        story: Option<&Story>,
        shown: (&History, &Verdict),
    ) {
        let glance = Glance::of(story, shown.0, shown.1);
        finding.sentence.clone_from(&glance.headline.what);
        let finding = &*finding;
        let text = finding.text();
        if self.is_verbose() {
            show(&format!("{text}\n"));
        }

        if std::env::var_os("GITHUB_ACTIONS").is_some() {
            note(&markdown::annotation(finding, &glance, self.runs));
        }
        self.events.emit(&Event::Failure { finding, text });
        let facts = brief::facts_of(finding, &glance, self.runs);
        let picture = html::picture(&glance, &facts);
        let folder = self.folder_of(&finding.fingerprint);
        kept(artefacts::failure(
            &folder, finding, outcomes, traces, shown,
        ));
        let folders = [&folder, &self.directory];
        // The picture next to the report is that of the first failure in it.
        for folder in &folders[..1 + usize::from(self.glances.is_empty())] {
            kept(write_text(&folder.join("failure.svg"), &picture));
        }
        let is_there = |file: &str| self.directory.join(file).exists();
        let part = html::failure(finding, (&glance, &facts), story, shown, &is_there);
        self.failures.push(part);
        self.glances.push(glance);
    }

    /// Returns whether the output is for people who want to read everything.
    fn is_verbose(&self) -> bool {
        self.is_for_people() && self.answer.verbose
    }

    /// Returns whether the output is for people who want more than the answer.
    fn is_for_people(&self) -> bool {
        self.answer.message_format == MessageFormat::Human && !self.answer.quiet
    }

    /// If two runs of the same seed differ, reports where.
    fn compare<E: Experiment>(&self, plans: &[E], twice_every: u64, totals: &Totals) {
        let Some(Run { seed, plan }) = totals.differing.first() else {
            return;
        };
        let plan = &plans[*plan];
        let second = plan.second(*seed, twice_every);
        let second = second.map_or_else(|| plan.clone(), |second| second.experiment);
        let difference = plan.first_difference(&second, *seed);
        kept(write_json(
            &self.directory.join("parting.json"),
            &difference,
        ));
        if !self.is_for_people() {
            return;
        }

        let line = |line: &Option<String>| line.clone().unwrap_or("(it is over)".to_owned());
        let place = match difference.line {
            None => "recorded once more, the two were the same".to_owned(),
            Some(number) => {
                let (first, second) = (line(&difference.lines.0), line(&difference.lines.1));
                format!("they part in line {number}:\n    {first}\n    {second}")
            }
        };
        show(&format!(
            " NONDETERMINISTIC  seed {seed} gave two different runs; {place}\n"
        ));
    }

    fn keep_run<E: Experiment>(
        &self,
        plan: &E,
        seed: u64,
        deadline: &Deadline,
    ) -> Result<(), Failure> {
        let outcomes = plan.run(seed, true, &|| deadline.is_over());
        artefacts::history(&self.directory, &outcomes.history)?;
        if let Some(mut trace) = outcomes.trace {
            trace.header.command = Some(plan.command(seed));
            artefacts::trace(&self.directory.join("trace.jsonl"), &trace)?;
        }
        Ok(())
    }

    /// Reports the conclusion.
    fn conclude(&mut self, conclusion: &Conclusion, findings: &[Finding], next: String) -> Exit {
        let exit = self.answer.exit(conclusion);
        self.events.emit(&Event::Finished {
            conclusion,
            exit_code: exit.code(),
            text: conclusion.text(),
        });
        if self.answer.message_format == MessageFormat::Json {
            return exit;
        }

        let expected = self.answer.expect.map(|expected| {
            let not = if exit == Exit::Valid { "" } else { "NOT " };
            format!("{expected:?}: {not}as expected")
        });
        if self.answer.quiet || self.answer.verbose {
            match self.answer.quiet {
                true => show(&conclusion.first_line()),
                false => {
                    show(&conclusion.text());
                    let report = self.directory.join("index.html");
                    print(&format!("          report      {}", report.display()));
                }
            }
            if let Some(expected) = expected {
                print(&format!("          expected    {expected}"));
            }
            return exit;
        }

        let failures = findings.iter().zip(&self.glances).zip(&self.flags);
        let failures = failures.map(|((finding, glance), flags)| {
            let again = again::with_seeds(&format!("{flags}--seed {}", finding.seed));
            (finding, glance, again)
        });
        let report = latest(&self.answer.out, &self.directory).join("index.html");
        let places = brief::Places {
            report: report.display().to_string(),
            next,
        };
        let failures: Vec<_> = failures.collect();
        print(&brief::answer(conclusion, &failures, &places, columns()));
        if let Some(expected) = expected {
            print(&format!("  expected  {expected}"));
        }
        exit
    }

    /// Writes the conclusion to files and, in a GitHub job, to the step summary.
    fn finish(
        mut self,
        conclusion: &Conclusion,
        findings: &[Finding],
        exit: Exit,
    ) -> anyhow::Result<()> {
        #[derive(Serialize)]
        struct Verdict<'a> {
            conclusion: &'a Conclusion,
            findings: &'a [Finding],
        }

        let verdict = Verdict {
            conclusion,
            findings,
        };
        let (name, path) = (&self.name, |file: &str| self.directory.join(file));
        write_json(&path("verdict.json"), &verdict)?;
        let told = { findings.iter().zip(&self.glances) }
            .map(|(finding, glance)| (finding, brief::plain_summary(finding, glance, self.runs)));
        let told: Vec<_> = told.collect();
        let cases = self.judged.cases(conclusion, &told, exit == Exit::Valid);
        let report = junit::xml(name, cases, &conclusion.text())?;
        write_text(&path("junit.xml"), &report)?;
        let first = findings.iter().zip(&self.glances).next();
        let first =
            first.map(|(finding, glance)| (glance, brief::facts_of(finding, glance, self.runs)));
        let load = &self.load;
        let picture = self.picture.as_ref().filter(|_| findings.is_empty());
        let over_time = markup! {
            @if let Some((seed, picture)) = picture { (picture.part(&format!("seed {seed}"))) }
            (load)
        };
        let page = html::report(name, conclusion, first, &self.failures, &over_time);
        write_text(&path("index.html"), &page)?;
        let summary = markdown::summary(name, conclusion, &told);
        write_text(&path("summary.md"), &summary)?;
        if let Some(file) = std::env::var_os("GITHUB_STEP_SUMMARY") {
            let file = OpenOptions::new().create(true).append(true).open(file);
            file.and_then(|mut file| file.write_all(summary.as_bytes()))
                .map_err(|error| {
                    Failure::io(format!("cannot write GITHUB_STEP_SUMMARY: {error}"))
                })?;
        }

        self.events.finish();
        self.record.end(conclusion.totals.runs, exit);
        Ok(write_json(&path("run.json"), &self.record)?)
    }
}

/// Returns the picture of a run of our own nodes. For that, the run is repeated from its plan and seed.
fn picture_of<E: Experiment>(
    plans: &[E],
    (plan, seed): (usize, u64),
    run_limit: &Duration,
) -> Option<(u64, RunPicture)> {
    let plan = plans
        .get(plan)
        .filter(|plan| E::IS_OURS && plan.pace().has_steps())?;
    let deadline = Deadline::in_time(*run_limit);
    let outcomes = plan.run(seed, true, &|| deadline.is_over());
    let picture = RunPicture::of_trace(&outcomes.trace?, &outcomes.history)?;
    Some((seed, picture))
}

/// Returns the next seeds, ten times as many as before. After a single seed, returns the first few seeds.
fn next_seeds(range: &Range<u64>, runs: u64) -> String {
    let end = match range.end {
        u64::MAX => range.start.saturating_add(runs),
        end => end,
    };
    match end.saturating_sub(range.start) {
        0 | 1 => "--seeds 0..20".to_owned(),
        _ => format!("--seeds {end}..{}", end.saturating_mul(10)),
    }
}

fn event_of<'a, E: Experiment>(plan: &E, drawn: &'a str, ended: &'a Ended) -> Event<'a> {
    let (seed, workload) = (ended.run.seed, plan.workload().name);
    match &ended.outcomes {
        Ok(outcomes) => Event::Run {
            seed,
            workload,
            drawn,
            answer: outcomes.verdict.answer().name(),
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

/// Describes a run in a line. `drawn` are the flags that the seed drew.
fn run_line(ended: &Ended, drawn: &str) -> String {
    let seed = match drawn.trim_end() {
        "" => ended.run.seed.to_string(),
        drawn => format!("{}, {drawn}", ended.run.seed),
    };
    match &ended.outcomes {
        Ok(outcomes) => {
            let (answer, violated) = (outcomes.verdict.answer().name(), &outcomes.violated);
            format!("seed {seed}: {answer} {violated} {}", outcomes.digest)
        }
        Err(message) => format!("seed {seed}: panicked: {message}"),
    }
}
