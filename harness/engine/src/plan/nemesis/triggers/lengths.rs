//! Turns the [`Length`] of a fault into a time.
//!
//! For example, a failover takes 0.7 s, and the programs have set timers of 0.4 s and 30 s. A fault of the length
//! `ShortTimer` then lasts about 0.35 s or 0.5 s. One of the length `LongTimer` may last 36 s, and the run gets that much longer.

use std::ops::Range;

use tribunal_core::draw::Draw;

use super::allowed::AllowedFaults;
use super::cases::Length;
use super::timers::above;
use crate::plan::ablation::Technique;
use crate::plan::choices::SeedChoices;
use crate::plan::nemesis::pace::{SHORTEST_US, log_uniform};

/// Timeouts that are tried although they were not seen. An event loop tells the kernel only its nearest one.
const CUSTOMARY_US: [u64; 3] = [10_000_000, 30_000_000, 60_000_000];

/// A timer of more than this many time scales is long.
const SHORT_TIMER_SCALES: u64 = 3;

/// The share of faults that outlast their timer.
const OUTLAST_PPM: u32 = 750_000;

/// The most operations that may begin while a thread is held in a race.
const RACE_OPERATIONS: u64 = 16;

/// The share of races with long and frequent holds.
const LONG_HOLDS_PPM: u32 = 500_000;

fn near(timer_us: u64, outlasts: bool, rng: &mut Draw) -> u64 {
    let range = if outlasts {
        above(timer_us)
    } else {
        timer_us - timer_us / 5..timer_us
    };
    rng.between(range.start, range.end)
}

#[derive(Clone, Debug)]
pub(super) struct Lengths {
    pub(super) scale_us: u64,
    /// In a race, the longest hold and the mean time between two.
    hold_max_us: u64,
    pub(super) hold_every_us: u64,
    /// The stated timer that the next long fault outlasts.
    stated_us: Option<u64>,
    /// The periods by which the run was extended, until the runtime takes them.
    pub(super) extensions: Vec<Range<u64>>,
}

impl Lengths {
    pub(super) fn new(allowed: &AllowedFaults, scale_us: u64, seed: u64, rng: &mut Draw) -> Self {
        // Long and frequent holds let more happen in one race, but starve the operations that wait for locks.
        let step_us = allowed.operation_us.max(4 * SHORTEST_US);
        let most_us = RACE_OPERATIONS * step_us;
        let (hold_max_us, overlaps) = if rng.chance(LONG_HOLDS_PPM) {
            (log_uniform(rng, 2 * step_us, most_us), [4, 8, 16])
        } else {
            (log_uniform(rng, step_us / 4, most_us / 2), [2, 4, 8])
        };
        let hold_max_us = hold_max_us.min(allowed.noticeable_us);

        let stated = &allowed.timers.stated_us;
        Self {
            scale_us,
            hold_max_us,
            hold_every_us: hold_max_us / rng.pick(&overlaps),
            stated_us: SeedChoices::of(seed).stated_timer.pick(stated).copied(),
            extensions: Vec::new(),
        }
    }

    /// Draws the duration of a fault or a wait that begins at this time. A long one moves the end of the faults.
    pub(super) fn draw(
        &mut self,
        length: Length,
        begin_us: u64,
        allowed: &mut AllowedFaults,
        rng: &mut Draw,
    ) -> u64 {
        let scale_us = self.scale_us;
        let duration_us = match length {
            Length::Instant => SHORTEST_US,
            Length::Brief => log_uniform(rng, scale_us / 32, scale_us / 2),
            Length::Failover => rng.between(5 * scale_us / 4, 7 * scale_us / 4),
            Length::Long => rng.between(5 * scale_us / 2, 4 * scale_us),
            Length::Operations => log_uniform(rng, self.hold_max_us / 4, self.hold_max_us),
            Length::ShortTimer => {
                let timers = timers_within(allowed, scale_us / 4..SHORT_TIMER_SCALES * scale_us);
                let timer_us = timers.get(rng.index(timers.len())).unwrap_or(&scale_us);
                near(*timer_us, rng.chance(OUTLAST_PPM), rng)
            }
            Length::LongTimer => self.long_timer(begin_us, allowed, rng),
        };
        allowed.limited(duration_us, begin_us)
    }

    fn long_timer(&mut self, begin_us: u64, allowed: &mut AllowedFaults, rng: &mut Draw) -> u64 {
        let least_us = SHORT_TIMER_SCALES * self.scale_us;
        let left_us = allowed.end_us.saturating_sub(begin_us);
        let most_us = (allowed.timers.extension_us + left_us).min(allowed.longest_us);
        let mut timers = timers_within(allowed, least_us..most_us);
        timers.retain(|it| above(*it).end <= most_us);

        let duration_us = if let Some(timer_us) = self.stated_us.take() {
            near(timer_us, true, rng).min(most_us)
        } else {
            // A fault that outlasts one timer also outlasts the shorter ones.
            let index = rng.index(timers.len()).max(rng.index(timers.len()));
            let Some(timer_us) = timers.get(index) else {
                return least_us;
            };
            near(*timer_us, rng.chance(OUTLAST_PPM), rng)
        };

        let extension_us = duration_us.min(allowed.timers.extension_us);
        if left_us > 0 && extension_us > 0 {
            allowed.timers.extension_us -= extension_us;
            allowed.end_us += extension_us;
            self.extensions.push(begin_us..begin_us + extension_us);
        }
        duration_us
    }
}

/// Returns the timers in a range, in ascending order.
fn timers_within(allowed: &AllowedFaults, range: Range<u64>) -> Vec<u64> {
    if !allowed.uses(Technique::Timers) {
        return Vec::new();
    }

    let mut timers = [
        &allowed.timers.stated_us,
        &allowed.timers.seen_us,
        &CUSTOMARY_US[..],
    ]
    .concat();
    timers.retain(|it| range.contains(it));
    timers.sort_unstable();
    timers.dedup();
    timers
}
