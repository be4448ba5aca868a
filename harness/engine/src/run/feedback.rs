//! The coverage of one run, from which the guide chooses later runs.

use serde::{Deserialize, Serialize};

use super::fault_coverage::FaultCoverage;

/// The coverage of a run.
///
/// A *feature* is the digest of some behaviour, such as two kinds of steps or messages in a row. Its *position* counts
/// events in a simulation, and microseconds elsewhere. Audits of servers have only goals, because features gained nothing.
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
    /// The end of the warm-up and its measurements, if the run has completed one.
    pub warm_up: Option<(u64, Profile)>,
    pub faults: FaultCoverage,
    /// True if the run has violated a property, even if that failure is accepted.
    pub has_failed: bool,
    /// The cost of a run of real programs, in system calls. It is the same on every machine.
    #[serde(skip)]
    pub work: u64,
}

/// The measurements of a [warm-up](crate::run::warm). Times are in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// From the start of the first node until the cluster is ready.
    pub start_us: u64,
    /// From the loss of the leader until the others continue.
    pub failover_us: Option<u64>,
    /// From the restart of a node until its clients succeed.
    pub recovery_us: Option<u64>,
    /// The updates between two snapshots, log rotations or other changes of a node's list of files.
    pub rare_work_every: Option<u64>,
    /// True if such changes come too often to be counted.
    #[serde(default)]
    pub changes_files_often: bool,
    /// The waits of all nodes' threads in an idle second. They are a measure of what waiting costs.
    pub idle_waits_per_s: u64,
    /// The size of the largest value that the system accepts, or 0 if no large value was written.
    pub value_bytes_max: u64,
    /// The operations of the warm-up, and the successful updates among them.
    pub operations: u64,
    pub updates: u64,
}
