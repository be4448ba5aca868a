//! Threads that never stop.
//!
//! `while (!done) {}` makes no call, so no other thread would ever run. So from time to time, the supervisor checks how
//! long the thread has computed without a call. If the thread only waits, others continue (see [`spin`](super::spin)).
//! If it works for too long, the world ends. So real time decides only whether a world is given up, and never what
//! happens in it.

use std::fs;
use std::io;
use std::time::Duration;

use nix::libc;

use super::spin::Found;
use super::system::{self, Status, Until};
use super::{Stopped, Supervisor, start};
use crate::Ending;

/// How often the watchdog checks.
pub(super) const TICK: Duration = Duration::from_millis(100);

/// The number of ticks in a second, in which `/proc` counts processor time.
const SECOND: u64 = 100;

/// How long a thread computes before it is first examined. Each further examination comes after four times as long,
/// because one takes up to 100 ms.
const FIRST_LOOK: u64 = SECOND / 10;

/// How many checks in a row may find a thread waiting in the kernel, which happens if a disk or the machine is busy.
const MOST_IN_KERNEL: u32 = 1200;

impl Supervisor {
    /// Waits until a thread next stops. Returns `None` if the thread waits in a loop, or if it was given up and the
    /// world has ended.
    pub(super) fn watch(&mut self, id: i32) -> io::Result<Option<Status>> {
        let (mut began, mut next_look, mut waited) = (None, FIRST_LOOK, 0);
        loop {
            match system::wait_or_alarm(id) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                // The thread was asked to stop for an examination, but stopped for a call at the same moment. This is
                // the late stop.
                Ok(Status::Signal(libc::SIGSTOP)) if self.spurious_stops.remove(&id) => {
                    self.resume_watched(id)?;
                    continue;
                }
                Ok(status) if self.is_unnoticed(id, status) => {
                    self.resume_watched(id)?;
                    continue;
                }
                stopped => return stopped.map(Some),
            }
            if self.complete_exec(id)? {
                return Ok(None);
            }

            let Some((state, time)) = processor_time(id) else {
                continue;
            };
            let computed = time - *began.get_or_insert(time);
            // A thread that sleeps in the kernel, although no call lets it wait there, has opened something outside the
            // world.
            waited = if state == "S" { waited + 1 } else { 0 };
            if computed >= next_look && self.is_in_code(id) {
                match self.examine(id)? {
                    Found::Works => self.resume_watched(id)?,
                    Found::Stopped(status) if self.is_unnoticed(id, status) => {
                        self.resume_watched(id)?
                    }
                    Found::Stopped(status) => return Ok(Some(status)),
                    Found::Waits(steps) => {
                        self.wait_in_loop(id, steps, self.kernel.now);
                        return Ok(None);
                    }
                }
                // An examination takes time too. The longer a thread computes, the more likely it is that it works.
                next_look *= 4;
            }

            let program = start::program(id);
            if computed >= self.patience_s * SECOND {
                self.ending = Some(Ending::Computes {
                    program,
                    thread: id,
                    seconds: computed / SECOND,
                });
                return Ok(None);
            }
            if waited >= MOST_IN_KERNEL && !self.runs_command() {
                self.ending = Some(Ending::WaitsInKernel {
                    program,
                    thread: id,
                });
                return Ok(None);
            }
        }
    }

    /// Handles a stop that must not end a thread's turn, and returns whether it was one. How often a program asks for
    /// the processor depends on the machine, and its breakpoints depend on the user.
    fn is_unnoticed(&mut self, id: i32, status: Status) -> bool {
        match status {
            Status::Signal(libc::SIGSEGV) => {
                self.identifies_processor(id) || self.debug_trap(id, libc::SIGSEGV)
            }
            Status::Signal(libc::SIGTRAP) => self.debug_trap(id, libc::SIGTRAP),
            _ => false,
        }
    }

    fn is_in_code(&self, id: i32) -> bool {
        let thread = self.threads.get(&id);
        thread.is_some_and(|thread| matches!(thread.stopped, Stopped::InCode))
    }

    /// Lets a thread continue that the watchdog has stopped.
    fn resume_watched(&mut self, id: i32) -> io::Result<()> {
        let until = if self.is_in_code(id) {
            Until::NextStop
        } else {
            Until::EndOfCall
        };
        self.resume(id, until, 0)
    }
}

/// Returns a thread's state, and the processor time that it has used.
fn processor_time(thread: i32) -> Option<(String, u64)> {
    let text = fs::read_to_string(format!("/proc/{thread}/stat")).ok()?;
    let fields: Vec<&str> = text.rsplit_once(") ")?.1.split(' ').collect();
    let ticks = |at: usize| fields.get(at)?.parse::<u64>().ok();
    Some((fields.first()?.to_string(), ticks(11)? + ticks(12)?))
}
