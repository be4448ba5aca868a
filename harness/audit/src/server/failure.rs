//! Verdicts on programs that prevent a run from continuing, with what they wrote and where to find the rest.

use std::path::Path;
use std::process::ExitStatus;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_checkers::Verdict;
use tribunal_engine::judge::with_signature;
use tribunal_histories::NodeId;

use super::logs::reports::{last_exception, last_words};
use crate::ending::invalid;
use crate::output::{end_of_log, near, shown};
use crate::platform::process::node::NodeExit;

/// The property that nodes and helper programs keep running.
pub const PROCESSES: &str = "processes";

/// What to do with a server that goes to the background.
const FOREGROUND: &str = "Run it in the foreground, so that it can be killed and paused: use an option such as --foreground, \
                          --nodaemon or `daemonize no`, or end its start script with `exec`.";

/// Returns the verdict on a failure of something other than the system itself. Nothing is known after that.
pub(crate) fn failed(why: String) -> Verdict {
    Verdict::unknown(PROCESSES, why, vec!["the rest of the run".into()])
}

/// Returns the same verdict, with the end of the program's log.
pub(crate) fn failed_with_log(sentences: impl Into<Vec<String>>, log: &Path) -> Verdict {
    failed(with_log(sentences.into(), log).join("\n"))
}

/// Returns the verdict on a node whose health check timed out, for this reason.
pub(crate) fn health_check_failed(
    node: &str,
    timeout: Duration,
    why: &str,
    hint: &str,
    log: &Path,
) -> Verdict {
    let timeout_ms = timeout.as_millis();
    let mut sentences = vec![
        format!("{node} did not pass its health check within {timeout_ms} ms: {why}"),
        hint.to_owned(),
    ];
    // A health check command has its own log.
    let asked = log.with_extension("health.log");
    let last = end_of_log(&asked);
    if !last.is_empty() {
        sentences.push(format!("Last lines of {}:{last}", near(&asked)));
    }
    failed_with_log(sentences, log)
}

/// A node that exited during the workload although no fault killed it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Crash {
    node: NodeId,
    status: String,
    /// The tail of its log at that moment. It names no folder, because that of a shrunk run is moved afterwards.
    log: String,
    /// The signature of the panic or other report with which it ended, if there is one.
    pub(crate) signature: Option<String>,
    /// Without one, the last exception or line of a node that has chosen to exit.
    #[serde(default)]
    last_line: Option<String>,
}

/// Returns the name of the violation for a report of a defect. Each signature is a finding of its own.
pub(crate) fn violated_by_report(signature: &str) -> String {
    format!("{PROCESSES}: {signature}")
}

impl Crash {
    /// Describes a crash. The node's output since its last start begins at `log_start`.
    pub(crate) fn new(node: NodeId, status: ExitStatus, log: &Path, log_start: u64) -> Self {
        let output = std::fs::read(log).unwrap_or_default();
        let output = String::from_utf8_lossy(output.get(log_start as usize..).unwrap_or_default());
        let (name, tail) = (
            log.file_name().unwrap_or_default().display(),
            end_of_log(log),
        );
        let is_routine = |line: &&str| {
            ["info", "debug"]
                .iter()
                .any(|level| line.to_lowercase().contains(level))
        };
        let last_line = output
            .trim_end()
            .lines()
            .last()
            .filter(|it| status.code().is_some() && !is_routine(it));
        let exception = last_exception(&output).filter(|_| status.code().is_some());

        // A long stack trace pushes the cause out of the tail.
        let cause = output.lines().find(|line| last_words(line).is_some());
        let tail = match cause
            .or(exception)
            .filter(|line| !tail.contains(line.trim()))
        {
            Some(line) => format!("\n    {}\n    …{tail}", shown(line)),
            None => tail,
        };
        Self {
            last_line: exception.or(last_line).map(str::to_owned),
            node,
            status: status.to_string(),
            signature: last_words(&output),
            log: if tail.is_empty() {
                format!("Its log, {name}, is empty.")
            } else {
                format!("Last lines of {name}:{tail}")
            },
        }
    }

    pub(crate) fn violated(&self) -> String {
        self.signature
            .as_deref()
            .map_or(PROCESSES.to_owned(), violated_by_report)
    }

    fn summary(&self) -> String {
        format!("{} exited unexpectedly ({})", self.node, self.status)
    }

    pub(crate) fn verdict(&self) -> Verdict {
        let reason = "No fault killed it, so it should have kept running.".to_owned();
        let sentences = vec![self.summary(), reason, self.log.clone()];
        let signature = self.signature.as_ref().or(self.last_line.as_ref());
        with_signature(
            invalid(PROCESSES, vec![self.node], sentences),
            signature.unwrap_or(&self.status),
        )
    }

    /// Describes the crash for a verdict that is about another failure.
    pub(crate) fn aside(&self) -> [String; 2] {
        [
            format!("In addition, {}.", self.summary()),
            self.log.clone(),
        ]
    }
}

/// Returns the verdict on a node that ended before the audit began. It may have gone to the background unnoticed.
pub(crate) fn exited_early(
    what: String,
    status: ExitStatus,
    hint: Option<&str>,
    log: &Path,
) -> Verdict {
    let mut sentences = vec![what];
    sentences.extend(hint.map(str::to_owned));
    if status.success() {
        sentences.push(format!(
            "It may have forked into the background. {FOREGROUND}"
        ));
    }
    failed_with_log(sentences, log)
}

/// Returns the verdict on a node whose command has ended while the programs that it started still run.
pub(crate) fn went_to_background(node: NodeId, end: &NodeExit, log: &Path) -> Verdict {
    let (status, left) = (end.status, end.left.join(", "));
    let what = format!(
        "{node} forked into the background: its command exited ({status}) and left {left} running"
    );
    failed_with_log([what, FOREGROUND.to_owned()], log)
}

/// Adds the last lines of a log to a report, and where to find the whole log. A node's own files are in the folder next
/// to its log.
pub(crate) fn with_log(mut sentences: Vec<String>, log: &Path) -> Vec<String> {
    let (place, last) = (near(log), end_of_log(log));
    let folder = log.with_extension("");
    let is_filled = folder
        .read_dir()
        .is_ok_and(|mut files| files.next().is_some());

    sentences.push(if last.is_empty() {
        format!("Its log, {place}, is empty.")
    } else {
        format!("Last lines of {place}:{last}")
    });
    if is_filled {
        sentences.push(format!("Its data is in {}.", near(&folder)));
    }
    sentences
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crash_shows_its_cause_once_however_long_the_stack_is() {
        let log = tempfile::NamedTempFile::new().unwrap();
        for frames in [1, 30] {
            std::fs::write(
                &log,
                "panic: no snapshot\n".to_owned() + &"main.run()\n".repeat(frames),
            )
            .unwrap();
            let crash = Crash::new(NodeId::from_index(0), ExitStatus::default(), log.path(), 0);
            assert_eq!(crash.log.matches("panic: no snapshot").count(), 1);
        }
    }
}
