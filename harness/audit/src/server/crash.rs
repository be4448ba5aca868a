//! Describes a node or a client that has ended in a way in which it must not.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;
use std::process::ExitStatus;

use rustix::process::Signal;
use serde::{Deserialize, Serialize};
use tribunal_checkers::Verdict;
use tribunal_engine::investigate::regression::in_group;
use tribunal_engine::judge::violated::PROCESSES;
use tribunal_histories::NodeId;

use super::logs::reports::{last_exception, last_words};
use crate::ending::invalid;
use crate::output::{end_of_log, shown};
use crate::platform::process::exit::fatal_signal;

/// The signals with which a program ends after a panic or another report. Any other is a defect of its own.
const SIGNALS_AFTER_REPORT: [Signal; 3] = [Signal::ABORT, Signal::ILL, Signal::TRAP];

/// The beginnings of words with which programs report their own bugs, in any format.
const BUG_WORDS: [&str; 2] = ["panic", "assert"];

/// Which process has crashed, and when.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Occasion {
    /// The node should have kept running.
    Running(NodeId),
    /// The node was in a graceful stop.
    Stop(NodeId),
    /// The node was being stopped after the run.
    Shutdown(NodeId),
    /// The node's disk was full or had errors.
    BadDisk(NodeId),
    /// A process below the node has crashed, and the node has survived that.
    Child(NodeId),
    /// The client with this number.
    Client(usize),
}

