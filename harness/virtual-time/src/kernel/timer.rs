//! Timers: those with a descriptor, and the alarms that send a signal.
//!
//! A timer counts on its own clock. For example, one is due at 12:00:00 and every 10 s after that. If the date jumps
//! from 11:00:00 to 12:00:25, it has expired three times, and is due again in 5 s.

use std::mem::take;

use nix::errno::Errno;
use nix::libc;

use super::clock::Clock;
use super::{AlarmId, Event, Kernel, Kind, NEVER, ObjectId, Time};
use crate::hosts::Host;

/// When a timer expires.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Schedule {
    pub(crate) clock: Clock,
    /// What the clock shows at the next expiry.
    pub(crate) next: Option<Time>,
    /// 0 if the timer expires only once.
    pub(crate) period: Time,
}

impl Schedule {
    const DISARMED: Self = Self {
        clock: Clock::Processor,
        next: None,
        period: 0,
    };

    /// Moves past the expiries up to a value of its clock, and returns their number.
    pub(crate) fn advance(&mut self, shown: Time) -> u64 {
        let Some(due) = self.next.filter(|due| *due <= shown) else {
            return 0;
        };
        let count = 1 + (shown - due).checked_div(self.period).unwrap_or(0);
        let next = due.saturating_add(count.saturating_mul(self.period));
        self.next = (self.period > 0).then_some(next);
        count
    }
}

/// A `timerfd`.
#[derive(Clone, Debug)]
pub(crate) struct Timer {
    pub(crate) clock_id: i32,
    pub(crate) schedule: Schedule,
    expired: u64,
    /// True if it was set with `TFD_TIMER_CANCEL_ON_SET`.
    reports_jumps: bool,
    /// True if it has a jump of the date to report.
    is_cancelled: bool,
}

impl Timer {
    pub(crate) fn new(clock_id: i32) -> Self {
        Self {
            clock_id,
            schedule: Schedule::DISARMED,
            expired: 0,
            reports_jumps: false,
            is_cancelled: false,
        }
    }

    pub(super) fn is_readable(&self) -> bool {
        self.expired > 0 || self.is_cancelled
    }

    /// Takes the number of expiries since the last read.
    pub(super) fn read(&mut self) -> Result<u64, Errno> {
        match take(&mut self.expired) {
            _ if take(&mut self.is_cancelled) => Err(Errno::ECANCELED),
            0 => Err(Errno::EAGAIN),
            count => Ok(count),
        }
    }
}

/// A timer of a process, as created by `alarm`, `setitimer` and `timer_create`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Alarm {
    pub(crate) signal: i32,
    pub(crate) clock_id: i32,
    /// The thread that gets the signal. `None` if any thread of the process may take it.
    pub(crate) thread: Option<i32>,
    /// A value that the program wants to receive with the signal.
    pub(crate) value: u64,
    pub(crate) schedule: Schedule,
    /// The further expiries that its last signal stands for, and those of the signal before.
    pub(crate) overruns: i32,
    pub(crate) earlier_overruns: i32,
}

impl Alarm {
    pub(crate) fn new(signal: i32) -> Self {
        Self {
            signal,
            clock_id: libc::CLOCK_MONOTONIC,
            thread: None,
            value: 0,
            schedule: Schedule::DISARMED,
            overruns: 0,
            earlier_overruns: 0,
        }
    }
}

impl Kernel {
    /// Returns what a clock shows.
    pub(crate) fn read_clock(&self, clock: Clock) -> Time {
        self.clocks.read(clock, self.now)
    }

    /// Returns the period of a timer, and the time until it expires. That is 0 only if it is disarmed.
    pub(crate) fn setting_of(&self, schedule: Schedule) -> [Time; 2] {
        let left = |next: Time| next.saturating_sub(self.read_clock(schedule.clock)).max(1);
        [schedule.period, schedule.next.map_or(0, left)]
    }

    /// Sets a `timerfd`.
    ///
    /// # Errors
    ///
    /// `ECANCELED` if it had a jump to report, and is to go on reporting them. It is set all the same.
    pub(crate) fn set_timer(
        &mut self,
        id: ObjectId,
        schedule: Schedule,
        reports_jumps: bool,
    ) -> Result<(), Errno> {
        let Kind::Timer(timer) = &mut self.object(id).kind else {
            return Err(Errno::EINVAL);
        };
        let was_cancelled = take(&mut timer.is_cancelled);
        (timer.schedule, timer.expired, timer.reports_jumps) = (schedule, 0, reports_jumps);
        self.plan_expiry(schedule, Event::Expires(id));

        if was_cancelled && reports_jumps && schedule.next.is_some() {
            return Err(Errno::ECANCELED);
        }
        Ok(())
    }

