//! Describes a world: a program, its environment and a seed.

use std::ffi::OsString;
use std::fs::File;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::choices;
use crate::folder::note_file;
use crate::nodes::OpenDisk;

/// The file among a world's [results](World::results) that lists the unsupported system calls that programs made. It
/// exists only if there were any.
pub const REFUSED_CALLS: &str = "refused-calls.txt";

/// The file among a world's results that has its [`Difference`](crate::Difference) as JSON, if there is one.
pub const FIRST_DIFFERENCE: &str = "first-difference.json";

/// The date at which a world begins by default, as the time since 1970: 15 January 2027, 08:00 UTC.
pub const DEFAULT_DATE: Duration = Duration::from_secs(1_800_000_000);

/// A moment from which a run continues differently. Runs that differ only in a branch are the same up to it, so they
/// can start from one [`Snapshot`](crate::Snapshot).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    /// The virtual time since a program has [begun](crate::hosts::begin) the test.
    pub after: Duration,
    /// The seed of all later decisions, if that changes.
    pub seed: Option<u64>,
    /// A text that programs can [read](crate::hosts::branch_note) from then on.
    pub note: String,
}

/// A branch, or the arrival of the late files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Change {
    pub(crate) after: Duration,
    pub(crate) seed: Option<u64>,
    pub(crate) files: Vec<(String, Vec<u8>)>,
}

/// A function that serves a disk. It answers the requests that Linux sends to a FUSE device from the content of a
/// folder, until the device is closed.
pub type ServeDisk = fn(OwnedFd, File);

/// A program that is to run in virtual time.
#[derive(Clone, Debug)]
#[cfg_attr(
    not(has_worlds),
    expect(dead_code, reason = "there are no worlds on this system")
)]
pub struct World {
    pub(crate) program: OsString,
    pub(crate) arguments: Vec<OsString>,
    pub(crate) environment: Vec<(OsString, OsString)>,
    pub(crate) directory: PathBuf,
    pub(crate) seed: u64,
    pub(crate) date: Duration,
    /// `None` leaves it to the seed.
    call_sites: Option<bool>,
    pub(crate) limit: Duration,
    pub(crate) patience: Duration,
    pub(crate) call_budget: Option<u64>,
    pub(crate) results: Option<PathBuf>,
    pub(crate) trace: Option<PathBuf>,
    pub(crate) first_watches: bool,
    pub(crate) listens: bool,
    pub(crate) has_containers: bool,
    pub(crate) journal: Option<String>,
    pub(crate) files: Vec<(String, Vec<u8>)>,
    pub(crate) late_files: Vec<(String, Vec<u8>)>,
    pub(crate) branches: Vec<Branch>,
    pub(crate) shown: Vec<(PathBuf, PathBuf)>,
    pub(crate) checksums: Option<String>,
    pub(crate) gaps: Option<String>,
    pub(crate) expected: Option<Vec<u8>>,
    pub(crate) disks: Option<ServeDisk>,
    pub(crate) open_disk: Option<OpenDisk>,
}

impl World {
    /// Describes a program with the environment and the working directory of this process, and with seed 0.
    ///
    /// A run depends on both of them as well as on the seed. For example, a longer environment moves the stack of a
    /// program, and everything that depends on its addresses.
    pub fn new(program: impl Into<OsString>) -> Self {
        Self {
            program: program.into(),
            arguments: Vec::new(),
            environment: std::env::vars_os().collect(),
            directory: std::env::current_dir().unwrap_or_else(|_| "/".into()),
            seed: 0,
            date: DEFAULT_DATE,
            call_sites: None,
            limit: Duration::from_secs(24 * 3600),
            patience: Duration::from_secs(60),
            call_budget: None,
            results: None,
            trace: None,
            first_watches: false,
            listens: false,
            has_containers: false,
            journal: None,
            files: Vec::new(),
            late_files: Vec::new(),
            branches: Vec::new(),
            shown: Vec::new(),
            checksums: None,
            gaps: None,
            expected: None,
            disks: None,
            open_disk: None,
        }
    }

    /// Adds arguments.
    #[must_use]
    pub fn args<T: Into<OsString>>(mut self, arguments: impl IntoIterator<Item = T>) -> Self {
        self.arguments.extend(arguments.into_iter().map(Into::into));
        self
    }

    /// Replaces the environment.
    #[must_use]
    pub fn environment<K: Into<OsString>, V: Into<OsString>>(
        mut self,
        variables: impl IntoIterator<Item = (K, V)>,
    ) -> Self {
        let variables = variables.into_iter();
        self.environment = variables
            .map(|(name, value)| (name.into(), value.into()))
            .collect();
        self
    }

    /// Sets the working directory.
    #[must_use]
    pub fn directory(mut self, directory: impl Into<PathBuf>) -> Self {
        self.directory = directory.into();
        self
    }