impl Occasion {
    pub(crate) fn node(self) -> Option<NodeId> {
        match self {
            Self::Running(node)
            | Self::Stop(node)
            | Self::Shutdown(node)
            | Self::BadDisk(node)
            | Self::Child(node) => Some(node),
            Self::Client(_) => None,
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Crash {
    pub(crate) occasion: Occasion,
    status: String,
    /// The name of the fatal signal of which it has died.
    signal: Option<String>,
    /// The tail of its log at that moment. It names no folder, because that of a shrunk run is moved afterwards.
    log: String,
    /// The signature of the panic or other report with which it ended, if there is one.
    report: Option<String>,
    /// Without one, the last exception or line of a program that has chosen to exit.
    last_line: Option<String>,
    /// The group of its node, if the subject has several.
    #[serde(default)]
    pub(crate) group: Option<String>,
    /// The limit of its restart policy, if it has exceeded that.
    #[serde(default)]
    pub(crate) restart_limit: Option<u32>,
    /// The number of its starts in a row that had already failed.
    #[serde(default)]
    pub(crate) failed_starts: u32,
}

/// Returns what a log has from an offset on.
pub(crate) fn output_since(log: &Path, offset: u64) -> String {
    let mut bytes = Vec::new();
    // A log that cannot be read is treated as empty.
    let _ = File::open(log).and_then(|mut file| {
        file.seek(SeekFrom::Start(offset))?;
        file.read_to_end(&mut bytes)
    });
    String::from_utf8_lossy(&bytes).into_owned()
}

impl Crash {
    /// Describes the end of a process. `output` is the part of its log that may explain it.
    pub(crate) fn new(occasion: Occasion, status: ExitStatus, log: &Path, output: &str) -> Self {
        let is_routine = |line: &&str| {
            ["info", "debug"]
                .iter()
                .any(|level| line.to_lowercase().contains(level))
        };
        let last_line = output.trim_end().lines().last();
        let last_line = last_line.filter(|it| !is_routine(it));
        let (exception, last_line) = match status.code() {
            Some(_) => (last_exception(output), last_line),
            None => (None, None),
        };

        // A long stack trace pushes the cause out of the tail.
        let name = log.file_name().unwrap_or_default().display();
        let tail = end_of_log(log);
        let cause = output.lines().find(|line| last_words(line).is_some());
        let tail = match cause
            .or(exception)
            .filter(|line| !tail.contains(line.trim()))
        {
            Some(line) => format!("\n    {}\n    …{tail}", shown(line)),
            None => tail,
        };

        let signal = fatal_signal(status);
        let may_follow_report = signal.is_none_or(|it| SIGNALS_AFTER_REPORT.contains(&it.0));
        Self {
            occasion,
            status: match (signal, status.code()) {
                (Some((_, name)), Some(_)) => format!("{status}, a shell's code for {name}"),
                _ => status.to_string(),
            },
            group: None,
            restart_limit: None,
            failed_starts: 0,
            signal: signal.map(|(_, name)| name.to_owned()),
            report: may_follow_report.then(|| last_words(output)).flatten(),
            last_line: exception.or(last_line).map(str::to_owned),
            log: if tail.is_empty() {
                format!("Its log, {name}, is empty.")
            } else {
                format!("Last lines of {name}:{tail}")
            },
        }
    }

    pub(crate) fn report(&self) -> Option<&str> {
        self.report.as_deref()
    }

    /// Returns whether the process died of a fatal signal or a panic, and did not choose to exit.
    pub(crate) fn is_defect(&self) -> bool {
        self.signal.is_some() || self.report.is_some()
    }

    /// Returns whether its last lines suggest a bug, which a restart policy would only hide.
    fn mentions_bug(&self) -> bool {
        let log = self.log.to_lowercase();
        BUG_WORDS.iter().any(|word| log.contains(word))
    }

    /// Returns whether the process died of the same fatal signal as one with this status.
    pub(crate) fn has_signal_of(&self, status: ExitStatus) -> bool {
        fatal_signal(status).is_some_and(|it| self.signal.as_deref() == Some(it.1))
    }

    /// Returns what tells it from other crashes. Regression files depend on it.
    pub(crate) fn signature(&self) -> String {
        match &self.group {
            // A report names its place in the program, which an exit status does not.
            Some(group) if self.report.is_none() => in_group(group, &self.cause()),
            _ => self.cause(),
        }
    }

    fn cause(&self) -> String {
        let cause = self.signal.as_ref().unwrap_or(&self.status);
        match (&self.report, self.occasion) {
            (Some(report), _) => report.clone(),
            (None, Occasion::Running(_)) => self.last_line.as_ref().unwrap_or(&self.status).clone(),
            (None, Occasion::Stop(_) | Occasion::Shutdown(_)) => format!("{cause} while stopping"),
            (None, Occasion::BadDisk(_)) => format!("{cause} after a disk error"),
            (None, Occasion::Child(_)) => format!("{cause} in a child process"),
            (None, Occasion::Client(_)) => format!("{cause} in a client"),
        }
    }

    fn summary(&self) -> String {
        let what = match self.occasion {
            Occasion::Running(node) => format!("{node} exited unexpectedly"),
            Occasion::Stop(node) => format!("{node} crashed in a graceful stop"),
            Occasion::Shutdown(node) => format!("{node} crashed in the shutdown after the run"),
            Occasion::BadDisk(node) => format!("{node} crashed after a disk fault"),
            Occasion::Child(node) => format!("a child process of {node} crashed"),
            Occasion::Client(number) => format!("client {number} crashed"),
        };
        format!("{what} ({})", self.status)
    }

    pub(crate) fn verdict(&self) -> Verdict {
        let rule = match self.occasion {
            Occasion::Running(_) if self.failed_starts > 0 && self.restart_limit.is_none() => {
                "It was started again several times, and exited each time. A node must be able to start once the faults have ended."
            }
            Occasion::Running(_) if !self.is_defect() && !self.mentions_bug() => {
                "No fault killed it, so it should have kept running. If it relies on a supervisor, set `restart`."
            }
            Occasion::Running(_) => "No fault killed it, so it should have kept running.",
            Occasion::Stop(_) | Occasion::Shutdown(_) => {
                "After its stop signal, a node may exit with any code, but must not crash."
            }
            Occasion::BadDisk(_) => {
                "With a full or failing disk or a damaged file, a node may exit or abort on purpose, but must not crash."
            }
            Occasion::Child(_) => {
                "No fault does that. A script or a supervisor that survives the crash only hides it."
            }
            Occasion::Client(_) => {
                "No fault does that, so the defect is in the client program or in its libraries."
            }
        };
        let rule = match self.restart_limit {
            Some(limit) => format!(
                "It kept exiting, and its restart policy has reached the limit of {limit} in a row."
            ),
            None => rule.to_owned(),
        };
        let sentences = vec![self.summary(), rule, self.log.clone()];
        invalid(PROCESSES, Vec::from_iter(self.occasion.node()), sentences)
    }

    /// Describes the crash for a verdict that is about another failure.
    pub(crate) fn aside(&self) -> [String; 2] {
        [
            format!("In addition, {}.", self.summary()),
            self.log.clone(),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crash_shows_its_cause_once_however_long_the_stack_is() {
        let log = tempfile::NamedTempFile::new().unwrap();
        for frames in [1, 30] {
            let output = "panic: no snapshot\n".to_owned() + &"main.run()\n".repeat(frames);
            std::fs::write(&log, &output).unwrap();
            let occasion = Occasion::Running(NodeId::from_index(0));
            let crash = Crash::new(occasion, ExitStatus::default(), log.path(), &output);
            assert_eq!(crash.log.matches("panic: no snapshot").count(), 1);
        }
    }
}
