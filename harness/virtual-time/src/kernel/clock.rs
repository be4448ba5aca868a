//! The clocks of hosts: the date, which may be wrong, and the time since the host booted, which may drift.
//!
//! For example, at second 10 a date is set 5 s ahead, and runs twice as fast from then on. At second 13 it shows 21,
//! so it is 8 s ahead. A thread that waits until it shows 25 wakes at second 15.

use std::collections::BTreeMap;

use super::time::{NEVER, SECOND, Time};
use crate::draw::KeyedRng;
use crate::hosts::Host;

/// The date at which the world begins, in nanoseconds since 1970.
pub(crate) const BEGINNING: u64 = 1_800_000_000 * SECOND;
/// How long the world's own machine has been running at that time. Hosts that were never booted are part of it.
pub(crate) const UPTIME: u64 = 1000 * SECOND;

/// At its first boot, a host has been running for up to this much longer.
const UPTIME_SPREAD: Time = 24 * 3600 * SECOND;
/// The uptime of a host that has just booted again.
const BOOT_DURATION: Time = 10 * SECOND;
/// Keeps the draws for boots apart from those of threads.
const BOOT_KEY: u64 = 1 << 32;

const TRUE_RATE_PPM: u32 = 1_000_000;
/// A smaller change of the date is a rounding error, and not a jump.
const SMALLEST_JUMP: Time = 1000;

/// A clock that programs can read, and on which they can wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Clock {
    Date(Host),
    /// `CLOCK_MONOTONIC` and `CLOCK_BOOTTIME`, which are equal because no host is ever suspended.
    Uptime(Host),
    /// Processor time. Computing takes no time, so its timers never expire.
    Processor,
}

/// What a clock showed at some moment, and its speed from then on, in millionths of the true speed.
#[derive(Clone, Copy, Debug)]
struct Course {
    since: Time,
    shown: Time,
    rate_ppm: u32,
}

impl Course {
    fn steady(since: Time, shown: Time) -> Self {
        Self {
            since,
            shown,
            rate_ppm: TRUE_RATE_PPM,
        }
    }

    fn read(self, now: Time) -> Time {
        let passed = now.saturating_sub(self.since);
        if self.rate_ppm == TRUE_RATE_PPM {
            return self.shown.saturating_add(passed);
        }
        let passed = u128::from(passed) * u128::from(self.rate_ppm) / u128::from(TRUE_RATE_PPM);
        Time::try_from(u128::from(self.shown) + passed).unwrap_or(NEVER)
    }

    fn when(self, shown: Time) -> Time {
        let missing = u128::from(shown.saturating_sub(self.shown));
        if shown == NEVER || self.rate_ppm == 0 && missing > 0 {
            return NEVER;
        }
        let wait = (missing * u128::from(TRUE_RATE_PPM)).div_ceil(self.rate_ppm.max(1).into());
        Time::try_from(u128::from(self.since) + wait).unwrap_or(NEVER)
    }
}

/// The latest boot of a host.
#[derive(Debug)]
struct Boot {
    /// The number of earlier boots.
    number: u64,
    id: Vec<u8>,
    uptime: Course,
}

/// The clocks of all hosts.
#[derive(Debug, Default)]
pub(crate) struct Clocks {
    dates: BTreeMap<Host, Course>,
    boots: BTreeMap<Host, Boot>,
}

impl Clocks {
    fn course(&self, clock: Clock) -> Course {
        match clock {
            Clock::Date(host) => {
                let set = self.dates.get(&host).copied();
                set.unwrap_or(Course::steady(0, BEGINNING))
            }
            Clock::Uptime(host) => {
                let boot = self.boots.get(&host);
                boot.map_or(Course::steady(0, UPTIME), |boot| boot.uptime)
            }
            Clock::Processor => Course {
                rate_ppm: 0,
                ..Course::steady(0, 0)
            },
        }
    }

    /// Returns what a clock shows at a time of the world.
    pub(crate) fn read(&self, clock: Clock, now: Time) -> Time {
        self.course(clock).read(now)
    }

