//! The code that a plan searches: a built-in protocol, an actor or a program.

use anyhow::Result;
use tribunal_engine::conclude::Doubt;
use tribunal_exploration::SearchOptions;

use super::{Attempt, Failed, Sample, Timers};
use crate::claim::Witness;
use crate::explore::{ExploreRequest, Watcher};

/// The reason why random runs have ended early.
pub enum SampleEnd {
    /// One of them, or a search around its end, has found a violation.
    Failed(Failed),
    /// A limit or a problem, in words.
    Stopped(String),
}

/// The code under test. Each method may return early once the watcher reports a limit.
pub trait Target {
    /// Makes a search, and reduces its counterexample. If the search needs more work than the `allowance`, its cut is that
    /// of too many states.
    fn search(
        &mut self,
        request: &ExploreRequest,
        options: &SearchOptions,
        allowance: Option<usize>,
        watcher: &mut Watcher,
    ) -> Result<Attempt>;

    /// Makes random runs, searches around this many of their states, and adds both to the sample.
    fn sample(
        &mut self,
        deep_states: usize,
        sample: &mut Sample,
        watcher: &mut Watcher,
    ) -> Result<Option<SampleEnd>>;

    /// Looks for the shortest trace to a condition within the bounds of an earlier search, which `request` repeats without
    /// its allowance. Returns `None` if the condition never held there.
    fn witness(
        &mut self,
        condition: &str,
        earlier: &Attempt,
        request: ExploreRequest,
        watcher: &mut Watcher,
    ) -> Result<Option<Result<Witness, Doubt>>>;

    /// Returns the timers that nodes have had, up to this search.
    fn timers(&self, latest: &Attempt) -> Timers;

    /// Returns whether a node has been seen to write to its disk.
    fn stores(&self) -> bool;

    /// Returns false if the bounds do not fit the code, as a cluster of the wrong size may not.
    fn allows(&self, _request: &ExploreRequest) -> bool {
        true
    }

    /// Returns false if a complete search has relied on a guess that turned out to be wrong.
    fn still_holds(&self, _attempt: &Attempt) -> bool {
        true
    }

    /// Returns the reason why no search can be trusted, if there is one.
    fn obstacle(&self) -> Option<String> {
        None
    }
}
