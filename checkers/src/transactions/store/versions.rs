//! Finds out which transactions committed, and puts the store together.
//!
//! For example, T1 crashed while it wrote 1 to x. If T2 has read that 1, T1 committed. Otherwise it is left out.

use tribunal_histories::{Outcome, Value, ValueId};

use super::reads::{ReadSources, Seen};
use super::recorded::{NIL, TransactionReader, TxnStep, narrowed};
use super::{CommittedStore, KeyWriters, Txn};
use crate::transactions::anomaly::Anomaly;
use crate::transactions::objects::Objects;

/// For how many transactions the writers are fetched into the processor's cache at once.
const FETCHED_TOGETHER: u32 = 64;

impl TransactionReader<'_> {
    /// Returns which transactions committed: those that say so, and those with an unknown outcome whose writes somebody
    /// has seen.
    fn committed(&self) -> Vec<bool> {
        let outcomes: Vec<_> = self.raws.txns.iter().map(|txn| txn.outcome).collect();
        let mut committed: Vec<_> = { outcomes.iter() }
            .map(|outcome| *outcome == Outcome::Ok)
            .collect();
        if !outcomes.contains(&Outcome::Info) {
            return committed;
        }

        let see = |key: u32, value: u32, committed: &mut [bool]| {
            let writer = self.writes[key as usize]
                .get(&value)
                .map(|written| written.by as usize);
            let is_crashed = |writer: &usize| outcomes[*writer] == Outcome::Info;
            if let Some(writer) = writer.filter(is_crashed) {
                // The writer crashed, but somebody has read what it wrote. So it did commit.
                committed[writer] = true;
            }
        };
        for (key, longest) in (0..).zip(&self.longest) {
            let elements = longest.elements.iter();
            elements.for_each(|value| see(key, *value, &mut committed));
        }
        if self.objects == Objects::Lists {
            return committed;
        }
        // The reads of a crashed transaction count only if another transaction has seen its writes.
        let mut seen = usize::MAX;
        while seen != committed.iter().filter(|it| **it).count() {
            seen = committed.iter().filter(|it| **it).count();
            for (raw, steps) in self.raws.steps().enumerate() {
                for (key, step) in steps {
                    if let TxnStep::Read { found } = step
                        && committed[raw]
                    {
                        see(*key, *found, &mut committed);
                    }
                }
            }
        }
        committed
    }

    pub(super) fn store(mut self, initial: &Value) -> CommittedStore {
        let committed = self.committed();
        let mut ids = vec![NIL; committed.len()];
        let mut store = CommittedStore::default();
        let mut writes = Vec::new();
        store.keys = vec![KeyWriters::default(); self.keys.names.len()];
        for (index, (raw, steps)) in self.raws.txns.iter().zip(self.raws.steps()).enumerate() {
            if !committed[index] {
                continue;
            }

            ids[index] = u32::try_from(store.txns.len()).expect("fewer than 2^32 transactions");
            let written = steps
                .iter()
                .filter(|(_, step)| matches!(step, TxnStep::Write { .. }));
            writes.extend(written.map(|(key, _)| *key));
            writes.sort_unstable();
            writes.dedup();
            if self.objects == Objects::Registers {
                for key in &writes {
                    store.keys[*key as usize].loose.push(ids[index]);
                }
            }

            store.writes.append(&mut writes);
            store.txns.push(Txn {
                process: raw.process,
                invoked: raw.invoked,
                returned: raw.returned,
                writes_end: narrowed(store.writes.len()),
            });
        }
        let lengths = match self.objects {
            Objects::Lists => self.chains(&mut store.keys, &ids),
            Objects::Registers => Vec::new(),
        };

        let initial = self.values.find(initial).map(ValueId::number);
        let raws = std::mem::take(&mut self.raws);
        // Reads come last, because the version that a read saw is a position in the order of writers.
        let seen = Seen {
            ids: &ids,
            lengths: &lengths,
            initial,
        };
        store.reads.reserve(raws.steps.len() - store.writes.len());
        let mut sources = ReadSources::new(&mut self, seen);
        let mut ahead = raws.steps();
        for (raw, steps) in (0..).zip(raws.steps()) {
            if raw % FETCHED_TOGETHER == 0 {
                sources.fetch(ahead.by_ref().take(FETCHED_TOGETHER as usize).flatten());
            }
            if ids[raw as usize] != NIL {
                sources.find(raw, steps, &mut store.reads);
            }
        }

        store.anomalies = self
            .anomalies
            .into_iter()
            .map(|(kind, key, of, why)| Anomaly {
                kind,
                key: self.keys.names[key as usize].clone(),
                transactions: of
                    .into_iter()
                    .map(|raw| raws.txns[raw as usize].invoked as usize)
                    .collect(),
                why,
            })
            .collect();
        store.names = self.keys.names;
        store
    }
}
