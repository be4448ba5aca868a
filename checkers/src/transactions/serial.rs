//! Tries to execute the transactions one after another in real-time order, such that each finds what it read.
//!
//! For example, T1 appends 1 to x and T2, which overlaps it, reads `[]`. T1 ended first, but if it is executed first,
//! T2 does not find what it read. So T2 is executed before T1. In general, a writer waits for the transactions that
//! read what it overwrites.
//!
//! If all transactions find what they read, this order proves every level. If not, it is still the best guess for the
//! order of writes that no read shows. The search backtracks (Wing and Gong, JPDC 1993) and remembers states that led
//! nowhere (Lowe, *Testing for Linearizability*, 2017). It gives up soon, so a history is not wrong only because no
//! order was found. It then returns to the longest order so far, and executes the next transaction whatever that read.

pub(super) mod sessions;

use rustc_hash::{FxHashSet, FxHasher};
use std::hash::{Hash, Hasher};
use std::num::NonZeroU32;
use std::ops::Range;

use super::graph::TxnId;
use super::store::{CommittedStore, KeyWriters, Source};
use crate::request::Stop;

/// An order of all transactions.
pub(super) struct SerialOrder {
    pub(super) order: Vec<TxnId>,
    /// The positions in it of the transactions that had to be executed although they did not find what they read.
    pub(super) forced: Vec<usize>,
}

/// How far ahead the next write of a writer is searched for, if it does not follow its last one.
const LOOK_AHEAD: usize = 1_000;

/// How many steps may be undone before a transaction is executed that does not find what it read.
const BACKTRACKS_MAX: usize = 2_000;

/// The number of steps between two calls of `stop`.
pub(super) const STOP_EVERY: usize = 1_024;

/// Executes the transactions of a history. Once it is stopped, it forces all that are left.
pub(super) fn execute(store: &CommittedStore, stop: Stop<'_>) -> SerialOrder {
    Executor::new(store).run(stop)
}

/// A version of an object.
#[derive(Clone, Copy, Default)]
struct Version {
    /// How many transactions have read it and are not executed yet.
    readers: u32,
    /// When the last of these began.
    last_began: u32,
}

struct Executor<'a> {
    store: &'a CommittedStore,
    /// For each transaction, the index of its first read; and the end of the last one.
    reads: Vec<u32>,
    /// For each read, its key and the version that it found, counted from the key's first one.
    found: Vec<(u32, u32)>,
    /// For each write, its version if the writer is a loose one.
    loose: Vec<Option<NonZeroU32>>,
    /// For each write, how often its own transaction has read that key.
    own_reads: Vec<u32>,
    /// For each key, the index of its first version. The initial state comes first, then the chain, then loose writers.
    first: Vec<usize>,
    versions: Vec<Version>,
    /// For each key, its current version, counted from the first one.
    current: Vec<u32>,
    /// The transactions, sorted by their ends.
    by_end: Vec<TxnId>,
    /// For each transaction, whether it is executed.
    is_done: Vec<bool>,
    /// The executed transactions, in order.
    taken: Vec<ExecutedTransaction>,
    /// The keys that were written, each with the version before.
    overwritten: Vec<(u32, u32)>,
    /// A digest of the executed transactions and the current versions.
    state: u64,
}

/// How far the search for an order has come.
#[derive(Default)]
struct Search {
    /// The transactions that can be executed next, sorted by their beginnings.
    open: Vec<TxnId>,
    /// The index among them of the first one that was not tried in this state.
    resume: usize,
    /// How many transactions were opened.
    begun: TxnId,
    /// How many of the transactions that ended first are all executed.
    ended: usize,

    /// The states that led nowhere.
    dead_ends: FxHashSet<u64>,
    /// The most transactions that were executed at once, and how many were undone since.
    longest: usize,
    backtracks: usize,
    /// The end of that longest order, as far as it was undone, with the last transaction first.
    undone: Vec<TxnId>,

    /// How many executed transactions are final.
    settled: usize,
    /// See [`SerialOrder::forced`].
    forced: Vec<usize>,
}

#[derive(Clone, Copy)]
struct ExecutedTransaction {
    txn: TxnId,
    /// Its index among those that could have been executed.
    index: usize,
    /// How many writes had been made before.
    overwritten: usize,
}

fn hash(part: impl Hash) -> u64 {
    let mut hasher = FxHasher::default();
    part.hash(&mut hasher);
    hasher.finish()
}

