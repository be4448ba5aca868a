//! Timers that send signals: `alarm`, `setitimer` and POSIX timers.
//!
//! For example, Ruby uses one to switch threads every 100 ms, and PostgreSQL uses one to look for deadlocks.

use nix::errno::Errno;
use nix::libc;

use super::time::check_can_wait_on;
use super::{Call, CallResult, Reply};
use crate::abi::{Itimerspec, Itimerval, Sigevent, Timespec, Timeval};
use crate::hosts::Host;
use crate::kernel::{Alarm, Clock, Schedule, Time};
use crate::memory::Ptr;
use crate::supervisor::{Supervisor, system};

/// The number of the one timer that every process has from the start, and keeps when it starts another program.
pub(crate) const REAL_TIMER: i32 = -1;

impl Supervisor {
    fn alarm(&mut self, process: i32, number: i32) -> Result<&mut Alarm, Errno> {
        let alarms = &mut self.processes.get_or_default(process).alarms;
        if number == REAL_TIMER {
            return Ok(alarms
                .entry(REAL_TIMER)
                .or_insert(Alarm::new(libc::SIGALRM)));
        }
        alarms.get_mut(&number).ok_or(Errno::EINVAL)
    }

    /// Returns the period of an alarm, and the time until it expires.
    fn alarm_setting(&mut self, process: i32, number: i32) -> Result<[Time; 2], Errno> {
        let schedule = self.alarm(process, number)?.schedule;
        Ok(self.kernel.setting_of(schedule))
    }

    /// Sets an alarm, and returns its previous setting.
    fn set_alarm(
        &mut self,
        process: i32,
        number: i32,
        schedule: Schedule,
    ) -> Result<[Time; 2], Errno> {
        let old = self.alarm_setting(process, number)?;
        self.alarm(process, number)?.schedule = schedule;
        self.note_timer(process, schedule);
        self.kernel.plan_alarm(schedule, (process, number));
        Ok(old)
    }

    /// Handles an alarm whose time has come. Since it was planned, the program may have changed it, the date may have
    /// been set, or the process may have ended.
    pub(crate) fn fire_alarm(&mut self, (process, number): (i32, i32)) {
        let known = self.processes.get_mut(&process).filter(|it| !it.has_ended);
        let Some(alarm) = known.and_then(|it| it.alarms.get_mut(&number)) else {
            return;
        };
        let shown = self.kernel.read_clock(alarm.schedule.clock);
        let count = i32::try_from(alarm.schedule.advance(shown)).unwrap_or(i32::MAX);
        if count == 0 {
            return;
        }
        self.kernel.plan_alarm(alarm.schedule, (process, number));
        if alarm.signal == 0 {
            return;
        }

        // A timer has at most one signal in the queue.
        if number != REAL_TIMER && system::is_alarm_queued(process, number, alarm) {
            alarm.overruns = alarm.overruns.saturating_add(count);
        } else {
            alarm.earlier_overruns = std::mem::replace(&mut alarm.overruns, count - 1);
            let alarm = *alarm;
            self.send_alarm(process, number, &alarm);
        }
    }

    /// Plans the alarms again that wait for a date on a host.
    pub(super) fn replan_alarms(&mut self, host: Host) {
        for (process, known) in self.processes.iter().filter(|(_, it)| !it.has_ended) {
            for (number, alarm) in &known.alarms {
                if alarm.schedule.clock == Clock::Date(host) {
                    self.kernel.plan_alarm(alarm.schedule, (*process, *number));
                }
            }
        }
    }
}

/// Sets the timer of `alarm` and `ITIMER_REAL`, and returns its previous setting. A delay of 0 disarms it.
pub(super) fn set_real_timer(
    supervisor: &mut Supervisor,
    call: &Call,
    delay: Time,
    period: Time,
) -> Result<[Time; 2], Errno> {
    let clock = Clock::Uptime(supervisor.host_of(call));
    let schedule = supervisor.relative_schedule(clock, delay, period);
    supervisor.set_alarm(call.process, REAL_TIMER, schedule)
}

pub(super) fn setitimer(
    supervisor: &mut Supervisor,
    call: &Call,
    which: i32,
    new: Ptr<Itimerval>,
    old: Ptr<Itimerval>,
) -> CallResult {
    let [period, delay] = new
        .read_optional()?
        .unwrap_or_default()
        .map(Timeval::to_time_strictly);
    let (period, delay) = (period?, delay?);
    let setting = match which {
        libc::ITIMER_REAL => {
            set_real_timer(supervisor, call, delay, if delay == 0 { 0 } else { period })?
        }
        // These measure processor time, which never passes here.
        libc::ITIMER_VIRTUAL | libc::ITIMER_PROF => [0; 2],
        _ => return Err(Errno::EINVAL),
    };
    old.write_optional(setting.map(Timeval::new))?;
    Ok(Reply::Result(0))
}

