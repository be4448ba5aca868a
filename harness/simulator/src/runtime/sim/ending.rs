//! How a run ended, and what happened in it.

use std::fmt;

use tribunal_histories::NodeId;
use tribunal_protocols::contract::ClientId;

/// How a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// All operations were carried out, all faults ended, and all final operations were tried.
    Complete,
    /// A cluster property was violated.
    Violation,
    /// The run reached its limit of events, so some operations were left out. Then all faults ended, and all final
    /// operations were tried.
    EventsMax,
    /// The run reached its limit of events, and after that too many more to complete the final operations. Or it is
    /// guided, and one of them was not answered.
    Endless,
    /// This node took one turn after another without any time passing.
    Standstill(NodeId),
    /// The caller stopped it, because of a time limit or an interrupt.
    Stopped,
}

/// Counts what happened in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RunStats {
    /// Packets that arrived.
    pub packets: u64,
    /// Packets between nodes, if these are counted separately.
    pub packets_between_nodes: u64,
    /// Packets that were lost, or dropped by a cut.
    pub packets_lost: u64,
    /// Packets that arrived twice.
    pub packets_duplicated: u64,
    /// All events.
    pub events: u64,
    /// Unsynced writes that were lost in crashes.
    pub writes_lost: u64,
    /// Steps that were interrupted by a crash.
    pub steps_cut: u64,
}

/// An operation that a healed cluster should have answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unanswered {
    /// The operation and its process: `read x of process 7`.
    pub operation: String,
    /// How many events the cluster had to answer it, if the run ended before the client gave up.
    pub events: Option<u64>,
}

impl Unanswered {
    pub(super) fn of(request: &impl fmt::Display, client: ClientId, events: Option<u64>) -> Self {
        let operation = format!("{request} of process {client}");
        Self { operation, events }
    }
}
