//! The assertions of a node, which it writes to a file as an SDK of Antithesis does. One that fails ends the run.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use tribunal_audit::output::shown;
use tribunal_engine::judge::violated::Violated;

use super::{EarlyEnd, MaelstromWorld};
use crate::members::Node;

const FILE: &str = "sdk.jsonl";

/// The file of one process.
#[derive(Debug)]
pub(super) struct Channel {
    file: File,
    /// The beginning of an incomplete line.
    pub(super) partial: Vec<u8>,
}

impl Channel {
    /// Creates an empty file in a folder. Also returns the variables that name it.
    pub(super) fn create(folder: &Path) -> io::Result<(Self, Vec<(&'static str, PathBuf)>)> {
        let (folder, path) = (folder.to_owned(), folder.join(FILE));
        fs::create_dir_all(&folder)?;
        fs::write(&path, "")?;

        let channel = Self {
            file: File::open(&path)?,
            partial: Vec::new(),
        };
        let variables = vec![
            ("ANTITHESIS_OUTPUT_DIR", folder),
            ("ANTITHESIS_SDK_LOCAL_OUTPUT", path),
        ];
        Ok((channel, variables))
    }

    /// Returns the complete lines that are new.
    fn read(&mut self) -> io::Result<String> {
        // Through `take`, an empty file costs one call.
        (&self.file).take(u64::MAX).read_to_end(&mut self.partial)?;
        let end = self.partial.iter().rposition(|byte| *byte == b'\n');
        let lines = Vec::from_iter(self.partial.drain(..end.map_or(0, |end| end + 1)));
        Ok(String::from_utf8_lossy(&lines).into_owned())
    }
}

impl MaelstromWorld {
    /// Returns the lines that a node has written since the last call.
    pub(super) fn read_assertions(&mut self, node: Node) -> String {
        let channel = self.programs[node.index()].channel.as_mut();
        channel
            .map_or(Ok(String::new()), Channel::read)
            .unwrap_or_else(|error| {
                self.fail(format!("cannot read the assertions of {node}: {error}"));
                String::new()
            })
    }

    /// Reads and judges the new assertions of a node.
    pub(crate) fn poll_assertions(&mut self, node: Node) {
        let lines = self.read_assertions(node);
        self.judge_assertions(node, &lines);
    }

    pub(super) fn judge_assertions(&mut self, node: Node, lines: &str) {
        for line in lines.lines() {
            self.assertions.take(line, Some(node.id), 0);
        }

        if let Some(failed) = self.assertions.failed.drain(..).next() {
            self.end.get_or_insert(EarlyEnd::Violation {
                node,
                property: Violated::Assertion(&shown(&failed.message)).to_string(),
                sentences: failed.sentences(&node.to_string()),
            });
        }
        if let Some(line) = self.assertions.unreadable.take() {
            self.fail(format!(
                "{node} wrote an assertion that cannot be read: {line}"
            ));
        }
    }
}
