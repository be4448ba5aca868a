//! Measures the processor time of a search: that of its threads, whatever else the process does.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cpu_time::ThreadTime;

/// How many states a thread visits between two looks at its clock, each of which is a system call.
const STATES_BETWEEN: u32 = 256;

thread_local! {
    /// The states that this thread has visited, and the nanoseconds of its time that are already counted. A search has
    /// threads of its own.
    static SEEN: Cell<(u32, u64)> = const { Cell::new((0, 0)) };
}

/// Processor time in nanoseconds, of all threads of a search.
#[derive(Debug, Default)]
pub(super) struct Cost(AtomicU64);

impl Cost {
    /// Counts a state that the current thread visits.
    pub(super) fn visit(&self) {
        let (visited, counted) = SEEN.get();
        if visited % STATES_BETWEEN != 0 {
            return SEEN.set((visited.wrapping_add(1), counted));
        }
        let spent = ThreadTime::now().as_duration().as_nanos();
        let spent = u64::try_from(spent).unwrap_or(u64::MAX);
        self.0
            .fetch_add(spent.saturating_sub(counted), Ordering::Relaxed);
        SEEN.set((visited.wrapping_add(1), spent));
    }

    /// Returns the processor time so far.
    pub(super) fn spent(&self) -> Duration {
        Duration::from_nanos(self.0.load(Ordering::Relaxed))
    }
}
