//! The stream of events: a JSON object on each line. It goes to a file in the run's directory and, if requested, also
//! to standard output.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::Serialize;
use serde_json::Value;
use tribunal_engine::judge::Operations;
use tribunal_engine::util::secrets;
use tribunal_histories::Digest;
use tribunal_histories::file::Draft;

use crate::directory::kept;
use crate::exit::Failure;
use crate::progress::now;
use crate::terminal;

/// The version of the stream. It increases when a field changes its meaning or is removed.
pub const SCHEMA: u32 = 1;

/// An event in the course of a sweep.
#[derive(Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub enum Event<'a> {
    Started {
        schema: u32,
        tool_version: &'static str,
        command: &'a [String],
    },
    Run {
        seed: u64,
        workload: &'static str,
        /// What makes a command run this, besides the seed, if the seed drew its plan: `--workload kv --nodes 3`.
        #[serde(skip_serializing_if = "str::is_empty")]
        drawn: &'a str,
        /// `valid`, `unknown` or `invalid`.
        answer: &'static str,
        /// The violated property. Empty if there is none.
        violated: &'a str,
        digest: Digest,
        operations: Operations,
    },
    Panicked {
        seed: u64,
        workload: &'static str,
        message: &'a str,
    },
    Failure {
        finding: &'a Value,
        /// The same for people.
        text: String,
    },
    Finished {
        conclusion: &'a Value,
        exit_code: u8,
        /// The same for people.
        text: String,
    },
}

pub struct EventLog {
    /// `None` after a write has failed. The failure was printed and does not change the answer.
    file: Option<Draft>,
    path: PathBuf,
    /// When the file was last flushed, so that others could read the events.
    flushed: Instant,
    to_stdout: bool,
}

/// How long an event may wait before others can read it.
const FLUSH_EVERY: Duration = Duration::from_millis(500);

impl EventLog {
    /// Opens a log in a run's directory. With `to_stdout`, the events also go to standard output.
    pub fn new(directory: &Path, to_stdout: bool) -> Self {
        let path = directory.join("events.jsonl");
        let file = Draft::visible(&path).map_err(Failure::cannot("write", &path));
        Self {
            file: kept(file),
            path,
            flushed: now(),
            to_stdout,
        }
    }

    pub fn emit(&mut self, event: &Event<'_>) {
        let line = serde_json::to_string(event).expect("numbers and texts can be written");
        if self.to_stdout {
            terminal::print(&line);
        }
        if let Some(file) = &mut self.file {
            let mut written = writeln!(file, "{}", secrets::hide(&line));
            if self.flushed.elapsed() >= FLUSH_EVERY {
                written = written.and_then(|()| file.flush());
                self.flushed = now();
            }
            let written = written.map_err(Failure::cannot("write", &self.path));
            if kept(written).is_none() {
                self.file = None;
            }
        }
    }

    /// Lets others read all events now, because the next may take long.
    pub fn flush(&mut self) {
        if let Some(file) = &mut self.file {
            // The next write reports the error.
            let _ = file.flush();
        }
    }

    /// Gives the file its final name, because it is complete.
    pub fn finish(self) {
        if let Some(file) = self.file {
            kept(file.finish().map_err(Failure::cannot("write", &self.path)));
        }
    }
}
