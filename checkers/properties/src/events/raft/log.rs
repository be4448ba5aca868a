//! The part of a node's log that it has reported since its start.

use std::collections::VecDeque;

use tribunal_histories::protocol_events::Payload;

#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Entry {
    pub(super) term: u64,
    pub(super) value: Payload,
}

impl Entry {
    pub(super) fn conflicts_with(&self, other: &Self) -> bool {
        self.term != other.term || self.value.conflicts_with(&other.value)
    }

    pub(super) fn describe(&self) -> String {
        if self.value.is_unknown() {
            return format!("an entry of term {}", self.term);
        }
        format!("{:?} of term {}", self.value, self.term)
    }
}

/// The entries after `base`. Nothing is assumed about the others: a crash can lose an entry that was reported, and keep
/// one that was not.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Log {
    pub(super) base: u64,
    base_term: Option<u64>,
    entries: VecDeque<Entry>,
    /// True once an append has shown where the log ends.
    is_end_known: bool,
}

impl Log {
    /// Returns a log of which only this entry is known.
    pub(super) fn after(base: u64, base_term: Option<u64>) -> Self {
        Self {
            base,
            base_term,
            ..Self::default()
        }
    }

    pub(super) fn last_index(&self) -> Option<u64> {
        self.is_end_known
            .then(|| self.base + self.entries.len() as u64)
    }

    pub(super) fn get(&self, index: u64) -> Option<&Entry> {
        let offset = index.checked_sub(self.base)?.checked_sub(1)?;
        self.entries.get(usize::try_from(offset).ok()?)
    }

    pub(super) fn term_at(&self, index: u64) -> Option<u64> {
        if index == self.base {
            return self.base_term;
        }
        self.get(index).map(|entry| entry.term)
    }

    /// Returns whether the events show what the log has at an index, which may be nothing.
    pub(super) fn is_known_at(&self, index: u64) -> bool {
        self.is_end_known && index > self.base
    }

    /// Returns the index and term of the last entry before those of `term`.
    pub(super) fn end_before(&self, term: u64) -> Option<(u64, Option<u64>)> {
        let newer = self
            .entries
            .iter()
            .rev()
            .take_while(|entry| entry.term >= term);
        let index = self.last_index()? - newer.count() as u64;
        Some((index, self.term_at(index)))
    }

    /// Removes the entries from `index` on.
    pub(super) fn truncate(&mut self, index: u64) {
        if index <= self.base {
            *self = Self {
                is_end_known: self.is_end_known,
                ..Self::after(index - 1, None)
            };
        } else if self.get(index).is_some() {
            self.entries.truncate((index - self.base - 1) as usize);
        }
    }

    /// Makes an entry the last one. It must not leave a gap after a known end.
    pub(super) fn put(&mut self, index: u64, entry: Entry) {
        if !self.is_end_known && index - 1 != self.base {
            *self = Self::after(index - 1, None);
        }
        self.truncate(index);
        self.entries.push_back(entry);
        self.is_end_known = true;
    }

    /// Drops the entries up to one that the log has.
    pub(super) fn compact(&mut self, index: u64) {
        self.base_term = self.term_at(index);
        self.entries.drain(..(index - self.base) as usize);
        self.base = index;
    }
}
