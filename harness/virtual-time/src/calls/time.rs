//! Clocks, sleeping, and timers with a descriptor.
//!
//! The world begins on 15 January 2027 at 8:00 UTC, and its machine was started 1000 s before. If a program sleeps for
//! an hour, it continues at once, and it is 9:00.

use nix::errno::Errno;
use nix::libc;

use super::children::RUSAGE;
use super::{Call, Reply};
use crate::kernel::{CALL, Kind, NEVER, ObjectId, SECOND, Time, UPTIME};
use crate::memory;
use crate::supervisor::{Awaited, Supervisor};

const ABSOLUTE: u64 = 1;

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

    /// Returns the time that a `timespec` means, either on a clock or counted from now. If there is no `timespec`, it
    /// means never.
    pub(super) fn time_at(
        &self,
        call: &Call,
        address: u64,
        clock: Option<i32>,
    ) -> Result<Time, Errno> {
        if address == 0 {
            return Ok(NEVER);
        }
        let words = memory::read_words(call.thread, address, 2)?;
        if words[1] >= SECOND || words[0] as i64 <= -1 {
            return Err(Errno::EINVAL);
        }
        let time = words[0].saturating_mul(SECOND).saturating_add(words[1]);
        Ok(match clock {
            Some(clock) => time.saturating_sub(self.origin(call.process, clock)),
            None => self.kernel.now.saturating_add(time),
        })
    }

    /// Returns the time in this many milliseconds. A negative number means never.
    pub(super) fn milliseconds(&self, count: i32) -> Time {
        match u64::try_from(count) {
            Ok(count) => self.kernel.now + count * 1_000_000,
            Err(_) => NEVER,
        }
    }

    fn sleep(&self, call: &Call, until: Result<Time, Errno>) -> Result<Reply, Errno> {
        match call.again {
            Some(until) if self.kernel.now >= until => Ok(Reply::Result(0)),
            None if until? <= self.kernel.now => Ok(Reply::Yield),
            _ => self.wait_until(call, Awaited::Time, |_| until),
        }
    }
}

/// Splits a time into seconds and a rest, which is in units of `unit` nanoseconds.
pub(super) fn split(time: Time, unit: Time) -> [u64; 2] {
    [time / SECOND, time % SECOND / unit]
}

/// Converts a duration in seconds and microseconds.
pub(super) fn timeval([seconds, microseconds]: [u64; 2]) -> Result<Time, Errno> {
    if (seconds as i64) < 0 || (microseconds as i64) < 0 {
        return Err(Errno::EINVAL);
    }
    Ok(seconds
        .saturating_mul(SECOND)
        .saturating_add(microseconds.saturating_mul(1000)))
}

/// Handles `adjtimex`. Programs may read the state of the clock, which is synchronized, but not set it.
pub(super) fn adjtimex(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let address = call.arguments[usize::from(call.number == libc::SYS_clock_adjtime as u64)];
    if ![0, libc::ADJ_OFFSET_SS_READ].contains(&memory::read_u32(call.thread, address)?) {
        return Err(Errno::EPERM);
    }
    let mut words = [0; 26];
    [words[9], words[10]] = split(world.beginning(call.process) + world.kernel.now, 1000);
    // The precision, and the microseconds of a tick.
    (words[7], words[11]) = (1, 10_000);
    memory::write_words(call.thread, address, &words)?;
    Ok(Reply::Result(0))
}

pub(super) fn clock_gettime(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    // Computing takes no time, so a process or thread has used as much processor time as its calls took.
    let calls = match call.int(0) {
        libc::CLOCK_PROCESS_CPUTIME_ID => world.processes.get(&call.process).map(|it| it.calls),
        libc::CLOCK_THREAD_CPUTIME_ID | ..0 => world.threads.get(&call.thread).map(|it| it.calls),
        _ => None,
    };
    let time = calls.map_or_else(
        || world.origin(call.process, call.int(0)) + world.kernel.now,
        |calls| calls * CALL,
    );
    memory::write_words(call.thread, call.arguments[1], &split(time, 1))?;
    Ok(Reply::Result(0))
}

pub(super) fn gettimeofday(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let time = world.beginning(call.process) + world.kernel.now;
    memory::write_words(call.thread, call.arguments[0], &split(time, 1000))?;
    Ok(Reply::Result(0))
}

