//! Clocks and sleeping.
//!
//! The world begins on 15 January 2027 at 8:00 UTC, and its machine was started 1000 s before. If a program sleeps for
//! an hour, it continues at once, and it is 9:00.

use nix::errno::Errno;
use nix::libc;

use super::{Call, CallResult, Reply};
use crate::abi::{Rusage, Sysinfo, Timespec, Timeval, Timex, Tms};
use crate::kernel::{CALL, Clock, NEVER, SECOND, Time};
use crate::memory::Ptr;
use crate::supervisor::{Awaited, Supervisor};

/// The unit of `times` and of the times in /proc.
pub(super) const TICK: Time = SECOND / 100;

/// The relative timeout of a call. A negative number or a null pointer means that there is none.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Timeout {
    Milliseconds(i32),
    Timespec(Ptr<Timespec>),
    #[allow(dead_code, reason = "only a legacy call has it")]
    Timeval(Ptr<Timeval>),
}

impl Timeout {
    fn duration(self) -> Result<Time, Errno> {
        match self {
            Self::Milliseconds(count) => {
                Ok(u64::try_from(count).map_or(NEVER, |it| it * 1_000_000))
            }
            Self::Timespec(at) => at.read_optional()?.map_or(Ok(NEVER), Timespec::to_time),
            Self::Timeval(at) => at.read_optional()?.map_or(Ok(NEVER), Timeval::to_time),
        }
    }
}

/// Fails if no timer or sleep may use a clock.
pub(super) fn check_can_wait_on(clock_id: i32) -> Result<(), Errno> {
    match clock_id {
        libc::CLOCK_MONOTONIC_RAW | libc::CLOCK_MONOTONIC_COARSE | libc::CLOCK_REALTIME_COARSE => {
            Err(Errno::EOPNOTSUPP)
        }
        // These need `CAP_WAKE_ALARM`.
        libc::CLOCK_REALTIME_ALARM | libc::CLOCK_BOOTTIME_ALARM => Err(Errno::EPERM),
        _ => Ok(()),
    }
}

impl Supervisor {
    /// Returns whether an id is that of a thread or process, or 0 for the caller.
    fn is_known(&self, id: i32) -> bool {
        id == 0 || self.threads.contains_key(&id) || self.processes.contains_key(&id)
    }

    /// Returns the clock that the caller means by an ID.
    pub(super) fn clock_of(&self, call: &Call, clock_id: i32) -> Result<Clock, Errno> {
        match clock_id {
            libc::CLOCK_REALTIME
            | libc::CLOCK_REALTIME_COARSE
            | libc::CLOCK_REALTIME_ALARM
            | libc::CLOCK_TAI => Ok(Clock::Date(self.host_of(call))),
            libc::CLOCK_MONOTONIC
            | libc::CLOCK_MONOTONIC_RAW
            | libc::CLOCK_MONOTONIC_COARSE
            | libc::CLOCK_BOOTTIME
            | libc::CLOCK_BOOTTIME_ALARM => Ok(Clock::Uptime(self.host_of(call))),
            // A negative ID names a process or thread, or else a device, of which there are none.
            ..0 if clock_id & 3 == 3 || !self.is_known(!(clock_id >> 3)) => Err(Errno::EINVAL),
            libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID | ..0 => {
                Ok(Clock::Processor)
            }
            _ => Err(Errno::EINVAL),
        }
    }

    /// Returns the date that the caller sees, in nanoseconds since 1970.
    pub(super) fn date(&self, call: &Call) -> Time {
        self.kernel.read_clock(Clock::Date(self.host_of(call)))
    }

    /// Returns the time since the caller's host has booted.
    pub(super) fn uptime(&self, call: &Call) -> Time {
        self.kernel.read_clock(Clock::Uptime(self.host_of(call)))
    }

    /// Converts a time on a clock, or else a duration from now, to the world's time. Without a time, returns [`NEVER`].
    /// A call that has waited keeps its deadline, which moves only if it is a date and the clock is set.
    pub(super) fn deadline(
        &mut self,
        call: &Call,
        time: Ptr<Timespec>,
        clock: Option<Clock>,
    ) -> Result<Time, Errno> {
        let (Some(clock), None) = (clock, call.again) else {
            return self.expiry(call, Timeout::Timespec(time));
        };
        let time = time.read_optional()?.map_or(Ok(NEVER), Timespec::to_time)?;
        if let (Clock::Date(_), Some(thread)) = (clock, self.threads.get_mut(&call.thread)) {
            thread.awaited_date = Some(time);
        }
        Ok(self.kernel.clocks.when(clock, time))
    }

    /// Returns when the timeout of a call expires. A call that has waited keeps its deadline.
    pub(super) fn expiry(&self, call: &Call, timeout: Timeout) -> Result<Time, Errno> {
        if let Some(until) = call.again {
            return Ok(until);
        }
        Ok(self.after(call, timeout.duration()?))
    }

