//! Notices files that may be parts of one run, and so should have been checked together.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use tribunal_histories::{History, Process};

/// The clients of a history, and the time that it covers.
pub struct Span {
    clients: BTreeSet<Process>,
    times: RangeInclusive<u64>,
}

impl Span {
    pub fn of(history: &History) -> Option<Self> {
        let events = history.events();
        Some(Self {
            times: events.first()?.time_ns()?..=events.last()?.time_ns()?,
            clients: history.operations().map(|it| it.process).collect(),
        })
    }

    pub fn may_share_run(&self, other: &Self) -> bool {
        let overlaps =
            self.times.contains(other.times.start()) || other.times.contains(self.times.start());
        overlaps && (self.clients.is_disjoint(&other.clients) || self.clients.len() == 1)
    }
}
