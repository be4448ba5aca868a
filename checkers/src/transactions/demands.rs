//! Collects the orders of writes that reads demand.
//!
//! For example, T3 reads y from T2, and then x from T1. T2 has written x too, and was visible. So T2 wrote x before T1.

use rustc_hash::FxHashMap;

use super::graph::{Graph, TxnId};
use super::objects::Objects;
use super::store::{CommittedStore, KeyWriters, Source};
use super::weak::number;

/// What a binary search costs, in lookups of a table.
const STEPS_OF_A_SEARCH: usize = 8;

/// Which of the writers from which a transaction reads are visible to each of its reads.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum VisibleSources {
    #[default]
    None,
    Earlier,
    All,
}

/// For each key, returns the rank of each writer in the order that reads have shown. Loose writers come last.
fn places(store: &CommittedStore, objects: Objects) -> FxHashMap<(u32, TxnId), u32> {
    let mut places = FxHashMap::default();
    if objects == Objects::Registers {
        return places;
    }
    for (number, key) in (0..).zip(&store.keys) {
        places.extend(
            (1..)
                .zip(&key.chain)
                .map(|(index, txn)| ((number, *txn), index)),
        );
        places.extend(key.loose.iter().map(|txn| ((number, *txn), u32::MAX)));
    }
    places
}

/// Pairs of writers, of which the first must have written before the second.
pub(super) struct Demands<'a> {
    store: &'a CommittedStore,
    /// For each pair, a key and a reader that demand it.
    pub(super) known: FxHashMap<(TxnId, TxnId), (u32, TxnId)>,
    places: FxHashMap<(u32, TxnId), u32>,
    /// A writer that was visible to a reader of the initial state, and the key.
    pub(super) broken: Option<(TxnId, TxnId, u32)>,
}

impl<'a> Demands<'a> {
    pub(super) fn new(store: &'a CommittedStore, objects: Objects) -> Self {
        Self {
            store,
            known: FxHashMap::default(),
            places: places(store, objects),
            broken: None,
        }
    }

    /// Adds the demand of the last write of each key in a reader's own session. Earlier ones precede that.
    pub(super) fn written_in_sessions(&mut self) {
        let (store, mut sessions) = (self.store, FxHashMap::default());
        let mut session_of = |process| {
            let next = number(sessions.len());
            *sessions.entry(process).or_insert(next)
        };
        let members = (0..).zip(&store.txns);
        let members = Vec::from_iter(members.map(|(id, txn)| (session_of(txn.process), id)));
        let members = Graph::new(sessions.len(), &members);

        // For each key, the session that wrote it last, and its writer.
        let mut last = vec![None; store.keys.len()];
        let starts = store.starts_of_reads();
        for (session, id) in (0..number(members.len())).flat_map(|it| members.from(it)) {
            for index in starts[*id as usize] as usize..starts[*id as usize + 1] as usize {
                if let Some((other, writer)) = last[store.reads[index].key as usize]
                    && other == session
                {
                    self.add(writer, index);
                }
            }

            if store.txns[*id as usize].returned().is_some() {
                for key in store.writes(*id) {
                    last[*key as usize] = Some((session, *id));
                }
            }
        }
    }

    /// Adds the demands of the writers from which each transaction has read.
    pub(super) fn read_by(&mut self, sources: VisibleSources) {
        if sources == VisibleSources::None {
            return;
        }

        let store = self.store;
        let (mut by_key, mut writers, mut found) = (Vec::new(), Vec::new(), Vec::new());
        let (mut start, mut last_reader) = (0, vec![None; store.keys.len()]);
        // The reads of a transaction are adjacent, in the order of its steps.
        for reads in store.reads.chunk_by(|one, next| one.txn == next.txn) {
            // A single read sees no other writer than its own.
            for (index, read) in (start..).zip(reads).filter(|_| reads.len() > 1) {
                let writer = store.keys[read.key as usize].writer(read.source);
                writers.extend(writer.filter(|it| *it != read.txn).map(|it| (it, index)));
                by_key.push((read.key, index));
                last_reader[read.key as usize] = Some(read.txn);
            }
            start += reads.len();
            by_key.sort_unstable();
            writers.sort_unstable();
            writers.dedup_by_key(|it| it.0);

            for (writer, first_read) in writers.drain(..) {
                let mut add = |index| {
                    if sources == VisibleSources::All || first_read < index {
                        found.push((index, first_read, writer));
                    }
                };
                // Either of the two transactions may be huge, so the cheaper one is traversed.
                let writes = store.writes(writer);
                if writes.len() < STEPS_OF_A_SEARCH * by_key.len() {
                    let is_read = |key: &&u32| last_reader[**key as usize] == Some(reads[0].txn);
                    for key in writes.iter().filter(is_read) {
                        let same = &by_key[by_key.partition_point(|it| it.0 < *key)..];
                        same.iter()
                            .take_while(|it| it.0 == *key)
                            .for_each(|it| add(it.1));
                    }
                } else {
                    by_key
                        .iter()
                        .filter(|it| writes.binary_search(&it.0).is_ok())
                        .for_each(|it| add(it.1));
                }
            }

            by_key.clear();
            found.sort_unstable();
            for (index, _, writer) in found.drain(..) {
                self.add(writer, index);
            }
        }
    }

    /// Records that a write was visible to a read, so it came before the write that was read.
    pub(super) fn add(&mut self, writer: TxnId, read: usize) {
        let read = &self.store.reads[read];
        let key: &KeyWriters = &self.store.keys[read.key as usize];
        let is_late = match read.source {
            // The initial state of a register is older than all writes.
            Source::Chain(place) => {
                let at = self.places.get(&(read.key, writer));
                at.is_none_or(|at| *at > place)
            }
            Source::Loose(_) => false,
        };

        let found = key.writer(read.source);
        if is_late && writer != read.txn && found != Some(writer) {
            self.broken.get_or_insert((writer, read.txn, read.key));
        } else if let Source::Loose(found) = read.source
            && found != writer
        {
            let entry = self.known.entry((writer, found));
            entry.or_insert((read.key, read.txn));
        }
    }
}