    /// Sets the seed, which decides the order of threads, the latencies and the random numbers.
    #[must_use]
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = seed;
        self
    }

    /// Sets the date at which the world begins, as the time since 1970.
    #[must_use]
    pub fn date(mut self, date: Duration) -> Self {
        self.date = date;
        self
    }

    #[cfg(has_worlds)]
    pub(crate) fn beginning_ns(&self) -> u64 {
        u64::try_from(self.date.as_nanos()).unwrap_or(u64::MAX)
    }

    /// Sets whether threads can be held at [any call](crate::nodes::OTHER). They then also stop when they read a file,
    /// seek or unmap memory, which is slower. By default, that depends on the seed.
    #[must_use]
    pub fn call_sites(mut self, are_seen: bool) -> Self {
        self.call_sites = Some(are_seen);
        self
    }

    pub(crate) fn sees_call_sites(&self) -> bool {
        self.call_sites
            .unwrap_or_else(|| choices::sees_call_sites(self.seed))
    }

    /// Ends the world after this much virtual time.
    #[must_use]
    pub fn limit(mut self, limit: Duration) -> Self {
        self.limit = limit;
        self
    }

    /// Ends the world if a thread has computed for this long without a system call.
    #[must_use]
    pub fn patience(mut self, patience: Duration) -> Self {
        self.patience = patience;
        self
    }

    /// Ends the world if its [nodes](crate::nodes) make this many system calls more than time and their clients explain.
    #[must_use]
    pub fn call_budget(mut self, calls: u64) -> Self {
        self.call_budget = Some(calls);
        self
    }

    /// Makes the first program watch the others, for example as a test that starts servers and calls them. Its calls
    /// take no time, and it runs before all others. So what the others do does not depend on how much it does.
    #[must_use]
    pub fn first_watches(mut self) -> Self {
        self.first_watches = true;
        self
    }

    /// Lets the first program start [containers](crate::containers) whose root user ignores the modes of files.
    #[must_use]
    pub fn containers(mut self, has_containers: bool) -> Self {
        self.has_containers = has_containers;
        self
    }

    /// Keeps the messages between hosts for the [outcome](crate::Outcome::messages). The run itself does not change.
    #[must_use]
    pub fn listens(mut self) -> Self {
        self.listens = true;
        self
    }

    /// Writes a [journal](crate::journal) to a file with this name in [`FOLDER`](crate::FOLDER). The run itself does not change.
    #[must_use]
    pub fn journal(mut self, name: impl Into<String>) -> Self {
        self.journal = Some(name.into());
        self
    }

    /// Adds a file to [`FOLDER`](crate::FOLDER) before the program starts.
    #[must_use]
    pub fn file(mut self, name: impl Into<String>, text: impl Into<Vec<u8>>) -> Self {
        self.files.push((name.into(), text.into()));
        self
    }

    /// Adds a file to [`FOLDER`](crate::FOLDER) when a program [begins](crate::hosts::begin) the test. Worlds that differ only in such
    /// files can start from one [`Snapshot`](crate::Snapshot).
    #[must_use]
    pub fn late_file(mut self, name: impl Into<String>, text: impl Into<Vec<u8>>) -> Self {
        self.late_files.push((name.into(), text.into()));
        self
    }

    /// Adds a branch. It is not taken before those that were added earlier.
    #[must_use]
    pub fn branch(mut self, branch: Branch) -> Self {
        self.branches.push(branch);
        self
    }

    /// Returns everything that changes while the world runs, in the order of time.
    pub(crate) fn changes(&self) -> Vec<Change> {
        let mut after = Duration::ZERO;
        let mut changes = vec![Change {
            after,
            seed: None,
            files: self.late_files.clone(),
        }];
        for (index, branch) in self.branches.iter().enumerate() {
            after = after.max(branch.after);
            let files = vec![(note_file(index), branch.note.clone().into_bytes())];
            changes.push(Change {
                after,
                seed: branch.seed,
                files,
            });
        }
        changes
    }

    /// Shows programs a file or folder of the machine at another absolute path, which need not exist. A run that was
    /// recorded in `/builds/app` can thus be repeated from a copy in `/home/me/app`.
    #[must_use]
    pub fn show(mut self, real: impl Into<PathBuf>, at: impl Into<PathBuf>) -> Self {
        self.shown.push((real.into(), at.into()));
        self
    }

    /// Writes a checksum of each system call to a file with this name in [`FOLDER`](crate::FOLDER), for [`expect`](Self::expect).
    #[must_use]
    pub fn checksums(mut self, name: impl Into<String>) -> Self {
        self.checksums = Some(name.into());
        self
    }

    /// Writes the run's [gaps](crate::Gap), if it has any, as JSON to a file with this name in [`FOLDER`](crate::FOLDER).
    #[must_use]
    pub fn gaps(mut self, name: impl Into<String>) -> Self {
        self.gaps = Some(name.into());
        self
    }

    /// Compares the run with the [checksums](Self::checksums) of an earlier one. If a call differs, the results have the
    /// file [`FIRST_DIFFERENCE`].
    #[must_use]
    pub fn expect(mut self, checksums: Vec<u8>) -> Self {
        self.expected = Some(checksums);
        self
    }

    /// Serves the disks that programs of the world [mount](crate::hosts::mount), in a process outside the world. A
    /// program that waits for a disk waits in the kernel, and the whole world waits with it, so no process inside could
    /// serve the disk.
    #[must_use]
    pub fn disks(mut self, serve: ServeDisk) -> Self {
        self.disks = Some(serve);
        self
    }

    /// Gives [nodes](crate::nodes) their disks.
    #[must_use]
    pub fn node_disks(mut self, open: OpenDisk) -> Self {
        self.open_disk = Some(open);
        self
    }

    /// Copies the final content of [`FOLDER`](crate::FOLDER) to a folder, which is created. [`PRIVATE`](crate::PRIVATE) is left out.
    #[must_use]
    pub fn results(mut self, folder: impl Into<PathBuf>) -> Self {
        self.results = Some(folder.into());
        self
    }

    /// Writes a line for each system call to a file. If two runs differ, their files show where.
    #[must_use]
    pub fn trace(mut self, file: impl Into<PathBuf>) -> Self {
        self.trace = Some(file.into());
        self
    }
}
