//! The disk of an application of raft-rs: the hard state, the log, and a snapshot that replaces the log's beginning.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tribunal_protocols::state_machine::StateMachine;

use crate::journal::State;

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) term: u64,
    pub(crate) data: Arc<[u8]>,
}

/// The hard state.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub(crate) struct HardState {
    pub(crate) term: u64,
    /// The node that it voted for, by the library's number, or 0.
    pub(crate) vote: u64,
    /// The commit index.
    pub(crate) commit: u64,
}

/// A snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    /// The index of its last entry.
    pub(crate) index: u64,
    /// The term of that entry.
    pub(crate) term: u64,
    /// The state after that entry.
    pub(crate) machine: Arc<StateMachine>,
}

/// Everything that is on a disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Disk {
    pub(crate) hard: HardState,
    /// The snapshot after which the log begins.
    pub(crate) snapshot: Snapshot,
    pub(crate) entries: Vec<Entry>,
}

/// A change that is written as a whole.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Change {
    /// A snapshot that replaces the log up to its index.
    pub(crate) snapshot: Option<Snapshot>,
    /// Entries, and the index of the first. They replace any existing entries from there on.
    pub(crate) entries: Option<(u64, Vec<Entry>)>,
    /// The hard state.
    pub(crate) hard: Option<HardState>,
}

impl Disk {
    /// Returns the index of the last entry.
    pub(crate) fn last_index(&self) -> u64 {
        self.snapshot.index + self.entries.len() as u64
    }

    /// Returns the term of an entry in the log, or of the snapshot's last one.
    pub(crate) fn term(&self, index: u64) -> Option<u64> {
        if index == self.snapshot.index {
            return Some(self.snapshot.term);
        }
        Some(self.entries.get(self.place(index)?)?.term)
    }

    /// Returns the position of an entry after the snapshot.
    fn place(&self, index: u64) -> Option<usize> {
        usize::try_from(index.checked_sub(self.snapshot.index + 1)?).ok()
    }

    /// Returns the entries from `low` up to but not including `high`. After the first entry, `max_bytes` is the limit
    /// for the rest.
    pub(crate) fn slice(&self, low: u64, high: u64, max_bytes: u64) -> &[Entry] {
        let (Some(low), Some(high)) = (self.place(low), self.place(high)) else {
            return &[];
        };
        let all = &self.entries[low.min(self.entries.len())..high.min(self.entries.len())];
        let mut bytes = 0;
        let fits = all.iter().take_while(|entry| {
            bytes += entry.data.len() as u64 + 16;
            bytes <= max_bytes
        });
        let count = fits.count().max(1).min(all.len());
        &all[..count]
    }

    /// Replaces the log up to a snapshot's last entry by the snapshot. If the log does not have that entry, replaces
    /// the whole log.
    fn replace_beginning(&mut self, snapshot: &Snapshot) {
        let has_last = self.term(snapshot.index) == Some(snapshot.term);
        let last = self.place(snapshot.index).filter(|_| has_last);
        let count = last.map_or(self.entries.len(), |last| last + 1);
        self.entries.drain(..count);
        self.snapshot = snapshot.clone();
    }

    fn append(&mut self, first: u64, entries: &[Entry]) {
        let Some(place) = self
            .place(first)
            .filter(|place| *place <= self.entries.len())
        else {
            return;
        };
        self.entries.truncate(place);
        self.entries.extend_from_slice(entries);
    }
}

impl State for Disk {
    type Change = Change;

    fn change(&mut self, change: &Change) {
        if let Some(snapshot) = &change.snapshot {
            self.replace_beginning(snapshot);
            self.hard.commit = self.hard.commit.max(snapshot.index);
        }
        if let Some((first, entries)) = &change.entries {
            self.append(*first, entries);
        }
        if let Some(hard) = change.hard {
            self.hard = hard;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(terms: &[u64]) -> Vec<Entry> {
        let entry = |term: &u64| Entry {
            term: *term,
            data: Arc::from(&b"x"[..]),
        };
        terms.iter().map(entry).collect()
    }

    #[test]
    fn entries_replace_those_at_their_place_and_a_snapshot_those_before_it() {
        let mut disk = Disk::default();
        disk.append(1, &entries(&[1, 1, 2]));
        disk.append(3, &entries(&[3, 3]));
        assert_eq!(disk.last_index(), 4);
        assert_eq!((disk.term(2), disk.term(3)), (Some(1), Some(3)));
        disk.replace_beginning(&Snapshot {
            index: 3,
            term: 3,
            machine: Arc::default(),
        });
        assert_eq!((disk.term(3), disk.term(2)), (Some(3), None));
        assert_eq!(disk.term(4), Some(3));
        assert_eq!(disk.slice(4, 5, 0).len(), 1);
        disk.append(9, &entries(&[4]));
        assert_eq!(disk.last_index(), 4);
    }
}
