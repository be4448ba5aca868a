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

/// An operation that a healed cluster should have answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unanswered {
    /// The operation and its client: `read x of client 7`.
    pub operation: String,
    /// How many events the cluster had to answer it, if the run ended before the client gave up.
    pub events: Option<u64>,
}

impl Unanswered {
    pub(super) fn of(request: &impl fmt::Display, client: ClientId, events: Option<u64>) -> Self {
        let operation = format!("{request} of client {client}");
        Self { operation, events }
    }
}
