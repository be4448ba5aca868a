//! Interprets exit statuses, and collects those of processes whose parents have exited.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::{Mutex, PoisonError};

use rustix::process::{Pid, Signal, WaitOptions, getpid, set_child_subreaper, waitpgid};

use crate::platform::signals::{SHELL_OFFSET, fatal_name};

/// The number of [`Subreaper`]s in this process.
static SUBREAPERS: Mutex<usize> = Mutex::new(0);

/// Returns the fatal signal of which a process, or the command of a shell, has died, with its name.
pub(crate) fn fatal_signal(status: ExitStatus) -> Option<(Signal, &'static str)> {
    let number = status
        .signal()
        .or(status.code().map(|code| code - SHELL_OFFSET))?;
    Signal::from_named_raw(number).zip(fatal_name(number))
}

/// While one exists, orphans become children of this process. A stop signal kills a start script at once, and the exit
/// status of the server below it would otherwise be lost.
pub(super) struct Subreaper(());

impl Subreaper {
    pub(super) fn new() -> Self {
        Self::count(1);
        Self(())
    }

    fn count(change: isize) {
        let mut count = SUBREAPERS.lock().unwrap_or_else(PoisonError::into_inner);
        *count = count.saturating_add_signed(change);
        // Every kernel that Rust supports has this option.
        let _ = set_child_subreaper((*count > 0).then(getpid));
    }
}

impl Drop for Subreaper {
    fn drop(&mut self) {
        Self::count(-1);
    }
}

/// Returns the statuses of the orphans in a process group that have exited. Its leader must have been waited for.
pub(super) fn reap_orphans(group: Pid) -> impl Iterator<Item = ExitStatus> {
    std::iter::from_fn(move || {
        let (_, status) = waitpgid(group, WaitOptions::NOHANG).ok()??;
        Some(ExitStatus::from_raw(status.as_raw()))
    })
}
