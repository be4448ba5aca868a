//! Anomalies, with Elle's names.

use tribunal_histories::{SortByIndex, Value};

use super::level::Level;
use crate::verdict::Dependency;

/// What is wrong with the transactions of a counterexample.
#[derive(Clone)]
pub(super) struct Explained {
    /// The anomaly's name.
    pub(super) name: String,
    /// What the headline says.
    pub(super) headline: String,
    pub(super) sentences: Vec<String>,
    /// The transactions, by the positions of their invocations.
    pub(super) transactions: Vec<usize>,
    pub(super) cycles: Vec<Vec<Dependency>>,
}

/// An anomaly that shows without an order of transactions.
#[derive(Clone, Debug)]
pub(super) struct Anomaly {
    pub(super) kind: AnomalyKind,
    pub(super) key: Value,
    /// The transactions, by the positions of their invocations.
    pub(super) transactions: Vec<usize>,
    /// What happened, as a sentence without its end.
    pub(super) why: String,
}

impl Anomaly {
    pub(super) fn explained(&self) -> Explained {
        let mut transactions = self.transactions.clone();
        transactions.order_fast();
        transactions.dedup();
        Explained {
            name: self.kind.name().to_owned(),
            headline: self.why.clone(),
            sentences: Vec::new(),
            transactions,
            cycles: Vec::new(),
        }
    }
}

/// The kind of an anomaly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AnomalyKind {
    DuplicateElements,
    IncompatibleOrder,
    UnwrittenRead,
    AbortedRead,
    IntermediateRead,
    FutureRead,
    Internal,
}

impl AnomalyKind {
    /// Returns Elle's name for it.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::DuplicateElements => "duplicate-elements",
            Self::IncompatibleOrder => "incompatible-order",
            Self::UnwrittenRead => "unwritten read",
            Self::AbortedRead => "G1a",
            Self::IntermediateRead => "G1b",
            Self::FutureRead => "future-read",
            Self::Internal => "internal",
        }
    }

    /// Returns the weakest level that forbids it.
    pub(super) fn refutes(self) -> Level {
        match self {
            Self::DuplicateElements => Level::ReadUncommitted,
            Self::IncompatibleOrder
            | Self::UnwrittenRead
            | Self::AbortedRead
            | Self::IntermediateRead
            | Self::FutureRead => Level::ReadCommitted,
            Self::Internal => Level::ReadAtomic,
        }
    }
}
