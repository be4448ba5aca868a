//! The outcome of a world.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::hosts::Message;

/// What a world did, and how it ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// How it ended.
    pub ending: Ending,
    /// A digest of all system calls, with their times and results, and of everything that was sent. Equal runs have
    /// equal digests.
    pub digest: String,
    /// The number of system calls that were answered.
    pub calls: u64,
    /// The virtual time that passed.
    pub time: Duration,
    /// The machine's files that programs have opened or run. If they do not change, a repeated run is the same.
    #[serde(default)]
    pub files: BTreeSet<PathBuf>,
    /// The messages between hosts, if the world [listened](crate::World::listens).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub messages: Vec<Message>,
    /// What the first program wrote to its standard output.
    #[serde(skip)]
    pub stdout: Vec<u8>,
    /// What the first program wrote to its standard error.
    #[serde(skip)]
    pub stderr: Vec<u8>,
}

/// The first system call in which a run differs from the one that was [expected](crate::World::expect).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Difference {
    /// The call's name.
    pub call: String,
    /// The path that it has opened or asked about, if any.
    pub path: Option<String>,
    /// The virtual time at which it ended or began to wait.
    pub time: Duration,
    /// The number of the process that made it.
    pub process: i32,
    /// The name of that process's program.
    pub program: String,
    /// The host of that process.
    pub host: u32,
}

/// A limit of virtual time that a run has met without failing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Gap {
    /// A program asked for io_uring, and had to do without.
    IoUring,
    /// `rdrand` could not be hidden from the program with this name.
    Rdrand(String),
    /// Programs could read the processor's real counter.
    Counter,
    /// A thread was not pre-empted, because the machine has no hardware breakpoints.
    Preemption,
    /// The locks of the Go program with this name could not be found.
    Locks(String),
    /// A call was refused during the test, which its program had not made before.
    Refusal(LateRefusal),
}

/// The first time in a test at which a host has met a refusal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LateRefusal {
    /// The program's name.
    pub program: String,
    /// The call's name.
    pub call: String,
    /// The program's host.
    pub host: u32,
    /// The time since the test began, in nanoseconds.
    pub at_ns: u64,
}

/// Why a world ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// The first program ended, with an exit code or by a signal. A SIGKILL from outside the world, to any of its
    /// processes, kills all of them.
    Exited {
        /// Its exit code.
        code: i32,
        /// The signal that ended it, or 0.
        signal: i32,
    },
    /// The limit of virtual time was reached.
    TimeLimit,
    /// All threads wait for each other. For each, a text names the call in which it waits. If the nodes have used up
    /// their [budget](crate::World::call_budget) instead, one text says what the busiest kept doing.
    Stuck(Vec<String>),
    /// A program failed after a system call that virtual time does not support.
    UnknownCall {
        /// The program's name.
        program: String,
        /// The call's name.
        call: String,
    },
    /// A thread computed for too long without a system call, while all others had to wait.
    Computes {
        /// The program's name.
        program: String,
        /// The thread's number in the world.
        thread: i32,
        /// The processor time that it used.
        seconds: u64,
    },
    /// A thread waits for something outside the world.
    WaitsInKernel {
        /// The program's name.
        program: String,
        /// The thread's number in the world.
        thread: i32,
    },
}

// Users match on all variants, so a used-up budget cannot have its own.
impl Ending {
    /// Returns the ending in which a host has used up the budget with an activity, such as ``calling `sendto` ``.
    pub(crate) fn busy(host: u32, activity: &str) -> Self {
        Self::Stuck(vec![format!("host {host} kept {activity}")])
    }

    /// Returns the busiest host and its activity, if the nodes have used up their budget.
    pub fn as_busy(&self) -> Option<(u32, &str)> {
        let Self::Stuck(texts) = self else {
            return None;
        };
        let (host, activity) = texts.first()?.strip_prefix("host ")?.split_once(" kept ")?;
        Some((host.parse().ok()?, activity))
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited { code, signal: 0 } => {
                write!(f, "the program exited with code {code}")
            }
            Self::Exited { signal, .. } => write!(f, "the program was killed by signal {signal}"),
            Self::TimeLimit => f.write_str("the virtual time limit was reached"),
            Self::Stuck(texts) if self.as_busy().is_some() => f.write_str(&texts[0]),
            Self::Stuck(threads) => write!(f, "all threads are blocked: {}", threads.join("; ")),
            Self::UnknownCall { program, call } => write!(
                f,
                "{program} failed after the system call {call}, which virtual time does not support"
            ),
            Self::Computes {
                program,
                thread,
                seconds,
            } => write!(
                f,
                "thread {thread} of {program} ran for {seconds} s without a system call, which blocks all other threads"
            ),
            Self::WaitsInKernel { program, thread } => write!(
                f,
                "thread {thread} of {program} is blocked on something outside virtual time"
            ),
        }
    }
}

/// Why a world could not run.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The system is not supported.
    #[error("virtual time needs Linux on x86-64 or arm64")]
    OtherSystem,
    /// No longer returned: a caller may have any number of threads.
    #[error(
        "virtual time must be started from a single-threaded process, but this one has {0} threads"
    )]
    Threads(usize),
    /// This machine does not allow something.
    #[error("{what}: {error}. {remedy}")]
    Machine {
        /// What was tried.
        what: &'static str,
        /// Why it failed.
        error: io::Error,
        /// What to change.
        remedy: &'static str,
    },
    /// The program cannot be started.
    #[error("cannot start {program}: {error}")]
    Start {
        /// Its name.
        program: String,
        /// Why not.
        error: String,
    },
    /// The world's results cannot be copied.
    #[error("cannot write {}: {error}", path.display())]
    Results {
        /// The destination.
        path: PathBuf,
        /// Why not.
        error: io::Error,
    },
    /// The supervisor ended without a result.
    #[error("the virtual-time supervisor exited unexpectedly: {0}")]
    Supervisor(String),
}
