//! Timers that send signals: `alarm`, `setitimer` and POSIX timers.
//!
//! For example, Ruby uses one to switch threads every 100 ms, and PostgreSQL uses one to look for deadlocks.

use nix::errno::Errno;
use nix::libc;

use super::time::absolute_on;
use super::{Call, CallResult, Reply};
use crate::abi::{Itimerspec, Itimerval, Sigevent, Timespec, Timeval};
use crate::kernel::{Alarm, Time};
use crate::memory::Ptr;
use crate::supervisor::Supervisor;

/// The number of the one timer that every process has from the start.
const REAL_TIMER: i32 = -1;

impl Supervisor {
    fn alarm(&mut self, process: i32, number: i32) -> Result<&mut Alarm, Errno> {
        let alarms = &mut self.processes.entry(process).or_default().alarms;
        if number == REAL_TIMER {
            return Ok(alarms
                .entry(REAL_TIMER)
                .or_insert(Alarm::new(libc::SIGALRM)));
        }
        alarms.get_mut(&number).ok_or(Errno::EINVAL)
    }

    /// Sets an alarm. Returns its previous [setting](Alarm::setting).
    fn set_alarm(
        &mut self,
        process: i32,
        number: i32,
        next: Option<Time>,
        period: Time,
    ) -> Result<[Time; 2], Errno> {
        let now = self.kernel.now;
        let alarm = self.alarm(process, number)?;
        let old = alarm.setting(now);
        (alarm.next, alarm.period) = (next, period);
        if let Some(next) = next {
            self.kernel.plan_alarm(next, (process, number));
        }
        Ok(old)
    }

    /// Handles an alarm whose time has come. Since it was planned, the program may have changed it, or the process may
    /// have ended.
    pub(crate) fn fire_alarm(&mut self, (process, number): (i32, i32)) {
        let now = self.kernel.now;
        let Some(known) = self
            .processes
            .get_mut(&process)
            .filter(|process| !process.has_ended)
        else {
            return;
        };
        let Some(alarm) = known.alarms.get_mut(&number) else {
            return;
        };
        // The program may have set the alarm to a later time. Another event is planned for that.
        let Some(due) = alarm.next.filter(|due| *due <= now) else {
            return;
        };
        alarm.next = (alarm.period > 0).then_some(due + alarm.period);
        let alarm = *alarm;
        if let Some(next) = alarm.next {
            self.kernel.plan_alarm(next, (process, number));
        }

        if alarm.signal != 0 {
            self.send_alarm(process, number, &alarm);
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
    let next = (delay > 0).then_some(supervisor.kernel.now.saturating_add(delay));
    supervisor.set_alarm(call.process, REAL_TIMER, next, period)
}

pub(super) fn setitimer(
    supervisor: &mut Supervisor,
    call: &Call,
    which: i32,
    new: Ptr<Itimerval>,
    old: Ptr<Itimerval>,
) -> CallResult {
    let setting = match which {
        libc::ITIMER_REAL => {
            let [period, delay] = new.read_optional()?.unwrap_or_default();
            set_real_timer(supervisor, call, delay.to_time()?, period.to_time()?)?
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
    let now = supervisor.kernel.now;
    let setting = match which {
        libc::ITIMER_REAL => supervisor.alarm(call.process, REAL_TIMER)?.setting(now),
        libc::ITIMER_VIRTUAL | libc::ITIMER_PROF => [0; 2],
        _ => return Err(Errno::EINVAL),
    };
    result.write(setting.map(Timeval::new))?;
    Ok(Reply::Result(0))
}

pub(super) fn timer_create(
    supervisor: &mut Supervisor,
    call: &Call,
    clock: i32,
    event: Ptr<Sigevent>,
    result: Ptr<i32>,
) -> CallResult {
    let mut alarm = Alarm::new(libc::SIGALRM);
    alarm.clock = clock;
    if let Some(event) = event.read_optional()? {
        let is_silent = event.notify == libc::SIGEV_NONE;
        alarm.value = event.value;
        alarm.signal = if is_silent { 0 } else { event.signal };
        alarm.thread = (event.notify == libc::SIGEV_THREAD_ID).then_some(event.thread);
    }

    let alarms = &mut supervisor.process_mut(call).alarms;
    let timer = alarms.keys().next_back().map_or(0, |last| last + 1);
    alarms.insert(timer, alarm);
    result.write(timer)?;
    Ok(Reply::Result(0))
}

pub(super) fn timer_settime(
    supervisor: &mut Supervisor,
    call: &Call,
    timer: i32,
    flags: i32,
    new: Ptr<Itimerspec>,
    old: Ptr<Itimerspec>,
) -> CallResult {
    let [period, expiry] = new.read()?;
    let clock = absolute_on(supervisor.alarm(call.process, timer)?.clock, flags);
    let next = (!expiry.is_zero()).then_some(supervisor.deadline(call, Some(expiry), clock)?);
    let setting = supervisor.set_alarm(call.process, timer, next, period.saturating_time())?;
    old.write_optional(setting.map(Timespec::new))?;
    Ok(Reply::Result(0))
}

pub(super) fn timer_gettime(
    supervisor: &mut Supervisor,
    call: &Call,
    timer: i32,
    result: Ptr<Itimerspec>,
) -> CallResult {
    let now = supervisor.kernel.now;
    let setting = supervisor.alarm(call.process, timer)?.setting(now);
    result.write(setting.map(Timespec::new))?;
    Ok(Reply::Result(0))
}

pub(super) fn timer_delete(supervisor: &mut Supervisor, call: &Call, timer: i32) -> CallResult {
    let alarms = &mut supervisor.process_mut(call).alarms;
    alarms.remove(&timer).ok_or(Errno::EINVAL)?;
    Ok(Reply::Result(0))
}
