//! Confines the programs of a run in real time, unless the user has asked for the real machine.
//!
//! They reach no server that ran before the audit, and change no file outside their own folders:
//!
//! ```text
//! let confinement = Confinement::enter(reason)?;      // may start this program again, in namespaces
//! let sandbox = confinement.start(&folders, &ports)?; // for one run
//! let child = sandbox.spawn(command, Command::spawn)?;
//! ```
//!
//! Linux confines threads, and programs inherit that. So a sandbox is one confined thread, which starts all programs of
//! its run. The audit's other threads remain free.

mod isolation;
mod rules;
mod sockets;

use std::path::Path;
use std::process::{Child, Command};
use std::sync::mpsc;
use std::{fs, io, thread};

use tempfile::TempDir;
use tribunal_report::exit::Failure;

use self::isolation::prepare_namespaces;
pub(super) use self::sockets::{HIDDEN_SOCKETS, list_sockets};
use super::namespaces::{Namespaces, is_in_sandbox};
use crate::config::network_kind::NetworkKind;

pub use super::namespaces::entered_because;

/// Says what a sandbox forbids, and how to do without it.
pub const ADVICE: &str = "the programs run in a sandbox, where they reach only each other and write only to their own \
                          folders; `--real-time` gives them the real machine";

/// The mechanism that confines programs on this machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Confinement {
    /// The audit has its own network and processes, and programs see the machine's files as read-only.
    Namespaces,
    /// Programs may write only below some folders, and connect only to the ports that the audit has chosen.
    Landlock,
}

impl Confinement {
    /// Returns the best mechanism that this machine has. The error says why it has none.
    pub fn available() -> Result<Self, String> {
        match Namespaces::sandbox(NetworkKind::Loopback).check() {
            Ok(()) => Ok(Self::Namespaces),
            Err(why) => Self::without_namespaces(&why),
        }
    }

    fn without_namespaces(why: &str) -> Result<Self, String> {
        rules::is_available()
            .then_some(Self::Landlock)
            .ok_or_else(|| {
                format!(
                    "namespaces are unavailable ({why}), and so is Landlock of Linux 6.12 or later"
                )
            })
    }

    /// Prepares the sandboxes of an audit that needs real time for this `reason`. If the machine has namespaces, the
    /// program starts again in them, and only that second call returns.
    pub fn enter(reason: &str) -> Result<Self, Failure> {
        let entered = if is_in_sandbox() {
            let prepared = prepare_namespaces().map_err(|error| error.to_string());
            prepared.map(|()| Self::Namespaces)
        } else {
            Self::without_namespaces(&Namespaces::sandbox(NetworkKind::Loopback).enter(reason))
        };

        entered.map_err(|why| {
            Failure::unavailable(format!(
                "the audit needs real time: {reason}\nThis machine cannot confine its programs there: {why}. \
                 To let them use the machine's files and servers, add `--real-time`."
            ))
        })
    }

    /// Starts a sandbox whose programs may change these `folders`. Under Landlock, they can reach only these `ports`.
    pub fn start(self, folders: &[&Path], ports: &[u16]) -> io::Result<Sandbox> {
        let temporary = (self == Self::Landlock).then(TempDir::new).transpose()?;
        let folders = folders
            .iter()
            .copied()
            .chain(temporary.as_ref().map(TempDir::path));
        let folders = folders
            .map(fs::canonicalize)
            .collect::<io::Result<Vec<_>>>()?;
        let ports = ports.to_vec();

        let (tasks, queue) = mpsc::channel::<Task>();
        thread::Builder::new().spawn(move || queue.into_iter().for_each(|task| task()))?;
        let sandbox = Sandbox { tasks, temporary };
        sandbox.run(move || match self {
            Self::Namespaces => isolation::confine_thread(&folders),
            Self::Landlock => rules::confine_thread(&folders, &ports),
        })?;
        Ok(sandbox)
    }
}

const JAVA_OPTIONS: &str = "JAVA_TOOL_OPTIONS";

type Task = Box<dyn FnOnce() + Send>;

/// A confined thread, which ends when this is dropped.
#[derive(Debug)]
pub struct Sandbox {
    tasks: mpsc::Sender<Task>,
    /// The programs' temporary folder, unless they have their own `/tmp`.
    temporary: Option<TempDir>,
}

impl Sandbox {
    fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (sender, result) = mpsc::channel();
        // If the thread is gone, the task is dropped with its sender.
        let _ = self.tasks.send(Box::new(move || drop(sender.send(work()))));
        result.recv().map_err(io::Error::other)?
    }

    /// Calls `spawn` in the sandbox, to start a command.
    pub fn spawn(
        &self,
        mut command: Command,
        spawn: impl FnOnce(&mut Command) -> io::Result<Child> + Send + 'static,
    ) -> io::Result<Child> {
        if command.get_envs().all(|(name, _)| name != "TMPDIR") {
            let own = self.temporary.as_ref().map(TempDir::path);
            command.env("TMPDIR", own.unwrap_or(Path::new("/tmp")));
        }
        // The JVM ignores `TMPDIR`.
        if let Some(folder) = &self.temporary
            && command.get_envs().all(|(name, _)| name != JAVA_OPTIONS)
        {
            let inherited = std::env::var(JAVA_OPTIONS).unwrap_or_default();
            let own = format!("-Djava.io.tmpdir={} {inherited}", folder.path().display());
            command.env(JAVA_OPTIONS, own);
        }
        command.env_remove(HIDDEN_SOCKETS);

        self.run(move || spawn(&mut command))
    }
}

/// Checks that this process, which is in the namespaces of a sandbox, can confine a thread.
pub(super) fn try_sandbox() -> io::Result<()> {
    prepare_namespaces()?;
    Confinement::Namespaces.start(&[], &[]).map(drop)
}
