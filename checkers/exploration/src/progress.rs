//! The progress of a search.

use std::time::Duration;

/// The progress of a search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Progress {
    /// The number of distinct states.
    pub distinct: usize,
    /// The number of generated states, including repeated ones.
    pub generated: usize,
    /// The longest path so far.
    pub depth: usize,
    /// The number of distinct states that were not explored yet.
    pub frontier: usize,
    /// The processor time so far.
    #[serde(skip)]
    pub cpu: Duration,
}
