//! Receives the assertions of programs that use an SDK of Antithesis, or that write its lines of JSON themselves.
//!
//! Each node gets a folder with the file `sdk.jsonl`, and variables that name it. In a world, the supervisor copies
//! each line that is written there to `assertions.log`, with its time. In real time, the files themselves are read.
//! `messages` interprets the lines.

mod messages;

use std::fs::{self, File, Permissions};
use std::io::{self, Read, Seek};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use tribunal_engine::assertions::Assertions;
use tribunal_histories::{NodeId, SortedMap};
use tribunal_virtual_time::containers::{self, Tap};
use tribunal_virtual_time::hosts::NOWHERE;

pub(super) use self::messages::{Failed, Received};
use crate::Time;
use crate::world::{host_of_node, node_on};

pub(super) const MESSAGES: &str = "sdk.jsonl";
pub(super) const CHANNEL_IN_CONTAINER: &str = "/.tribunal";

/// The names in the folder of a run: the channels of all nodes, their lines, and the results of the run's assertions.
const CHANNELS: &str = "sdk";
const LOG: &str = "assertions.log";
const RESULTS: &str = "assertions.json";

/// The program that asks for a time without faults. It waits until the audit has read its line.
const STOP_FAULTS: (&str, &str) = (
    "stop-faults",
    "#!/bin/sh\n\
     echo \"{\\\"tribunal_stop_faults\\\": \\\"$1\\\"}\" >> \"${0%/*}/sdk.jsonl\"\n\
     sleep 0.05 2> /dev/null || true\n",
);

/// A file that grows.
struct Tail {
    file: File,
    /// The last line, until it is complete.
    unfinished: Vec<u8>,
    /// The node that writes the file, unless each line says so.
    node: Option<NodeId>,
}

/// The channels of a run.
pub(super) struct Channels {
    folder: PathBuf,
    time: Time,
    tails: Vec<Tail>,
    pub(super) received: Received,
}

/// Returns the variables that tell a program where its channel is.
pub(super) fn variables(channel: &Path) -> SortedMap<String, String> {
    let variables = [
        ("ANTITHESIS_OUTPUT_DIR", channel.to_owned()),
        ("ANTITHESIS_SDK_LOCAL_OUTPUT", channel.join(MESSAGES)),
        ("ANTITHESIS_STOP_FAULTS", channel.join(STOP_FAULTS.0)),
    ];
    variables
        .map(|(name, path)| (name.to_owned(), path.display().to_string()))
        .into()
}

impl Channels {
    /// `folder` is that of the run.
    pub(super) fn new(folder: &Path, time: Time) -> Self {
        Self {
            folder: folder.to_owned(),
            time,
            tails: Vec::new(),
            received: Received::default(),
        }
    }

    /// Returns the folder of the channel of a node, or of the test commands that run as clients.
    pub(super) fn of(&self, node: Option<NodeId>) -> PathBuf {
        let name = node.map_or("clients".to_owned(), |node| node.to_string());
        self.folder.join(CHANNELS).join(name)
    }

    /// Creates a channel.
    pub(super) fn open(&mut self, node: Option<NodeId>) -> io::Result<()> {
        let folder = self.of(node);
        let (file, script) = (folder.join(MESSAGES), folder.join(STOP_FAULTS.0));
        fs::create_dir_all(&folder)?;
        fs::write(&file, "")?;
        fs::write(&script, STOP_FAULTS.1)?;
        // In real time, a server may change its user.
        fs::set_permissions(&file, Permissions::from_mode(0o666))?;
        fs::set_permissions(&script, Permissions::from_mode(0o755))?;

        let (read, node) = if self.time == Time::Virtual {
            let (host, log) = (node.map_or(NOWHERE, host_of_node), self.folder.join(LOG));
            containers::tap(Tap {
                file,
                host,
                log: log.clone(),
            })?;
            if !self.tails.is_empty() {
                return Ok(());
            }
            fs::write(&log, "")?;
            (log, None)
        } else {
            (file, node)
        };
        self.tails.push(Tail {
            file: File::open(read)?,
            unfinished: Vec::new(),
            node,
        });
        Ok(())
    }

    /// Reads the new lines. `now_us` is their time, unless they have their own.
    pub(super) fn poll(&mut self, now_us: u64) -> io::Result<()> {
        let is_virtual = self.time == Time::Virtual;
        for tail in &mut self.tails {
            // A program may have emptied its file.
            if !is_virtual && tail.file.metadata()?.len() < tail.file.stream_position()? {
                tail.file.rewind()?;
            }
            // Through `take`, an empty file costs one call.
            (&tail.file)
                .take(u64::MAX)
                .read_to_end(&mut tail.unfinished)?;

            let end = tail
                .unfinished
                .iter()
                .rposition(|byte| *byte == b'\n')
                .map_or(0, |last| last + 1);
            let complete: Vec<u8> = tail.unfinished.drain(..end).collect();
            for line in String::from_utf8_lossy(&complete).lines() {
                let stamped = || {
                    let mut parts = line.splitn(3, ' ');
                    Some((
                        parts.next()?.parse().ok()?,
                        node_on(parts.next()?.parse().ok()?),
                        parts.next()?,
                    ))
                };
                let (at_us, node, line) = stamped()
                    .filter(|_| is_virtual)
                    .unwrap_or((now_us, tail.node, line));
                self.received.take(line, node, at_us);
            }
        }
        Ok(())
    }

    /// Removes the channels. In real time, they stay if they are the only copy of any messages.
    pub(super) fn close(&mut self) {
        self.tails.clear();
        if self.time == Time::Virtual || self.received.assertions.is_empty() {
            // A folder that remains does no harm.
            let _ = fs::remove_dir_all(self.folder.join(CHANNELS));
        }
    }
}

/// Stores the results of a run's assertions in its folder, if it has any.
pub(super) fn store(folder: &Path, assertions: &Assertions) -> io::Result<()> {
    if assertions.is_empty() {
        return Ok(());
    }
    fs::create_dir_all(folder)?;
    fs::write(folder.join(RESULTS), serde_json::to_vec(assertions)?)
}
