//! Verdicts on programs that prevent a run from continuing, with what they wrote and where to find the rest.

use std::path::Path;
use std::process::ExitStatus;
use std::time::Duration;

use tribunal_checkers::Verdict;
use tribunal_histories::NodeId;

use super::node::NodeEnd;
use crate::ending::invalid;
use crate::output::{end_of_log, near};

/// The name under which a report says that a node, or a program beside it, does not do its part.
pub const PROCESSES: &str = "processes";

/// What to do with a server that goes to the background.
const FOREGROUND: &str = "Run it in the foreground, where it can be killed and paused: with an option such as --foreground, \
                          --nodaemon or `daemonize no`, or the server itself in the place of a script that starts it.";

/// Returns the verdict on a failure of something other than the system itself. Nothing is known after that.
pub(crate) fn failed(why: String) -> Verdict {
    Verdict::unknown(PROCESSES, why, vec!["what comes after it".into()])
}

/// Returns the same verdict, with the end of the program's log.
pub(crate) fn failed_with_log(sentences: impl Into<Vec<String>>, log: &Path) -> Verdict {
    failed(with_log(sentences.into(), log).join("\n"))
}

/// Returns the verdict on a node that did not serve in time, for this reason.
pub(crate) fn does_not_serve(node: NodeId, patience: Duration, why: &str, log: &Path) -> Verdict {
    let patience_ms = patience.as_millis();
    let mut sentences = vec![
        format!("{node} does not serve: after {patience_ms} ms {why}"),
        "If it needs longer, raise timeout_ms in [health].".to_owned(),
    ];
    // If a command asks whether the node serves, it has its own log.
    let asked = log.with_extension("health.log");
    let last = end_of_log(&asked);
    if !last.is_empty() {
        sentences.push(format!("The end of {}:{last}", near(&asked)));
    }
    failed_with_log(sentences, log)
}

/// Returns the verdict on a node that ended although nobody had killed it.
pub(crate) fn ended(node: NodeId, status: ExitStatus, log: &Path) -> Verdict {
    let ended = format!("{node} ended by itself ({status})");
    let because = "Because nobody had killed it, it had to go on serving.".to_owned();
    invalid(PROCESSES, vec![node], with_log(vec![ended, because], log))
}

/// Returns the verdict on a node that ended before the audit began. It may have gone to the background unnoticed.
pub(crate) fn ended_early(what: String, status: ExitStatus, log: &Path) -> Verdict {
    let mut sentences = vec![what];
    if status.success() {
        sentences.push(format!("Perhaps it went to the background. {FOREGROUND}"));
    }
    failed_with_log(sentences, log)
}

/// Returns the verdict on a node whose command has ended while the programs that it started still run.
pub(crate) fn went_to_background(node: NodeId, end: &NodeEnd, log: &Path) -> Verdict {
    let (status, left) = (end.status, end.left.join(", "));
    let what = format!(
        "{node} went to the background: its command ended ({status}), and {left} goes on without it"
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

    sentences.push(match last.is_empty() {
        true => format!("Its log, {place}, is empty."),
        false => format!("The end of {place}:{last}"),
    });
    if is_filled {
        sentences.push(format!("Its own files are in {}.", near(&folder)));
    }
    sentences
}
