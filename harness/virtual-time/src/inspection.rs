//! Stops a world at a moment, to look at a node: with gdb, through a core file, or by running a command beside it.
//!
//! The caller describes that in an [`Inspection`], and receives events as [`Notice`]s. The world is paused while
//! the caller handles one.

use std::fmt;
use std::fs::File;
use std::os::unix::net::UnixListener;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::hosts::Host;

/// The virtual time that a command may take.
pub const COMMAND_LIMIT: Duration = Duration::from_secs(60);

/// The extension of the folder beside a core file with the program and its libraries, if they are not the machine's.
pub const CODE: &str = "code";

/// A function that returns whether a line of a node's log is the one that is looked for. It also gets the time since
/// the test began, if it has.
pub type LineFilter = Box<dyn FnMut(Host, Option<Duration>, &str) -> bool>;

/// When a world stops.
pub enum At {
    /// This long after the test [began](crate::hosts::begin), before any thread has run at that time.
    Time(Duration),
    /// When a node writes a line, before its thread continues.
    Line(LineFilter),
    /// Before the first system call of a host that would end at this time or later.
    Call(Host, Duration),
    /// When the server of a host is about to end by a fault of its own, at this time or later.
    Crash(Host, Option<Duration>),
}

/// See the [module](self).
pub struct Inspection {
    pub at: At,
    /// Returns the name of the node on a host, if there is one.
    pub name_of: Box<dyn Fn(Host) -> Option<String>>,
    /// The node to look at. The default is the one that logged or crashed, or else the first.
    pub host: Option<Host>,
    /// The id or the program of its process. The default is the one that logged or crashed, or else its server.
    pub process: Option<String>,
    /// The folder for core files such as `n2.core`. Without a `host`, each node gets one.
    pub cores: Option<File>,
    /// A shell command, which runs on the host of the node.
    pub command: Option<String>,
    /// The socket at which gdb is awaited.
    pub debugger: Option<UnixListener>,
}

impl fmt::Debug for Inspection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inspection").finish_non_exhaustive()
    }
}

/// A process of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Target {
    pub node: String,
    pub process: i32,
    /// The path of its program, as the process sees it.
    pub program: PathBuf,
    /// True if it sees other files than the machine's.
    pub has_own_root: bool,
    pub threads: usize,
    /// The ids and the names of the node's other processes.
    pub others: Vec<(i32, String)>,
}

/// Something that has happened in an inspection.
#[derive(Debug, Serialize, Deserialize)]
pub enum Notice {
    /// The world has stopped.
    Reached {
        /// The time since the test began, if it has.
        time: Option<Duration>,
        /// The node that has brought the moment about, and what it does.
        cause: Option<(String, String)>,
        /// True if the run has differed from the one that was [expected](crate::World::expect).
        differs: bool,
    },
    /// A core file with this name was written.
    Core(Target, String),
    AwaitsDebugger(Target),
    /// All is done, with the exit code of the command, or 0.
    Done(i32),
    /// The inspection cannot continue, for this reason.
    Failed(String),
}
