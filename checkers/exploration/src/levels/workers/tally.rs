//! The summary that each worker sends to all others after a level. From these, all compute the same result.

use std::sync::atomic::Ordering::Relaxed;

use serde::{Deserialize, Serialize};

use crate::route::Route;
use crate::search::Search;

/// The ranges of a level that each worker gets. Neighbouring routes are cheap to rebuild together, but the cost of a
/// state differs between the parts of a level.
const RANGES_PER_WORKER: usize = 32;

/// The routes that each worker contributes to the choice of those ranges.
pub(super) const SAMPLE: usize = 8 * RANGES_PER_WORKER;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Tally {
    pub(super) worker: usize,
    pub(super) owned: u64,
    pub(super) generated: u64,
    pub(super) sent_bytes: u64,
    /// The worker's values of [`Search::counters`], of the masks of its coverage, and of its peaks.
    pub(super) counters: Vec<u64>,
    pub(super) masks: Vec<u64>,
    pub(super) peaks: Vec<u64>,
    /// The number of states that it owns in the next level, and a random sample of them.
    pub(super) queued: u64,
    pub(super) sample: Vec<Route>,
    /// The depth and the route of its first violation.
    pub(super) violation: Option<(u64, Route)>,
    /// The reason why it could not judge a state.
    pub(super) problem: Option<String>,
}

/// Sets the counters of a search to the totals of these tallies.
pub(super) fn apply(tallies: &[Tally], search: &Search) {
    for (index, counter) in search.counters().into_iter().enumerate() {
        counter.store(tallies.iter().map(|it| it.counters[index]).sum(), Relaxed);
    }
    for (index, peak) in search.peaks.all().enumerate() {
        peak.store(
            tallies.iter().fold(0, |most, it| it.peaks[index].max(most)),
            Relaxed,
        );
    }
    for (index, mask) in search.coverage.masks().into_iter().enumerate() {
        mask.store(
            tallies.iter().fold(0, |bits, it| bits | it.masks[index]),
            Relaxed,
        );
    }
}

/// Returns the routes that divide the next level into ranges of about equal size.
pub(super) fn boundaries(tallies: &[Tally]) -> Vec<&Route> {
    let mut sample = Vec::from_iter(tallies.iter().flat_map(|it| &it.sample));
    sample.sort_unstable();

    let step = sample.len().div_ceil(RANGES_PER_WORKER * tallies.len());
    sample.into_iter().step_by(step.max(1)).collect()
}
