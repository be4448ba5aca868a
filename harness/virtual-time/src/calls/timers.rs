//! Timers with a descriptor, and the settings that they share with [alarms](super::alarms).

use std::os::fd::RawFd;

use nix::errno::Errno;
use nix::libc;

use super::time::check_can_wait_on;
use super::{Call, CallResult, Reply};
use crate::abi::{Itimerspec, Timespec};
use crate::kernel::{Clock, Kind, ObjectId, Schedule, Time, Timer};
use crate::memory::Ptr;
use crate::supervisor::Supervisor;

impl Supervisor {
    /// Returns the schedule of a timer that counts from now, and that no jump of the date affects. A delay of 0 disarms it.
    pub(super) fn relative_schedule(&self, clock: Clock, delay: Time, period: Time) -> Schedule {
        let clock = match clock {
            Clock::Date(host) => Clock::Uptime(host),
            other => other,
        };
        Schedule {
            clock,
            next: (delay > 0).then(|| self.kernel.read_clock(clock).saturating_add(delay)),
            period,
        }
    }

    /// Returns the schedule that `timer_settime` or `timerfd_settime` asks for.
    pub(super) fn schedule_of(
        &self,
        clock: Clock,
        flags: i32,
        [period, expiry]: Itimerspec,
    ) -> Result<Schedule, Errno> {
        let (period, expiry) = (period.to_time()?, expiry.to_time()?);
        if flags & libc::TIMER_ABSTIME == 0 {
            return Ok(self.relative_schedule(clock, expiry, period));
        }
        Ok(Schedule {
            clock,
            next: (expiry > 0).then_some(expiry),
            period,
        })
    }
}

pub(super) fn timerfd_create(
    supervisor: &mut Supervisor,
    _: &Call,
    clock_id: i32,
    flags: i32,
) -> CallResult {
    const CLOCKS: [i32; 5] = [
        libc::CLOCK_REALTIME,
        libc::CLOCK_MONOTONIC,
        libc::CLOCK_BOOTTIME,
        libc::CLOCK_REALTIME_ALARM,
        libc::CLOCK_BOOTTIME_ALARM,
    ];
    if !CLOCKS.contains(&clock_id) || flags & !(libc::TFD_CLOEXEC | libc::TFD_NONBLOCK) != 0 {
        return Err(Errno::EINVAL);
    }
    check_can_wait_on(clock_id)?;
    supervisor.open_object(Kind::Timer(Timer::new(clock_id)), flags)
}

/// Returns the timer of a descriptor, the ID of its clock, and its current setting.
fn timer_of(
    supervisor: &Supervisor,
    call: &Call,
    descriptor: RawFd,
) -> Result<(ObjectId, i32, Itimerspec), Errno> {
    let id = supervisor.object_or(call, descriptor, Errno::EINVAL)?;
    let Some(Kind::Timer(timer)) = supervisor.kernel.find(id).map(|object| &object.kind) else {
        return Err(Errno::EINVAL);
    };
    let setting = supervisor.kernel.setting_of(timer.schedule);
    Ok((id, timer.clock_id, setting.map(Timespec::new)))
}

pub(super) fn timerfd_gettime(
    supervisor: &mut Supervisor,
    call: &Call,
    descriptor: RawFd,
    result: Ptr<Itimerspec>,
) -> CallResult {
    let (.., setting) = timer_of(supervisor, call, descriptor)?;
    result.write(setting)?;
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
    let new = new.read()?;
    if flags & !(libc::TFD_TIMER_ABSTIME | libc::TFD_TIMER_CANCEL_ON_SET) != 0 {
        return Err(Errno::EINVAL);
    }
    let (id, clock_id, setting) = timer_of(supervisor, call, descriptor)?;
    let schedule = supervisor.schedule_of(supervisor.clock_of(call, clock_id)?, flags, new)?;

    let reports_jumps =
        flags & libc::TFD_TIMER_CANCEL_ON_SET != 0 && matches!(schedule.clock, Clock::Date(_));
    supervisor.note_timer(call.process, schedule);
    supervisor.kernel.set_timer(id, schedule, reports_jumps)?;
    old.write_optional(setting)?;
    Ok(Reply::Result(0))
}
