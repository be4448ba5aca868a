//! The coverage of one run, from which the guide chooses later runs.

use serde::{Deserialize, Serialize};

/// The coverage of a run.
///
/// A *feature* is the digest of some behaviour, such as two kinds of steps in a row, or a log line without its
/// numbers. Its *position* counts events in a simulation, and microseconds in an audit.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Feedback {
    /// The features, each with the position at which it first appeared.
    pub features: Vec<(u64, u64)>,
    /// The same for the conditions that the user wants to hold sometimes.
    pub goals: Vec<(u64, u64)>,
    /// Digests of triggers: the kinds of steps that a simulation took, or the calls at which an audit injected faults.
    pub triggers: Vec<u64>,
    /// Separates runs whose equal features mean different things, such as those with and without leases.
    pub salt: u64,
    /// The run can branch at any earlier position.
    pub branches_until: u64,
}