    /// Plans an alarm, which [`advance`](Self::advance) then returns.
    pub(crate) fn plan_alarm(&mut self, schedule: Schedule, alarm: AlarmId) {
        self.plan_expiry(schedule, Event::Alarm(alarm));
    }

    /// Plans the next expiry. Events that were planned earlier remain, and find that nothing is due.
    fn plan_expiry(&mut self, schedule: Schedule, event: Event) {
        let next = schedule.next.unwrap_or(NEVER);
        let at = self.clocks.when(schedule.clock, next);
        if at != NEVER {
            self.plan(at, event);
        }
    }

    /// Counts the expiries of a `timerfd` that are due.
    pub(super) fn expire(&mut self, id: ObjectId) {
        let Some(Kind::Timer(timer)) = self.objects.get_mut(&id).map(|it| &mut it.kind) else {
            return;
        };
        let shown = self.clocks.read(timer.schedule.clock, self.now);
        let count = timer.schedule.advance(shown);
        if count > 0 {
            timer.expired = timer.expired.saturating_add(count);
            let schedule = timer.schedule;
            self.plan_expiry(schedule, Event::Expires(id));
            self.change(id);
        }
    }

    /// Sets the date of a host. Each `timerfd` that waits for a date there follows it.
    pub(crate) fn set_date(&mut self, host: Host, ahead_ns: i64, rate_ppm: u32) {
        let is_jump = self.clocks.set_date(host, self.now, ahead_ns, rate_ppm);
        let mut timers = Vec::new();
        for (id, object) in self.objects.iter_mut() {
            if let Kind::Timer(timer) = &mut object.kind
                && timer.schedule.clock == Clock::Date(host)
            {
                timer.is_cancelled |= is_jump && timer.reports_jumps;
                timers.push((*id, timer.schedule, timer.is_cancelled));
            }
        }

        for (id, schedule, is_cancelled) in timers {
            self.plan_expiry(schedule, Event::Expires(id));
            if is_cancelled {
                self.change(id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::UPTIME;
    use super::*;

    const BEGINNING: Time = 1_000_000;

    fn timer(clock: Clock, next: Time, period: Time, reports_jumps: bool) -> (Kernel, ObjectId) {
        let mut kernel = Kernel::new(1);
        kernel.clocks.beginning = BEGINNING;
        let id = kernel.create(Kind::Timer(Timer::new(0)));
        let schedule = Schedule {
            clock,
            next: Some(next),
            period,
        };
        kernel.set_timer(id, schedule, reports_jumps).unwrap();
        (kernel, id)
    }

    fn count_at(kernel: &mut Kernel, id: ObjectId, now: Time) -> Result<u64, Errno> {
        kernel.now = now;
        kernel.advance();
        Ok(u64::from_ne_bytes(kernel.read(id, 8)?.try_into().unwrap()))
    }

    #[test]
    fn a_timer_counts_its_periods_until_it_is_set_anew() {
        let (mut kernel, id) = timer(Clock::Uptime(1), UPTIME - 15, 10, false);
        assert_eq!(count_at(&mut kernel, id, 0), Ok(2));
        assert_eq!(kernel.next_event(), 5);
        assert_eq!(count_at(&mut kernel, id, 26), Ok(3));

        kernel.set_timer(id, Schedule::DISARMED, false).unwrap();
        assert_eq!(count_at(&mut kernel, id, 36), Err(Errno::EAGAIN));
    }

    #[test]
    fn a_timer_follows_the_date_and_may_report_its_jumps() {
        let (mut kernel, id) = timer(Clock::Date(1), BEGINNING + 5000, 0, false);
        kernel.set_date(1, -2000, 1_000_000);
        assert_eq!(count_at(&mut kernel, id, 5000), Err(Errno::EAGAIN));
        kernel.set_date(1, 0, 1_000_000);
        assert_eq!(count_at(&mut kernel, id, 5000), Ok(1));

        let (mut kernel, id) = timer(Clock::Date(1), BEGINNING + 5000, 0, true);
        kernel.set_date(2, -2000, 1_000_000);
        assert_eq!(count_at(&mut kernel, id, 0), Err(Errno::EAGAIN));
        kernel.set_date(1, -2000, 1_000_000);
        assert_eq!(count_at(&mut kernel, id, 0), Err(Errno::ECANCELED));
        assert_eq!(count_at(&mut kernel, id, 7000), Ok(1));
    }
}
