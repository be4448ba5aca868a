//! The clocks of hosts. Each host has one oscillator, which may drift. It drives the time since the host booted, and the
//! date, which a fault can also set or speed up.
//!
//! For example, at second 10 a date is set 5 s ahead, and runs twice as fast from then on. At second 13 it shows 21,
//! so it is 8 s ahead. A thread that waits until it shows 25 wakes at second 15.

use std::collections::BTreeMap;

use super::time::{NEVER, SECOND, Time};
use crate::draw::KeyedRng;
use crate::hosts::Host;

/// How long the world's own machine has been running when the world begins. Hosts that were never booted are part of it.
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

/// What a clock showed at some moment, and its speed from then on, in millionths of the speed of what drives it.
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
#[derive(Clone, Debug)]
struct Boot {
    /// The number of earlier boots.
    number: u64,
    id: Vec<u8>,
    /// Its uptime, by its oscillator.
    uptime: Course,
}

/// The clocks of all hosts.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clocks {
    /// The date at which the world begins, in nanoseconds since 1970.
    pub(crate) beginning: Time,
    /// By the world's time.
    oscillators: BTreeMap<Host, Course>,
    /// By the host's oscillator.
    dates: BTreeMap<Host, Course>,
    boots: BTreeMap<Host, Boot>,
}

impl Clocks {
    fn course(&self, clock: Clock) -> Course {
        match clock {
            Clock::Date(host) => {
                let set = self.dates.get(&host).copied();
                set.unwrap_or(Course::steady(0, self.beginning))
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

    fn oscillator(&self, host: Host) -> Course {
        let drifting = self.oscillators.get(&host).copied();
        drifting.unwrap_or(Course::steady(0, 0))
    }

    fn oscillator_of(&self, clock: Clock) -> Course {
        match clock {
            Clock::Date(host) | Clock::Uptime(host) => self.oscillator(host),
            Clock::Processor => Course::steady(0, 0),
        }
    }

    /// Returns what a clock shows at a time of the world.
    pub(crate) fn read(&self, clock: Clock, now: Time) -> Time {
        self.course(clock).read(self.oscillator_of(clock).read(now))
    }

    /// Returns the time of the world at which a clock reaches a value, unless it is set before.
    pub(crate) fn when(&self, clock: Clock, shown: Time) -> Time {
        self.oscillator_of(clock)
            .when(self.course(clock).when(shown))
    }

    /// Sets the date of a host ahead of the one that it would show without faults. Returns whether that is a jump.
    pub(super) fn set_date(&mut self, host: Host, now: Time, ahead_ns: i64, rate_ppm: u32) -> bool {
        let (before, ticks) = (
            self.read(Clock::Date(host), now),
            self.oscillator(host).read(now),
        );
        let course = Course {
            since: ticks,
            shown: (self.beginning + ticks).saturating_add_signed(ahead_ns),
            rate_ppm,
        };
        self.dates.insert(host, course);
        course.shown.abs_diff(before) >= SMALLEST_JUMP
    }

    /// Returns the time of the world at which a duration has passed on a host's monotonic clock.
    pub(crate) fn after(&self, host: Host, now: Time, duration: Time) -> Time {
        Course {
            since: now,
            shown: 0,
            ..self.oscillator(host)
        }
        .when(duration)
    }

    /// Returns when a turn ends in which a program has seen its clocks advance by `passed`. On a slow host, that takes
    /// longer, so that no clock goes back.
    pub(crate) fn end_of_turn(&self, host: Host, began: Time, passed: Time) -> Time {
        let ends = [Clock::Date(host), Clock::Uptime(host)]
            .map(|it| self.when(it, self.read(it, began) + passed));
        ends.into_iter()
            .filter(|it| *it != NEVER)
            .fold(began + passed, Time::max)
    }

    /// Gives a host a new boot ID and uptime, and sets the speed of its oscillator.
    pub(crate) fn boot(&mut self, host: Host, now: Time, rate_ppm: u32, draws: KeyedRng) {
        let key = BOOT_KEY + u64::from(host);
        let (number, uptime) = match self.boots.get(&host) {
            Some(earlier) => (earlier.number + 1, BOOT_DURATION),
            None => (0, UPTIME + draws.below(UPTIME_SPREAD, key, u64::MAX)),
        };
        let ticks = self.oscillator(host).read(now);
        if rate_ppm != self.oscillator(host).rate_ppm {
            let oscillator = Course {
                rate_ppm,
                ..Course::steady(now, ticks)
            };
            self.oscillators.insert(host, oscillator);
        }

        let boot = Boot {
            number,
            id: draws.bytes(16, key, number),
            uptime: Course::steady(ticks, uptime),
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

    const BEGINNING: Time = 1_000_000 * SECOND;

    fn clocks() -> Clocks {
        Clocks {
            beginning: BEGINNING,
            ..Clocks::default()
        }
    }

    #[test]
    fn a_slow_monotonic_clock_delays_timeouts_and_never_goes_back() {
        let (mut clocks, uptime) = (clocks(), Clock::Uptime(1));
        clocks.boot(1, 0, 800_000, KeyedRng::new(0, crate::draw::Domain::Random));
        let start = clocks.read(uptime, 0);
        assert_eq!(clocks.read(uptime, 10 * SECOND), start + 8 * SECOND);
        assert_eq!(clocks.after(1, SECOND, 8 * SECOND), 11 * SECOND);
        assert_eq!(clocks.after(2, SECOND, 8 * SECOND), 9 * SECOND);

        assert_eq!(
            clocks.read(Clock::Date(1), 10 * SECOND),
            BEGINNING + 8 * SECOND
        );
        assert_eq!(clocks.end_of_turn(1, 0, 1000), 1250);
    }

    #[test]
    fn a_date_is_ahead_by_its_jump_and_what_it_gained_since() {
        let (mut clocks, date) = (clocks(), Clock::Date(1));
        assert!(clocks.set_date(1, 10 * SECOND, 5 * SECOND as i64, 2_000_000));
        assert_eq!(clocks.read(date, 13 * SECOND), BEGINNING + 21 * SECOND);
        assert_eq!(clocks.when(date, BEGINNING + 25 * SECOND), 15 * SECOND);

        assert!(!clocks.set_date(1, 13 * SECOND, 8 * SECOND as i64, 333_333));
        let due = clocks.when(date, BEGINNING + 22 * SECOND);
        assert!(clocks.read(date, due - 1) < BEGINNING + 22 * SECOND);
        assert_eq!(clocks.read(date, due), BEGINNING + 22 * SECOND);
    }
}
