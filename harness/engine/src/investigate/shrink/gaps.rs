//! Shortens idle periods and long faults, by cutting time out of their middle.
//!
//! For example, a partition lasts from 2 s to 62 s, and a lease expires after 10 s. The run passes with a partition of
//! 1 s or 4 s, and fails with one of 16 s. The operations from 10 s to 54 s are removed, and later ones move up.

use std::cmp::Reverse;
use std::ops::Range;

use tracing::debug;

use super::{Failing, Shrinker};
use crate::plan::script::parts::Part;
use crate::util::log::SHRINKER;

/// The lengths to which a gap is cut, if that at least halves it.
const LENGTHS_US: [u64; 4] = [1_000_000, 4_000_000, 16_000_000, 64_000_000];

/// The number of gaps that one pass tries.
const GAPS_MAX: usize = 3;

/// The time after a crash that is never cut if another follows. A system may tolerate only one at a time.
const RECOVERY_US: u64 = 10_000_000;

impl Shrinker<'_> {
    /// Shortens the longest periods in which nothing happens, if they last at least `min_us`.
    pub(super) fn shorten_idle_time(&mut self, best: &mut Failing, min_us: u64) {
        self.settle(best);
        let gaps = longest_gaps(best.parts.iter(), min_us);
        self.shorten(best, gaps);
    }

    /// Shortens the longest periods in which no fault begins or ends, and no operation of the counterexample begins.
    pub(super) fn shorten_faults(&mut self, best: &mut Failing, min_us: u64) {
        self.settle(best);
        let culprits = self.culprits(best).indexes;
        let culprits = culprits.iter().map(|index| &best.parts[*index]);
        let faults = best.parts.iter().filter(|it| it.operation().is_none());
        // A fault without an end lasts until the last operation.
        let last = best.parts.iter().rfind(|it| it.is_load());
        let gaps = longest_gaps(faults.chain(culprits).chain(last), min_us);
        self.shorten(best, gaps);
    }

    fn shorten(&mut self, best: &mut Failing, gaps: Vec<Range<u64>>) {
        for mut gap in gaps {
            gap.start = gap.start.max(recovered_us(&best.parts, &gap));
            let gap_us = gap.end.saturating_sub(gap.start);
            for length_us in LENGTHS_US.into_iter().filter(|it| 2 * it <= gap_us) {
                let cut = gap.start + length_us / 2..gap.end - length_us / 2;
                let moved = |at_us: u64| at_us - (at_us.clamp(cut.start, cut.end) - cut.start);

                let mut parts = best.parts.clone();
                parts.retain(|it| !it.is_load() || !cut.contains(&it.at_us()));
                for part in &mut parts {
                    part.retime(moved);
                }

                debug!(target: SHRINKER, gap_us, length_us, "shorten a gap");
                let warm_up_us = moved(best.warm_up_us());
                if self.attempt_moved(best, &[parts], warm_up_us).is_some() {
                    break;
                }
            }
        }
    }
}

/// Returns when the crashes before a gap have had their time to recover, or 0 if none follows it.
fn recovered_us(parts: &[Part], gap: &Range<u64>) -> u64 {
    let crashes = || parts.iter().filter(|it| it.needs_recovery());
    if crashes().all(|it| it.at_us() < gap.end) {
        return 0;
    }
    let ends = crashes().map(Part::end_us).filter(|it| *it <= gap.start);
    ends.max().map_or(0, |end_us| end_us + RECOVERY_US)
}

/// Returns the longest periods between the events of these parts. The latest comes first, so that cutting one does not
/// move the next.
fn longest_gaps<'a>(parts: impl Iterator<Item = &'a Part>, min_us: u64) -> Vec<Range<u64>> {
    let mut times = vec![0];
    for part in parts.filter(|it| !it.is_last()) {
        match part {
            Part::Fault(events, _) => times.extend(events.iter().map(|it| it.0)),
            _ => times.extend([part.at_us(), part.end_us()]),
        }
    }
    times.sort_unstable();

    let mut gaps = Vec::from_iter(times.windows(2).map(|pair| pair[0]..pair[1]));
    gaps.retain(|gap| gap.end - gap.start >= min_us);
    gaps.sort_by_key(|gap| Reverse(gap.end - gap.start));
    gaps.truncate(GAPS_MAX);
    gaps.sort_by_key(|gap| Reverse(gap.start));
    gaps
}
