//! Finds the few transactions of a long history that can be part of a violation.
//!
//! A level is always broken by a cycle of dependencies. For example, among 100,000 transactions, T7 and T9 each read a
//! list before the other appended to it. Then T7 and T9 form a strongly connected component in the graph of all
//! dependencies, and every other transaction is alone. So it is enough to judge T7, T9, and the transactions whose
//! versions they read.
//!
//! Where reads do not show the order of two writes, the graph has both orders.

use super::graph::{Graph, TxnId};
use super::precedence::{Point, PrecedenceEdges};
use super::store::{CommittedStore, Source};

/// Returns, for each transaction, whether it can be part of a violation, or whether one of those has read from it.
pub(super) fn suspects(store: &CommittedStore, order: &PrecedenceEdges) -> Vec<bool> {
    let txns = number(store.txns.len());
    let node = |point: Point| match point {
        Point::Start(txn) | Point::Commit(txn) => txn,
        Point::Moment(moment) => txns + moment,
    };
    // An auxiliary node for each key, between the chain and the loose writers.
    let hub = |key: u32| txns + order.moments + key;

    let before = order.edges.iter();
    let mut edges: Vec<_> = before
        .map(|(from, to, _)| (node(*from), node(*to)))
        .collect();
    for (key, writers) in (0..).zip(&store.keys) {
        edges.extend({ writers.chain.windows(2) }.map(|pair| (pair[0], pair[1])));
        edges.extend(writers.chain.last().map(|last| (*last, hub(key))));
        for writer in &writers.loose {
            edges.push((hub(key), *writer));
            if writers.loose.len() > 1 {
                edges.push((*writer, hub(key)));
            }
        }
    }
    for read in &store.reads {
        let writers = &store.keys[read.key as usize];
        let found = writers
            .writer(read.source)
            .filter(|writer| *writer != read.txn);
        edges.extend(found.map(|writer| (writer, read.txn)));

        let Source::Chain(place) = read.source else {
            continue;
        };
        // A transaction that changed what it read comes before the next writer.
        let later = writers.chain.get(place as usize..).unwrap_or_default();
        let next = later.iter().find(|next| **next != read.txn);
        edges.push((read.txn, next.copied().unwrap_or_else(|| hub(read.key))));
    }

    let graph = Graph::new(hub(number(store.keys.len())) as usize, &edges);
    let mut is_suspect = vec![false; store.txns.len()];
    for member in graph.components().into_iter().flatten() {
        if let Some(is_suspect) = is_suspect.get_mut(member as usize) {
            *is_suspect = true;
        }
    }

    store.with_sources(&is_suspect)
}

fn number(length: usize) -> TxnId {
    TxnId::try_from(length).expect("fewer than 2^32 transactions")
}
