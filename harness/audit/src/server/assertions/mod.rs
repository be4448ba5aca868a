//! Receives the assertions of programs that use an SDK of Antithesis, or that write its lines of JSON themselves.
//!
//! Each node gets a folder with the file `sdk.jsonl`, and variables that name it. In a world, the supervisor copies
//! each line that is written there to `assertions.log`, with its time. In real time, each start of a node or test
//! command gets a new folder, because SDKs empty their file, and `live` reads the files themselves.
//! `crate::assertions` interprets the lines.

mod live;

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use tribunal_engine::run::assertions::Assertions;
use tribunal_histories::NodeId;
use tribunal_virtual_time::containers::{self, Tap};
use tribunal_virtual_time::hosts::NOWHERE;

use self::live::LiveFiles;
use crate::Time;
pub(super) use crate::assertions::{Failed, Received};
use crate::platform::container::MESSAGES;
use crate::platform::hosts::{host_of_node, node_on};
use crate::platform::process::program::ProgramStart;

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

/// The channels of a run.
pub(super) struct Channels {
    folder: PathBuf,
    time: Time,
    /// In a world, the copy of all lines.
    log: Option<File>,
    /// In real time, the files, and their number.
    live: Option<LiveFiles>,
    opened: usize,
    pub(super) received: Received,
}

/// Returns the variables that tell a program where its channel is.
pub(super) fn variables(channel: &Path) -> BTreeMap<String, String> {
    let variables = [
        ("ANTITHESIS_OUTPUT_DIR", channel.to_owned()),
        ("ANTITHESIS_SDK_LOCAL_OUTPUT", channel.join(MESSAGES)),
        ("ANTITHESIS_STOP_FAULTS", channel.join(STOP_FAULTS.0)),
    ];
    variables
        .map(|(name, path)| (name.to_owned(), path.display().to_string()))
        .into()
}

/// Creates the folder of a channel, and returns its file for messages.
fn create(folder: &Path) -> io::Result<PathBuf> {
    let (file, script) = (folder.join(MESSAGES), folder.join(STOP_FAULTS.0));
    fs::create_dir_all(folder)?;
    fs::write(&file, "")?;
    fs::write(&script, STOP_FAULTS.1)?;
    // In real time, a server may change its user.
    fs::set_permissions(&file, Permissions::from_mode(0o666))?;
    fs::set_permissions(&script, Permissions::from_mode(0o755))?;
    Ok(file)
}

impl Channels {
    /// `folder` is that of the run.
    pub(super) fn new(folder: &Path, time: Time) -> Self {
        Self {
            folder: folder.to_owned(),
            time,
            log: None,
            live: None,
            opened: 0,
            received: Received::default(),
        }
    }

    /// Returns the folder of the channel of a node, or of the test commands that run as clients.
    pub(super) fn of(&self, node: Option<NodeId>) -> PathBuf {
        let name = node.map_or("clients".to_owned(), |node| node.to_string());
        self.folder.join(CHANNELS).join(name)
    }

    /// In a world, creates the channel of a node, or of the test commands that run as clients.
    pub(super) fn open(&mut self, node: Option<NodeId>) -> io::Result<()> {
        if self.time != Time::Virtual {
            return Ok(());
        }

        let file = create(&self.of(node))?;
        let (host, log) = (node.map_or(NOWHERE, host_of_node), self.folder.join(LOG));
        containers::tap(Tap {
            file,
            host,
            log: log.clone(),
        })?;
        if self.log.is_none() {
            fs::write(&log, "")?;
            self.log = Some(File::open(log)?);
        }
        Ok(())
    }

    /// In real time, gives a program that is about to start a channel of its own.
    pub(super) fn renew(
        &mut self,
        node: Option<NodeId>,
        start: &mut ProgramStart,
    ) -> Result<(), String> {
        if self.time == Time::Virtual || start.remote.is_some() {
            return Ok(());
        }

        self.opened += 1;
        let folder = self.of(node).join(self.opened.to_string());
        let followed = create(&folder).and_then(|_| {
            let live = self.live.take().map_or_else(LiveFiles::new, Ok)?;
            self.live.insert(live).add(&folder, node)
        });
        for (name, path) in variables(&folder) {
            // A value that the subject file has set stays.
            let is_ours = |old: &String| Path::new(old).starts_with(self.of(node));
            if start.environment.get(&name).is_none_or(is_ours) {
                start.environment.insert(name, path);
            }
        }
        followed.map_err(|error| format!("cannot set up the file for assertions: {error}"))
    }

    /// Reads the new lines. `now_us` is their time, unless they have their own.
    pub(super) fn poll(&mut self, now_us: u64) -> io::Result<()> {
        if let Some(live) = &mut self.live {
            live.poll(&mut |line, node| self.received.take(line, node, now_us))?;
        }

        let mut lines = Vec::new();
        if let Some(log) = &self.log {
            // Through `take`, an empty file costs one call. The supervisor writes only whole lines.
            log.take(u64::MAX).read_to_end(&mut lines)?;
        }
        for line in String::from_utf8_lossy(&lines).lines() {
            let stamped = || {
                let mut parts = line.splitn(3, ' ');
                Some((
                    parts.next()?.parse().ok()?,
                    node_on(parts.next()?.parse().ok()?),
                    parts.next()?,
                ))
            };
            let (at_us, node, line) = stamped().unwrap_or((now_us, None, line));
            self.received.take(line, node, at_us);
        }

        self.received.is_read |= self.live.is_some() || self.log.is_some();
        Ok(())
    }

    /// Returns whether a message may have been overwritten before it was read.
    pub(super) fn may_have_lost(&self) -> bool {
        self.live.as_ref().is_some_and(LiveFiles::may_have_lost)
    }

    /// Removes the channels. In real time, they stay if they are the only copy of any messages.
    pub(super) fn close(&mut self) {
        (self.log, self.live) = (None, None);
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
    tribunal_histories::file::write(folder.join(RESULTS), serde_json::to_vec(assertions)?)
}
