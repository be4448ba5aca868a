//! Carries out an [`Inspection`].
//!
//! For example, n2 writes the line that is looked for. The supervisor does not let the thread continue, and so the whole
//! world stands still while it answers gdb. When gdb continues, the world runs on exactly as it would have: a stop at a
//! breakpoint does not end a thread's turn, and takes no virtual time.
//!
//! | module | job |
//! |---|---|
//! | `moment` | notices that the moment has come, and chooses a process |
//! | `gdb` | answers gdb's requests, which `packets` frames |
//! | `control` | runs the world for gdb until there is a reason to stop |
//! | `breakpoints`, `files` | what gdb reads and changes |
//! | `core_file` | writes a core file |
//! | `command` | runs a command in the world |

mod breakpoints;
mod command;
mod control;
mod core_file;
mod files;
mod gdb;
mod moment;
mod packets;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::os::unix::net::UnixStream;

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use self::command::RunningCommand;
use self::gdb::Session;
use super::Supervisor;
use super::launch::launch;
use super::link::lost;
use crate::inspection::{Inspection, Notice};
use crate::{Error, Outcome, World};

/// The state of an inspection in the supervisor.
#[derive(Debug)]
pub(super) struct Debugger {
    inspection: Inspection,
    /// The caller gets each notice as a line of JSON, and replies with a byte to let the world continue.
    caller: UnixStream,
    is_reached: bool,
    /// For each process, the beginning of a line whose end it has not written yet.
    unfinished: BTreeMap<i32, Vec<u8>>,
    command: Option<RunningCommand>,
    session: Option<Session>,
}

/// Runs a world for an inspection, and passes its notices on.
pub(crate) fn inspect(
    world: &World,
    inspection: Inspection,
    tell: &dyn Fn(Notice),
    stop: &dyn Fn() -> bool,
) -> Result<Option<Outcome>, Error> {
    let (notices, caller) = UnixStream::pair().map_err(lost)?;
    let debugger = Debugger {
        inspection,
        caller,
        is_reached: false,
        unfinished: BTreeMap::new(),
        command: None,
        session: None,
    };
    let link = launch(world, None, Some(Box::new(debugger)))?;

    let (reader, is_over) = (RefCell::new(BufReader::new(&notices)), Cell::new(false));
    link.finish(world, &|| {
        let mut line = String::new();
        if is_readable(&notices)
            && reader.borrow_mut().read_line(&mut line).is_ok()
            && let Ok(notice) = serde_json::from_str(&line)
        {
            is_over.set(matches!(notice, Notice::Done(_) | Notice::Failed(_)));
            tell(notice);
            if !is_over.get() {
                // If the supervisor is gone, the link says so.
                let _ = (&notices).write_all(b"!");
            }
        }
        is_over.get() || stop()
    })
}

fn is_readable(socket: &impl AsFd) -> bool {
    let mut polled = [PollFd::new(socket, PollFlags::IN)];
    poll(&mut polled, Some(&Timespec::default())) == Ok(1)
}

impl Debugger {
    /// Returns the descriptors that the supervisor must inherit.
    pub(super) fn descriptors(&self) -> impl Iterator<Item = RawFd> {
        let Inspection {
            cores, debugger, ..
        } = &self.inspection;
        let cores = cores.iter().map(AsRawFd::as_raw_fd);
        let debugger = debugger.iter().map(AsRawFd::as_raw_fd);
        cores.chain(debugger).chain([self.caller.as_raw_fd()])
    }

    /// Waits until the caller has handled a notice. After the last one, the caller ends the world instead.
    fn tell(&self, notice: &Notice) {
        let line = serde_json::to_string(notice).unwrap_or_default() + "\n";
        let mut caller = &self.caller;
        // If the caller is gone, the world is about to be killed.
        let _ = caller.write_all(line.as_bytes());
        let _ = caller.read_exact(&mut [0]);
    }
}

impl Supervisor {
    /// Calls a function with the debugger, if there is one. The function must not let any thread run.
    fn with_debugger<T: Default>(&mut self, work: impl FnOnce(&mut Self, &mut Debugger) -> T) -> T {
        let Some(mut debugger) = self.debugger.take() else {
            return T::default();
        };
        let result = work(self, &mut debugger);
        self.debugger = Some(debugger);
        result
    }

    /// Gives the debugger its chance before the next thread is chosen.
    pub(super) fn debug_between_turns(&mut self) {
        self.with_debugger(|world, debugger| {
            debugger.check_time(world);
            debugger.check_command(world);
            debugger.check_session(world);
        });
    }

    /// Tells the debugger that a process has ended.
    pub(super) fn debug_end(&mut self, process: i32, code: i32, signal: i32) {
        self.with_debugger(|world, debugger| {
            debugger.end_command(process, code, signal);
            if let Some(session) = debugger.session.take_if(|it| it.process == process) {
                session.report_end(world, code, signal);
            }
        });
    }

    fn threads_of(&self, process: i32) -> Vec<i32> {
        let own = self.threads.iter().filter(|(_, it)| it.process == process);
        own.map(|(id, _)| *id).collect()
    }

    fn process_of(&self, thread: i32) -> i32 {
        self.threads.get(&thread).map_or(0, |it| it.process)
    }
}
