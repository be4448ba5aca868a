//! Watches a search: shows its progress, and applies the limits of time and memory.

use std::thread;
use std::time::{Duration, Instant};

use tribunal_engine::quantity::{counted, grouped, size};
use tribunal_report::progress::now;

use crate::cli::interrupted;
use crate::cli::memory::resident_bytes;

/// The time between two checks of a search.
const TICK: Duration = Duration::from_millis(10);

/// Watches a search and decides when it must end: after Ctrl-C, after this time, or when the process uses this much
/// memory.
pub(crate) struct Watcher {
    progress: tribunal_report::progress::Progress,
    began: Instant,
    time: Duration,
    memory: usize,
    /// The most memory that the process has used since the search began.
    pub(super) peak_bytes: usize,
    /// The beginning of each line of progress: `search 12/39: `.
    pub(super) label: String,
}

impl Watcher {
    pub(crate) fn new(quiet: bool, time: Duration, memory: usize) -> Self {
        Self {
            progress: tribunal_report::progress::Progress::without_end(quiet),
            began: now(),
            time,
            memory,
            peak_bytes: 0,
            label: String::new(),
        }
    }

    /// Waits a moment. Returns why the search must end, if it must.
    pub(crate) fn look(&mut self, search: &tribunal_exploration::Progress) -> Option<String> {
        #[expect(
            clippy::disallowed_methods,
            reason = "the search runs on other threads, which this one polls"
        )]
        thread::sleep(TICK);
        let elapsed = self.began.elapsed();
        let rate = search.generated as f64 / elapsed.as_secs_f64().max(0.001);
        self.progress.tick(&format!(
            "{}{}, {} queued, depth {}, {} states/s",
            self.label,
            counted(search.distinct as u64, "state"),
            grouped(search.frontier as u64),
            search.depth,
            grouped(rate as u64),
        ));
        if interrupted() {
            return Some("the search was interrupted".to_owned());
        }

        if elapsed >= self.time {
            return Some(format!(
                "the time limit of {:.0?} was reached (--budget)",
                self.time
            ));
        }
        // If the operating system does not report the memory, there is no limit.
        let held = resident_bytes()?;
        self.peak_bytes = self.peak_bytes.max(held);
        (held >= self.memory).then(|| {
            format!(
                "the memory limit of {} was reached (--max-memory)",
                size(self.memory as u64)
            )
        })
    }

    /// Ends the watch. Returns how long the search took.
    pub(crate) fn finish(&self) -> Duration {
        self.progress.finish();
        self.began.elapsed()
    }
}
