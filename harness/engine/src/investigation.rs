//! The input and the result of an investigation of a failing run.

use std::path::Path;

use tribunal_checkers::Verdict;
use tribunal_histories::{History, Trace};

use crate::finding::Finding;
use crate::judge::Outcomes;
use crate::story::Story;

/// A failing run, with everything that a report needs.
#[derive(Debug)]
pub struct Investigation {
    /// The report on it.
    pub finding: Finding,
    /// The run.
    pub outcomes: Outcomes,
    /// The complete trace of the run.
    pub full: Trace,
    /// The smallest trace that was found, which the report shows.
    pub trace: Trace,
    /// Its steps, if they can be replayed.
    pub story: Option<Story>,
    /// The history that clients saw in it, and the verdict on that.
    pub shown: (History, Verdict),
}

/// A failing run that has to be investigated.
#[derive(Clone, Copy, Debug)]
pub struct Case<'a, E> {
    /// The plan of the run.
    pub plan: &'a E,
    /// The first seed that fails.
    pub seed: u64,
    /// All seeds that fail.
    pub seeds: &'a [u64],
    /// Where the trace will be stored.
    pub trace: &'a Path,
    /// How much to shrink the trace.
    pub shrink: Effort,
}

/// How much to shrink a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum Effort {
    /// Nothing
    Off,
    /// Steps are taken out
    On,
    /// After that, the neighbourhood of what is left is searched for the shortest trace
    Search,
}
