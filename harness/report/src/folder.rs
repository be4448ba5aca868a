//! The run folder: everything that a command has found, for `serve`, `replay`, `shrink` and CI.
//!
//! ```text
//! target/tribunal/latest → 2026-01-31T09-30-00-raft-register/
//!   run.json  verdict.json  index.html  summary.md  junit.xml  failure.svg
//!   failures/705ee0/
//!     README.txt  failure.svg  history.html  history.jsonl  history.edn  trace.jsonl  replay.sh
//! ```
//!
//! A file that cannot be written causes a warning, and never changes the verdict.

use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use chrono::{DateTime, SecondsFormat};
use maud::Html;
use quick_junit::TestCase;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tribunal_engine::investigate::finding::{Finding, Replay};
use tribunal_engine::stored::Version;
use tribunal_engine::util::command::{program, quoted};
use tribunal_engine::util::secrets;
use tribunal_histories::{Format, History, Trace, file};

use crate::directory::{kept, latest, refuse_newer, write_report, write_report_json, write_text};
use crate::exit::{Exit, Failure};
use crate::explanation::{Explanation, replay_command};
use crate::pages::html;
use crate::report::{Fact, Report};
use crate::terminal::{self, Detail};
use crate::{json, junit, markdown};

/// The format version in `run.json`. It covers the layout of the folder, and the files without a version of their own.
const VERSION: u32 = 1;

/// The most log files that a page links to.
const LOGS_MAX: usize = 24;

/// The folder of a running command. If it is dropped unfinished, it records that the run has ended without a verdict.
pub struct RunFolder {
    /// The folder that contains all run folders.
    out: PathBuf,
    path: PathBuf,
    record: RunRecord,
    /// Shows that the command is running, until its process ends in any way.
    _lock: Option<fs::File>,
}

/// `run.json`: what was run, and whether it was completed. It is written at the start, and again at the end.
#[derive(Serialize)]
struct RunRecord {
    version: Version<VERSION>,
    tool_version: &'static str,
    commit: Option<&'static str>,
    command: Vec<String>,
    config: Value,
    host: String,
    started: String,
    ended: Option<String>,
    complete: bool,
    runs: u64,
    exit_code: Option<u8>,
}

/// How a command ended.
pub struct Ending<'a> {
    /// The content of `verdict.json`: an object with `conclusion` and `findings`.
    pub verdict: &'a Value,
    /// Further parts of the page, below the failures.
    pub extra: Html,
    /// The number of runs.
    pub runs: u64,
    /// The exit code.
    pub exit: Exit,
    /// The JUnit test cases, if there should not be one for each property.
    pub cases: Option<Vec<TestCase>>,
}

impl Ending<'_> {
    /// Renders the JUnit report.
    pub fn junit_xml(&self, report: &Report<'_>) -> String {
        let by_property = || junit::cases(report, self.exit == Exit::Valid);
        junit::render(report, self.cases.clone().unwrap_or_else(by_property))
    }
}

impl RunFolder {
    /// Uses a folder that [`crate::directory::run_directory`] has created. `config` has the values of the command's flags.
    pub fn at(out: &Path, path: PathBuf, arguments: &[String], config: Value) -> Self {
        let record = RunRecord {
            version: Version,
            tool_version: env!("CARGO_PKG_VERSION"),
            commit: crate::build::COMMIT.get().copied(),
            command: arguments.to_vec(),
            config,
            host: format!("{} {}", std::env::consts::OS, std::env::consts::ARCH),
            started: now(),
            ended: None,
            complete: false,
            runs: 0,
            exit_code: None,
        };
        let folder = Self {
            out: out.to_owned(),
            _lock: fs::File::open(&path)
                .ok()
                .filter(|folder| folder.lock_shared().is_ok()),
            path,
            record,
        };
        folder.write_record();
        folder
    }

    /// Returns the folder.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the arguments of this process.
    pub fn arguments(&self) -> &[String] {
        &self.record.command
    }

