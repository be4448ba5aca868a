//! Shows progress on standard error: a bar on a terminal, and a line now and then in a log.

mod log;

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

use indicatif::{HumanDuration, ProgressBar, ProgressStyle};
use tribunal_engine::util::quantity::counted;
use tribunal_engine::util::secrets;

use self::log::Log;

pub enum Progress {
    /// A bar on a terminal, or a spinner.
    Bar(ProgressBar),
    Lines {
        log: Log,
        /// The expected number of runs, or 0 if it is unknown.
        total: u64,
    },
    Quiet,
}

/// The time between two updates of a bar's clock.
const TICK_EVERY: Duration = Duration::from_millis(250);

impl Progress {
    /// Returns the progress display for `total` runs, or for an unknown number if `total` is 0. Shows nothing if
    /// `quiet`.
    pub fn towards(total: u64, quiet: bool) -> Self {
        let template = match total {
            0 => "{spinner} {elapsed}{prefix}  runs: {pos}  {msg}",
            _ => "{bar:30} {pos}/{len} runs  {per_sec}  {eta}  {msg}",
        };
        Self::new(template, total, quiet)
    }

    /// Returns the progress display for something without a known end. Shows nothing if `quiet`.
    pub fn without_end(quiet: bool) -> Self {
        Self::new("{spinner} {elapsed}  {msg}", 0, quiet)
    }

    /// Does some work, and shows what that is if it takes long.
    pub fn during<T>(what: &str, quiet: bool, work: impl FnOnce() -> T) -> T {
        let mut progress = Self::without_end(quiet);
        progress.tick(what);
        let result = work();
        progress.finish();
        result
    }

    fn new(template: &str, total: u64, quiet: bool) -> Self {
        if quiet {
            return Self::Quiet;
        }
        if !io::stderr().is_terminal() {
            return Self::Lines {
                log: Log::new(),
                total,
            };
        }
        let bar = match total {
            0 => ProgressBar::new_spinner(),
            total => ProgressBar::new(total),
        };
        let style = ProgressStyle::with_template(template).expect("it is a template");
        Self::Bar(bar.with_style(style))
    }

    /// Lets the clock of a bar run from an `earlier` time, and shows the time limit.
    #[must_use]
    pub fn with_clock(self, earlier: Duration, limit: Option<Duration>) -> Self {
        if let Self::Bar(bar) = &self {
            bar.set_elapsed(earlier);
            bar.set_prefix(
                limit.map_or_else(String::new, |it| format!(" of {:#}", HumanDuration(it))),
            );
            bar.enable_steady_tick(TICK_EVERY);
        }
        self
    }

    /// Shows how many runs are done, and how many of them have failed.
    pub fn at(&mut self, done: u64, failing: u64) {
        let message = match failing {
            0 => String::new(),
            some => format!("{some} failing"),
        };
        match self {
            Self::Bar(bar) => {
                bar.set_position(done);
                bar.set_message(message);
            }
            Self::Lines { total: 0, .. } => {
                self.tick(&format!("{}  {message}", counted(done, "run")))
            }
            Self::Lines { total, .. } => {
                let text = format!("{done}/{total} runs  {message}");
                self.tick(&text);
            }
            Self::Quiet => {}
        }
    }

    /// Shows the current state, now and then.
    pub fn tick(&mut self, text: &str) {
        match self {
            Self::Bar(bar) => {
                bar.set_message(crate::escape::line(text).into_owned());
                bar.enable_steady_tick(TICK_EVERY);
            }
            Self::Lines { log, .. } => log.set(text),
            Self::Quiet => {}
        }
    }

    /// Shows what is being done now.
    pub fn say(&self, what: &str) {
        match self {
            Self::Bar(bar) => {
                bar.set_message(crate::escape::line(what).into_owned());
                bar.enable_steady_tick(TICK_EVERY);
            }
            Self::Lines { log, .. } => log.print(what),
            Self::Quiet => {}
        }
    }

    /// Removes the bar while something is printed. Otherwise, an old copy of the bar would remain above each line.
    pub fn aside(&self, print: impl FnOnce()) {
        match self {
            Self::Bar(bar) => bar.suspend(print),
            Self::Lines { .. } | Self::Quiet => print(),
        }
    }

    pub fn finish(&self) {
        match self {
            Self::Bar(bar) => bar.finish_and_clear(),
            Self::Lines { log, .. } => log.set(""),
            Self::Quiet => {}
        }
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "progress, limits and how long something took are about real time; a verdict that a limit cuts short is unknown"
)]
pub fn now() -> Instant {
    Instant::now()
}

/// Writes a line to standard error. If that fails, nobody can read it anyway.
pub fn note(text: &str) {
    workflow_command(&crate::escape::workflow_commands(text));
}

/// Writes a line to standard error that GitHub's runner may act on.
pub(crate) fn workflow_command(text: &str) {
    let _ = writeln!(
        anstream::stderr(),
        "{}",
        crate::escape::text(&secrets::hide(text.trim_end()))
    );
}
