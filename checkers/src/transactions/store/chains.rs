//! Finds the order of the writers of each list.
//!
//! For example, T1 appends 1 and 2 to x, and T2 appends 3. The longest read of x is `[1 2 3]`, so its chain of writers
//! is T1, T2. If it were `[2 3]`, a part of T1 would be missing, so no transaction can have left that list. If it were
//! `[1 3]`, and 2 came later, T1 would have written both before and after T2.

use rustc_hash::FxHashSet;

use super::KeyWriters;
use super::recorded::{Longest, NIL, TransactionReader, narrowed};
use crate::transactions::anomaly::AnomalyKind;

impl TransactionReader<'_> {
    /// Sorts the writers of each list, as far as reads show their order. Returns, for each key and each length of its
    /// list, how many writers such a list has.
    pub(super) fn chains(&mut self, keys: &mut [KeyWriters], ids: &[u32]) -> Vec<Vec<u32>> {
        let mut lengths = Vec::with_capacity(keys.len());
        let longest = std::mem::take(&mut self.longest);
        for ((key, longest), KeyWriters { chain, loose }) in (0..).zip(&longest).zip(keys) {
            let mut places = Vec::with_capacity(longest.elements.len() + 1);
            places.push(0);
            let mut unwritten = FxHashSet::default();
            for element in &longest.elements {
                let writer = self.appender(key, *element, longest, &mut unwritten, ids);
                chain.extend(writer.filter(|writer| chain.last() != Some(writer)));
                places.push(narrowed(chain.len()));
            }
            lengths.push(places);

            let unlisted = { self.writes[key as usize].values() }.filter(|it| !it.is_listed);
            loose.extend(unlisted.map(|written| ids[written.by as usize]));
            // More elements of the last writer directly follow those that were seen.
            loose.retain(|id| *id != NIL && chain.last() != Some(id));
            loose.sort_unstable();
            loose.dedup();
        }

        self.longest = longest;
        lengths
    }

    /// Returns the committed transaction that appended the next element of a list, and records what is wrong with that
    /// element.
    fn appender(
        &mut self,
        key: u32,
        element: u32,
        list: &Longest,
        unwritten: &mut FxHashSet<u32>,
        ids: &[u32],
    ) -> Option<u32> {
        let named = || {
            let (value, name) = (
                self.values.numbered(element),
                &self.keys.names[key as usize],
            );
            format!("element {value} of key {name}")
        };
        let mut report = |kind, writer: Option<u32>, why| {
            let involved = writer.into_iter().chain([list.reader]).collect();
            self.anomalies.push((kind, key, involved, why));
        };

        let writes = &mut self.writes[key as usize];
        let written = match writes.get_mut(&element) {
            Some(written) if !written.is_listed => written,
            None if unwritten.insert(element) => {
                let why = format!("no transaction appended {}", named());
                report(AnomalyKind::UnwrittenRead, None, why);
                return None;
            }
            _ => {
                let why = format!("{} appears twice in the list", named());
                report(AnomalyKind::DuplicateElements, None, why);
                return None;
            }
        };
        written.is_listed = true;

        let (writer, before) = (written.by, written.before);
        if before != NIL && !writes[&before].is_listed {
            let (element, before) = (named(), self.values.numbered(before));
            let why = format!(
                "{element} was read without {before}, which the same transaction appended earlier"
            );
            report(AnomalyKind::IncompatibleOrder, Some(writer), why);
        }
        if ids[writer as usize] == NIL {
            let why = format!("{} was read, but its transaction aborted", named());
            report(AnomalyKind::AbortedRead, Some(writer), why);
            return None;
        }
        Some(ids[writer as usize])
    }
}
