//! Starts the test binary again, as the audit, as one of its worlds, or as a client.
//!
//! ```text
//! store-1f3a --exact --nocapture is_linearizable -- tribunal-audit=0 audit '{…}'
//! ```
//!
//! The test harness takes the last arguments for names of tests that do not exist. When the test reaches its audit
//! number 0, that finds them, runs the audit with these options, and exits.

use std::cell::Cell;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::{Mutex, PoisonError};
use std::{fs, thread};

use serde_json::{Value, json};
use tribunal_audit::embedded::Host;
use tribunal_checkers::Answer;
use tribunal_engine::plan::workload::Entry;
use tribunal_report::exit::Exit;
use tribunal_session::invocation::RustTest;
use tribunal_session::options::MessageFormat;
use tribunal_session::outcome::Outcome;
use tribunal_simulator::testing::regressions::{self, Regressions};
use tribunal_simulator::testing::seeds::{self, Seeds};
use tribunal_simulator::testing::{Failure, Reason};

use super::settings::{Settings, literal};
use super::{Audited, child, client, workload};
use crate::cli::reporting_errors;

/// The beginning of the argument that gives a process its role. On standard output, it precedes the report.
const MARKER: &str = "tribunal-audit=";

/// The stack of a role. It is that of a main thread, because a test's is smaller.
const STACK: usize = 8 << 20;

/// The work for which an audit has started this process.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Role {
    /// The index of the audit in its test.
    pub(super) audit: usize,
    pub(super) words: Vec<String>,
}

impl Role {
    pub(super) fn of_this_process() -> Option<Self> {
        let arguments = std::env::args_os().map(|word| word.to_string_lossy().into_owned());
        Self::parse(&arguments.collect::<Vec<_>>())
    }

    /// Reads the last marker and the arguments after it.
    pub(super) fn parse(arguments: &[String]) -> Option<Self> {
        let position = arguments
            .iter()
            .rposition(|word| word.starts_with(MARKER))?;
        let mut words = shell_words::split(&arguments[position][MARKER.len()..]).ok()?;
        words.extend_from_slice(&arguments[position + 1..]);
        let (audit, words) = words.split_first()?;
        Some(Self {
            audit: audit.parse().ok()?,
            words: words.to_vec(),
        })
    }
}

/// Plays a role, and ends the process. It has its own thread, because the test's may be inside a tokio runtime.
#[expect(
    clippy::disallowed_methods,
    clippy::exit,
    reason = "the rest of the test must not run in this process"
)]
pub(super) fn finish(role: &(dyn Fn() -> Exit + Sync)) -> ! {
    let exit = thread::scope(|scope| {
        let thread = thread::Builder::new().stack_size(STACK);
        thread.spawn_scoped(scope, role).ok()?.join().ok()
    });
    std::process::exit(exit.unwrap_or(Exit::Internal).code().into())
}

/// Identifies an audit in a test binary.
#[derive(Debug)]
pub(super) struct Place {
    /// The name of the test, or `None` in a program without a test harness.
    pub(super) test: Option<String>,
    /// The index of the audit in the test.
    pub(super) audit: usize,
}

fn refused(what: &str, path: &Path) -> impl FnOnce(io::Error) -> Failure {
    let text = format!("cannot {what} {}", path.display());
    move |error| Failure::refused(format!("{text}: {error}"))
}

impl Place {
    /// Returns the place of the audit that the current thread has reached.
    pub(super) fn next() -> Result<Self, Failure> {
        thread_local!(static AUDITS: Cell<usize> = const { Cell::new(0) });

        let thread = thread::current();
        let name = thread.name().ok_or_else(|| {
            Failure::refused("an audit must run on the thread of its test, not on a spawned one")
        })?;
        Ok(Self {
            test: (name != "main").then(|| name.to_owned()),
            audit: AUDITS.replace(AUDITS.get() + 1),
        })
    }

    /// Returns the arguments that give the test binary a role in this audit.
    pub(super) fn arguments(&self, words: &str) -> Vec<String> {
        let mut arguments = Vec::new();
        if let Some(test) = &self.test {
            arguments.extend(["--exact", "--nocapture", "--include-ignored", "--quiet"]);
            // The audit appends the subcommand `world`, which must not select another test.
            if test != "world" {
                arguments.push("--skip=world");
            }
            arguments.extend([test, "--"]);
        }
        let marker = format!("{MARKER}{} {words}", self.audit);
        arguments.push(marker.trim_end());
        arguments.into_iter().map(str::to_owned).collect()
    }

    /// Returns the folder for the files of this audit: `target/tribunal/BINARY/TEST/INDEX`.
    fn folder(&self) -> PathBuf {
        let binary = std::env::current_exe().unwrap_or_default();
        let mut folders = binary.ancestors();
        let target = folders.find(|folder| folder.join("CACHEDIR.TAG").exists());
        let test = self.test.as_deref().unwrap_or("main").replace("::", ".");
        let folder = target.unwrap_or(Path::new("target")).join("tribunal");
        let folder = folder.join(regressions::binary_name().unwrap_or_default());
        folder.join(test).join(self.audit.to_string())
    }

    /// Does the work of a [child] that is not a client.
    pub(super) fn run_child(&self, workload: &'static Entry, words: &[String]) -> Exit {
        if writeln!(io::stdout(), "\n{MARKER}").is_err() {
            return Exit::Io;
        }

        let host = Box::leak(Box::new(Host {
            arguments: self.arguments(""),
            workload,
            restore: workload::restore,
        }));
        let test = RustTest {
            name: self.test.clone(),
        };
        reporting_errors(MessageFormat::Human, |_| child::run(host, test, words))
    }

