//! Finds out when nodes wrote the lines of their logs. The lines may have any format, because the lengths of the logs are
//! recorded during the run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Range;
use std::path::PathBuf;

use regex_lite::Regex;
use serde::{Deserialize, Serialize};
use tribunal_histories::NodeId;
use tribunal_virtual_time::nodes::LogWrite;

use tribunal_virtual_time::journal::{Entry, Kind};

use crate::output::without_colours;
use crate::platform::hosts::host_of_node;

/// The lengths of the nodes' logs at several moments.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct LogLengths {
    logs: Vec<PathBuf>,
    /// The lengths, by the time in microseconds since the start.
    lengths: BTreeMap<u64, Vec<usize>>,
    /// For each node, the processes that have written its log, in order.
    #[serde(default)]
    lives: Vec<Vec<Life>>,
    /// For each node, all writes to its log. Empty unless a world has recorded them.
    #[serde(default)]
    pub(crate) writes: Vec<Vec<LogWrite>>,
}

/// The time from a start of a node to its exit or kill.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Life {
    /// The length of the log at the start.
    pub(crate) offset: usize,
    /// The last time at which the node was running, and neither paused nor being stopped.
    pub(crate) seen_us: u64,
    /// True if a fault has asked the node to stop.
    #[serde(default)]
    pub(crate) was_stopped: bool,
}

/// A line that a node has printed, between two moments at which the lengths were recorded.
#[derive(Debug)]
pub(crate) struct Line {
    pub(crate) node: NodeId,
    pub(crate) at_us: u64,
    pub(crate) until_us: u64,
    pub(crate) text: String,
    pub(crate) life: Life,
    /// True if the process ended before it had finished the line.
    pub(crate) is_cut: bool,
    /// The place of its last write among those of all nodes, if that is known.
    pub(crate) order: Option<u64>,
}

impl LogLengths {
    pub(crate) fn new(logs: impl Iterator<Item = PathBuf>) -> Self {
        let mut lengths = Self {
            logs: logs.collect(),
            ..Self::default()
        };
        lengths.lives.resize(lengths.logs.len(), Vec::new());
        lengths.note(0);
        lengths
    }

    pub(crate) fn note(&mut self, now_us: u64) {
        let length = |log: &PathBuf| tribunal_virtual_time::file_length(log) as usize;
        let lengths = self.logs.iter().map(length).collect();
        self.lengths.insert(now_us, lengths);
    }

    /// Records the current life of a node. A time of 0 keeps the earlier one.
    pub(crate) fn note_life(&mut self, node: NodeId, life: Life) {
        let Some(lives) = self.lives.get_mut(node.index()) else {
            return;
        };
        match lives.last_mut() {
            Some(last) if last.offset >= life.offset => {
                last.seen_us = last.seen_us.max(life.seen_us);
                last.was_stopped |= life.was_stopped;
            }
            _ => lives.push(life),
        }
    }

    /// Returns the bytes per second that a node has printed in a period.
    pub(crate) fn rate(&self, node: NodeId, period_us: Range<u64>) -> u64 {
        let length = |at_us| {
            self.lengths
                .range(..=at_us)
                .next_back()
                .map_or(0, |it| it.1[node.index()] as u64)
        };
        let bytes = length(period_us.end).saturating_sub(length(period_us.start));
        bytes * 1_000_000 / (period_us.end - period_us.start).max(1)
    }

    /// Returns whether a log has ever become shorter.
    pub(crate) fn has_shrunk(&self) -> bool {
        (0..self.logs.len()).any(|log| {
            !self
                .lengths
                .values()
                .is_sorted_by_key(|lengths| lengths[log])
        })
    }

