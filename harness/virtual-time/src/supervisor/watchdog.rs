//! Threads that never stop.
//!
//! `while (!done) {}` makes no call, so no other thread would ever run. So from time to time, the supervisor checks how
//! long the thread has computed without a call. If the thread only waits, others continue (see [`spin`](super::spin)).
//! If it works for too long, the world ends. So real time decides only whether a world is given up, and never what
//! happens in it.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::ops::ControlFlow::{self, Break, Continue};
use std::time::Duration;

use nix::libc;

use super::loops::{self, Loop, NoLoop};
use super::system::{self, Status, Until};
use super::{Stopped, Supervisor, start};
use crate::Ending;
use crate::arch::{LoopState, NO_CALL, Registers};

/// How often the watchdog checks.
pub(super) const TICK: Duration = Duration::from_millis(5);

/// The time until the first check of a thread that probably returns to a loop.
const EARLY_CHECK: Duration = Duration::from_micros(500);

/// The number of ticks in a second, in which `/proc` counts processor time.
const SECOND: u64 = 100;

/// How long a thread computes before its registers are sampled at each check.
const FIRST_SAMPLE: u64 = SECOND / 50;

/// The fewest and the most steps for which a thread is followed.
const STEPS_MIN: usize = 64;
const STEPS_MAX: usize = 20_000;

/// How long a thread may compute during a test, beyond twice the longest computation so far.
const PATIENCE_IN_TEST: u64 = 5 * SECOND;

/// How long a thread may wait in the kernel, which happens if a disk or the machine is busy.
const MOST_IN_KERNEL: Duration = Duration::from_secs(120);

/// The registers with which a thread was found during a turn.
#[derive(Default)]
struct Samples {
    seen: BTreeSet<LoopState>,
    count: usize,
}

impl Samples {
    /// Adds a sample, and returns for how many steps to follow the thread. Steps are slow, so they get ever rarer, and
    /// are many only if the registers repeat.
    fn add(&mut self, state: LoopState) -> usize {
        self.count += 1;
        let is_repeat = !self.seen.insert(state);
        let repeats = self.count - self.seen.len();
        if is_repeat && repeats.is_power_of_two() && repeats.ilog2().is_multiple_of(3) {
            (2000 * repeats).min(STEPS_MAX)
        } else if self.count.is_power_of_two() {
            (8 * self.count).clamp(STEPS_MIN, STEPS_MAX)
        } else {
            0
        }
    }
}

impl Supervisor {
    /// Waits until a thread next stops. Returns `None` if the thread waits in a loop, or if it was given up and the
    /// world has ended.
    pub(super) fn watch(&mut self, id: i32) -> io::Result<Option<Status>> {
        // Most turns that an alarm interrupts are short.
        let expected = self.expected_loop(id);
        if expected.is_some() {
            system::set_alarm(EARLY_CHECK, TICK)?;
        }
        if let Some(status) = self.stop_or_alarm(id)? {
            return Ok(Some(status));
        }
        if let Some(steps) = expected
            .filter(|_| self.is_in_code(id) && Usage::read(id).is_some_and(|it| it.state == 'R'))
            && let Break(status) = self.check(id, |_| steps)?
        {
            return Ok(status);
        }

        let (mut first, mut last, mut waited) = (None, None, Duration::ZERO);
        let (patience, mut samples) = (self.patience_for(id), Samples::default());
        loop {
            if let Some(status) = self.stop_or_alarm(id)? {
                return Ok(Some(status));
            }
            if self.complete_exec(id)? {
                return Ok(None);
            }
            let Some(usage) = Usage::read(id) else {
                continue;
            };

            // The end of a first thread is not reported while the others are stopped.
            if usage.state == 'Z' && self.end_if_killed_from_outside(id) {
                return Ok(None);
            }

            // A signal can cut a long system call short.
            let avoids_kernel =
                last.replace(usage.system) == Some(usage.system) && usage.state == 'R';
            let first = *first.get_or_insert(usage);
            if usage.user - first.user >= FIRST_SAMPLE
                && avoids_kernel
                && self.is_in_code(id)
                && let Break(status) = self.check(id, |state| samples.add(state))?
            {
                return Ok(status);
            }

            let computed = usage.user + usage.system - first.user - first.system;
            self.longest_computation = self.longest_computation.max(computed);
            if computed >= patience {
                self.ending = Some(Ending::Computes {
                    program: start::program(id),
                    thread: id,
                    seconds: computed / SECOND,
                });
                return Ok(None);
            }
            // A thread that sleeps in the kernel, although no call lets it wait there, has opened something outside the
            // world.
            waited = if usage.state == 'S' {
                waited + TICK
            } else {
                Duration::ZERO
            };
            if waited >= MOST_IN_KERNEL && !self.runs_command() {
                self.ending = Some(Ending::WaitsInKernel {
                    program: start::program(id),
                    thread: id,
                });
                return Ok(None);
            }
        }
    }

