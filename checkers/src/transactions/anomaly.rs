//! Anomalies, with Elle's names.

use tribunal_histories::Value;

use crate::isolation::Level;
use crate::verdict::{Counterexample, Dependency, DependencyKind};

pub(super) const LOST_UPDATE: &str = "lost-update";

impl Counterexample {
    /// Returns the name of a dependency cycle, as in Adya's thesis and Elle: `G1c`, `G-single-realtime`, `lost-update`.
    /// Returns `None` if the counterexample is not a cycle.
    pub fn anomaly_name(&self) -> Option<String> {
        match self {
            Self::Transactions { broken, cycles, .. } => name_of_cycles(broken.level, cycles),
            _ => None,
        }
    }
}

/// Names the cycles that violate a level, one of which exists in every order of the writes.
pub(super) fn name_of_cycles(level: Level, cycles: &[Vec<Dependency>]) -> Option<String> {
    use DependencyKind::{RealTime, Rw, Session};
    let [cycle] = cycles else {
        return cycles.iter().map(|cycle| adya_name(level, cycle)).max();
    };
    if let [one, other] = &cycle[..]
        && (one.kind, other.kind) == (Rw, Rw)
        && one.key == other.key
    {
        return Some(LOST_UPDATE.to_owned());
    }

    let needs_order = cycle
        .iter()
        .any(|edge| matches!(edge.kind, RealTime | Session));
    Some(match visibility_anomaly(level) {
        Some(name) if !needs_order => name.to_owned(),
        _ => adya_name(level, cycle),
    })
}

/// Names the violation of a level that is defined by which writes a reader must see.
fn visibility_anomaly(level: Level) -> Option<&'static str> {
    match level {
        Level::MonotonicAtomicView => Some("non-monotonic view"),
        Level::ReadAtomic => Some("fractured read"),
        Level::Causal => Some("causal violation"),
        _ => None,
    }
}

/// Names a cycle as Adya does, with Elle's suffixes.
fn adya_name(level: Level, cycle: &[Dependency]) -> String {
    use DependencyKind::{RealTime, Rw, Session, Wr};
    let count = |kind| cycle.iter().filter(|edge| edge.kind == kind).count();

    // Snapshot isolation allows a cycle with two adjacent anti-dependencies (write skew), and forbids all others.
    let next = cycle.iter().cycle().skip(1);
    let adjacent = cycle
        .iter()
        .zip(next)
        .any(|(one, next)| (one.kind, next.kind) == (Rw, Rw));
    let name = match count(Rw) {
        // At the levels of visibility, the order of two writes follows from a read.
        0 if count(Wr) == 0 && visibility_anomaly(level).is_none() => "G0",
        0 => "G1c",
        1 => "G-single",
        _ if !adjacent => "G-nonadjacent",
        _ => "G2-item",
    };

    let suffix = match (count(RealTime), count(Session)) {
        (0, 0) => "",
        (0, _) => "-process",
        _ => "-realtime",
    };
    format!("{name}{suffix}")
}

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
        transactions.sort_unstable();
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