pub(super) fn time(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let seconds = (world.beginning(call.process) + world.kernel.now) / SECOND;
    if call.arguments[0] != 0 {
        memory::write_words(call.thread, call.arguments[0], &[seconds])?;
    }
    Ok(Reply::Result(seconds as i64))
}

pub(super) fn nanosleep(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    if let Some(until) = call.again {
        return world.sleep(call, Ok(until));
    }
    let (now, until) = (
        world.kernel.now,
        world.time_at(call, call.arguments[0], None)?,
    );
    let shortest = world.shortest_sleep(call, until - now);
    world.sleep(call, Ok(until.max(now + shortest)))
}

pub(super) fn clock_nanosleep(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [clock, flags, time, ..] = call.arguments;
    let clock = (flags & ABSOLUTE != 0).then_some(clock as i32);
    let until = world.time_at(call, time, clock);
    world.sleep(call, until)
}

pub(super) fn times(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    if call.arguments[0] != 0 {
        memory::write_words(call.thread, call.arguments[0], &[0; 4])?;
    }
    Ok(Reply::Result(
        ((UPTIME + world.kernel.now) / 10_000_000) as i64,
    ))
}

/// Answers with fixed numbers, because some programs pass on how much processor time and memory they used. NATS is an
/// example.
pub(super) fn getrusage(_: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    memory::write_words(call.thread, call.arguments[1], &[0; RUSAGE])?;
    Ok(Reply::Result(0))
}

/// Describes a machine with 8 GiB of memory, of which 6 GiB are free.
pub(super) fn sysinfo(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let uptime = (UPTIME + world.kernel.now) / SECOND;
    let mut words = [0; 14];
    (words[0], words[4], words[5]) = (uptime, 8 << 30, 6 << 30);
    // The number of processes, and the unit of memory.
    (words[10], words[13]) = (20, 1);
    memory::write_words(call.thread, call.arguments[0], &words)?;
    Ok(Reply::Result(0))
}

pub(super) fn sched_yield(_: &mut Supervisor, _: &Call) -> Result<Reply, Errno> {
    Ok(Reply::Yield)
}

/// Reports a single processor, unless a node was given more. Runtimes then start fewer threads.
pub(super) fn sched_getaffinity(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    if call.arguments[1] < 8 {
        return Err(Errno::EINVAL);
    }
    memory::write_words(
        call.thread,
        call.arguments[2],
        &[(1 << world.processors_of(call)) - 1],
    )?;
    Ok(Reply::Result(8))
}

pub(super) fn getcpu(_: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    for address in &call.arguments[..2] {
        if *address != 0 {
            memory::write(call.thread, *address, &[0; 4])?;
        }
    }
    Ok(Reply::Result(0))
}

pub(super) fn timerfd_create(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let timer = Kind::Timer {
        clock: call.int(0),
        next: None,
        every: 0,
        expired: 0,
    };
    world.open_object(timer, call.arguments[1])
}

/// Writes the period and the remaining time of the timer in the first argument to `address`, unless that is 0. Returns
/// the timer and its clock.
fn tell_timer(world: &mut Supervisor, call: &Call, address: u64) -> Result<(ObjectId, i32), Errno> {
    let id = world.object_or(call, call.arguments[0], Errno::EINVAL)?;
    let Kind::Timer {
        clock, next, every, ..
    } = world.kernel.object(id).kind
    else {
        return Err(Errno::EINVAL);
    };
    if address != 0 {
        let left = next.map_or(0, |next| next.saturating_sub(world.kernel.now));
        memory::write_words(
            call.thread,
            address,
            &[split(every, 1), split(left, 1)].concat(),
        )?;
    }
    Ok((id, clock))
}

pub(super) fn timerfd_gettime(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    tell_timer(world, call, call.arguments[1])?;
    Ok(Reply::Result(0))
}

pub(super) fn timerfd_settime(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [_, flags, new, old, ..] = call.arguments;
    let words = memory::read_words(call.thread, new, 4)?;
    let (id, clock) = tell_timer(world, call, old)?;
    let is_set = words[2] != 0 || words[3] != 0;

    let clock = (flags & ABSOLUTE != 0).then_some(clock);
    let first = match is_set {
        true => Some(
            world
                .time_at(call, new + 16, clock)?
                .max(world.kernel.now + 1),
        ),
        false => None,
    };

    world
        .kernel
        .set_timer(id, first, words[0] * SECOND + words[1]);
    Ok(Reply::Result(0))
}