    /// Waits until a thread stops for a reason that ends its turn. Returns `None` if the alarm comes first.
    fn stop_or_alarm(&mut self, id: i32) -> io::Result<Option<Status>> {
        loop {
            match system::wait_or_alarm(id) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => return Ok(None),
                // The thread was asked to stop for an examination, but stopped for a call at the same moment. This is
                // the late stop.
                Ok(Status::Signal(libc::SIGSTOP)) if self.spurious_stops.remove(&id) => {}
                Ok(status) if self.is_unnoticed(id, status) => {}
                stopped => return stopped.map(Some),
            }
            self.resume_watched(id)?;
        }
    }

    /// Returns how long a thread may compute without a call. Once a test has begun, the nodes have shown what they need.
    fn patience_for(&self, id: i32) -> u64 {
        let patience = self.patience_s.saturating_mul(SECOND);
        if self.test_time_us().is_none() || self.watches(id) || self.debugger.is_some() {
            return patience;
        }
        patience.min(PATIENCE_IN_TEST + 2 * self.longest_computation)
    }

    /// Parks the running thread if it only waits. Breaks with the result of [`watch`](Self::watch) if its turn is over.
    fn check(
        &mut self,
        id: i32,
        steps: impl FnOnce(LoopState) -> usize,
    ) -> io::Result<ControlFlow<Option<Status>>> {
        match self.examine(id, steps) {
            Ok(found) => {
                self.park(id, found, None);
                Ok(Break(None))
            }
            Err(NoLoop::Stopped(status)) if !self.is_unnoticed(id, status) => {
                Ok(Break(Some(status)))
            }
            Err(_) => self.resume_watched(id).map(Continue),
        }
    }

    /// Stops the running thread, and follows it for a number of `steps` that depends on its registers.
    fn examine(&mut self, id: i32, steps: impl FnOnce(LoopState) -> usize) -> Result<Loop, NoLoop> {
        system::send(self.threads[&id].process, id, libc::SIGSTOP)?;
        let status = system::wait_for(id)?;
        if status != Status::Signal(libc::SIGSTOP) {
            // The thread stopped for its own reason in the meantime, and will still receive the signal.
            self.spurious_stops.insert(id);
            return Err(NoLoop::Stopped(status));
        }

        let registers = Registers::read(id)?;
        if registers.call_number() != NO_CALL {
            return Err(NoLoop::Works);
        }
        match steps(registers.loop_state()) {
            0 => Err(NoLoop::Works),
            steps => loops::find(id, steps),
        }
    }

    /// Handles a stop that must not end a thread's turn, and returns whether it was one. How often a program asks for
    /// the processor depends on the machine, and its breakpoints depend on the user.
    fn is_unnoticed(&mut self, id: i32, status: Status) -> bool {
        match status {
            Status::Signal(libc::SIGSEGV) => {
                self.identifies_processor(id) || self.debug_trap(id, libc::SIGSEGV)
            }
            Status::Signal(libc::SIGTRAP) => {
                self.debug_trap(id, libc::SIGTRAP) || self.passes_lock(id)
            }
            _ => false,
        }
    }

    pub(super) fn is_in_code(&self, id: i32) -> bool {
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

/// The state of a thread, and the processor time of its process.
#[derive(Clone, Copy)]
struct Usage {
    /// `R` if it runs, and `S` if it sleeps.
    state: char,
    user: u64,
    system: u64,
}

impl Usage {
    fn read(thread: i32) -> Option<Self> {
        let text = fs::read_to_string(format!("/proc/{thread}/stat")).ok()?;
        let fields: Vec<&str> = text.rsplit_once(") ")?.1.split(' ').collect();
        Some(Self {
            state: fields.first()?.parse().ok()?,
            user: fields.get(11)?.parse().ok()?,
            system: fields.get(12)?.parse().ok()?,
        })
    }
}
