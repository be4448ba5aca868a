//! Clocks, sleeping, and timers with a descriptor.
//!
//! The world begins on 15 January 2027 at 8:00 UTC, and its machine was started 1000 s before. If a program sleeps for
//! an hour, it continues at once, and it is 9:00.

use std::os::fd::RawFd;

use nix::errno::Errno;
use nix::libc;

use super::{Call, CallResult, Reply};
use crate::abi::{Itimerspec, Rusage, Sysinfo, Timespec, Timeval, Timex, Tms};
use crate::kernel::{CALL, Kind, NEVER, ObjectId, SECOND, Time, UPTIME};
use crate::memory::Ptr;
use crate::supervisor::{Awaited, Supervisor};

/// The relative timeout of a call. A negative number or a null pointer means that there is none.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Timeout {
    Milliseconds(i32),
    Timespec(Ptr<Timespec>),
    Timeval(Ptr<Timeval>),
}

/// Returns the clock if the flags make a time absolute.
pub(super) fn absolute_on(clock: i32, flags: i32) -> Option<i32> {
    (flags & libc::TIMER_ABSTIME != 0).then_some(clock)
}

impl Supervisor {
    /// Returns what a clock of a process showed when the world began.
    fn origin(&self, process: i32, clock: i32) -> u64 {
        match clock {
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => {
                self.beginning(process)
            }
            libc::CLOCK_MONOTONIC
            | libc::CLOCK_MONOTONIC_RAW
            | libc::CLOCK_MONOTONIC_COARSE
            | libc::CLOCK_BOOTTIME => UPTIME,
            // The processor time of a process or thread. Computing takes no time.
            _ => 0,
        }
    }

    /// Returns the date that the caller sees, in nanoseconds since 1970.
    pub(super) fn date(&self, call: &Call) -> Time {
        self.beginning(call.process) + self.kernel.now
    }

    /// Converts a time on a clock, or else a duration from now, to the world's time. Without a time, returns [`NEVER`].
    pub(super) fn deadline(
        &self,
        call: &Call,
        time: Option<Timespec>,
        clock: Option<i32>,
    ) -> Result<Time, Errno> {
        Ok(match (time.map(Timespec::to_time).transpose()?, clock) {
            (None, _) => NEVER,
            (Some(time), Some(clock)) => time.saturating_sub(self.origin(call.process, clock)),
            (Some(time), None) => self.kernel.now.saturating_add(time),
        })
    }

    /// Returns when the timeout of a call expires. A call that has waited keeps its deadline.
    pub(super) fn expiry(&self, call: &Call, timeout: Timeout) -> Result<Time, Errno> {
        if let Some(until) = call.again {
            return Ok(until);
        }
        let duration = match timeout {
            Timeout::Milliseconds(count) => u64::try_from(count).map_or(NEVER, |it| it * 1_000_000),
            Timeout::Timespec(at) => at.read_optional()?.map_or(Ok(NEVER), Timespec::to_time)?,
            Timeout::Timeval(at) => at.read_optional()?.map_or(Ok(NEVER), Timeval::to_time)?,
        };
        Ok(self.kernel.now.saturating_add(duration))
    }

    /// Sets where [`write_time_left`](Self::write_time_left) writes to during this call.
    pub(super) fn set_remainder(&mut self, call: &Call, remainder: Timeout) {
        if let Some(thread) = self.threads.get_mut(&call.thread) {
            thread.remainder = Some(remainder);
        }
    }

    /// Writes back the rest of the timeout of a call that has waited, if the call reports that.
    pub(crate) fn write_time_left(&self, call: &Call) {
        let Some(until) = call.again.filter(|until| *until != NEVER) else {
            return;
        };
        let left = until.saturating_sub(self.kernel.now);
        // Linux, too, ignores a timeout that it cannot write.
        let _ = match self.threads.get(&call.thread).and_then(|it| it.remainder) {
            Some(Timeout::Timespec(at)) => at.write_optional(Timespec::new(left)),
            Some(Timeout::Timeval(at)) => at.write_optional(Timeval::new(left)),
            Some(Timeout::Milliseconds(_)) | None => Ok(()),
        };
    }

    fn sleep(&self, call: &Call, until: Time) -> CallResult {
        match call.again {
            Some(until) if self.kernel.now >= until => Ok(Reply::Result(0)),
            None if until <= self.kernel.now => Ok(Reply::Yield),
            _ => self.wait_until(call, Awaited::Time, |_| Ok(until)),
        }
    }
}

/// Programs may read the state of the clock, which is synchronized, but not set it.
pub(super) fn adjtimex(supervisor: &mut Supervisor, call: &Call, state: Ptr<Timex>) -> CallResult {
    if ![0, libc::ADJ_OFFSET_SS_READ].contains(&state.read()?.modes) {
        return Err(Errno::EPERM);
    }
    state.write(Timex {
        precision: 1,
        time: Timeval::new(supervisor.date(call)),
        tick: 10_000,
        ..Timex::default()
    })?;
    Ok(Reply::Result(0))
}

pub(super) fn clock_adjtime(
    supervisor: &mut Supervisor,
    call: &Call,
    _clock: i32,
    state: Ptr<Timex>,
) -> CallResult {
    adjtimex(supervisor, call, state)
}

pub(super) fn clock_gettime(
    supervisor: &mut Supervisor,
    call: &Call,
    clock: i32,
    result: Ptr<Timespec>,
) -> CallResult {
    // Computing takes no time, so a process or thread has used as much processor time as its calls took.
    let calls = match clock {
        libc::CLOCK_PROCESS_CPUTIME_ID => {
            supervisor.processes.get(&call.process).map(|it| it.calls)
        }
        libc::CLOCK_THREAD_CPUTIME_ID | ..0 => {
            supervisor.threads.get(&call.thread).map(|it| it.calls)
        }
        _ => None,
    };
    let time = calls.map_or_else(
        || supervisor.origin(call.process, clock) + supervisor.kernel.now,
        |calls| calls * CALL,
    );
    result.write(Timespec::new(time))?;
    Ok(Reply::Result(0))
}

