//! Lets the monitor thread of a Go program (`sysmon`) sleep while it has nothing to do.
//!
//! The monitor wakes every 20 µs, to take the processor away from a goroutine that is stuck in a system call or computes
//! for long. Neither takes virtual time, so it almost never finds one, and would make most calls of a server. So it
//! sleeps much longer, and is woken when another thread of its process does wait outside Go's own scheduler, or
//! stays busy.

use nix::libc;

use super::process::Monitor;
use super::{Awaited, Stopped, Supervisor, Thread, Wait};
use crate::calls::Call;
use crate::kernel::Time;

/// The sleep by which the monitor is recognised.
const FIRST_SLEEP: Time = 20_000;

/// How long it sleeps while a thread is stuck, and otherwise.
const SHORT_SLEEP: Time = 1_000_000;
const LONG_SLEEP: Time = 500_000_000;

/// The calls of Go's runtime are within this distance of each other, and those of the C library are not.
const RUNTIME_SIZE: u64 = 1 << 20;

impl Monitor {
    /// Returns whether a thread may keep other goroutines from running: it is busy, or waits while Go thinks it runs.
    fn is_needed_by(self, thread: &Thread) -> bool {
        let is_idle = |call: &Call| {
            let idles = [libc::SYS_futex, libc::SYS_epoll_pwait, libc::SYS_nanosleep];
            idles.contains(&(call.number as i64)) && call.at.abs_diff(self.at) < RUNTIME_SIZE
        };
        thread.is_busy()
            || thread.wait().is_some()
                && !matches!(&thread.stopped, Stopped::AtCall(call, _) if is_idle(call))
    }
}

impl Supervisor {
    /// Returns how long a `nanosleep` takes at least, in which the program has asked for `wanted`.
    pub(crate) fn shortest_sleep(&mut self, call: &Call, wanted: Time) -> Time {
        let process = self.process_mut(call);
        if process.shortcuts.is_go() && wanted == FIRST_SLEEP && call.thread != call.process {
            process.monitor.get_or_insert(Monitor {
                thread: call.thread,
                at: call.at,
            });
        }
        let Some(monitor) = process
            .monitor
            .filter(|monitor| monitor.thread == call.thread)
        else {
            return SHORT_SLEEP;
        };
        let mut threads = self.threads.values();
        if threads.any(|thread| thread.process == call.process && monitor.is_needed_by(thread)) {
            SHORT_SLEEP
        } else {
            LONG_SLEEP
        }
    }

    /// Shortens the sleep of the monitor if it is needed by a thread.
    pub(super) fn alert_monitor(&mut self, id: i32) {
        let Some(thread) = self.threads.get(&id) else {
            return;
        };
        let monitor = self
            .processes
            .get(&thread.process)
            .and_then(|process| process.monitor);
        let until = self.kernel.now + SHORT_SLEEP;
        if let Some(monitor) = monitor.filter(|monitor| monitor.is_needed_by(thread))
            && let Some(sleeper) = self.threads.get_mut(&monitor.thread)
            && sleeper
                .wait()
                .is_some_and(|wait| wait.what == Awaited::Time && wait.until > until)
            && let Stopped::AtCall(call, _) = &mut sleeper.stopped
            && call.at == monitor.at
        {
            call.again = Some(until);
            self.set_wait(
                monitor.thread,
                Some(Wait {
                    what: Awaited::Time,
                    until,
                }),
            );
        }
    }
}
