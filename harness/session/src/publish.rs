//! Stores and prints the result of a command.
//!
//! Every command with a verdict ends in [`publish`]. A sweep calls it with the engine's conclusion. The other commands
//! collect their failures in a [`Publisher`], which derives a conclusion from their report.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Instant;

use maud::Html;
use quick_junit::TestCase;
use serde_json::{Value, json};
use tribunal_checkers::Answer;
use tribunal_engine::conclude::verdict::Status;
use tribunal_histories::{History, Trace};
use tribunal_report::directory::{kept, link_latest, new_directory, write_text};
use tribunal_report::event::{Event, EventLog};
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::explanation::Explanation;
use tribunal_report::folder::{Ending, RunFolder, replay_script};
use tribunal_report::progress::now;
use tribunal_report::terminal::{Detail, plain, print, print_report};
use tribunal_report::{Report, junit};

use crate::Invocation;
use crate::files::outputs;
use crate::options::{MessageFormat, ReportOptions};
use crate::outcome::{Finding, Outcome, Summary};

/// The run folder of a command, and the flags that say how to report.
pub struct Publisher<'a> {
    args: &'a ReportOptions,
    /// `None` if it cannot be created. That causes a warning, and the command goes on.
    folder: Option<RunFolder>,
    started: Instant,
    /// The failures so far, for `verdict.json`.
    findings: Vec<Finding>,
    /// The number of runs, searches or files, for the list of `tribunal serve`.
    pub runs: u64,
    /// The JUnit test cases, if there should not be one for each property.
    pub cases: Option<Vec<TestCase>>,
    /// Further parts of the page.
    pub extra: Html,
    /// The lines for `--message-format json`, if the command has its own. The default is the content of `verdict.json`.
    pub json: Option<Vec<String>>,
    /// Further fields of the conclusion in `verdict.json`.
    pub conclusion: Value,
    /// What limits the verdict, for a process that waits for the outcome.
    pub summary: Summary,
}

impl<'a> Publisher<'a> {
    /// Creates the run folder. If one of the command's inputs is in the latest run, that run stays the latest, so that
    /// `tribunal replay` and then `tribunal shrink` refer to the same failure.
    pub fn begin(
        args: &'a ReportOptions,
        name: &str,
        invocation: &Invocation,
        inputs: &[PathBuf],
    ) -> Self {
        let latest = fs::canonicalize(args.out.join("latest"));
        let is_in_latest = |input: &PathBuf| match (&latest, fs::canonicalize(input)) {
            (Ok(latest), Ok(input)) => input.starts_with(latest),
            _ => false,
        };
        let keeps_latest = inputs.iter().any(is_in_latest);

        let folder = new_directory(&args.out, name).map(|path| {
            if !keeps_latest {
                link_latest(&args.out, &path);
            }
            RunFolder::at(
                &args.out,
                path,
                &invocation.arguments,
                json!(invocation.flags),
            )
        });
        Self {
            args,
            folder,
            started: now(),
            findings: Vec::new(),
            runs: 1,
            cases: None,
            extra: Html::default(),
            json: None,
            conclusion: Value::Null,
            summary: Summary::default(),
        }
    }

    /// Returns the run folder.
    pub fn path(&self) -> Option<&Path> {
        self.folder.as_ref().map(RunFolder::path)
    }

