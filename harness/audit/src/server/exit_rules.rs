//! Judges how the process of a node or a client has ended. These functions read no clock and no file.
//!
//! For example, a worker with `restart = "always"` exits with 1 whenever its database is down. During the faults it is
//! restarted any number of times. After them, it must stay up for ten seconds, and its 31st exit in a row is a crash.
//!
//! | the process | exit code | SIGABRT or a panic | another fatal signal, or a sanitizer's report |
//! |---|---|---|---|
//! | a running node | crash, unless a policy restarts it | crash | crash |
//! | a node that is being stopped | allowed | crash | crash |
//! | a node with a disk error or a damaged file | allowed | allowed | crash |
//! | a child process of a node | allowed | crash on SIGABRT, unless disks may fail | crash |
//! | a client | allowed | crash on SIGABRT | crash |

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use rustix::process::Signal;

use super::logs::reports::{
    is_deliberate, is_sanitizer_summary, last_words, signal_in_shell_message,
};
use crate::config::group::Restart;
use crate::platform::process::exit::fatal_signal;

/// The kind of an exit, derived from its status and output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Manner {
    /// It has chosen to exit, with any code.
    Code,
    /// A signal such as SIGTERM or SIGKILL has ended it.
    Killed,
    /// It has panicked or aborted.
    Abort,
    /// Another fatal signal, or the report of a sanitizer. No fault excuses that.
    Defect,
}

impl Manner {
    pub(super) fn of(status: ExitStatus, output: &str) -> Self {
        let signal = fatal_signal(status).map(|it| it.0);
        let reports = Vec::from_iter(output.lines().filter_map(last_words));

        if signal.is_some_and(|it| it != Signal::ABORT)
            || !reports.iter().all(|it| is_deliberate(it))
        {
            Self::Defect
        } else if signal.is_some() || !reports.is_empty() {
            Self::Abort
        } else {
            status.code().map_or(Self::Killed, |_| Self::Code)
        }
    }

