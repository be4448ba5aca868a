//! The limits on shrinking a failing run, and statistics on the result.

use serde::Serialize;

/// The limits of an investigation.
#[derive(Clone, Copy)]
pub struct Budget<'a> {
    /// The limit on runs of real programs, or of an async service.
    pub attempts_max: usize,
    /// The limit on the [work](crate::run::feedback::Feedback::work) of those runs, or on the steps of a trace's candidates.
    pub work_max: u64,
    /// Ends the shrinking, which keeps the smallest run so far.
    pub stop: &'a dyn Fn() -> bool,
    /// Ends the measurement of when that run went wrong.
    pub is_spent: &'a dyn Fn() -> bool,
    /// Ends everything, including the few runs that identify and describe the failure.
    pub interrupted: &'a dyn Fn() -> bool,
}

impl<'a> Budget<'a> {
    /// Returns a budget without any limit but `stop`.
    pub fn until(stop: &'a dyn Fn() -> bool) -> Self {
        Self {
            attempts_max: usize::MAX,
            work_max: u64::MAX,
            stop,
            is_spent: stop,
            interrupted: stop,
        }
    }
}

/// How a run was shrunk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Shrinking {
    /// The original number of steps or operations.
    pub from: usize,
    /// The number that is left.
    pub to: usize,
    /// How many candidates were tried.
    pub tried: usize,
    /// True if nothing more can be removed.
    pub minimal: bool,
    /// For a run that was shrunk by its script: the faults, and how to replay it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<LesserRun>,
}

/// A run with fewer operations and faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LesserRun {
    /// The original number of faults, and the number that is left.
    pub faults: (usize, usize),
    /// The command that replays it. Empty if it was not recorded.
    pub command: String,
}

/// A run of a smaller plan that fails for the same reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SmallerRun {
    /// The number of steps of the original run.
    pub from: usize,
    /// The number of steps of this run.
    pub to: usize,
    /// Its nodes, operations, clients and faults.
    pub size: String,
    /// Its seed.
    pub seed: u64,
    /// How many runs were tried.
    pub tried: usize,
    /// True if no smaller plan failed.
    pub minimal: bool,
    /// The command that repeats it.
    pub command: String,
}