    /// Returns the folder of a failure.
    pub fn failure_path(&self, id: &str) -> PathBuf {
        self.path.join("failures").join(id)
    }

    /// Writes the files of a failure, and lists them in its explanation. `history` is that of the whole run, unless it
    /// is stored elsewhere.
    pub fn write_failure(
        &self,
        failure: &mut Explanation<'_>,
        history: Option<&History>,
        trace: Option<&Trace>,
    ) {
        let folder = self.failure_path(&failure.id);
        kept(failure_files(&folder, failure, history, trace));
        let original = history.filter(|it| it.len() != failure.history.len());
        failure.operations_before_shrinking = original.map(|it| it.invocations().count());

        let names = [
            "failure.svg",
            "history.html",
            "trace.jsonl",
            "trace.full.jsonl",
            "history.jsonl",
            "history.edn",
            "regression.txt",
            "seeds.txt",
            "replay.sh",
        ];
        let existing = names.iter().filter(|name| folder.join(name).exists());
        failure.files = existing
            .map(|name| format!("failures/{}/{name}", failure.id))
            .collect();
    }

    /// Writes the files of a finding, and returns it as JSON.
    pub fn write_finding(&self, finding: &Finding, failure: &mut Explanation<'_>) -> Value {
        let folder = self.failure_path(&failure.id);
        let replay = replay_command(finding, &folder);
        let replay =
            replay.filter(|command| failure.more_links.iter().all(|link| link.text != *command));
        failure
            .more_links
            .extend(replay.map(|command| Fact::new("replay", command)));
        let node = finding
            .nodes()
            .first()
            .zip(finding.timeline.as_ref())
            .filter(|(node, timeline)| node.index() < timeline.nodes)
            .map(|(node, timeline)| timeline.id(node.index()));
        if let Some((recording, node)) = finding.artifacts.recording.as_ref().zip(node) {
            let command = tribunal_engine::util::command::of_trace(recording);
            failure.more_links.push(Fact::new(
                "debug",
                format!("{command} --debug {}", quoted(node)),
            ));
        }
        let json = json::finding(finding, failure, &folder);

        kept(self.finding_files(&folder, finding, &json));
        self.write_failure(failure, Some(&finding.run.history), finding.trace.as_ref());
        failure.files.extend(
            finding
                .artifacts
                .logs
                .iter()
                .flat_map(|logs| self.log_files(logs)),
        );
        json
    }

    /// Writes the report in every medium, and adds the link to its page if that was written. Returns the JUnit report.
    pub fn finish(mut self, report: &mut Report<'_>, ending: &Ending<'_>) -> String {
        let arguments = self
            .record
            .command
            .iter()
            .skip(1)
            .map(|argument| quoted(argument));
        let command: Vec<_> = [program().to_owned()]
            .into_iter()
            .chain(arguments)
            .collect();
        // A page would escape a secret before it is hidden there.
        report.command = Some(secrets::hide(&command.join(" ")).into_owned());

        let summary = format!(
            "{}\n<sub>{}</sub>\n",
            markdown::render(report),
            crate::build::name()
        );
        let junit = ending.junit_xml(report);
        let write = |name: &str, text: &str| kept(write_report(&self.path.join(name), text));
        kept(write_report_json(
            &self.path.join("verdict.json"),
            ending.verdict,
        ));
        write("junit.xml", &junit);
        write("summary.md", &summary);
        if let Some(first) = report.failures.first() {
            write("failure.svg", &html::svg(first));
        }
        if write("index.html", &html::render(report, &ending.extra)).is_some() {
            let page = latest(&self.out, &self.path).join("index.html");
            report.links.insert(0, Fact::new("report", page.display()));
        }

        tell_github(report, &summary);

        self.record.complete = ending.exit != Exit::Interrupted;
        self.record.runs = ending.runs;
        self.record.exit_code = Some(ending.exit.code());
        junit
    }

    fn write_record(&self) {
        kept(write_report_json(&self.path.join("run.json"), &self.record));
    }

