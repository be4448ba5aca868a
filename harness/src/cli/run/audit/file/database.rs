//! The flags of an audit of a database that is already running.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use tribunal_audit::server::{NetworkKind, Settings, is_connection_string, is_url, write_subject};
use tribunal_checkers::transactions::level::{Isolation, Precedence, RequiredLevels};

use super::Args;
use crate::cli::Failure;

/// The default load. Without faults, only operations that overlap can find a bug.
pub(super) const CLIENTS: usize = 8;
pub(super) const RATE: u32 = 1_000;

/// The default length of a run of a minor workload, if all workloads run.
pub(super) const SHORT_RUN_US: u64 = 2_000_000;

/// The default number of seeds. Even and odd seeds have different tables.
pub(super) const SEEDS: u64 = 2;

/// Returns whether a workload keeps the full length of a run. These have the most kinds of conflict.
pub(super) fn is_main_workload(settings: &Settings, name: &str) -> bool {
    name == settings.workloads[0].name || name == "txn-rw-register"
}

/// Refuses an audit of a connection string, such as `host=db password=abcd`, without quoting it.
pub(crate) fn refuse_connection_strings(arguments: &[OsString]) -> Result<(), Failure> {
    let words = Vec::from_iter(arguments.iter().map(|it| it.to_string_lossy()));
    let has = |name: &str| words.iter().any(|it| it == name);
    let is_audit = has("audit") || words.iter().take(3).any(|it| is_connection_string(it));
    if !is_audit || has("maelstrom") {
        return Ok(());
    }

    for pair in words.windows(2) {
        let (previous, word) = (&*pair[0], &*pair[1]);
        let text = word.strip_prefix("--replica=").unwrap_or(word);
        let is_value = previous.starts_with("--") && previous != "--replica";
        let is_parameter =
            ["--set", "--grid"].contains(&previous) || is_value && !text.contains(' ');
        if !is_parameter && is_connection_string(text) && !Path::new(text).exists() {
            return Err(Failure::usage(
                "connection strings are not supported; write a URL, such as postgres://USER@HOST:PORT/DATABASE",
            ));
        }
    }
    Ok(())
}

impl Args {
    /// Returns the names of the workloads to run.
    pub(super) fn workload_names(&self, settings: &Settings) -> Vec<&str> {
        if !self.workload.is_empty() {
            return self.workload.iter().map(|name| name.trim()).collect();
        }

        let strict = RequiredLevels::from(Isolation::serializable(Precedence::RealTime));
        let is_strict = self.isolation.is_none()
            && self
                .load
                .level
                .as_ref()
                .is_none_or(|it| it.levels() == Some(strict));
        let mut names = settings.default_workloads(is_strict);
        names.truncate(if self.self_test { 1 } else { usize::MAX });
        names
    }

    /// Returns whether the audit goes through the workloads of a running database by default.
    pub(super) fn tries_all_workloads(&self, settings: &Settings) -> bool {
        self.workload.is_empty() && self.workload_names(settings).len() > 1
    }

    /// Writes a subject file if the subject is a URL, and returns its path.
    pub(super) fn subject_of_url(&self) -> Result<Option<PathBuf>, Failure> {
        match self.file.to_str().filter(|it| is_url(it)) {
            Some(url) => write_subject(
                url,
                self.replica.as_deref(),
                &self.answer.report.out.join("subjects"),
            )
            .map(Some),
            None if self.replica.is_some() => Err(Failure::usage(
                "`--replica` needs a URL as the subject; in a subject file, set client.replica",
            )),
            None => Ok(None),
        }
    }

    /// Refuses the flags that need control of the servers.
    pub(super) fn check_running_database(&self) -> Result<(), Failure> {
        let obstacles = [
            (
                !self.has_default_faults && self.faults != "none",
                "--faults",
            ),
            (self.schedule_from.is_some(), "--schedule-from"),
            (self.virtual_time, "--virtual-time"),
            (self.nodes.is_some_and(|it| it != 1), "--nodes"),
            (self.network == Some(NetworkKind::Namespaces), "--network"),
            (self.pcap, "--pcap"),
        ];
        match obstacles.iter().find(|it| it.0) {
            Some((_, flag)) => Err(Failure::usage(format!(
                "`{flag}` does not apply to a database that is already running; remove it from the command or the profile, \
                 or write a subject file that starts the database (docs/guides/databases.md)"
            ))),
            None => Ok(()),
        }
    }
}