impl<'a> Executor<'a> {
    fn new(store: &'a CommittedStore) -> Self {
        let mut first = Vec::with_capacity(store.keys.len());
        let mut versions = 0;
        for key in &store.keys {
            first.push(versions);
            versions += 1 + key.chain.len() + key.loose.len();
        }

        let mut versions = vec![Version::default(); versions];
        let found = store.reads.iter().map(|read| {
            let place = match read.source {
                Source::Chain(place) => place,
                Source::Loose(writer) => {
                    loose_place(&store.keys[read.key as usize], writer).map_or(0, NonZeroU32::get)
                }
            };
            let version = &mut versions[first[read.key as usize] + place as usize];
            version.readers += 1;
            // A history has fewer than 2³² events.
            let began = store.txns[read.txn as usize].invoked() as u32;
            version.last_began = version.last_began.max(began);
            (read.key, place)
        });

        let mut loose = Vec::new();
        for txn in (0..).take(store.txns.len()) {
            let keys = store.writes(txn).iter();
            loose.extend(keys.map(|key| loose_place(&store.keys[*key as usize], txn)));
        }

        let mut own_reads = vec![0; loose.len()];
        for read in &store.reads {
            if let Ok(index) = store.writes(read.txn).binary_search(&read.key) {
                own_reads[store.write_numbers(read.txn).start + index] += 1;
            }
        }

        Self {
            reads: store.starts_of_reads(),
            own_reads,
            found: found.collect(),
            loose,
            first,
            versions,
            current: vec![0; store.keys.len()],
            // Transactions that ended first are tried first.
            by_end: store.by_end(),
            is_done: vec![false; store.txns.len()],
            taken: Vec::with_capacity(store.txns.len()),
            overwritten: Vec::new(),
            state: 0,
            store,
        }
    }

    fn run(mut self, stop: Stop<'_>) -> SerialOrder {
        let mut search = Search::default();
        for step in 1_usize.. {
            if self.taken.len() == self.store.txns.len()
                || step.is_multiple_of(STOP_EVERY) && stop()
            {
                break;
            }

            let first = self.open_next(&mut search);
            let first_end = end(self.store, first);
            let Search { open, resume, .. } = &search;
            let ready = (*resume..open.len()).find(|at| self.is_ready(open[*at], first_end, open));

            match ready {
                Some(index) => self.advance(&mut search, index),
                None if self.taken.len() > search.settled && search.backtracks < BACKTRACKS_MAX => {
                    search.dead_ends.insert(self.state);
                    search.backtracks += 1;
                    self.backtrack(&mut search);
                }
                None => self.force(&mut search),
            }
        }

        let mut order = Vec::from_iter(self.taken.iter().map(|taken| taken.txn));
        search.forced.extend(order.len()..self.store.txns.len());
        order.extend(self.by_end.iter().filter(|it| !self.is_done[**it as usize]));
        SerialOrder {
            order,
            forced: search.forced,
        }
    }

    /// Returns the waiting transaction that ended first, and opens all that began before its end.
    fn open_next(&self, search: &mut Search) -> TxnId {
        while self.is_done[self.by_end[search.ended] as usize] {
            search.ended += 1;
        }
        let first = self.by_end[search.ended];

        let later = self.store.txns[search.begun as usize..].iter();
        for _ in later.take_while(|txn| txn.invoked() < end(self.store, first)) {
            search.open.push(search.begun);
            search.begun += 1;
        }
        first
    }

    /// Executes an open transaction, unless that is known to lead nowhere.
    fn advance(&mut self, search: &mut Search, index: usize) {
        self.take(search.open.remove(index), index);
        search.resume = 0;

        if search.dead_ends.contains(&self.state) {
            self.backtrack(search);
        } else if self.taken.len() > search.longest {
            search.longest = self.taken.len();
            search.backtracks = 0;
            search.undone.clear();
        }
    }

    /// Undoes the last transaction, so that the search goes on with the next open one.
    fn backtrack(&mut self, search: &mut Search) {
        let ExecutedTransaction { txn, index, .. } = self.undo().expect("one is not settled");
        let key = (end(self.store, txn), txn);
        let ends_before = |other: &TxnId| (end(self.store, *other), *other) < key;

        search.ended = search.ended.min(self.by_end.partition_point(ends_before));
        search.open.insert(index, txn);
        if self.taken.len() + search.undone.len() + 1 == search.longest {
            search.undone.push(txn);
        }
        search.resume = index + 1;
    }

    /// Returns to the longest order, and executes one more transaction whatever it read. The search never goes back past it.
    fn force(&mut self, search: &mut Search) {
        while self.taken.len() + search.undone.len() > search.longest {
            self.backtrack(search);
        }
        loop {
            let first = self.open_next(search);
            let repeated = search.undone.pop();
            let txn = repeated.unwrap_or(first);
            search.open.retain(|other| *other != txn);
            self.take(txn, 0);
            if repeated.is_none() {
                break;
            }
        }
        search.forced.push(self.taken.len() - 1);

        search.settled = self.taken.len();
        search.longest = search.longest.max(search.settled);
        search.resume = 0;
        search.backtracks = 0;
        search.dead_ends.clear();
    }

