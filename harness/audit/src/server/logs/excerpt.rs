//! Finds the lines that nodes wrote to their logs around a certain moment. The lines may have any format, because the
//! lengths of the logs are recorded during the run.

use std::fs;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tribunal_histories::{NodeId, SortedMap};

use crate::output::shown;

/// A line counts if it was written at most this long before or after the moment.
const AROUND_US: u64 = 500_000;

/// The most lines that are shown for each node, and the most characters of each line.
const LINES_MAX: usize = 3;
const COLUMNS_MAX: usize = 200;

/// A line that occurs this often, apart from its numbers, says nothing about the moment.
const NOISE_COUNT: usize = 20;

/// Returns a line without its numbers.
fn shape(line: &str) -> String {
    line.replace(|letter: char| letter.is_ascii_hexdigit(), "")
}

/// The lengths of the nodes' logs at several moments.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct LogLengths {
    logs: Vec<PathBuf>,
    /// The lengths, by the time in microseconds since the start.
    lengths: SortedMap<u64, Vec<usize>>,
}

/// A line that a node has printed, with the last moment before it at which the lengths were recorded.
#[derive(Debug)]
pub(crate) struct Line {
    pub(crate) node: NodeId,
    pub(crate) at_us: u64,
    pub(crate) text: String,
}

impl LogLengths {
    pub(crate) fn new(logs: impl Iterator<Item = PathBuf>) -> Self {
        let mut lengths = Self {
            logs: logs.collect(),
            lengths: SortedMap::new(),
        };
        lengths.note(0);
        lengths
    }

    pub(crate) fn note(&mut self, now_us: u64) {
        let length = |log| fs::metadata(log).map_or(0, |file| file.len() as usize);
        let lengths = self.logs.iter().map(length).collect();
        self.lengths.insert(now_us, lengths);
    }

    /// Returns all complete lines up to the last recorded moment, in order of time.
    pub(crate) fn lines(&self) -> Vec<Line> {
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
                    lines.push(Line { node, at_us, text });
                }
            }
            at_us = *until_us;
        }
        lines
    }

    /// Returns the last lines that nodes wrote around a moment, with an introduction. Returns `None` if they wrote
    /// none.
    pub(crate) fn excerpt(&self, at_us: u64) -> Option<String> {
        let noted = |until_us: u64| self.lengths.range(..=until_us).next_back();
        let (_, before) = noted(at_us.saturating_sub(AROUND_US))?;
        let (_, after) = noted(at_us + AROUND_US)?;
        let mut excerpt = String::new();

        for (node, log) in NodeId::all(self.logs.len()).zip(&self.logs) {
            let text = fs::read(log).unwrap_or_default();
            let to = after[node.index()].min(text.len());
            let from = before[node.index()].min(to);
            // How often the node wrote each line, apart from its numbers.
            let mut often: SortedMap<String, usize> = SortedMap::new();
            for line in String::from_utf8_lossy(&text).lines() {
                *often.entry(shape(line)).or_default() += 1;
            }
            let is_rare = |line: &&str| {
                often
                    .get(&shape(line))
                    .is_none_or(|count| *count < NOISE_COUNT)
            };
            let written = String::from_utf8_lossy(&text[from..to]);
            let written: Vec<_> = written.lines().filter(is_rare).collect();
            for line in &written[written.len().saturating_sub(LINES_MAX)..] {
                let short: String = line.chars().take(COLUMNS_MAX).collect();
                excerpt += &format!("\n    {node}: {}", shown(&short));
            }
        }
        (!excerpt.is_empty()).then(|| format!("Node logs around that time:{excerpt}"))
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
        let message = lengths.excerpt(3_000_000).unwrap();
        let expected = "Node logs around that time:\n    n1: second 3";
        assert_eq!(message, expected);
    }
}