pub(super) fn gettimeofday(
    supervisor: &mut Supervisor,
    call: &Call,
    result: Ptr<Timeval>,
    zone: Ptr<[i32; 2]>,
) -> CallResult {
    zone.write_optional([0; 2])?;
    result.write_optional(Timeval::new(supervisor.date(call)))?;
    Ok(Reply::Result(0))
}

pub(super) fn nanosleep(
    supervisor: &mut Supervisor,
    call: &Call,
    duration: Ptr<Timespec>,
    remainder: Ptr<Timespec>,
) -> CallResult {
    if let Some(until) = call.again {
        return supervisor.sleep(call, until);
    }

    supervisor.set_remainder(call, Timeout::Timespec(remainder));
    let now = supervisor.kernel.now;
    let until = supervisor.expiry(call, Timeout::Timespec(duration))?;
    let shortest = supervisor.shortest_sleep(call, until - now);
    supervisor.sleep(call, until.max(now + shortest))
}

pub(super) fn clock_nanosleep(
    supervisor: &mut Supervisor,
    call: &Call,
    clock: i32,
    flags: i32,
    time: Ptr<Timespec>,
    remainder: Ptr<Timespec>,
) -> CallResult {
    if let Some(until) = call.again {
        return supervisor.sleep(call, until);
    }

    let clock = absolute_on(clock, flags);
    if clock.is_none() {
        supervisor.set_remainder(call, Timeout::Timespec(remainder));
    }
    let until = supervisor.deadline(call, time.read_optional()?, clock)?;
    supervisor.sleep(call, until)
}

pub(super) fn times(supervisor: &mut Supervisor, _: &Call, usage: Ptr<Tms>) -> CallResult {
    usage.write_optional(Tms::default())?;
    Ok(Reply::Result(
        ((UPTIME + supervisor.kernel.now) / 10_000_000) as i64,
    ))
}

/// Answers with fixed numbers, because some programs pass on how much processor time and memory they used. NATS is an
/// example.
pub(super) fn getrusage(_: &mut Supervisor, _: &Call, _who: i32, usage: Ptr<Rusage>) -> CallResult {
    usage.write(Rusage::default())?;
    Ok(Reply::Result(0))
}

/// Describes a machine with 8 GiB of memory, of which 6 GiB are free.
pub(super) fn sysinfo(supervisor: &mut Supervisor, _: &Call, result: Ptr<Sysinfo>) -> CallResult {
    result.write(Sysinfo {
        uptime: (UPTIME + supervisor.kernel.now) / SECOND,
        total_memory: 8 << 30,
        free_memory: 6 << 30,
        processes: 20,
        memory_unit: 1,
        ..Sysinfo::default()
    })?;
    Ok(Reply::Result(0))
}

pub(super) fn sched_yield(_: &mut Supervisor, _: &Call) -> CallResult {
    Ok(Reply::Yield)
}

/// Reports a single processor, unless a node was given more. Runtimes then start fewer threads.
pub(super) fn sched_getaffinity(
    supervisor: &mut Supervisor,
    call: &Call,
    _thread: i32,
    size: usize,
    mask: Ptr<u64>,
) -> CallResult {
    if size < 8 {
        return Err(Errno::EINVAL);
    }
    mask.write((1 << supervisor.processors_of(call)) - 1)?;
    Ok(Reply::Result(8))
}

pub(super) fn getcpu(_: &mut Supervisor, _: &Call, cpu: Ptr<u32>, node: Ptr<u32>) -> CallResult {
    cpu.write_optional(0)?;
    node.write_optional(0)?;
    Ok(Reply::Result(0))
}

pub(super) fn timerfd_create(
    supervisor: &mut Supervisor,
    _: &Call,
    clock: i32,
    flags: i32,
) -> CallResult {
    let timer = Kind::Timer {
        clock,
        next: None,
        every: 0,
        expired: 0,
    };
    supervisor.open_object(timer, flags)
}

/// Returns the timer of a descriptor, its clock, and its current setting.
fn timer_of(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
) -> Result<(ObjectId, i32, Itimerspec), Errno> {
    let id = supervisor.object_or(call, descriptor, Errno::EINVAL)?;
    let Kind::Timer {
        clock, next, every, ..
    } = supervisor.kernel.object(id).kind
    else {
        return Err(Errno::EINVAL);
    };
    let left = next.map_or(0, |next| next.saturating_sub(supervisor.kernel.now));
    Ok((id, clock, [every, left].map(Timespec::new)))
}

pub(super) fn timerfd_gettime(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    result: Ptr<Itimerspec>,
) -> CallResult {
    let (.., setting) = timer_of(supervisor, call, descriptor)?;
    result.write_optional(setting)?;
    Ok(Reply::Result(0))
}

pub(super) fn timerfd_settime(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    flags: i32,
    new: Ptr<Itimerspec>,
    old: Ptr<Itimerspec>,
) -> CallResult {
    let [period, expiry] = new.read()?;
    let (id, clock, setting) = timer_of(supervisor, call, descriptor)?;
    old.write_optional(setting)?;

    let first = supervisor.deadline(call, Some(expiry), absolute_on(clock, flags))?;
    let kernel = &mut supervisor.kernel;
    let first = (!expiry.is_zero()).then_some(first.max(kernel.now + 1));
    kernel.set_timer(id, first, period.saturating_time());
    Ok(Reply::Result(0))
}
