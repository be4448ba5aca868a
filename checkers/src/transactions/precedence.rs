//! The order that transactions have whatever they read, in few edges.
//!
//! For example, a hundred transactions have ended when a hundred others begin. That would be ten thousand edges. With a
//! *moment* between them there are two hundred: from each that ended to the moment, and from the moment to each that
//! begins.

use rustc_hash::FxHashMap;

use super::graph::{TxnId, Why};
use super::store::CommittedStore;
use crate::isolation::{Level, Precedence};

/// A node of the graph: the start or the commit of a transaction, or a moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Point {
    Start(TxnId),
    Commit(TxnId),
    /// A moment, between completions and the invocations after them.
    Moment(u32),
}

impl Point {
    /// Returns the transaction that commits here. Only prefix and snapshot isolation have a start and a commit for each.
    pub(super) fn commit(self, level: Level) -> Option<TxnId> {
        match self {
            Self::Commit(txn) => Some(txn),
            Self::Start(txn) if !matches!(level, Level::Prefix | Level::SnapshotIsolation) => {
                Some(txn)
            }
            Self::Start(_) | Self::Moment(_) => None,
        }
    }
}

/// Two points, of which the first comes before the second.
pub(super) type Before = (Point, Point, Why);

/// The edges of an order, and how many moments they use.
#[derive(Debug)]
pub(super) struct PrecedenceEdges {
    pub(super) precedence: Precedence,
    pub(super) edges: Vec<Before>,
    pub(super) moments: u32,
}

impl PrecedenceEdges {
    pub(super) fn of(store: &CommittedStore, precedence: Precedence) -> Self {
        let (edges, moments) = match precedence {
            Precedence::None => (Vec::new(), 0),
            Precedence::Session => (Self::sessions(store), 0),
            Precedence::RealTime => Self::real_time(store),
        };
        Self {
            precedence,
            edges,
            moments,
        }
    }

    /// Returns the order of sessions: each transaction comes after the last one of its process whose end is known.
    fn sessions(store: &CommittedStore) -> Vec<Before> {
        let mut last = FxHashMap::default();
        let mut edges = Vec::new();
        for (id, txn) in (0..).zip(&store.txns) {
            if let Some(before) = last.get(&txn.process) {
                edges.push((Point::Commit(*before), Point::Start(id), Why::Session));
            }
            if txn.returned().is_some() {
                last.insert(txn.process, id);
            }
        }
        edges
    }

    /// Returns the order of real time. An edge leads from each completion to the current moment, and from each moment
    /// to the next one and to all transactions that begin after it. A new moment is needed only when something begins
    /// after something has ended.
    fn real_time(store: &CommittedStore) -> (Vec<Before>, u32) {
        let mut ends = store.by_end().into_iter().peekable();
        let returned = |id: &TxnId| store.txns[*id as usize].returned();
        let end = |id, now| (Point::Commit(id), Point::Moment(now), Why::Structure);

        let mut edges = Vec::with_capacity(3 * store.txns.len());
        let mut now = 0;
        for (id, txn) in (0..).zip(&store.txns) {
            let is_over = |other: &TxnId| returned(other).is_some_and(|at| at < txn.invoked());
            let known = edges.len();
            while let Some(other) = ends.next_if(is_over) {
                edges.push(end(other, now));
            }

            // One moment is enough between some completions and the invocations after them.
            if edges.len() > known {
                edges.push((Point::Moment(now), Point::Moment(now + 1), Why::Structure));
                now += 1;
            }
            if now > 0 {
                edges.push((Point::Moment(now - 1), Point::Start(id), Why::RealTime));
            }
        }

        let last = ends.filter(|id| returned(id).is_some());
        edges.extend(last.map(|id| end(id, now)));
        (edges, now + 1)
    }
}
