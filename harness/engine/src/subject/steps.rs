//! The interface of subjects whose traces can be replayed and shrunk step by step.

use anyhow::Result;
use tribunal_checkers::Verdict;
use tribunal_histories::{History, Trace};

use crate::judge::RunResult;
use crate::run::events::Story;
use crate::subject::shrinking::{Budget, Shrinking, SmallerRun};

/// How hard to shrink a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum Effort {
    /// Do not shrink
    Off,
    /// Remove steps, operations and faults
    On,
    /// Also search near the shrunk trace for the shortest one
    Search,
}

/// A subject whose traces can be replayed step by step.
pub trait Steps {
    /// Replays a trace and compares the result with it, unless `stop` returns true first.
    ///
    /// # Errors
    /// If a step is not possible.
    fn replay(&self, trace: &Trace, stop: &dyn Fn() -> bool) -> Result<Replay>;

    /// Returns the default limit on the work of [`shrink`](Self::shrink) and [`smaller_run`](Self::smaller_run), in steps.
    fn shrink_work(&self) -> u64;

    /// Removes steps from a failing trace. Returns `None` if its steps alone do not show the failure.
    ///
    /// # Errors
    /// If a step is not possible.
    fn shrink(
        &self,
        trace: &Trace,
        effort: Effort,
        budget: Budget<'_>,
    ) -> Result<Option<(Trace, Shrinking)>>;

    /// Replays a trace and records the nodes after each step. Returns `None` if that would take too long, or if
    /// `stop` returns true first.
    ///
    /// # Errors
    /// If a step is not possible.
    fn narrate(&self, trace: &Trace, stop: &dyn Fn() -> bool) -> Result<Option<Narration>>;

    /// Searches for a run of a smaller plan that fails the same way. The outcomes include its trace.
    fn smaller_run(
        &self,
        _failing: &RunResult,
        _budget: Budget<'_>,
    ) -> Option<(SmallerRun, RunResult)> {
        None
    }
}

/// A replayed trace.
#[derive(Debug)]
pub struct Narration {
    /// The steps.
    pub story: Story,
    /// The history of the replay.
    pub history: History,
    /// The verdict on the replay.
    pub verdict: Verdict,
    /// True if the replay matched the trace.
    pub is_identical: bool,
}

/// The result of replaying a failing run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replay {
    /// The replay was identical.
    Identical,
    /// The replay was different, first at this step if that is known.
    Different(Option<String>),
    /// The run was not replayed: it has no steps, or its failure only shows with a clock.
    NotTried,
    /// The run cannot be repeated.
    Impossible,
}
