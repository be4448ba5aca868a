//! The voters that a node may use for its decisions.
//!
//! Implementations differ in whether the old or the new voters decide during a change. Both count until it is complete:
//!
//! ```text
//! configuration n1 n2     after n1 alone; the log ends at 1, so the change is at most entry 2
//! append 2, append 3
//! commit 2                n1 alone may still commit entries 2 and 3, perhaps in the same step
//! append 4, commit 4      this needs n2
//! ```

use tribunal_histories::{NodeSet, Voters};

use super::index::Index;

#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Configurations {
    pub(super) current: Voters,
    previous: Voters,
    change: Change,
}

/// The stage of the last membership change.
#[derive(Clone, Copy, Debug, Hash)]
enum Change {
    /// The end of the log is not known yet.
    Reported,
    /// Its entry has at most this index.
    Appended(Index),
    /// It took effect when the log ended at this index.
    Complete(Index),
}

impl Configurations {
    pub(super) fn new(voters: Voters) -> Self {
        Self {
            current: voters,
            previous: voters,
            change: Change::Complete(Index::NONE),
        }
    }

    /// Records the voters that a node has reported, before or after it appended their entry.
    pub(super) fn report(&mut self, voters: Voters, last_index: Option<Index>) {
        if voters != self.current {
            *self = Self {
                current: voters,
                previous: self.current,
                change: last_index.map_or(Change::Reported, |last| Change::Appended(last.plus(1))),
            };
        }
    }

    /// Records where the log ends, and up to which index its entries have taken effect.
    pub(super) fn advance(&mut self, last_index: Index, effective_index: Index) {
        self.change = match self.change {
            Change::Reported => Change::Appended(last_index),
            Change::Appended(index) if index <= effective_index => Change::Complete(last_index),
            change => change,
        };
    }

    /// Returns the old and the new voters.
    pub(super) fn voters(&self) -> NodeSet {
        self.current.all().or(self.previous.all())
    }

    /// Returns whether some nodes may commit the entry at an index or, without one, elect a leader.
    pub(super) fn has_quorum(&self, nodes: NodeSet, index: Option<Index>) -> bool {
        let is_changing = match self.change {
            Change::Reported | Change::Appended(_) => true,
            Change::Complete(last_index) => index.is_some_and(|index| index <= last_index),
        };
        self.current.has_quorum(nodes) || is_changing && self.previous.has_quorum(nodes)
    }
}