    fn is_crash(self) -> bool {
        matches!(self, Self::Abort | Self::Defect)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Period {
    Setup,
    Faults,
    Recovery,
}

/// An exit of a node that no kill or stop has caused, with its circumstances.
#[derive(Clone, Copy, Debug)]
pub(super) struct Exit {
    pub(super) manner: Manner,
    /// True if its exit code is 0, whatever it has printed.
    pub(super) is_success: bool,
    pub(super) period: Period,
    /// The time on the run's clock, which restarts after the setup.
    pub(super) at: Duration,
    pub(super) uptime: Duration,
    /// The number of automatic restarts since the node last served clients.
    pub(super) failed_starts: u32,
    /// True if the run has had any fault so far.
    pub(super) follows_fault: bool,
    /// True if this process has met no fault, and all other nodes are healthy.
    pub(super) is_undisturbed: bool,
    /// True if the node was still starting when a fault hit the cluster.
    pub(super) is_start_disturbed: bool,
    /// True if the node is not known to be a member, or the cluster waits for a bootstrap.
    pub(super) lacks_cluster: bool,
    /// True if its disk is full or has errors.
    pub(super) has_bad_disk: bool,
    /// True if one of its files has damage that was not repaired.
    pub(super) has_lasting_damage: bool,
    /// True if processes that it has started still run.
    pub(super) has_left_processes: bool,
}

impl Exit {
    pub(super) fn was_steady(&self) -> bool {
        self.uptime >= Restart::STEADY
    }

    fn is_excused(&self) -> bool {
        self.manner == Manner::Code && self.lacks_cluster && self.period != Period::Setup
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Judgement {
    /// The node is restarted once its disk works again.
    DiskFault {
        is_crash: bool,
    },
    /// It has no cluster to take part in.
    Excused,
    RestartByPolicy,
    /// The node is in a restart loop with exit code 0. That is a mistake in the subject file.
    KeepsSucceeding,
    /// It is a job, and has done its work.
    Completed,
    /// The server has gone to the background, where it cannot be tested.
    Daemonized,
    FailedSetup,
    /// A server may refuse to start while it cannot reach the others. It must start once the faults have ended.
    RetryStart,
    /// It has rejected a damaged file.
    StaysDown,
    /// `restart_limit` is that of its policy, if it has exceeded one.
    Crash {
        restart_limit: Option<u32>,
    },
}

/// The subject file's rules for the exits of a node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Rules {
    pub(super) policy: Restart,
    pub(super) may_complete: bool,
    /// The time for which the node may keep exiting after the faults.
    pub(super) recovery: Duration,
}

impl Rules {
    /// Judges an exit, given the `earlier` ones of the same node.
    pub(super) fn judge(&self, exit: &Exit, earlier: &[Exit]) -> Judgement {
        if exit.has_bad_disk {
            return Judgement::DiskFault {
                is_crash: exit.manner == Manner::Defect,
            };
        }
        if exit.is_excused() {
            return Judgement::Excused;
        }

        let is_supervised = self.is_supervised(exit);
        if is_supervised && !self.keeps_exiting(exit, earlier) {
            return Judgement::RestartByPolicy;
        }
        if is_supervised && exit.is_success && exit.period != Period::Setup {
            return Judgement::KeepsSucceeding;
        }

        let restart_limit = self
            .policy
            .limit()
            .filter(|_| !exit.manner.is_crash() && !exit.is_success);
        let may_retry = exit.manner == Manner::Code
            && exit.is_start_disturbed
            && !is_supervised
            && (restart_limit.is_none() || exit.follows_fault);

        if self.completes(exit) {
            Judgement::Completed
        } else if exit.has_left_processes {
            Judgement::Daemonized
        } else if exit.period == Period::Setup {
            Judgement::FailedSetup
        } else if may_retry {
            Judgement::RetryStart
        } else if exit.has_lasting_damage && exit.manner != Manner::Defect {
            Judgement::StaysDown
        } else {
            Judgement::Crash { restart_limit }
        }
    }

    /// Returns whether a node with these exits must show that it can stay up, before the run ends.
    pub(super) fn is_suspect(&self, exits: &[Exit]) -> bool {
        let last = exits.iter().rfind(|it| self.is_supervised(it));
        last.is_some_and(|exit| match exit.period {
            _ if self.completes(exit) => false,
            Period::Setup => false,
            Period::Faults => true,
            Period::Recovery => !exit.was_steady(),
        })
    }

    fn completes(&self, exit: &Exit) -> bool {
        exit.is_success && self.may_complete
    }

    /// Returns whether the restart policy applies to an exit.
    fn is_supervised(&self, exit: &Exit) -> bool {
        let is_daemon = exit.period == Period::Setup && exit.has_left_processes;
        if exit.has_bad_disk || exit.is_excused() || exit.manner.is_crash() || is_daemon {
            return false;
        }

        let failed_starts = if exit.was_steady() {
            0
        } else {
            exit.failed_starts
        };
        match self.policy {
            Restart::Always => true,
            _ if exit.is_success => false,
            Restart::OnFailure(u32::MAX) => true,
            // An explicit limit also counts the exits during faults.
            policy => policy.limit().is_some_and(|limit| failed_starts < limit),
        }
    }

    /// Returns whether exits without a fault have used up both the node's restarts and its time to recover.
    fn keeps_exiting(&self, exit: &Exit, earlier: &[Exit]) -> bool {
        let supervised = earlier
            .iter()
            .chain([exit])
            .rev()
            .filter(|it| self.is_supervised(it));
        let in_a_row = supervised.take_while(|it| {
            it.period == exit.period && it.period != Period::Faults && !self.completes(it)
        });

        let (mut count, mut since) = (0, exit.at);
        for other in in_a_row {
            (count, since) = (count + 1, other.at);
            if other.was_steady() {
                break;
            }
        }
        count > Restart::ROW_MAX && exit.at - since >= self.recovery
    }
}

/// Returns whether the last of a node's exits is a failure that recurs without a fault. After the faults, the first may be
/// due to a stale connection, and those before the node has served again to a dependency that is still recovering.
pub(super) fn is_recurring(exits: &[Exit]) -> bool {
    let is_unexplained = |exit: &Exit| match exit.period {
        _ if exit.is_success => false,
        Period::Setup => false,
        _ if !exit.follows_fault => true,
        Period::Faults => exit.is_undisturbed && exit.failed_starts == 0,
        Period::Recovery => exit.failed_starts == 0,
    };
    matches!(exits, [.., previous, last] if is_unexplained(previous) && is_unexplained(last))
}

/// Returns the status with which a node has crashed after its stop `signal`, if it has. `failures` are the statuses of its
/// processes other than 0, outermost first.
pub(super) fn crash_in_stop(
    failures: &[ExitStatus],
    signal: Signal,
    output: &str,
    has_bad_disk: bool,
) -> Option<ExitStatus> {
    let fatal = failures
        .iter()
        .find(|status| fatal_signal(**status).is_some_and(|it| it.0 != signal));
    // The status of the server says more than that of a script around it.
    let status = *fatal.or(failures.last())?;

    let is_crash = fatal.is_some() || last_words(output).is_some();
    let is_excused = has_bad_disk && Manner::of(status, output) != Manner::Defect;
    (is_crash && !is_excused).then_some(status)
}

/// Returns whether a child process of a node has crashed. It `may_abort` if disks can fail in this run.
pub(super) fn is_child_crash(status: ExitStatus, may_abort: bool) -> bool {
    fatal_signal(status).is_some_and(|it| it.0 != Signal::ABORT || !may_abort)
}

/// Returns the status with which a failed client has crashed, if it has.
pub(super) fn client_crash(status: ExitStatus, output: &str) -> Option<ExitStatus> {
    // A script may turn the crash of its command into an ordinary exit.
    let reported = output.lines().find_map(signal_in_shell_message);
    let status = match (fatal_signal(status), reported) {
        (None, Some(signal)) => ExitStatus::from_raw(signal.as_raw()),
        _ => status,
    };
    (fatal_signal(status).is_some() || output.lines().any(is_sanitizer_summary)).then_some(status)
}

#[cfg(test)]
mod tests;
