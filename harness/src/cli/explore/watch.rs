//! Watches a search: shows its progress, and applies the limits of time and memory.

use std::thread;
use std::time::{Duration, Instant};

use tribunal_engine::quantity::grouped;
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
}

impl Watcher {
    pub(crate) fn new(quiet: bool, time: Duration, memory: usize) -> Self {
        Self {
            progress: tribunal_report::progress::Progress::without_end(quiet),
            began: now(),
            time,
            memory,
            peak_bytes: 0,
        }
    }

    /// Waits a moment. Returns why the search must end, if it must.
    pub(crate) fn look(&mut self, search: &tribunal_exploration::Progress) -> Option<String> {
        #[expect(
            clippy::disallowed_methods,
            reason = "the search has threads of its own; this one only looks on"
        )]
        thread::sleep(TICK);
        let elapsed = self.began.elapsed();
        let rate = search.generated as f64 / elapsed.as_secs_f64().max(0.001);
        self.progress.tick(&format!(
            "{} distinct states, {} generated, {} to go on from, depth {}, {} a second",
            grouped(search.distinct as u64),
            grouped(search.generated as u64),
            grouped(search.frontier as u64),
            search.depth,
            grouped(rate as u64),
        ));
        if interrupted() {
            return Some("interrupted".to_owned());
        }

        if elapsed >= self.time {
            return Some(format!("{} s have passed", self.time.as_secs()));
        }
        // If the operating system does not report the memory, there is no limit.
        let held = resident_bytes()?;
        self.peak_bytes = self.peak_bytes.max(held);
        (held >= self.memory).then(|| format!("{} MiB of memory are held", held >> 20))
    }

    /// Ends the watch. Returns how long the search took.
    pub(crate) fn finish(&self) -> Duration {
        self.progress.finish();
        self.began.elapsed()
    }
}