    /// Returns the time of the world at which a duration has passed for the caller.
    pub(super) fn after(&self, call: &Call, duration: Time) -> Time {
        self.kernel
            .clocks
            .after(self.host_of(call), self.kernel.now, duration)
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
        let shown = self
            .kernel
            .clocks
            .read(Clock::Uptime(self.host_of(call)), until);
        let left = shown.saturating_sub(self.uptime(call));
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
    clock_id: i32,
    state: Ptr<Timex>,
) -> CallResult {
    supervisor.clock_of(call, clock_id)?;
    if clock_id != libc::CLOCK_REALTIME {
        return Err(Errno::EOPNOTSUPP);
    }
    adjtimex(supervisor, call, state)
}

pub(super) fn clock_gettime(
    supervisor: &mut Supervisor,
    call: &Call,
    clock_id: i32,
    result: Ptr<Timespec>,
) -> CallResult {
    // Computing takes no time, so a process or thread has used as much processor time as its calls took.
    let time = match supervisor.clock_of(call, clock_id)? {
        Clock::Processor if clock_id == libc::CLOCK_PROCESS_CPUTIME_ID => {
            supervisor.process_mut(call).calls * CALL
        }
        Clock::Processor => {
            supervisor
                .threads
                .get(&call.thread)
                .map_or(0, |it| it.calls)
                * CALL
        }
        clock => supervisor.kernel.read_clock(clock),
    };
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
    if duration.is_null() {
        return Err(Errno::EFAULT);
    }

    supervisor.set_remainder(call, Timeout::Timespec(remainder));
    let wanted = Timeout::Timespec(duration).duration()?;
    let shortest = supervisor.shortest_sleep(call, wanted);
    supervisor.sleep(call, supervisor.after(call, wanted.max(shortest)))
}

pub(super) fn clock_nanosleep(
    supervisor: &mut Supervisor,
    call: &Call,
    clock_id: i32,
    flags: i32,
    time: Ptr<Timespec>,
    remainder: Ptr<Timespec>,
) -> CallResult {
    if let Some(until) = call.again {
        return supervisor.sleep(call, until);
    }

    let clock = supervisor.clock_of(call, clock_id)?;
    check_can_wait_on(clock_id)?;
    if clock_id == libc::CLOCK_THREAD_CPUTIME_ID {
        return Err(Errno::EOPNOTSUPP);
    }
    if time.is_null() {
        return Err(Errno::EFAULT);
    }

    let is_absolute = flags & libc::TIMER_ABSTIME != 0;
    if !is_absolute {
        supervisor.set_remainder(call, Timeout::Timespec(remainder));
    }
    // Processor time stands still, so the world's time takes its place. Otherwise, the sleep would never end.
    let until = match (is_absolute, clock) {
        (true, Clock::Processor) => time.read()?.to_time()?,
        _ => supervisor.deadline(call, time, is_absolute.then_some(clock))?,
    };
    supervisor.sleep(call, until)
}

pub(super) fn times(supervisor: &mut Supervisor, call: &Call, usage: Ptr<Tms>) -> CallResult {
    usage.write_optional(Tms::default())?;
    Ok(Reply::Result((supervisor.uptime(call) / TICK) as i64))
}

/// Answers with fixed numbers, because some programs pass on how much processor time and memory they used. NATS is an
/// example.
pub(super) fn getrusage(_: &mut Supervisor, _: &Call, who: i32, usage: Ptr<Rusage>) -> CallResult {
    if ![
        libc::RUSAGE_SELF,
        libc::RUSAGE_CHILDREN,
        libc::RUSAGE_THREAD,
    ]
    .contains(&who)
    {
        return Err(Errno::EINVAL);
    }
    usage.write(Rusage::default())?;
    Ok(Reply::Result(0))
}

/// Describes a machine with 8 GiB of memory, of which 6 GiB are free.
pub(super) fn sysinfo(
    supervisor: &mut Supervisor,
    call: &Call,
    result: Ptr<Sysinfo>,
) -> CallResult {
    result.write(Sysinfo {
        uptime: supervisor.uptime(call) / SECOND,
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
    thread: i32,
    size: usize,
    mask: Ptr<u64>,
) -> CallResult {
    if size == 0 || !size.is_multiple_of(8) {
        return Err(Errno::EINVAL);
    }
    if !supervisor.is_known(thread) {
        return Err(Errno::ESRCH);
    }
    mask.write((1 << supervisor.processors_of(call)) - 1)?;
    Ok(Reply::Result(8))
}

pub(super) fn getcpu(_: &mut Supervisor, _: &Call, cpu: Ptr<u32>, node: Ptr<u32>) -> CallResult {
    cpu.write_optional(0)?;
    node.write_optional(0)?;
    Ok(Reply::Result(0))
}
