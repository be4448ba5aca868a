//! Tries to execute the transactions one after another in session order, without real time.
//!
//! For example, session 0 wrote x 1 and session 1 read x as it was before, although it began later. The read is
//! executed first.
//!
//! A state is how far each session has come. A writer has to wait for the transactions that read what it overwrites, so
//! there are few choices (Biswas and Enea, *On the Complexity of Checking Transactional Consistency*, OOPSLA 2019, for
//! a few sessions). A transaction that only reads is executed as soon as possible. This does not affect the others, so
//! nothing else has to be tried there. If no order is found, there may still be one.

use std::collections::BTreeMap;

use rustc_hash::FxHashSet;
use tribunal_histories::Process;

use super::{Executor, STOP_EVERY};
use crate::request::Stop;
use crate::transactions::graph::TxnId;
use crate::transactions::store::CommittedStore;

/// How many steps may be undone without getting further than before.
const TAKEN_BACK_MAX: usize = 2_000;

struct SessionProgress {
    sessions: Vec<Vec<TxnId>>,
    /// For each session, how many of its transactions are executed.
    done: Vec<usize>,
    /// The next transaction of each session, sorted by when they probably began.
    open: Vec<(TxnId, usize)>,
    /// For each executed transaction, its session.
    by: Vec<usize>,
}

impl SessionProgress {
    fn new(store: &CommittedStore) -> Self {
        let mut sessions: BTreeMap<Process, Vec<TxnId>> = BTreeMap::new();
        for (txn, entry) in (0..).zip(&store.txns) {
            sessions.entry(entry.process).or_default().push(txn);
        }
        let mut progress = Self {
            done: vec![0; sessions.len()],
            open: Vec::new(),
            by: Vec::with_capacity(store.txns.len()),
            sessions: sessions.into_values().collect(),
        };
        (0..progress.sessions.len()).for_each(|session| progress.open_next(session));
        progress
    }

    fn open_next(&mut self, session: usize) {
        if let Some(next) = self.sessions[session].get(self.done[session]) {
            let index = self.open.partition_point(|(other, _)| other < next);
            self.open.insert(index, (*next, session));
        }
    }

    /// Executes one of the open transactions.
    fn advance(&mut self, index: usize) -> TxnId {
        let (txn, session) = self.open.remove(index);
        self.done[session] += 1;
        self.by.push(session);
        self.open_next(session);
        txn
    }

    /// Undoes the last step, if there is one.
    fn retreat(&mut self) -> Option<()> {
        let session = self.by.pop()?;
        self.open.retain(|(_, other)| *other != session);
        self.done[session] -= 1;
        self.open_next(session);
        Some(())
    }
}

/// Looks for an order of all transactions that keeps the order of each session, and in which each transaction finds
/// what it read.
pub(in crate::transactions) fn execute(
    store: &CommittedStore,
    stop: Stop<'_>,
) -> Option<Vec<TxnId>> {
    Executor::new(store).run_sessions(SessionProgress::new(store), stop)
}

impl Executor<'_> {
    fn run_sessions(mut self, mut progress: SessionProgress, stop: Stop<'_>) -> Option<Vec<TxnId>> {
        // The index at which to continue among the open transactions, and the states that led nowhere.
        let (mut skipped, mut failed) = (0, FxHashSet::default());
        let (mut longest, mut taken_back, mut steps) = (0, 0, 0_usize);
        while self.taken.len() < self.store.txns.len() {
            steps += 1;
            if steps.is_multiple_of(STOP_EVERY) && stop() {
                return None;
            }

            if let Some((place, go_on_at)) = self.next_ready(&progress.open, skipped) {
                self.take(progress.advance(place), go_on_at);
                skipped = 0;
                if self.taken.len() > longest {
                    (longest, taken_back) = (self.taken.len(), 0);
                }
                if failed.is_empty() || !failed.contains(&self.state) {
                    continue;
                }
            } else {
                failed.insert(self.state);
            }
            taken_back += 1;
            if taken_back > TAKEN_BACK_MAX {
                return None;
            }
            progress.retreat()?;
            skipped = self.undo()?.index;
        }
        Some(self.taken.iter().map(|taken| taken.txn).collect())
    }

    /// Returns the index of a transaction that finds what it read. Also returns the index at which to continue if it is
    /// undone: the next one, or the end if the transaction only reads.
    fn next_ready(&self, open: &[(TxnId, usize)], skipped: usize) -> Option<(usize, usize)> {
        let is_ready = |txn: TxnId| self.is_ready(txn, usize::MAX, &[]);
        let only_reads = |txn: TxnId| self.store.writes(txn).is_empty();
        let reader = { open.iter() }.position(|(txn, _)| only_reads(*txn) && is_ready(*txn));
        if let Some(reader) = reader.filter(|_| skipped == 0) {
            return Some((reader, usize::MAX));
        }
        let ready = open
            .iter()
            .skip(skipped)
            .position(|(txn, _)| is_ready(*txn));
        ready.map(|index| (skipped + index, skipped + index + 1))
    }
}