    /// Undoes the last transaction.
    fn undo(&mut self) -> Option<ExecutedTransaction> {
        let taken = self.taken.pop()?;
        let txn = taken.txn;
        self.is_done[txn as usize] = false;
        self.state ^= hash(txn);
        while self.overwritten.len() > taken.overwritten {
            if let Some((key, before)) = self.overwritten.pop() {
                self.set(key, before);
            }
        }
        for (key, place) in &self.found[self.reads(txn)] {
            self.versions[self.first[*key as usize] + *place as usize].readers += 1;
        }
        Some(taken)
    }

    fn set(&mut self, key: u32, version: u32) {
        let current = &mut self.current[key as usize];
        self.state ^= hash((key, *current)) ^ hash((key, version));
        *current = version;
    }

    fn reads(&self, txn: TxnId) -> Range<usize> {
        self.reads[txn as usize] as usize..self.reads[txn as usize + 1] as usize
    }

    /// Returns the keys that a transaction wrote, each with the number of that write.
    fn writes(&self, txn: TxnId) -> impl Iterator<Item = (u32, usize)> + use<'a> {
        let keys = self.store.writes(txn).iter().copied();
        keys.zip(self.store.write_numbers(txn))
    }

    fn version(&self, key: u32, place: u32) -> Version {
        self.versions[self.first[key as usize] + place as usize]
    }

    /// Returns the version of a key that a writer creates if it is executed now.
    ///
    /// Returns `None` for a writer whose writes are separated by those of others. For example, T1 appends 1 and 2, T2
    /// appends 3, and the list is `[1 3]`.
    #[inline]
    fn made_by(&self, txn: TxnId, key: u32, write: usize) -> Option<u32> {
        let chain = &self.store.keys[key as usize].chain;
        let (current, loose) = (self.current[key as usize], self.loose[write]);
        match chain.get(current as usize) {
            Some(next) => (*next == txn && loose.is_none()).then_some(current + 1),
            // More writes by the last writer of the chain come directly after it.
            None if chain.last() == Some(&txn) => Some(current),
            None => loose.map(NonZeroU32::get),
        }
    }

    /// Returns whether a transaction finds what it read, and overwrites nothing that others still have to read.
    fn is_ready(&self, txn: TxnId, first_end: usize, open: &[TxnId]) -> bool {
        if self.store.txns[txn as usize].invoked() > first_end {
            return false;
        }

        let reads = &self.found[self.reads(txn)];
        let current = |key: u32| self.current[key as usize];
        if reads.iter().any(|(key, place)| *place != current(*key)) {
            return false;
        }

        self.writes(txn).all(|(key, write)| {
            if self.version(key, current(key)).readers > self.own_reads[write] {
                return false;
            }

            let Some(made) = self.made_by(txn, key, write) else {
                return false;
            };
            // All transactions that read this version must come before the next writer.
            let until = self.version(key, made).last_began as usize;
            until <= first_end
                || !open.iter().any(|other| {
                    let writes = self.store.writes(*other);
                    *other != txn
                        && end(self.store, *other) < until
                        && writes.binary_search(&key).is_ok()
                })
        })
    }

    fn take(&mut self, txn: TxnId, index: usize) {
        self.taken.push(ExecutedTransaction {
            txn,
            index,
            overwritten: self.overwritten.len(),
        });
        self.state ^= hash(txn);
        self.is_done[txn as usize] = true;

        for (key, place) in &self.found[self.reads(txn)] {
            self.versions[self.first[*key as usize] + *place as usize].readers -= 1;
        }
        for (key, write) in self.writes(txn) {
            let current = self.current[key as usize];
            // T2 may be executed before T1, although reads show that T1 wrote first. Then T1's version is skipped.
            let made = self.made_by(txn, key, write).or_else(|| {
                let later = self.store.keys[key as usize]
                    .chain
                    .get(current as usize..)?;
                let mut later = later.iter().take(LOOK_AHEAD).zip(current + 1..);
                later.find_map(|(next, place)| (*next == txn).then_some(place))
            });

            if let Some(made) = made {
                self.overwritten.push((key, current));
                self.set(key, made);
            }
        }
    }
}

/// Returns the index of a loose writer's version among the versions of its key.
fn loose_place(key: &KeyWriters, writer: TxnId) -> Option<NonZeroU32> {
    let place = key.loose.binary_search(&writer).ok()?;
    NonZeroU32::new(u32::try_from(1 + key.chain.len() + place).ok()?)
}

/// Returns the position by which a transaction had certainly ended.
fn end(store: &CommittedStore, txn: TxnId) -> usize {
    store.txns[txn as usize].returned().unwrap_or(usize::MAX)
}
