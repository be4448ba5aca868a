//! Guesses the order of transactions without times, from what any serial order must have.
//!
//! For example, T1 and T2 write x, and T3 reads T1's value. If T2 comes before T3, it must come before T1 too. And if T2
//! comes after T1, it must come after T3. Each such edge makes new paths, so the two rules are applied several times.
//! Few pairs of writes are then left open, and the [search](super::strong) has little to correct.
//!
//! These are the pruning rules of Cobra (Tan and others, OSDI 2020). The result is only a guess, and decides nothing.

use rustc_hash::FxHashMap;

use super::budget::Budget;
use super::clocks::{Access, Chains};
use super::graph::{Graph, TxnId};
use super::precedence::{Point, PrecedenceEdges};
use super::store::CommittedStore;
use crate::isolation::Precedence;

/// Later rounds find hardly any new edge.
const ROUNDS: usize = 3;

/// Returns a rank for each transaction on registers, or `None` if the history is short or has too many sessions.
pub(super) fn ranks(store: &CommittedStore, budget: &Budget<'_>) -> Option<Vec<u64>> {
    let chains = Chains::of(store, Precedence::Session).filter(|it| it.are_few(store))?;
    let (mut known, mut readers) = (Vec::new(), FxHashMap::<_, Vec<TxnId>>::default());
    for read in Access::reads(store) {
        if let Some(writer) = read.after.filter(|it| *it != read.txn) {
            readers
                .entry((read.key, writer))
                .or_default()
                .push(read.txn);
            known.push((writer, read.txn));
        }
    }
    for edge in PrecedenceEdges::of(store, Precedence::Session).edges {
        if let (Point::Commit(from), Point::Start(to), _) = edge {
            known.push((from, to));
        }
    }

    let mut graph = Graph::new(store.txns.len(), &known);
    let mut order = graph.order()?;
    for _ in 0..ROUNDS {
        let mut new = Vec::new();
        let found = |writer, access: &Access| match access.read {
            Some(_) => new.extend(access.after.map(|source| (writer, source))),
            None => {
                let readers = readers.get(&(access.key, writer)).into_iter().flatten();
                new.extend(
                    readers
                        .filter(|it| **it != access.txn)
                        .map(|it| (*it, access.txn)),
                );
            }
        };
        let accesses = accesses(store, &order);
        chains
            .visible_writes(store, (&graph, &order), &accesses, budget, found)
            .ok()?;

        add_acyclic(&mut known, new, store.txns.len());
        graph = Graph::new(store.txns.len(), &known);
        order = graph.order()?;
    }

    let mut ranks = vec![0; order.len()];
    for (rank, txn) in (0..).zip(order) {
        ranks[txn as usize] = rank;
    }
    Some(ranks)
}

/// Returns the reads and the writes of each key. A write is only compared with the last few before it in an order.
fn accesses(store: &CommittedStore, order: &[TxnId]) -> Graph<Access> {
    let mut accesses = Vec::from_iter(Access::reads(store));
    let mut last = vec![[None; 2]; store.keys.len()];
    for txn in order {
        for key in store.writes(*txn) {
            let [after, previous] = last[*key as usize];
            last[*key as usize] = [previous, Some(*txn)];
            accesses.push(Access {
                key: *key,
                txn: *txn,
                after,
                read: None,
            });
        }
    }
    Graph::new(store.keys.len(), &accesses)
}

/// Adds the new edges that are part of no cycle. So an anomaly spoils the guess only where it is.
fn add_acyclic(known: &mut Vec<(TxnId, TxnId)>, mut new: Vec<(TxnId, TxnId)>, txns: usize) {
    let mut component = vec![None; txns];
    let components = Graph::new(txns, &[&known[..], &new].concat()).components();
    for (number, members) in components.iter().enumerate() {
        for member in members {
            component[*member as usize] = Some(number);
        }
    }

    let of = |txn: TxnId| component[txn as usize];
    new.retain(|(from, to)| of(*from).is_none() || of(*from) != of(*to));
    known.append(&mut new);
}
