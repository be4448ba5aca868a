//! Threads that wait for others in a loop, without a system call.
//!
//! For example, PostgreSQL starts a parallel worker and reads a word of shared memory until the worker has changed it.
//! Only one thread runs at a time here, so the word would never change. To find out, the supervisor lets such a thread
//! take single steps. If its registers and everything that it writes are the same again after some steps, it would
//! continue like that forever, and other threads may run.
//!
//! When the supervisor looks at the thread depends on how fast the machine is, and so does the thread's place in its
//! loop at that moment. So the thread is left at the smallest state of the loop, which is the same in each run.

use std::collections::BTreeMap;
use std::io;

use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

use super::process::Spin;
use super::system::{self, Status};
use super::{Awaited, Supervisor, Wait};
use crate::abi::signal_bit;
use crate::arch::{LoopState, Registers, decode, vector_registers};
use crate::kernel::Time;
use crate::memory;

/// The most steps of a loop that waits.
const MOST_STEPS: usize = 10_000;

/// The first pause of a spinning thread. Later pauses grow.
const FIRST_PAUSE: Time = 10_000;

/// The state of a thread that makes no system call.
#[derive(Clone, Copy, Debug)]
pub(super) enum Found {
    /// It repeats itself after this many steps.
    Waits(usize),
    Works,
    /// It has stopped for another reason.
    Stopped(Status),
}

/// Lets a thread take steps until its registers are the same again, and checks whether anything else has changed.
fn look(id: i32, most: usize) -> io::Result<Found> {
    // If SIGTRAP is blocked at a step, Linux unblocks it and removes the program's handler.
    let mask = system::signal_mask(id)?;
    system::set_signal_mask(id, mask & !signal_bit(libc::SIGTRAP))?;
    let found = follow_loop(id, most);
    // This fails if the thread was killed in the meantime.
    let _ = system::set_signal_mask(id, mask);
    found
}

fn follow_loop(id: i32, most: usize) -> io::Result<Found> {
    let mut registers = Registers::read(id)?;
    let (start, vectors_then) = (registers.loop_state(), vector_registers(id)?);
    let (mut smallest, mut overwritten) = (start, BTreeMap::new());
    for step in 1..=most {
        // It is unknown what the next instruction does. It may be a system call.
        let Some(places) = decode::next_writes(id, &registers) else {
            return Ok(Found::Works);
        };
        for (address, length) in places {
            if let Ok(bytes) = memory::read(id, address, length) {
                overwritten.entry((address, length)).or_insert(bytes);
            }
        }
        if let Some(status) = take_step(id)? {
            return Ok(Found::Stopped(status));
        }

        registers = Registers::read(id)?;
        let now = registers.loop_state();
        smallest = smallest.min(now);
        if now != start {
            continue;
        }
        let is_same = |((address, length), bytes): (&(u64, usize), &Vec<u8>)| {
            memory::read(id, *address, *length).is_ok_and(|now| now == *bytes)
        };
        // Equal registers are not enough: `while (a[0] != b) a[1]++` has the same registers after each round, but
        // counts in memory.
        if vector_registers(id)? != vectors_then || !overwritten.iter().all(is_same) {
            return Ok(Found::Works);
        }
        return go_to(id, smallest, step);
    }
    Ok(Found::Works)
}

/// Lets a thread take steps until it reaches a certain state of its loop.
fn go_to(id: i32, wanted: LoopState, steps: usize) -> io::Result<Found> {
    while Registers::read(id)?.loop_state() != wanted {
        if let Some(status) = take_step(id)? {
            return Ok(Found::Stopped(status));
        }
    }
    Ok(Found::Waits(steps))
}

/// Lets a thread take one step. Returns why it stopped, if the reason was not the step.
fn take_step(id: i32) -> io::Result<Option<Status>> {
    ptrace::step(Pid::from_raw(id), None)?;
    let status = system::wait_for(id)?;
    let is_step = status == Status::Signal(libc::SIGTRAP) && !system::is_at_breakpoint(id);
    Ok((!is_step).then_some(status))
}

impl Supervisor {
    /// Finds out what a thread does that has computed for a long time. The thread is running, and is stopped for this.
    pub(super) fn examine(&mut self, id: i32) -> io::Result<Found> {
        let Some(thread) = self.threads.get(&id) else {
            return Ok(Found::Works);
        };
        system::send(thread.process, id, libc::SIGSTOP)?;
        let status = system::wait_for(id)?;
        if status != Status::Signal(libc::SIGSTOP) {
            // The thread stopped for its own reason in the meantime, and will still receive the signal.
            self.spurious_stops.insert(id);
            return Ok(Found::Stopped(status));
        }
        look(id, MOST_STEPS)
    }

    /// Makes a thread wait that does nothing but wait in its loop.
    pub(super) fn wait_in_loop(&mut self, id: i32, steps: usize, since: Time) {
        let until = self.kernel.now + FIRST_PAUSE.max((self.kernel.now - since) / 4);
        if let Some(thread) = self.threads.get_mut(&id) {
            thread.spin = Some(Spin { steps, since });
        }
        self.begin_wait(
            id,
            Wait {
                what: Awaited::Memory,
                until,
            },
        );
        self.digest.add(steps as u64);
    }

    /// Lets a thread that waits in a loop go through it once more. Returns whether that was its turn.
    pub(super) fn continue_loop(&mut self, id: i32) -> bool {
        let thread = self.threads.get_mut(&id);
        let Some(spin) = thread.and_then(|thread| thread.spin.take()) else {
            return false;
        };
        match look(id, spin.steps) {
            Ok(Found::Waits(steps)) => self.wait_in_loop(id, steps, spin.since),
            Ok(Found::Stopped(status)) => self.stopped(id, status),
            Ok(Found::Works) | Err(_) => return false,
        }
        true
    }
}
