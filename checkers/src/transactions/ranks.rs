//! The estimated order of commits, from which the search for an order of writes begins.

use tribunal_histories::Process;

use super::serial::SerialOrder;
use super::store::CommittedStore;

/// Estimates when each transaction committed. Without times, the estimate is how far its session had come.
pub(super) fn ranks(store: &CommittedStore, executed: Option<&SerialOrder>) -> Vec<u64> {
    if let Some(SerialOrder { order, .. }) = executed {
        let mut ranks = vec![0; order.len()];
        for (rank, txn) in (0..).zip(order) {
            ranks[*txn as usize] = rank;
        }
        return ranks;
    }

    let mut lengths: rustc_hash::FxHashMap<Process, u64> = rustc_hash::FxHashMap::default();
    for txn in &store.txns {
        *lengths.entry(txn.process).or_default() += 1;
    }

    let mut done: rustc_hash::FxHashMap<Process, u64> = rustc_hash::FxHashMap::default();
    let ranks = store.txns.iter().map(|txn| {
        let done = done.entry(txn.process).or_default();
        *done += 1;
        // Without times, two sessions with 10 and 1,000 transactions are assumed to have begun and ended together.
        (*done << 32) / lengths[&txn.process]
    });
    ranks.collect()
}