    fn finding_files(&self, folder: &Path, finding: &Finding, json: &Value) -> Result<(), Failure> {
        create(folder)?;
        if let Some(full) = finding
            .run
            .trace
            .as_ref()
            .filter(|_| finding.trace.is_some())
        {
            write_trace(&folder.join("trace.full.jsonl"), full)?;
        }
        write_report_json(
            &folder.join("counterexample.json"),
            &(json, &finding.run.verdict),
        )?;
        let seeds: String = finding
            .seeds
            .iter()
            .map(|seed| format!("{seed}\n"))
            .collect();
        write_text(&folder.join("seeds.txt"), &seeds)?;
        write_text(&folder.join("replay.sh"), &self.replay_script(finding))
    }

    /// Returns a script that reproduces a finding from any working directory.
    fn replay_script(&self, finding: &Finding) -> String {
        let here = |file: &str| format!("\"$(dirname \"$0\")\"/{}", quoted(file));
        let recording = finding.artifacts.recording.as_deref();
        let recording = recording.and_then(|recording| recording.strip_prefix(&self.path).ok());

        let arguments = if finding.replay == Replay::Identical {
            format!("replay {}", here("trace.jsonl"))
        } else if let Some(recording) = recording {
            format!("replay {}", here(&format!("../../{}", recording.display())))
        } else if let Some(check) = &finding.artifacts.check {
            let levels = check.levels.iter().map(|it| format!(" --level {it}"));
            let (history, levels) = (here("history.jsonl"), String::from_iter(levels));
            format!("check {history} --model {}{levels}", check.model)
        } else {
            // The command may name files relative to the directory in which it ran.
            let directory = std::env::current_dir().unwrap_or_default();
            let command = &finding.command;
            let arguments = command.strip_prefix(program()).unwrap_or(command);
            return replay_script(Some(&directory), arguments.trim_start());
        };
        replay_script(None, &arguments)
    }

    /// Lists the non-empty logs in a folder, relative to the run folder.
    fn log_files(&self, folder: &Path) -> Vec<String> {
        let is_log = |entry: &fs::DirEntry| {
            let has_suffix = entry
                .path()
                .extension()
                .is_some_and(|suffix| suffix == "log" || suffix == "stderr");
            has_suffix && entry.metadata().is_ok_and(|file| file.len() > 0)
        };
        let logs = fs::read_dir(folder)
            .into_iter()
            .flatten()
            .flatten()
            .filter(is_log);
        let logs = logs.filter_map(|entry| {
            Some(
                entry
                    .path()
                    .strip_prefix(&self.path)
                    .ok()?
                    .display()
                    .to_string(),
            )
        });

        let mut logs: Vec<_> = logs.collect();
        // The logs of nodes have shorter names than those of clients, and matter more.
        logs.sort_by(|one, other| (one.len(), one).cmp(&(other.len(), other)));
        logs.truncate(LOGS_MAX);
        logs
    }
}

/// Returns a `replay.sh` that runs Tribunal with these arguments, which are already quoted for the shell.
pub fn replay_script(directory: Option<&Path>, arguments: &str) -> String {
    let cd = directory.map(|it| format!("cd {} 2>/dev/null\n", quoted(&it.to_string_lossy())));
    let (cd, program) = (cd.unwrap_or_default(), program());
    format!(
        "#!/bin/sh\n# TRIBUNAL=path/to/tribunal sh replay.sh\n{cd}exec \"${{TRIBUNAL:-{program}}}\" {arguments} \"$@\"\n"
    )
}

/// Checks the format version of a run folder, given that folder or one of its `failures/*` or `nodes/*`.
///
/// # Errors
/// If a later release wrote it.
pub fn check_version(folder: &Path) -> Result<(), Failure> {
    let records = ["run.json", "../../run.json"].map(|name| folder.join(name));
    let record = records.iter().find(|record| record.is_file());
    record.map_or(Ok(()), |record| refuse_newer::<VERSION>(record))
}

