//! Records when hosts write to their logs, which gives the lines of all logs one order. Also announces exits.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use super::MICROSECOND;
use crate::hosts::{Host, NOWHERE};
use crate::nodes::LogWrite;
use crate::supervisor::Supervisor;

#[derive(Debug, Default)]
pub(super) struct WatchedLogs {
    logs: BTreeMap<Host, (PathBuf, Vec<LogWrite>)>,
    writes: u64,
}

impl WatchedLogs {
    pub(super) fn watch(&mut self, host: Host, log: PathBuf) {
        self.logs.insert(host, (log, Vec::new()));
    }

    pub(super) fn writes_of(&self, host: Host) -> &[LogWrite] {
        self.logs.get(&host).map_or(&[], |(_, writes)| writes)
    }
}

impl Supervisor {
    /// Tells the watching program that one of its children has ended, by an empty line among the hits.
    pub(in crate::supervisor) fn announce_exit(&mut self) {
        if let Some((_, pipe)) = self.nodes.begun {
            // If the pipe is full or closed, nobody is waiting for it.
            let _ = self.kernel.write(pipe, b"\n");
        }
    }

    /// Records that a process is about to write to its output, if the log of its host is watched.
    pub(in crate::supervisor) fn note_log_write(&mut self, process: i32) {
        let host = self.processes.get(&process).map_or(NOWHERE, |it| it.host);
        let watched = &mut self.nodes.logs;
        let Some((log, writes)) = watched.logs.get_mut(&host) else {
            return;
        };
        let Ok(file) = fs::metadata(log) else {
            return;
        };

        let elapsed = self
            .nodes
            .begun
            .map_or(0, |(begun, _)| self.kernel.now - begun);
        watched.writes += 1;
        writes.push(LogWrite {
            order: watched.writes,
            at_us: elapsed / MICROSECOND,
            offset: file.len(),
        });
    }
}
