//! Finds out when nodes wrote the lines of their logs. The lines may have any format, because the lengths of the logs are
//! recorded during the run.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tribunal_histories::NodeId;

use tribunal_virtual_time::journal::{Entry, Kind};

use crate::platform::hosts::host_of_node;

/// The lengths of the nodes' logs at several moments.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct LogLengths {
    logs: Vec<PathBuf>,
    /// The lengths, by the time in microseconds since the start.
    lengths: BTreeMap<u64, Vec<usize>>,
}

/// A line that a node has printed, between two moments at which the lengths were recorded.
#[derive(Debug)]
pub(crate) struct Line {
    pub(crate) node: NodeId,
    pub(crate) at_us: u64,
    pub(crate) until_us: u64,
    pub(crate) text: String,
}

impl LogLengths {
    pub(crate) fn new(logs: impl Iterator<Item = PathBuf>) -> Self {
        let mut lengths = Self {
            logs: logs.collect(),
            lengths: BTreeMap::new(),
        };
        lengths.note(0);
        lengths
    }

    pub(crate) fn note(&mut self, now_us: u64) {
        let length = |log| fs::metadata(log).map_or(0, |file| file.len() as usize);
        let lengths = self.logs.iter().map(length).collect();
        self.lengths.insert(now_us, lengths);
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
        let texts: Vec<_> = self
            .logs
            .iter()
            .map(|log| fs::read(log).unwrap_or_default())
            .collect();
        let (mut lines, mut read, mut at_us) = (Vec::new(), vec![0; texts.len()], 0);
        for (until_us, lengths) in &self.lengths {
            for (node, text) in NodeId::all(texts.len()).zip(&texts) {
                let new = text
                    .get(read[node.index()]..lengths[node.index()])
                    .unwrap_or_default();
                for line in new
                    .split_inclusive(|byte| *byte == b'\n')
                    .filter(|line| line.ends_with(b"\n"))
                {
                    read[node.index()] += line.len();
                    let text = String::from_utf8_lossy(line.trim_ascii_end()).into_owned();
                    lines.push(Line {
                        node,
                        at_us,
                        until_us: *until_us,
                        text,
                    });
                }
            }
            at_us = *until_us;
        }

        let mut rest = Vec::new();
        for (node, text) in NodeId::all(texts.len()).zip(&texts) {
            let text = String::from_utf8_lossy(&text[read[node.index()]..]);
            rest.extend(text.lines().map(|line| Line {
                node,
                at_us,
                until_us: at_us,
                text: line.trim_ascii_end().to_owned(),
            }));
        }
        (lines, rest)
    }
}

impl Line {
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
