//! Watches a search: shows its progress, and applies the limits of time and memory.

use std::thread;
use std::time::Duration;

use tribunal_engine::util::deadline::Deadline;
use tribunal_engine::util::machine::resident_bytes;
use tribunal_engine::util::quantity::{counted, grouped, size};
use tribunal_report::exit::interrupted;
#[cfg(feature = "cli")]
use tribunal_report::progress::Progress;

/// The time between two checks of a search.
const TICK: Duration = Duration::from_millis(10);

/// Watches a search and decides when it must end: after Ctrl-C, after this time, or when the process uses this much
/// memory.
pub struct Watcher {
    #[cfg(feature = "cli")]
    progress: Progress,
    clock: Deadline,
    time: Duration,
    memory: usize,
    /// The settings that raise those limits.
    settings: [&'static str; 2],
    /// The limit that was reached, once one was.
    reached: Option<String>,
    /// The most memory that the process has used so far.
    pub peak_bytes: usize,
    /// True if the search begins only when other workers have connected.
    pub has_peers: bool,
    /// The beginning of each line of progress: `search 12/39: `.
    label: String,
    /// The time of the first look at a search, and its generated states then, which may come from a checkpoint.
    first_look: Option<(Duration, usize)>,
}

impl Watcher {
    /// Starts the clock of a command.
    #[cfg(feature = "cli")]
    pub fn new(quiet: bool, time: Duration, memory: usize) -> Self {
        Self {
            progress: Progress::without_end(quiet),
            settings: ["--budget", "--max-memory"],
            ..Self::of_test(time, memory)
        }
    }

    /// Starts the clock of a `#[test]`, which shows no progress.
    pub fn of_test(time: Duration, memory: usize) -> Self {
        Self {
            #[cfg(feature = "cli")]
            progress: Progress::Quiet,
            clock: Deadline::in_time(time),
            time,
            memory,
            settings: ["`.time(…)`", "`.memory(…)`"],
            reached: None,
            peak_bytes: 0,
            has_peers: false,
            label: String::new(),
            first_look: None,
        }
    }

    /// Begins to watch another search, which gets the time that is left.
    pub fn begin_search(&mut self, label: String) {
        self.label = label;
        self.first_look = None;
    }

    /// Grants the whole time again.
    pub fn restart_clock(&mut self) {
        self.clock = Deadline::in_time(self.time);
        self.first_look = None;
        self.reached = None;
    }

    /// Waits a moment, unless the search ends. Returns why the search must end, if it must.
    pub fn look(&mut self, search: &tribunal_exploration::Progress) -> Option<String> {
        if search.distinct == 0 && self.has_peers {
            return self.wait("waiting for the other workers");
        }

        let now = self.clock.elapsed();
        let (since, before) = *self.first_look.get_or_insert((now, search.generated));
        let generated = search.generated.saturating_sub(before);
        let rate = generated as f64 / (now - since).as_secs_f64().max(0.001);
        self.wait(&format!(
            "{}, {} queued, depth {}, {} states/s",
            counted(search.distinct as u64, "state"),
            grouped(search.frontier as u64),
            search.depth,
            grouped(rate as u64),
        ))
    }

    /// Waits a moment, and then [checks](Self::check).
    pub fn wait(&mut self, progress: &str) -> Option<String> {
        thread::park_timeout(TICK);
        self.check(progress)
    }

    /// Shows this progress. Returns why the search must end, if it must.
    #[cfg_attr(
        not(feature = "cli"),
        expect(unused_variables, reason = "a test shows no progress")
    )]
    pub fn check(&mut self, progress: &str) -> Option<String> {
        #[cfg(feature = "cli")]
        self.progress.tick(&format!("{}{progress}", self.label));
        self.limit()
    }

    /// Returns why the search must end, if it must.
    pub fn limit(&mut self) -> Option<String> {
        if self.reached.is_none() {
            self.reached = self.new_limit();
        }
        self.reached.clone()
    }

    /// Returns whether a search was ended for this reason by a limit.
    pub fn has_stopped(&self, why: &str) -> bool {
        self.reached.as_deref() == Some(why)
    }

    fn new_limit(&mut self) -> Option<String> {
        let [time, memory] = self.settings;
        if interrupted() {
            return Some("the search was interrupted".to_owned());
        }

        if self.clock.is_over() {
            return Some(format!(
                "the time limit of {:.0?} was reached ({time})",
                self.time
            ));
        }
        // If the operating system does not report the memory, there is no limit.
        let held = resident_bytes()?;
        self.peak_bytes = self.peak_bytes.max(held);
        (held >= self.memory).then(|| {
            format!(
                "the memory limit of {} was reached ({memory})",
                size(self.memory as u64)
            )
        })
    }

    /// Removes the line of progress.
    pub fn finish(&self) {
        #[cfg(feature = "cli")]
        self.progress.finish();
    }
}
