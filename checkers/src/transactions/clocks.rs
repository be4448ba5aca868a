//! Finds the writes that are visible to each read, with vector clocks.
//!
//! For example, a session has written x in its transactions 2, 5 and 9, and a read of x has seen that session up to its
//! transaction 7. Then only transaction 5 matters: 9 is not visible, and 2 is known to come before 5. So a read costs
//! one step for each session, however long the history is.
//!
//! After Møldrup and Pavlogiannis, *AWDIT: An Optimal Weak Database Isolation Tester* (PLDI 2025). Here the clocks are
//! computed for a few sessions at a time, so that memory does not grow with their number.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::FxHashMap;

use super::budget::Budget;
use super::graph::{Directed, Graph, TxnId};
use super::reach::SOURCES;
use super::store::{CommittedStore, Source};
use crate::isolation::Precedence;

/// How many chains one pass follows. A clock then fills a cache line.
const LANES: usize = 16;

/// For some chains, how many of their writers reach a node.
type Clock = [u32; LANES];

/// The writers of a history in chains, in each of which one precedes the next whatever they read.
pub(super) struct Chains(Vec<Vec<TxnId>>);

impl Chains {
    /// Returns `None` without an order, because each writer would be a chain of its own.
    pub(super) fn of(store: &CommittedStore, precedence: Precedence) -> Option<Self> {
        let mut chains: Vec<Vec<TxnId>> = Vec::new();
        // The chains that can be continued: by their processes, or by their ends.
        let (mut sessions, mut ends) = (FxHashMap::default(), BinaryHeap::new());

        for (id, txn) in (0..).zip(&store.txns) {
            if store.writes(id).is_empty() {
                continue;
            }

            let is_over = |(Reverse(end), _): &(_, usize)| *end < txn.invoked();
            let free = match precedence {
                Precedence::None => return None,
                Precedence::Session => sessions.remove(&txn.process),
                Precedence::RealTime if ends.peek().is_some_and(is_over) => {
                    ends.pop().map(|it| it.1)
                }
                Precedence::RealTime => None,
            };
            let chain = free.unwrap_or(chains.len());
            chains.resize_with(chains.len().max(chain + 1), Vec::new);
            chains[chain].push(id);

            // Nothing is known to follow a transaction that crashed.
            match (txn.returned(), precedence) {
                (Some(_), Precedence::Session) => drop(sessions.insert(txn.process, chain)),
                (Some(end), _) => ends.push((Reverse(end), chain)),
                (None, _) => {}
            }
        }
        Some(Self(chains))
    }

    /// Returns whether clocks take no more passes over a history than [bits](super::reach) would.
    pub(super) fn are_few(&self, store: &CommittedStore) -> bool {
        self.0.len().div_ceil(LANES) <= store.txns.len() / SOURCES
    }

    /// Calls `found` for each access to a key, with writers of that key that reach its transaction. Of each chain, it
    /// gets only the last one, and none that is or reaches the writer in `Access::after`. `order` is a topological order
    /// of the graph, whose first nodes are the transactions.
    pub(super) fn visible_writes(
        &self,
        store: &CommittedStore,
        (graph, order): (&Graph<(u32, u32)>, &[u32]),
        accesses: &Graph<Access>,
        budget: &Budget<'_>,
        mut found: impl FnMut(TxnId, &Access),
    ) -> Result<(), String> {
        let mut clocks = Vec::new();
        for chains in self.0.chunks(LANES) {
            budget.spend(store.size())?;
            advance(&mut clocks, chains, graph, order);

            let writes = writes_by_key(store, chains);
            for key in (0..).take(store.keys.len()) {
                let lanes = writes.from(key).chunk_by(|one, next| one.lane == next.lane);
                let lanes = Vec::from_iter(lanes);

                for access in accesses.from(key).iter().take_while(|_| !lanes.is_empty()) {
                    let seen = &clocks[access.txn as usize];
                    let known = access.after.map_or(&[0; LANES], |it| &clocks[it as usize]);

                    for writes in &lanes {
                        let lane = writes[0].lane as usize;
                        let writer = |position: u32| chains[lane][position as usize - 1];
                        let is_own = |position| writer(position) == access.txn;
                        if let Some(last) = last_between(writes, known[lane], seen[lane], is_own) {
                            found(writer(last), access);
                        }
                    }
                }
            }
        }
        Ok(())
    }
}

/// A read or a write of a key.
#[derive(Clone, Copy)]
pub(super) struct Access {
    pub(super) key: u32,
    pub(super) txn: TxnId,
    /// A writer of the key that is known to come before.
    pub(super) after: Option<TxnId>,
    /// For a read, its index in the store.
    pub(super) read: Option<u32>,
}

impl Access {
    pub(super) fn reads(store: &CommittedStore) -> impl Iterator<Item = Self> {
        (0..).zip(&store.reads).map(|(index, read)| Self {
            key: read.key,
            txn: read.txn,
            after: match read.source {
                Source::Loose(writer) => Some(writer),
                Source::Chain(_) => None,
            },
            read: Some(index),
        })
    }
}

impl Directed for Access {
    fn ends(&self) -> (u32, u32) {
        (self.key, self.txn)
    }
}

/// Computes the clock of each node. A writer counts itself.
fn advance(
    clocks: &mut Vec<Clock>,
    chains: &[Vec<TxnId>],
    graph: &Graph<(u32, u32)>,
    order: &[u32],
) {
    clocks.clear();
    clocks.resize(graph.len(), [0; LANES]);
    for (lane, chain) in chains.iter().enumerate() {
        for (position, writer) in (1..).zip(chain) {
            clocks[*writer as usize][lane] = position;
        }
    }

    for node in order {
        let clock = clocks[*node as usize];
        for (_, next) in graph.from(*node) {
            for (later, earlier) in clocks[*next as usize].iter_mut().zip(clock) {
                *later = earlier.max(*later);
            }
        }
    }
}

/// A write of a key by the writer at a position of a chain, from 1.
#[derive(Clone, Copy)]
struct Write {
    key: u32,
    lane: u32,
    position: u32,
}

impl Directed for Write {
    fn ends(&self) -> (u32, u32) {
        (self.key, self.position)
    }
}

/// Sorts the writes of some chains by key, chain and position.
fn writes_by_key(store: &CommittedStore, chains: &[Vec<TxnId>]) -> Graph<Write> {
    let mut writes = Vec::new();
    for (lane, chain) in (0..).zip(chains) {
        for (position, writer) in (1..).zip(chain) {
            let keys = store.writes(*writer).iter();
            writes.extend(keys.map(|key| Write {
                key: *key,
                lane,
                position,
            }));
        }
    }
    Graph::new(store.keys.len(), &writes)
}

/// Returns the last position of a write after `known` and up to `seen`, apart from that of the reader itself.
#[inline]
fn last_between(
    writes: &[Write],
    known: u32,
    seen: u32,
    is_own: impl Fn(u32) -> bool,
) -> Option<u32> {
    if seen <= known {
        return None;
    }

    let visible = &writes[..writes.partition_point(|it| it.position <= seen)];
    let positions = visible.iter().rev().map(|it| it.position);
    positions
        .take_while(|it| *it > known)
        .find(|it| *it < seen || !is_own(*it))
}
