//! Checks the logs of real servers against the properties that judge our own protocols.

mod etcd;
pub(super) mod format;
pub(super) mod lines;
mod redis_cluster;
pub(super) mod reports;
mod zookeeper;

use std::io;
use std::path::{Path, PathBuf};

use tribunal_checkers::Verdict;
use tribunal_checkers::properties::{Monitor, PropertyInfo};
use tribunal_engine::quantity::grouped;
use tribunal_histories::{Cause, LogRecord, LogView, Logs, MessageView, NodeId, Observation, View};

/// The result of checking the logs of all nodes.
pub(crate) struct JudgedLogs {
    pub(super) monitor: Monitor,
    pub(super) logs: WrittenLogs,
    /// What was found, unless a property is broken.
    pub(super) text: String,
    /// The verdict if something could not be decided.
    pub(super) open: Option<Verdict>,
}

impl JudgedLogs {
    pub(super) fn new(properties: &[&'static PropertyInfo], nodes: usize) -> Self {
        Self {
            monitor: Monitor::new(properties),
            logs: WrittenLogs(vec![WrittenLog::default(); nodes]),
            text: String::new(),
            open: None,
        }
    }

    /// Shows a node to the properties: its log as far as it has been read, and what else the node has written and sent.
    pub(super) fn show(
        &mut self,
        node: NodeId,
        cause: Cause,
        view: View<'_>,
        sent: &[MessageView],
    ) {
        let log = self.logs.log(node);
        self.monitor.observe(&Observation {
            node,
            cause,
            view: View { log, ..view },
            sent,
            logs: &self.logs,
        });
    }

    /// Records that this many entries are in more than one log.
    pub(super) fn share(mut self, entries: usize) -> Self {
        let noun = if entries == 1 { "entry" } else { "entries" };
        let entries = grouped(entries as u64);
        self.text = format!("the nodes' logs agree: {entries} {noun} compared");
        self
    }
}

/// A log, as far as it has been read.
#[derive(Clone, Debug, Default)]
pub(super) struct WrittenLog {
    /// The index of the last entry that is in a snapshot, and that entry.
    pub(super) start: u64,
    pub(super) base: LogRecord,
    pub(super) records: Vec<LogRecord>,
}

impl WrittenLog {
    pub(super) fn view(&self) -> LogView<'_> {
        LogView {
            start: self.start,
            base: self.base,
            records: &self.records,
        }
    }
}

pub(super) struct WrittenLogs(pub(super) Vec<WrittenLog>);

impl Logs for WrittenLogs {
    fn nodes(&self) -> usize {
        self.0.len()
    }

    fn log(&self, node: NodeId) -> LogView<'_> {
        self.0[node.index()].view()
    }

    fn durable_log(&self, node: NodeId) -> LogView<'_> {
        self.log(node)
    }
}

/// Returns the files of a folder whose names meet a condition, sorted.
pub(super) fn files(folder: &Path, is_wanted: impl Fn(&str) -> bool) -> io::Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(folder)
        .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", folder.display())))?;
    let mut files = Vec::new();
    for entry in entries {
        let entry = entry?;
        if entry.file_name().to_str().is_some_and(&is_wanted) {
            files.push(entry.path());
        }
    }
    files.sort_by_key(|file| (file.as_os_str().len(), file.clone()));
    Ok(files)
}