    /// Returns the time of the world at which a clock reaches a value, unless it is set before.
    pub(crate) fn when(&self, clock: Clock, shown: Time) -> Time {
        self.course(clock).when(shown)
    }

    /// Sets the date of a host ahead of the true one. Returns whether that is a jump.
    pub(super) fn set_date(&mut self, host: Host, now: Time, ahead_ns: i64, rate_ppm: u32) -> bool {
        let before = self.read(Clock::Date(host), now);
        let course = Course {
            since: now,
            shown: (BEGINNING + now).saturating_add_signed(ahead_ns),
            rate_ppm,
        };
        self.dates.insert(host, course);
        course.shown.abs_diff(before) >= SMALLEST_JUMP
    }

    /// Returns the time of the world at which a duration has passed on a host's monotonic clock.
    pub(crate) fn after(&self, host: Host, now: Time, duration: Time) -> Time {
        let course = self.course(Clock::Uptime(host));
        Course {
            since: now,
            shown: 0,
            ..course
        }
        .when(duration)
    }

    /// Keeps a slow monotonic clock from going back. A program has read it at the true rate during a turn.
    pub(crate) fn end_turn(&mut self, host: Host, began: Time, now: Time) {
        if let Some(Boot { uptime, .. }) = self.boots.get_mut(&host)
            && uptime.rate_ppm < TRUE_RATE_PPM
        {
            (uptime.shown, uptime.since) = (uptime.read(began) + (now - began), now);
        }
    }

    /// Gives a host a new boot ID and uptime.
    pub(crate) fn boot(&mut self, host: Host, now: Time, rate_ppm: u32, draws: KeyedRng) {
        let key = BOOT_KEY + u64::from(host);
        let (number, uptime) = match self.boots.get(&host) {
            Some(earlier) => (earlier.number + 1, BOOT_DURATION),
            None => (0, UPTIME + draws.below(UPTIME_SPREAD, key, u64::MAX)),
        };
        let boot = Boot {
            number,
            id: draws.bytes(16, key, number),
            uptime: Course {
                rate_ppm,
                ..Course::steady(now, uptime)
            },
        };
        self.boots.insert(host, boot);
    }

    /// Returns the 16 bytes that identify the latest boot of a host, if it has had one.
    pub(crate) fn boot_id(&self, host: Host) -> Option<&[u8]> {
        Some(&self.boots.get(&host)?.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_monotonic_clock_delays_timeouts_and_never_goes_back() {
        let (mut clocks, uptime) = (Clocks::default(), Clock::Uptime(1));
        clocks.boot(1, 0, 800_000, KeyedRng::new(0, crate::draw::Domain::Random));
        let start = clocks.read(uptime, 0);
        assert_eq!(clocks.read(uptime, 10 * SECOND), start + 8 * SECOND);
        assert_eq!(clocks.after(1, SECOND, 8 * SECOND), 11 * SECOND);
        assert_eq!(clocks.after(2, SECOND, 8 * SECOND), 9 * SECOND);

        clocks.end_turn(1, 0, 1000);
        assert_eq!(clocks.read(uptime, 1000), start + 1000);
    }

    #[test]
    fn a_date_is_ahead_by_its_jump_and_what_it_gained_since() {
        let (mut clocks, date) = (Clocks::default(), Clock::Date(1));
        assert!(clocks.set_date(1, 10 * SECOND, 5 * SECOND as i64, 2_000_000));
        assert_eq!(clocks.read(date, 13 * SECOND), BEGINNING + 21 * SECOND);
        assert_eq!(clocks.when(date, BEGINNING + 25 * SECOND), 15 * SECOND);

        assert!(!clocks.set_date(1, 13 * SECOND, 8 * SECOND as i64, 333_333));
        let due = clocks.when(date, BEGINNING + 22 * SECOND);
        assert!(clocks.read(date, due - 1) < BEGINNING + 22 * SECOND);
        assert_eq!(clocks.read(date, due), BEGINNING + 22 * SECOND);
    }
}