    /// Lists a failure in `verdict.json`, and creates its folder with a `replay.sh`. The caller must store there what
    /// `tribunal replay` needs.
    pub fn add_failure(&mut self, failure: &Explanation<'_>) -> Option<PathBuf> {
        let details = json!({ "because": failure.reasons });
        self.findings.push(Finding::of(failure, &details));

        let folder = self.folder.as_ref()?.failure_path(&failure.id);
        kept(fs::create_dir_all(&folder).map_err(Failure::cannot("create", &folder)))?;
        let script = replay_script(None, r#"replay "$(dirname "$0")""#);
        kept(write_text(&folder.join("replay.sh"), &script))?;
        Some(folder)
    }

    /// Writes the text and the pictures of a failure that was added, and these recordings of it.
    pub fn write_failure(
        &self,
        failure: &mut Explanation<'_>,
        history: Option<&History>,
        trace: Option<&Trace>,
    ) {
        if let Some(folder) = &self.folder {
            folder.write_failure(failure, history, trace);
        }
    }

    /// Adds a failure that has a trace, and writes all its files.
    pub fn store_trace(&mut self, failure: &mut Explanation<'_>, trace: &Trace) {
        self.add_failure(failure);
        self.write_failure(failure, Some(failure.history), Some(trace));
    }

    /// Stores and prints the report. Returns the exit code, after `--expect` and `--fail-on`.
    pub fn finish(self, mut report: Report<'_>, exit: Exit) -> Exit {
        // Only the report's status can make a command pass.
        let exit = if exit == Exit::Valid {
            report.status.into()
        } else {
            exit
        };
        let (args, exit) = (self.args, self.args.exit_code(exit));
        self.store(&mut report, exit);
        show(args, &report);
        exit
    }

    /// Writes the outcome, if another process waits for it.
    fn store_outcome(&self, report: &Report<'_>) {
        let (Some(path), Some(folder)) = (&self.args.outcome, &self.folder) else {
            return;
        };

        let with_files =
            |it: &Finding| it.clone().with_files(&folder.failure_path(&it.fingerprint));
        let mut outcome = Outcome {
            conclusion: self.summary.clone(),
            findings: self.findings.iter().map(with_files).collect(),
            subtotal: None,
        };
        outcome.conclusion.answer = Some(report.status.answer());
        kept(Outcome::write(Ok(&outcome), path));
    }

    /// Completes the report and stores it with this exit code. Prints it only if JSON is wanted.
    pub fn store(self, report: &mut Report<'_>, exit: Exit) {
        if exit == Exit::Interrupted {
            report.mark_interrupted();
        }
        report.elapsed = self.started.elapsed();

        let is_unknown = report.status.answer() == Answer::Unknown;
        let mut verdict = json!({
            "conclusion": {
                "answer": report.status.answer(),
                "headline": report.headline,
                "what": format!("{}: {}", report.title, report.headline),
                "reasons": Vec::from_iter(is_unknown.then_some(&report.headline)),
                "nondeterministic": report.status == Status::Nondeterministic,
                "interrupted": exit == Exit::Interrupted,
                "elapsed_ms": u64::try_from(report.elapsed.as_millis()).unwrap_or(u64::MAX),
            },
            "findings": self.findings,
            "exit_code": exit.code(),
        });
        for (name, value) in self.conclusion.as_object().into_iter().flatten() {
            verdict["conclusion"][name] = value.clone();
        }

        self.store_outcome(report);

        let ending = Ending {
            verdict: &verdict,
            extra: self.extra,
            runs: self.runs,
            exit,
            cases: self.cases,
        };
        let lines = self.json.unwrap_or_else(|| vec![verdict.to_string()]);
        publish(
            self.args,
            self.folder,
            report,
            &ending,
            JsonOutput::Lines(lines),
        );
    }
}

/// The output of a command with `--message-format json`.
pub enum JsonOutput {
    /// The event stream of a sweep, which still lacks its last event.
    Events(EventLog),
    /// Lines that are printed at the end.
    Lines(Vec<String>),
}

/// Writes a result to the run folder and to `--junit`, and ends the JSON output. Adds the outcome of `--expect` and the
/// link to the page to the report, which is then ready for [`show`].
pub fn publish(
    args: &ReportOptions,
    folder: Option<RunFolder>,
    report: &mut Report<'_>,
    ending: &Ending<'_>,
    json: JsonOutput,
) {
    report
        .facts
        .extend(args.expectation(report.status.answer()));

    let lines = match json {
        JsonOutput::Lines(lines) => lines,
        JsonOutput::Events(mut events) => {
            // Each failure has had its own event.
            let summary = Report {
                failures: Vec::new(),
                ..report.clone()
            };
            events.emit(&Event::Finished {
                conclusion: &ending.verdict["conclusion"],
                exit_code: ending.exit.code(),
                text: plain(&summary, Detail::Verbose),
            });
            events.finish();
            Vec::new()
        }
    };

    let junit = match folder {
        Some(folder) => folder.finish(report, ending),
        None => ending.junit_xml(report),
    };
    if let Some(file) = &args.junit {
        outputs::defer_error(outputs::write(file, outputs::JUNIT, &junit));
    }
    if args.message_format == MessageFormat::Json {
        lines.iter().for_each(|line| print(line));
    }
}

/// Prints a report, unless JSON is wanted.
pub fn show(args: &ReportOptions, report: &Report<'_>) {
    if args.message_format == MessageFormat::Human {
        print_report(report, args.detail());
    }
}

/// Returns the JUnit test case for one of several things that a command checks. It passes if its own exit code would be
/// 0.
pub fn test_case(args: &ReportOptions, name: &str, report: &Report<'_>) -> TestCase {
    let verdict = match report.status.answer() {
        verdict if args.exit_code(verdict.into()) == Exit::Valid => Answer::Valid,
        Answer::Unknown => Answer::Unknown,
        _ => Answer::Invalid,
    };
    let mut case = junit::judged(
        name,
        verdict,
        &report.headline,
        &plain(report, Detail::Verbose),
    );
    case.set_time(report.elapsed);
    case
}
