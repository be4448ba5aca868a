//! Threads that wait for others without blocking.
//!
//! For example, PostgreSQL starts a parallel worker and reads a word of shared memory until the worker has changed it.
//! Only one thread runs at a time here, so the word would never change. Once the [loop](super::loops) is found, the
//! thread is parked until the memory that the loop uses is different.
//!
//! A loop that makes system calls lets others run, but a virtual second would take a million calls. So a thread that
//! never blocks is slowed down.
//!
//! Loops that compute a lot between two calls are common in a shutdown, when a channel or socket that used to block has
//! been closed. Processor time differs between runs, so the signs of such a loop take time instead: yields and new memory.

use nix::libc;

use super::log::log;
use super::loops::{self, Loop, NoLoop};
use super::nodes::Task;
use super::process::Spin;
use super::{Awaited, Supervisor, Thread, Wait};
use crate::calls::Call;
use crate::kernel::{SECOND, Time};
use crate::memory;

/// The first pause of a parked thread. Later pauses grow.
const FIRST_PAUSE: Time = 10_000;

/// A loop with a limit runs into it after this long.
const LIMITED_WAIT: Time = SECOND;

/// A parked thread may hold a lock, so it moves on to its next atomic instruction after this many pauses.
const PAUSES_PER_MOVE: u32 = 8;

/// The rounds for which a known loop is followed.
const ROUNDS: usize = 5;

/// Finding a loop costs as much as this many calls for each of its steps.
const CALLS_PER_STEP: u64 = 20;

/// A process is expected to return to a loop for this many calls.
const RECENT_CALLS: u64 = 100;

/// The weights of calls that do not block. Work on files is seldom a way to wait, and yielding always is.
const FILE_CALL: u64 = 1;
pub(super) const OTHER_CALL: u64 = 16;
const YIELD: u64 = 1024;

/// Once the calls of a thread since it last blocked weigh this much, each is delayed by the excess, in nanoseconds.
const FREE_WEIGHT: u64 = 1 << 18;
const DELAY_MAX: Time = 500_000;

/// In a shutdown, each yield after this many in a row takes one step longer than the one before.
const FREE_YIELDS: u64 = 16;
const YIELD_STEP: Time = 100_000;

/// In a shutdown, new memory takes about as long as a real machine needs to fill it.
const TIME_PER_BYTE: Time = 1;
const SHUTDOWN_DELAY_MAX: Time = 20_000_000;

/// Returns whether an `mmap` asks for memory to fill, rather than for a file, a stack or a range of addresses.
fn grows_heap(protection: i32, flags: i32) -> bool {
    let kind = flags & (libc::MAP_ANONYMOUS | libc::MAP_STACK | libc::MAP_NORESERVE);
    protection & libc::PROT_WRITE != 0 && kind == libc::MAP_ANONYMOUS
}

fn read_memory(id: i32, found: &Loop) -> Vec<u8> {
    let ranges = found.memory.iter();
    ranges
        .flat_map(|it| memory::read(id, it.start, (it.end - it.start) as usize).unwrap_or_default())
        .collect()
}

impl Thread {
    pub(super) fn is_throttled(&self) -> bool {
        self.busy_weight >= FREE_WEIGHT
    }

    /// Returns whether it has made unusually many calls without blocking.
    pub(super) fn is_busy(&self) -> bool {
        self.busy_weight >= 4 * YIELD
    }
}

impl Supervisor {
    /// Parks the running thread, which has been in a loop `since` some time, or from now on.
    pub(super) fn park(&mut self, id: i32, found: Loop, since: Option<Time>) {
        self.end_turn();
        let process = self.threads[&id].process;
        self.count_work(process, Task::Spin, CALLS_PER_STEP * found.steps as u64);
        let process = self.processes.get_or_default(process);
        process.last_loop = Some((found.steps, process.calls));
        log!(self, Debug, "park thread {id}, which spins");
        self.digest.add(found.steps as u64);
        let (seen, since) = (read_memory(id, &found), since.unwrap_or(self.kernel.now));
        self.pause_loop(
            id,
            Spin {
                found,
                seen,
                since,
                pauses: 0,
            },
        );
    }