    /// Runs the audit in a new process, and waits for its verdict.
    pub(super) fn start(
        &self,
        settings: &Settings,
        seeds: &Seeds,
        kept: Option<&Regressions>,
    ) -> Result<Audited, Failure> {
        /// Each audit uses all processors. Several at once would get less done in their budgets.
        static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

        let binary =
            std::env::current_exe().map_err(refused("find", Path::new("the test binary")))?;
        let package = std::env::current_dir().map_err(refused("find", Path::new(".")))?;
        let folder = package.join(self.folder());
        let (file, result) = (folder.join("subject.toml"), folder.join("result.json"));
        fs::create_dir_all(&folder).map_err(refused("create", &folder))?;
        let text = settings.file(&package, &self.client_command(&binary, &package));
        tribunal_histories::file::write(&file, text).map_err(refused("write", &file))?;
        // An earlier verdict must not be taken for this one.
        if result.exists() {
            fs::remove_file(&result).map_err(refused("remove", &result))?;
        }

        let options = settings.options(&file, &folder, seeds);
        let (mut options, invocation) =
            options.map_err(|error| Failure::refused(format!("{error:#}")))?;
        options.verdict.report.outcome = Some(result.clone());
        let regressions = &mut options.verdict.regressions;
        regressions.file = Some(kept.map_or("off".into(), |it| it.path.clone()));
        regressions.test_name = kept.map(|it| format!("{}/{}", it.test, self.audit));
        let words =
            child::arguments(options, invocation).map_err(|it| Failure::refused(it.to_string()))?;

        let mut command = Command::new(&binary);
        command
            .args(self.arguments(""))
            .args(words)
            .envs(tribunal_engine::util::secrets::variables())
            .stdin(Stdio::null());
        for variable in seeds::VARIABLES.into_iter().chain(["TRIBUNAL_REAL_TIME"]) {
            command.env_remove(variable);
        }

        let _alone = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
        let output = command.output().map_err(refused("start", &binary))?;
        conclude(&output, Outcome::read(&result).and_then(Result::ok))
    }

    /// Returns the command of a client. It runs in the test's working directory.
    fn client_command(&self, binary: &Path, package: &Path) -> Vec<String> {
        let shell = ["/bin/sh", "-c", r#"cd "$0" && exec "$@""#].map(str::to_owned);
        let paths = [package, binary].map(|path| literal(&path.to_string_lossy()));
        let arguments = self.arguments(&format!("{} {}", client::ROLE, client::ADDRESSES));
        shell.into_iter().chain(paths).chain(arguments).collect()
    }

    /// Keeps the outcome for the processes of later audits in the same test, which pass this one on their way.
    pub(super) fn store(&self, outcome: &Result<Audited, Failure>) -> Result<(), Failure> {
        let json = match outcome {
            Ok(Audited { runs, text }) => json!({ "text": text, "runs": runs }),
            Err(failure) => match &failure.reason {
                Reason::Invalid { seed, violated } => {
                    json!({ "text": failure.as_str(), "seed": seed, "violated": violated })
                }
                reason => {
                    json!({ "text": failure.as_str(), "refused": *reason == Reason::Refused })
                }
            },
        };
        let folder = self.folder();
        let written = fs::create_dir_all(&folder).and_then(|()| {
            tribunal_histories::file::write(folder.join("outcome.json"), json.to_string())
        });
        written.map_err(refused("write to", &folder))
    }

    pub(super) fn stored_outcome(&self) -> Result<Audited, Failure> {
        let json = read_json(&self.folder().join("outcome.json")).unwrap_or_default();
        let text = json["text"].as_str().unwrap_or_default().to_owned();
        match json["runs"].as_u64() {
            Some(runs) => Ok(Audited { runs, text }),
            None if json["refused"] == true => Err(Failure::refused(text)),
            None => {
                let violated = json["violated"].as_str().unwrap_or_default().to_owned();
                Err(Failure::new(reason(json["seed"].as_u64(), violated), text))
            }
        }
    }
}

fn read_json(path: &Path) -> Option<Value> {
    serde_json::from_slice(&fs::read(path).ok()?).ok()
}

/// Returns the reason of a failure, which is a violation if it has a seed.
fn reason(seed: Option<u64>, violated: String) -> Reason {
    seed.map_or(Reason::Unknown, |seed| Reason::Invalid { seed, violated })
}

/// Returns the result of an audit, given what its process has printed and stored.
#[expect(
    clippy::print_stderr,
    reason = "the test harness captures only these macros"
)]
pub(super) fn conclude(output: &Output, outcome: Option<Outcome>) -> Result<Audited, Failure> {
    let [stdout, stderr] =
        [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    let Some((_, report)) = stdout.split_once(&format!("{MARKER}\n")) else {
        return Err(Failure::refused(format!(
            "the test did not reach its audit when it was started again; it must do the same each time, on its own \
             thread\n{stdout}{stderr}"
        )));
    };
    let Some(Outcome {
        conclusion,
        findings,
        ..
    }) = outcome
    else {
        let why = format!(
            "{}\nthe audit could not run ({})",
            stderr.trim(),
            output.status
        );
        return Err(Failure::refused(why));
    };

    // The test harness shows this progress and any warnings if the test fails.
    eprint!("{stderr}");
    let text = report.trim_end().to_owned();
    if let (Some(runs), Some(Answer::Valid)) = (conclusion.totals.runs(), conclusion.answer)
        && output.status.success()
    {
        return Ok(Audited { runs, text });
    }

    let first = findings.into_iter().next().unwrap_or_default();
    let mut failure = Failure::new(reason(first.finding.seed, first.finding.violated), text);
    failure.entry = first.regression.map(|it| it.entry);
    Err(failure)
}
