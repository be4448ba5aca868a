//! Cuts out the part of a long history in which an anomaly probably is.
//!
//! For example, 100,000 transactions on registers can be executed one after another, except for the 95,000th. The
//! excerpt has the hundred transactions around that one, and those whose writes they have read.
//!
//! An order that explains all transactions also explains some of them. So a level that is broken in the excerpt is
//! broken in the history. A level that holds in the excerpt still has to be judged on the whole. But the order
//! that was found there mostly fits between the others, and otherwise it is a better first guess.

use super::graph::TxnId;
use super::precedence::Point;
use super::serial::SerialOrder;
use super::store::CommittedStore;
use super::verification::respects_real_time;
use crate::isolation::Level;

/// The number of transactions that are kept before and after one that did not find what it read.
const AROUND: usize = 64;

/// The most places at which transactions are kept.
const PLACES: usize = 8;

/// Some transactions of a history.
pub(super) struct Excerpt {
    pub(super) store: CommittedStore,
    /// For each of them, a rank by the likely time of its commit.
    pub(super) ranks: Vec<u64>,
    /// For each of them, its number in the whole history. `None` if it is only here because others have read from it.
    numbers: Vec<Option<TxnId>>,
}

impl Excerpt {
    /// Returns the transactions around the first ones that could not be executed, unless they are a large part of all.
    pub(super) fn of(whole: &CommittedStore, serial: &SerialOrder, ranks: &[u64]) -> Option<Self> {
        let mut is_near = vec![false; whole.txns.len()];
        for place in serial.forced.iter().take(PLACES) {
            let around = place.saturating_sub(AROUND)..serial.order.len().min(place + AROUND);
            for txn in &serial.order[around] {
                is_near[*txn as usize] = true;
            }
        }

        let (store, numbers) = whole.among(&whole.with_sources(&is_near));
        let ranks = numbers.iter().map(|txn| ranks[*txn as usize]).collect();
        let near = |txn: TxnId| is_near[txn as usize].then_some(txn);
        (4 * numbers.len() < whole.txns.len()).then(|| Self {
            store,
            ranks,
            numbers: numbers.into_iter().map(near).collect(),
        })
    }

    /// Puts an order of starts and commits of the excerpt in place of its transactions. All others start and commit one
    /// after another, by their ranks. Returns `None` if the result contradicts real time.
    pub(super) fn splice(
        &self,
        whole: &CommittedStore,
        ranks: &[u64],
        order: &[Point],
    ) -> Option<Vec<Point>> {
        // Ranks are the places in the serial order.
        let mut serial = vec![None; ranks.len()];
        for (txn, rank) in (0..).zip(ranks) {
            serial[*rank as usize] = Some(txn);
        }
        for txn in self.numbers.iter().flatten() {
            serial[ranks[*txn as usize] as usize] = None;
        }

        let mut own = order.iter().filter_map(|point| match *point {
            Point::Start(txn) => self.numbers[txn as usize].map(Point::Start),
            Point::Commit(txn) => self.numbers[txn as usize].map(Point::Commit),
            Point::Moment(_) => None,
        });
        let mut all = Vec::with_capacity(2 * serial.len());
        for txn in serial {
            all.extend(match txn {
                Some(txn) => [Point::Start(txn), Point::Commit(txn)],
                None => [own.next()?, own.next()?],
            });
        }
        respects_real_time(whole, &all).then_some(all)
    }

    /// Exchanges the ranks of its transactions among all, so that they commit as in an order of the excerpt.
    pub(super) fn reorder(&self, ranks: &mut [u64], order: &[Point], level: Level) {
        let commits = order.iter().filter_map(|point| point.commit(level));
        let txns: Vec<_> = commits
            .filter_map(|txn| self.numbers[txn as usize])
            .collect();
        let mut own: Vec<_> = txns.iter().map(|txn| ranks[*txn as usize]).collect();
        own.sort_unstable();

        for (txn, rank) in txns.into_iter().zip(own) {
            ranks[txn as usize] = rank;
        }
    }
}
