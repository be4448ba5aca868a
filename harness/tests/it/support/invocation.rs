//! Runs the program in a separate directory for each test.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::LazyLock;
use std::{env, fs};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

/// The search path, with Python's real interpreter first. A version manager puts a shell script in its place, which
/// takes longer to start than most tests take to run.
pub(crate) static PATH: LazyLock<OsString> = LazyLock::new(|| {
    let script = "import os, sys; print(os.path.dirname(sys.executable), end='')";
    let python = Command::new("python3").args(["-c", script]).output();
    let folder = python.ok().filter(|python| python.status.success());
    let folder = folder.map(|python| PathBuf::from(OsString::from_vec(python.stdout)));

    let others = env::var_os("PATH").unwrap_or_default();
    env::join_paths(folder.into_iter().chain(env::split_paths(&others))).unwrap()
});

/// The number of attempts at a command in real time, after which an unknown verdict counts.
const REAL_TIME_ATTEMPTS: usize = 5;

/// Sends a signal to a process that the test has started.
pub(crate) fn send_signal(process: u32, signal: Signal) {
    let pid = Pid::from_raw(process.try_into().unwrap()).unwrap();
    kill_process(pid, signal).unwrap();
}

/// A directory in which the program is run.
pub(crate) struct Place {
    directory: TempDir,
}

/// The result of an invocation.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) code: Option<i32>,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl Place {
    pub(crate) fn new() -> Self {
        let directory = tempfile::tempdir().expect("there is room for a directory");
        Self { directory }
    }

    /// Creates a directory with one file.
    pub(crate) fn with(name: &str, content: impl AsRef<[u8]>) -> Self {
        let place = Self::new();
        place.write(name, content);
        place
    }

    pub(crate) fn path(&self) -> &Path {
        self.directory.path()
    }

    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.path().join(name), content).expect(name);
    }

    pub(crate) fn read(&self, name: &str) -> String {
        let path = self.path().join(name);
        fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    }

    /// Returns the command for the program with these arguments, which are split as in a shell. It is not started yet.
    pub(crate) fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
        command
            .args(shell_words::split(arguments).expect(arguments))
            .current_dir(self.path())
            .env("PATH", &*PATH)
            .env("NO_COLOR", "1")
            .env_remove("TRIBUNAL_REGRESSIONS")
            .env_remove("GITHUB_STEP_SUMMARY");
        command
    }

    /// Runs the binary.
    pub(crate) fn run(&self, arguments: &str) -> Ended {
        let output = self.command(arguments).output().expect("the binary runs");
        output.into()
    }

    /// Runs a command in real time until it has a verdict. A busy machine may rightly make a run unknown, but it must
    /// never turn valid into invalid, or the reverse.
    pub(crate) fn run_until_decided(&self, arguments: &str) -> Ended {
        let mut earlier = (1..REAL_TIME_ATTEMPTS).map(|_| self.run(arguments));
        let decided = earlier.find(|ended| ended.code != Some(2));
        decided.unwrap_or_else(|| self.run(arguments))
    }

    /// Runs several commands, one on each line: the expected exit code, the arguments, and after `=>` a part of the
    /// expected output.
    #[track_caller]
    pub(crate) fn run_all(&self, table: &str) {
        for line in table.lines().map(str::trim) {
            let (command, says) = line.split_once(" => ").unwrap_or((line, ""));
            let (code, arguments) = command.split_once(' ').expect(line);
            let ended = if arguments.contains("--real-time") && code != "2" {
                self.run_until_decided(arguments)
            } else {
                self.run(arguments)
            };
            assert_eq!(ended.code, code.parse().ok(), "{line}: {ended:?}");
            ended.says(says);
        }
    }

    /// Returns the directory of the latest run.
    pub(crate) fn latest(&self) -> PathBuf {
        self.path().join("target/tribunal/latest")
    }

    /// Returns a file of the latest run.
    pub(crate) fn file(&self, name: &str) -> String {
        self.read(&format!("target/tribunal/latest/{name}"))
    }

    /// Parses a JSON file of the latest run.
    pub(crate) fn json(&self, name: &str) -> serde_json::Value {
        serde_json::from_str(&self.file(name)).expect(name)
    }
}

impl From<Output> for Ended {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code(),
            out: String::from_utf8_lossy(&output.stdout).into_owned(),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

impl Ended {
    /// Requires this exit code.
    #[track_caller]
    pub(crate) fn with(self, code: i32) -> Self {
        assert_eq!(self.code, Some(code), "{}\n{}", self.out, self.err);
        self
    }

    /// Requires that the output contains this text. If there is no output, the error message must contain it.
    #[track_caller]
    pub(crate) fn says(self, text: &str) -> Self {
        let answer = if self.out.is_empty() {
            &self.err
        } else {
            &self.out
        };
        assert!(answer.contains(text), "no `{text}` in\n{answer}");
        self
    }

    /// Requires that the report's line of faults counts this kind.
    #[track_caller]
    pub(crate) fn injected(self, fault: &str) -> Self {
        let line = self.out.lines().find(|it| it.starts_with("  faults "));
        assert!(line.is_some_and(|it| it.contains(fault)), "{}", self.out);
        self
    }

    /// Returns the output's lines as JSON.
    pub(crate) fn json(&self) -> Vec<serde_json::Value> {
        let lines = self.out.lines();
        lines
            .map(|line| serde_json::from_str(line).expect(line))
            .collect()
    }
}
