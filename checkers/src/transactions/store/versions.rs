//! Finds out which transactions committed, and the order of the writers of each key.
//!
//! For example, T1 appends 1 and 2 to x, and T2 appends 3. The longest read of x is `[1 2 3]`, so its chain of writers
//! is T1, T2. If it were `[2 3]`, a part of T1 would be missing, so no transaction can have left that list. If it were
//! `[1 3]`, and 2 came later, T1 would have written both before and after T2.

use rustc_hash::FxHashSet;
use tribunal_histories::{Outcome, SortByIndex, Value, ValueId};

use super::reads::{ReadSources, Seen};
use super::recorded::{NIL, TransactionReader, TxnStep, narrowed};
use super::{CommittedStore, KeyWriters, Txn};
use crate::transactions::anomaly::{Anomaly, AnomalyKind};
use crate::transactions::objects::Objects;

impl TransactionReader<'_> {
    /// Returns which transactions committed: those that say so, and those with an unknown outcome whose writes somebody
    /// has seen.
    fn committed(&self) -> Vec<bool> {
        let outcomes = { self.raws.operations(self.history) }.map(|operation| operation.outcome);
        let outcomes: Vec<_> = outcomes.collect();
        let mut committed: Vec<_> = { outcomes.iter() }
            .map(|outcome| *outcome == Outcome::Ok)
            .collect();
        if !outcomes.contains(&Outcome::Info) {
            return committed;
        }

        let see = |key: u32, value: u32, committed: &mut [bool]| {
            let writer = self.writes[key as usize]
                .get(&value)
                .map(|raw| *raw as usize);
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
        let operations = self.raws.operations(self.history);
        for (index, (operation, steps)) in operations.zip(self.raws.steps()).enumerate() {
            if !committed[index] {
                continue;
            }

            ids[index] = u32::try_from(store.txns.len()).expect("fewer than 2^32 transactions");
            let written = steps
                .iter()
                .filter(|(_, step)| matches!(step, TxnStep::Write { .. }));
            writes.extend(written.map(|(key, _)| *key));
            writes.order_fast();
            writes.dedup();
            store.writes.append(&mut writes);
            store.txns.push(Txn {
                process: operation.process,
                invoked: narrowed(operation.invoked),
                returned: operation.returned.map_or(NIL, narrowed),
                writes_end: narrowed(store.writes.len()),
            });
        }
        store.keys = vec![KeyWriters::default(); self.keys.names.len()];
        let lengths = self.chains(&mut store, &ids);

        let initial = self.values.find(initial).map(ValueId::number);
        let raws = std::mem::take(&mut self.raws);
        // Reads come last, because the version that a read saw is a position in the order of writers.
        let seen = Seen {
            ids: &ids,
            lengths: &lengths,
            initial,
        };
        let mut sources = ReadSources::new(&mut self, seen);
        let operations = raws.operations(sources.history());
        for (raw, (operation, steps)) in (0..).zip(operations.zip(raws.steps())) {
            if ids[raw as usize] != NIL && operation.outcome != Outcome::Fail {
                sources.find(raw, steps, &mut store.reads);
            }
        }

        store.anomalies = self
            .anomalies
            .into_iter()
            .map(|(kind, key, of, why)| Anomaly {
                kind,
                key: self.keys.names[key as usize].clone(),
                transactions: of.into_iter().map(|raw| raws.invoked(raw)).collect(),
                why,
            })
            .collect();
        store.names = self.keys.names;
        store
    }

    /// Sorts the writers of each list, as far as reads show their order. Returns, for each key and each length of its
    /// list, how many writers such a list has.
    fn chains(&mut self, store: &mut CommittedStore, ids: &[u32]) -> Vec<Vec<u32>> {
        let mut lengths = Vec::with_capacity(self.longest.len());
        let longest = std::mem::take(&mut self.longest);
        let mut seen = FxHashSet::default();
        for (key, longest) in longest.iter().enumerate() {
            let (elements, reader) = (&longest.elements, &longest.reader);
            let number = u32::try_from(key).unwrap_or(NIL);
            let KeyWriters { chain, loose } = &mut store.keys[key];
            seen.clear();
            let mut written = 0;
            let mut places = vec![0];
            for element in elements {
                let named = |kind: &str| {
                    let value = self.values.numbered(*element);
                    format!("{kind} {value} of key {}", self.keys.names[key])
                };
                if !seen.insert(*element) {
                    let why = format!("{} is in the list twice", named("element"));
                    self.anomalies.push((
                        AnomalyKind::DuplicateElements,
                        number,
                        vec![*reader],
                        why,
                    ));
                } else if let Some(writer) = self.writes[key].get(element) {
                    written += 1;
                    let id = ids[*writer as usize];
                    let before = self.own_before.get(&(number, *element));
                    if let Some(before) = before.filter(|before| !seen.contains(before)) {
                        let before = self.values.numbered(*before);
                        let why = format!(
                            "{} was read without {before}, which its transaction had appended before it",
                            named("element")
                        );
                        self.anomalies.push((
                            AnomalyKind::IncompatibleOrder,
                            number,
                            vec![*writer, *reader],
                            why,
                        ));
                    }
                    if id == NIL {
                        let why = format!("{} was aborted, and was read", named("element"));
                        self.anomalies.push((
                            AnomalyKind::AbortedRead,
                            number,
                            vec![*writer, *reader],
                            why,
                        ));
                    } else if chain.last() != Some(&id) {
                        chain.push(id);
                    }
                } else {
                    let why = format!("nobody appended {}", named("element"));
                    self.anomalies
                        .push((AnomalyKind::UnwrittenRead, number, vec![*reader], why));
                }
                places.push(u32::try_from(chain.len()).unwrap_or(NIL));
            }
            lengths.push(places);
            if self.writes[key].len() > written {
                let unseen = { self.writes[key].iter() }.filter(|(value, _)| !seen.contains(value));
                loose.extend(unseen.map(|(_, writer)| ids[*writer as usize]));
                // More elements of the last writer directly follow those that were seen.
                loose.retain(|id| *id != NIL && chain.last() != Some(id));
                loose.order_fast();
                loose.dedup();
            }
        }

        self.longest = longest;
        lengths
    }
}