    /// Returns all complete lines up to the last recorded moment, in order of time, and the lines after those.
    pub(crate) fn lines(&self) -> (Vec<Line>, Vec<Line>) {
        let moments = Vec::from_iter(&self.lengths);
        let (mut lines, mut rest) = (Vec::new(), Vec::new());
        for node in NodeId::all(self.logs.len()) {
            let writes = self.writes.get(node.index()).map_or(&[][..], Vec::as_slice);
            let mut next = 0;
            for (end, mut line) in self.lines_of(node) {
                while moments.get(next).is_some_and(|it| it.1[node.index()] < end) {
                    next += 1;
                }
                line.at_us = moments[..next].last().map_or(0, |it| *it.0);
                line.until_us = moments.get(next).map_or(line.at_us, |it| *it.0);
                if next == moments.len() {
                    rest.push(line);
                    continue;
                }

                if let Some(write) =
                    writes[..writes.partition_point(|it| it.offset < end as u64)].last()
                {
                    line.order = Some(write.order);
                    (line.at_us, line.until_us) = (write.at_us, write.at_us + 1);
                }
                lines.push(line);
            }
        }

        lines.sort_by_key(|line| (line.until_us, line.order));
        (lines, rest)
    }

    /// Reads the log of a node. Returns its lines without times, each with the offset of its end.
    fn lines_of(&self, node: NodeId) -> Vec<(usize, Line)> {
        let log = fs::read(&self.logs[node.index()]).unwrap_or_default();
        let mut lives = vec![Life::default()];
        lives.extend(
            self.lives
                .get(node.index())
                .into_iter()
                .flatten()
                .filter(|it| it.offset <= log.len()),
        );

        let mut lines = Vec::new();
        for (index, &life) in lives.iter().enumerate() {
            let next_start = lives.get(index + 1).map(|next| next.offset);
            let output = &log[life.offset..next_start.unwrap_or(log.len())];
            let mut end = life.offset;
            for bytes in output.split_inclusive(|byte| *byte == b'\n') {
                let is_cut = !bytes.ends_with(b"\n");
                // The last process may still finish its line.
                end += bytes.len() + usize::from(is_cut && next_start.is_none());
                let text = String::from_utf8_lossy(bytes.trim_ascii_end());
                lines.push((
                    end,
                    Line {
                        life,
                        is_cut,
                        ..Line::new(node, &text)
                    },
                ));
            }
        }
        lines
    }
}

impl Line {
    /// Returns a line at time 0.
    pub(crate) fn new(node: NodeId, text: &str) -> Self {
        Self {
            node,
            at_us: 0,
            until_us: 0,
            text: text.to_owned(),
            life: Life::default(),
            is_cut: false,
            order: None,
        }
    }

    /// Returns the distinct keys that a pattern finds in it. Threads may have written several messages into one line.
    pub(crate) fn keys(&self, pattern: &Regex) -> BTreeSet<String> {
        let text = without_colours(&self.text);
        let keys = pattern
            .captures_iter(&text)
            .map(|groups| groups.name("key").map_or("", |it| it.as_str()));
        keys.map(str::to_owned).collect()
    }

    /// Returns it as it would be in the journal of a world.
    pub(crate) fn entry(&self) -> Entry {
        Entry {
            kind: Kind::Output,
            at_ns: 1_000 * self.at_us as i64,
            by: (host_of_node(self.node), 0),
            bytes: format!("{}\n", self.text).into_bytes(),
            ..Entry::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restart_ends_a_half_written_line() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let mut lengths = LogLengths::new([log.path().to_owned()].into_iter());
        fs::write(&log, "done 1\ndone 108:00 started\n").unwrap();
        lengths.note_life(
            NodeId(0),
            Life {
                was_stopped: false,
                offset: 13,
                seen_us: 5,
            },
        );
        lengths.note(9);

        let lines = lengths.lines().0;
        let lines = Vec::from_iter(lines.iter().map(|it| (&*it.text, it.is_cut)));
        assert_eq!(
            lines,
            [
                ("done 1", false),
                ("done 1", true),
                ("08:00 started", false)
            ]
        );
    }

    #[test]
    fn recorded_lengths_locate_the_lines_of_a_moment() {
        let folder = tempfile::tempdir().unwrap();
        let log = folder.path().join("log");
        let mut lengths = LogLengths::new([log.clone()].into_iter());
        let mut text = String::new();
        for second in 0..5 {
            text += &format!("second {second}\n");
            fs::write(&log, &text).unwrap();
            lengths.note(second * 1_000_000);
        }
        let last = lengths.lines().0.pop().unwrap();
        assert_eq!(
            (last.at_us, last.until_us, &*last.text),
            (3_000_000, 4_000_000, "second 4")
        );
    }
}