pub(super) fn getitimer(
    supervisor: &mut Supervisor,
    call: &Call,
    which: i32,
    result: Ptr<Itimerval>,
) -> CallResult {
    let setting = match which {
        libc::ITIMER_REAL => supervisor.alarm_setting(call.process, REAL_TIMER)?,
        libc::ITIMER_VIRTUAL | libc::ITIMER_PROF => [0; 2],
        _ => return Err(Errno::EINVAL),
    };
    result.write(setting.map(Timeval::new))?;
    Ok(Reply::Result(0))
}

pub(super) fn timer_create(
    supervisor: &mut Supervisor,
    call: &Call,
    clock_id: i32,
    event: Ptr<Sigevent>,
    result: Ptr<i32>,
) -> CallResult {
    supervisor.clock_of(call, clock_id)?;
    check_can_wait_on(clock_id)?;

    let last = supervisor.process_mut(call).alarms.keys().next_back();
    let timer = last.map_or(0, |last| last + 1);
    let mut alarm = Alarm::new(libc::SIGALRM);
    alarm.value = timer as u64;
    alarm.clock_id = clock_id;
    if let Some(event) = event.read_optional()? {
        let is_silent = event.notify == libc::SIGEV_NONE;
        let has_target = match event.notify {
            libc::SIGEV_THREAD_ID => supervisor
                .threads
                .get(&event.thread)
                .is_some_and(|it| it.process == call.process),
            other => matches!(other, libc::SIGEV_SIGNAL | libc::SIGEV_THREAD),
        };
        if !(is_silent || has_target && (1..=64).contains(&event.signal)) {
            return Err(Errno::EINVAL);
        }

        alarm.value = event.value;
        alarm.signal = if is_silent { 0 } else { event.signal };
        alarm.thread = (event.notify == libc::SIGEV_THREAD_ID).then_some(event.thread);
    }

    result.write(timer)?;
    supervisor.process_mut(call).alarms.insert(timer, alarm);
    Ok(Reply::Result(0))
}

/// Returns the number of a timer, unless `timer_create` cannot have returned it.
fn created(timer: i32) -> Result<i32, Errno> {
    if timer == REAL_TIMER {
        return Err(Errno::EINVAL);
    }
    Ok(timer)
}

pub(super) fn timer_settime(
    supervisor: &mut Supervisor,
    call: &Call,
    timer: i32,
    flags: i32,
    new: Ptr<Itimerspec>,
    old: Ptr<Itimerspec>,
) -> CallResult {
    let clock_id = supervisor.alarm(call.process, created(timer)?)?.clock_id;
    let clock = supervisor.clock_of(call, clock_id)?;
    let schedule =
        supervisor.schedule_of(clock, flags, new.read_optional()?.ok_or(Errno::EINVAL)?)?;
    let setting = supervisor.set_alarm(call.process, timer, schedule)?;
    old.write_optional(setting.map(Timespec::new))?;
    Ok(Reply::Result(0))
}

pub(super) fn timer_gettime(
    supervisor: &mut Supervisor,
    call: &Call,
    timer: i32,
    result: Ptr<Itimerspec>,
) -> CallResult {
    let setting = supervisor.alarm_setting(call.process, created(timer)?)?;
    result.write(setting.map(Timespec::new))?;
    Ok(Reply::Result(0))
}

/// Returns the further expiries that the last delivered signal of a timer stood for.
pub(super) fn timer_getoverrun(supervisor: &mut Supervisor, call: &Call, timer: i32) -> CallResult {
    let alarm = supervisor.alarm(call.process, created(timer)?)?;
    let overruns = if system::is_alarm_queued(call.process, timer, alarm) {
        alarm.earlier_overruns
    } else {
        alarm.overruns
    };
    Ok(Reply::Result(overruns.into()))
}

pub(super) fn timer_delete(supervisor: &mut Supervisor, call: &Call, timer: i32) -> CallResult {
    let alarms = &mut supervisor.process_mut(call).alarms;
    alarms.remove(&created(timer)?).ok_or(Errno::EINVAL)?;
    Ok(Reply::Result(0))
}