    /// Returns the steps that suffice to find a loop again, if the process of a thread was in one a moment ago. Go
    /// interrupts a spinning goroutine every 10 ms, and may continue it on another thread.
    pub(super) fn expected_loop(&self, id: i32) -> Option<usize> {
        let process = self.processes.get(&self.threads.get(&id)?.process)?;
        let (steps, calls) = process.last_loop?;
        (process.calls - calls < RECENT_CALLS).then_some(ROUNDS * steps)
    }

    pub(crate) fn has_parked_thread(&self) -> bool {
        self.threads.values().any(|thread| thread.spin.is_some())
    }

    fn pause_loop(&mut self, id: i32, spin: Spin) {
        let until = self.kernel.now + FIRST_PAUSE.max((self.kernel.now - spin.since) / 4);
        if let Some(thread) = self.threads.get_mut(&id) {
            (thread.spin, thread.has_spun) = (Some(spin), true);
        }
        let what = Awaited::Memory;
        self.begin_wait(id, Wait { what, until });
    }

    /// Checks whether a parked thread can leave its loop. Returns whether that was its turn.
    pub(super) fn continue_loop(&mut self, id: i32) -> bool {
        let thread = self.threads.get_mut(&id);
        let Some(mut spin) = thread.and_then(|thread| thread.spin.take()) else {
            return false;
        };
        if self.has_signal(id)
            || spin.found.has_limit && self.kernel.now - spin.since >= LIMITED_WAIT
        {
            return false;
        }

        self.set_clock_for(self.threads[&id].process);
        spin.pauses += 1;
        let result = if read_memory(id, &spin.found) != spin.seen {
            loops::find(id, ROUNDS * spin.found.steps)
                .map(|found| self.park(id, found, Some(spin.since)))
        } else if spin.found.may_lock && spin.pauses.is_multiple_of(PAUSES_PER_MOVE) {
            loops::advance_to_lock(id, &spin.found).map(|()| {
                spin.seen = read_memory(id, &spin.found);
                self.pause_loop(id, spin);
            })
        } else {
            self.pause_loop(id, spin);
            Ok(())
        };

        self.end_turn();
        if let Err(NoLoop::Stopped(status)) = result {
            self.stopped(id, status);
        }
        !matches!(result, Err(NoLoop::Works))
    }

    /// Returns how much a call suggests that its thread waits without blocking.
    pub(super) fn weight_of(&self, call: &Call) -> u64 {
        match call.canonical {
            libc::SYS_sched_yield => YIELD,
            libc::SYS_wait4 | libc::SYS_waitid | libc::SYS_kill => OTHER_CALL,
            _ if self.object_of(call, call.descriptor()).is_some() => OTHER_CALL,
            _ => FILE_CALL,
        }
    }

    /// Delays a call that suggests a busy loop in a process that is shutting down.
    pub(super) fn throttle_shutdown(&mut self, call: &Call) {
        let Some(thread) = self.threads.get_mut(&call.thread) else {
            return;
        };
        let delay = match (call.canonical, call.arguments) {
            (libc::SYS_sched_yield, _) => {
                thread.shutdown_yields += 1;
                thread.shutdown_yields.saturating_sub(FREE_YIELDS) * YIELD_STEP
            }
            (libc::SYS_mmap, [_, bytes, protection, flags, ..])
                if grows_heap(protection as i32, flags as i32) =>
            {
                bytes.saturating_mul(TIME_PER_BYTE)
            }
            _ => {
                thread.shutdown_yields = 0;
                0
            }
        };

        let until = self.kernel.now + delay.min(SHUTDOWN_DELAY_MAX);
        if until > thread.wait().map_or(self.kernel.now, |wait| wait.until) {
            self.hold_thread(call.thread, until);
        }
    }

    /// Counts a call of a thread, and delays the thread if it has made too many without blocking.
    pub(super) fn throttle(&mut self, id: i32, weight: u64) {
        let watches = self.watches(id);
        let Some(thread) = self.threads.get_mut(&id).filter(|_| !watches) else {
            return;
        };
        thread.busy_weight += weight;
        if let Some(excess) = thread.busy_weight.checked_sub(FREE_WEIGHT) {
            self.hold_thread(id, self.kernel.now + excess.min(DELAY_MAX));
        } else if thread.is_busy() {
            self.alert_monitor(id);
        }
    }
}