/// The fields that each of Tribunal's `run.json` has. Other tools have files of that name too.
#[derive(Deserialize)]
#[expect(dead_code, reason = "only the presence of most fields matters")]
struct Signature {
    tool_version: String,
    command: Vec<String>,
    config: Value,
    host: String,
    started: String,
    complete: bool,
    runs: u64,
}

fn signature(folder: &Path) -> Option<Signature> {
    let path = Some(folder.join("run.json")).filter(|it| it.is_file())?;
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

/// Returns whether Tribunal has created a folder for a run.
pub fn is_run(folder: &Path) -> bool {
    signature(folder).is_some()
}

/// Returns when the run in a folder began. Unlike the folder's name and times, that survives a move or a copy.
pub fn start_of(folder: &Path) -> Option<SystemTime> {
    let started = DateTime::parse_from_rfc3339(&signature(folder)?.started);
    started.ok().map(SystemTime::from)
}

/// Returns whether the command of a run folder is still running. If the file system cannot tell, it may be.
pub fn is_in_use(folder: &Path) -> bool {
    !fs::File::open(folder).is_ok_and(|folder| folder.try_lock().is_ok())
}

impl Drop for RunFolder {
    fn drop(&mut self) {
        self.record.ended = Some(now());
        self.write_record();
    }
}

fn failure_files(
    folder: &Path,
    failure: &Explanation<'_>,
    history: Option<&History>,
    trace: Option<&Trace>,
) -> Result<(), Failure> {
    create(folder)?;
    if let Some(history) = history {
        write_history(folder, history)?;
    }
    if let Some(trace) = trace {
        write_trace(&folder.join("trace.jsonl"), trace)?;
    }

    let write = |name: &str, text: &str| write_report(&folder.join(name), text);
    write(
        "README.txt",
        &(terminal::plain_failure(failure, Detail::Verbose) + "\n"),
    )?;
    write("failure.svg", &html::svg(failure))?;
    html::history_page(failure).map_or(Ok(()), |page| write("history.html", &page))
}

/// In a GitHub job, annotates the verdict and appends the summary to that of the step.
fn tell_github(report: &Report<'_>, summary: &str) {
    if std::env::var_os("GITHUB_ACTIONS").is_some() {
        for annotation in markdown::annotations(report) {
            crate::progress::workflow_command(&annotation);
        }
    }
    if let Some(path) = std::env::var_os("GITHUB_STEP_SUMMARY") {
        let file = OpenOptions::new().create(true).append(true).open(&path);
        let written = file.and_then(|mut file| file.write_all(secrets::hide(summary).as_bytes()));
        kept(written.map_err(Failure::cannot("write", Path::new(&path))));
    }
}

/// Writes a trace, and creates its folder if needed.
///
/// # Errors
/// If the file cannot be written.
pub fn write_trace(path: &Path, trace: &Trace) -> Result<(), Failure> {
    create(path.parent().unwrap_or(Path::new("")))?;
    file::write_with(path, |out| trace.write(out)).map_err(Failure::cannot("write", path))
}

/// Writes `history.jsonl` and, for Knossos and Elle, `history.edn`. Creates the folder if needed.
///
/// # Errors
/// If a file cannot be written.
pub fn write_history(folder: &Path, history: &History) -> Result<(), Failure> {
    create(folder)?;
    for (name, format) in [
        ("history.jsonl", Format::Jsonl),
        ("history.edn", Format::Edn),
    ] {
        let path = folder.join(name);
        file::write_with(&path, |out| {
            let mut writer = format.writer(out).map_err(io::Error::other)?;
            history
                .records()
                .try_for_each(|event| writer.write(&event))?;
            writer.finish()
        })
        .map_err(Failure::cannot("write", &path))?;
    }
    Ok(())
}

fn create(folder: &Path) -> Result<(), Failure> {
    fs::create_dir_all(folder).map_err(Failure::cannot("create", folder))
}

/// Returns the current time in the format of RFC 3339.
fn now() -> String {
    chrono::Utc::now().to_rfc3339_opts(SecondsFormat::Nanos, true)
}
