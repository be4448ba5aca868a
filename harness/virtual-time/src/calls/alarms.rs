//! Timers that send signals: `alarm`, `setitimer` and POSIX timers.
//!
//! For example, Ruby uses one to switch threads every 100 ms, and PostgreSQL uses one to look for deadlocks.

use nix::errno::Errno;
use nix::libc;

use super::time::{split, timeval};
use super::{Call, Reply};
use crate::kernel::{Alarm, SECOND, Time};
use crate::memory;
use crate::supervisor::Supervisor;

/// The number of the one timer that every process has from the start.
const OWN: i32 = -1;

const ABSOLUTE: u64 = 1;

impl Supervisor {
    fn alarm(&mut self, process: i32, number: i32) -> Result<&mut Alarm, Errno> {
        let alarms = &mut self.processes.entry(process).or_default().alarms;
        if number == OWN {
            return Ok(alarms.entry(OWN).or_insert(Alarm::new(libc::SIGALRM)));
        }
        alarms.get_mut(&number).ok_or(Errno::EINVAL)
    }

    /// Sets an alarm. Returns the time that was left of the old one, and its period.
    fn set_alarm(
        &mut self,
        process: i32,
        number: i32,
        next: Option<Time>,
        period: Time,
    ) -> Result<[Time; 2], Errno> {
        let now = self.kernel.now;
        let alarm = self.alarm(process, number)?;
        let old = alarm.left(now);
        (alarm.next, alarm.period) = (next, period);
        if let Some(next) = next {
            self.kernel.plan_alarm(next, (process, number));
        }
        Ok(old)
    }

    /// Handles an alarm whose time has come. Since it was planned, the program may have changed it, or the process may
    /// have ended.
    pub(crate) fn ring(&mut self, (process, number): (i32, i32)) {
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

pub(super) fn alarm(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let delay = u64::from(call.arguments[0] as u32) * SECOND;
    let next = (delay > 0).then_some(world.kernel.now.saturating_add(delay));
    let [left, _] = world.set_alarm(call.process, OWN, next, 0)?;
    Ok(Reply::Result(left.div_ceil(SECOND) as i64))
}

pub(super) fn setitimer(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [which, new, old, ..] = call.arguments;
    // The other timers measure processor time, which never passes here.
    if which > 2 {
        return Err(Errno::EINVAL);
    }
    if which != 0 {
        if old != 0 {
            memory::write_words(call.thread, old, &[0; 4])?;
        }
        return Ok(Reply::Result(0));
    }

    let words = match new {
        0 => vec![0; 4],
        _ => memory::read_words(call.thread, new, 4)?,
    };
    let microseconds = |at: usize| timeval([words[at], words[at + 1]]);
    let delay = microseconds(2)?;
    let next = (delay > 0).then_some(world.kernel.now.saturating_add(delay));
    let [left, period] = world.set_alarm(call.process, OWN, next, microseconds(0)?)?;
    if old != 0 {
        let words = [split(period, 1000), split(left, 1000)].concat();
        memory::write_words(call.thread, old, &words)?;
    }
    Ok(Reply::Result(0))
}

pub(super) fn getitimer(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let now = world.kernel.now;
    let [left, period] = match call.int(0) {
        libc::ITIMER_REAL => world.alarm(call.process, OWN)?.left(now),
        libc::ITIMER_VIRTUAL | libc::ITIMER_PROF => [0; 2],
        _ => return Err(Errno::EINVAL),
    };
    let words = [split(period, 1000), split(left, 1000)].concat();
    memory::write_words(call.thread, call.arguments[1], &words)?;
    Ok(Reply::Result(0))
}

pub(super) fn timer_create(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [_, event, number_at, ..] = call.arguments;
    let mut alarm = Alarm::new(libc::SIGALRM);
    alarm.clock = call.int(0);
    if event != 0 {
        let words = memory::read_words(call.thread, event, 3)?;
        let (signal, how) = (words[1] as i32, (words[1] >> 32) as i32);
        alarm.value = words[0];
        alarm.signal = if how == libc::SIGEV_NONE { 0 } else { signal };
        alarm.thread = (how == libc::SIGEV_THREAD_ID).then_some(words[2] as i32);
    }
    let alarms = &mut world.processes.entry(call.process).or_default().alarms;
    let number = alarms.keys().next_back().map_or(0, |last| last + 1);
    alarms.insert(number, alarm);
    memory::write(call.thread, number_at, &number.to_ne_bytes())?;
    Ok(Reply::Result(0))
}

pub(super) fn timer_settime(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let [_, flags, new, old, ..] = call.arguments;
    let words = memory::read_words(call.thread, new, 4)?;
    let clock = (flags & ABSOLUTE != 0).then_some(world.alarm(call.process, call.int(0))?.clock);
    let next = match words[2..] {
        [0, 0] => None,
        _ => Some(world.time_at(call, new + 16, clock)?),
    };
    let period = words[0] * SECOND + words[1];
    let [left, period] = world.set_alarm(call.process, call.int(0), next, period)?;
    if old != 0 {
        memory::write_words(
            call.thread,
            old,
            &[split(period, 1), split(left, 1)].concat(),
        )?;
    }
    Ok(Reply::Result(0))
}

pub(super) fn timer_gettime(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let now = world.kernel.now;
    let [left, period] = world.alarm(call.process, call.int(0))?.left(now);
    let words = [split(period, 1), split(left, 1)].concat();
    memory::write_words(call.thread, call.arguments[1], &words)?;
    Ok(Reply::Result(0))
}

pub(super) fn timer_delete(world: &mut Supervisor, call: &Call) -> Result<Reply, Errno> {
    let alarms = &mut world.processes.entry(call.process).or_default().alarms;
    alarms.remove(&call.int(0)).ok_or(Errno::EINVAL)?;
    Ok(Reply::Result(0))
}
