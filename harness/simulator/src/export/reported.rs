//! What has been reported of a node since its start.

use std::collections::BTreeMap;

use tribunal_histories::protocol_events::Payload;
use tribunal_histories::{Cause, Digest, LogRecord, LogView, NodeId, Observation, View};

/// Returns the observed node's entry, which begins anew at each start.
pub(super) fn since_start<'a, T: Default>(
    nodes: &'a mut BTreeMap<NodeId, T>,
    now: &Observation<'_>,
) -> &'a mut T {
    if now.cause == Cause::Boot {
        nodes.remove(&now.node);
    }
    nodes.entry(now.node).or_default()
}

/// Stores a value, and returns whether it differs from the reported one.
pub(super) fn is_new<T: Copy + PartialEq>(reported: &mut Option<T>, value: T) -> bool {
    reported.replace(value) != Some(value)
}

pub(super) fn payload(digest: Digest) -> Payload {
    Payload::text(&digest.to_string())
}

/// A copy of a node's log. It keeps compacted entries, because one step may apply and compact an entry.
#[derive(Debug, Default)]
pub(super) struct ReportedLog {
    entries: BTreeMap<u64, LogRecord>,
    snapshot: u64,
    applied: u64,
}

impl ReportedLog {
    /// Returns the last entry of a snapshot that the node has just loaded or installed.
    pub(super) fn installed(&mut self, view: &View<'_>) -> Option<(u64, LogRecord)> {
        let log = view.log;
        let index = if self.entries.is_empty() {
            // The log may keep entries that the snapshot includes.
            view.applied_index.max(log.start)
        } else if log.start > self.snapshot && self.entries.get(&log.start) != Some(&log.base) {
            log.start
        } else {
            return None;
        };

        let last = (index, log.at(index)?);
        *self = Self {
            entries: [last].into(),
            snapshot: index,
            applied: index.max(self.applied),
        };
        Some(last)
    }

    /// Removes the entries that the log no longer has, and returns the index of the first.
    pub(super) fn truncated(&mut self, log: LogView<'_>) -> Option<u64> {
        let newest_first = self.entries.range(log.start.max(self.snapshot) + 1..).rev();
        let (&first, _) = newest_first
            .take_while(|(index, record)| log.at(**index) != Some(**record))
            .last()?;
        self.entries.split_off(&first);
        Some(first)
    }

    /// Returns the next entry that the node has appended.
    pub(super) fn next_appended(&mut self, log: LogView<'_>) -> Option<(u64, LogRecord)> {
        let index = self.entries.last_key_value()?.0 + 1;
        let record = log.at(index)?;
        self.entries.insert(index, record);
        Some((index, record))
    }

    /// Returns the next entry that the node has applied.
    pub(super) fn next_applied(&mut self, view: &View<'_>) -> Option<(u64, LogRecord)> {
        let index = self.applied + 1;
        let record = self
            .entries
            .get(&index)
            .filter(|_| index <= view.applied_index)?;
        self.applied = index;
        Some((index, *record))
    }

    /// Returns the last entry of a snapshot that has just replaced the beginning of the log.
    pub(super) fn compacted(&mut self, log: LogView<'_>) -> Option<(u64, LogRecord)> {
        if log.start <= self.snapshot {
            return None;
        }

        (self.snapshot, self.applied) = (log.start, self.applied.max(log.start));
        Some((log.start, log.base))
    }
}
