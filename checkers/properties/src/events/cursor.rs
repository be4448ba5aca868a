//! Follows the state machine of one node, to find the state in which it applies its next entry.
//!
//! ```text
//! apply 1, snapshot 5, apply 6     entry 6 follows the snapshot
//! apply 1, snapshot 5, apply 2     entry 2 follows entry 1, because `apply` may lag behind
//! apply 3, snapshot 1, apply 2     entry 2 follows the snapshot, to which the node has gone back
//! start,   snapshot 5, apply 5     entry 5 is applied twice, because nothing can lag behind at a start
//! ```

use std::collections::BTreeSet;

use super::context::{Origin, Position, Witness, position};
use crate::DiagnosticOnly;

/// The position of a node's state machine.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Cursor {
    /// The last entry that it has applied since its start.
    pub(super) last: Option<(Position, Witness)>,
    /// The snapshots that it has reported since that entry, or that lie beyond it.
    snapshots: BTreeSet<Position>,
    /// The snapshot with which it started, until it applies an entry.
    loaded: Option<(Position, Witness)>,
    /// True from a start until the first event about an entry.
    is_recovering: bool,
    disk: Disk,
    pub(super) reports_snapshots: bool,
}

/// The possible contents of a persistent state machine when its node started.
#[derive(Clone, Copy, Debug, Default, Hash)]
enum Disk {
    /// This is the first start that the events show.
    #[default]
    New,
    Wiped,
    /// It may resume anywhere after the snapshot of the log. It had applied up to this position.
    Kept(Position),
}

/// The state in which a node applies an entry.
#[derive(Clone, Copy, Debug)]
pub(super) enum Predecessor {
    /// It includes exactly the entries up to this position.
    Known(Position),
    /// A snapshot that was not reported may include more.
    BeforeSnapshot(Position),
    /// A state machine on disk may have had more.
    BeforeRestart(Position),
    Unknown,
}

impl Predecessor {
    pub(super) fn known(self) -> Option<Position> {
        match self {
            Self::Known(position) => Some(position),
            _ => None,
        }
    }
}

impl Cursor {
    pub(super) fn restart(&mut self, wiped: bool) {
        let applied = match (self.last, self.disk) {
            (Some((last, _)), _) | (None, Disk::Kept(last)) => last,
            (None, _) => position(0),
        };
        *self = Self {
            disk: if wiped {
                Disk::Wiped
            } else {
                Disk::Kept(applied)
            },
            reports_snapshots: self.reports_snapshots,
            ..Self::default()
        };
    }

    /// Records whether nothing can wait to be applied, because the node has only just started.
    pub(super) fn set_recovering(&mut self, is_recovering: bool) {
        self.is_recovering = is_recovering;
    }

    pub(super) fn snapshot(&mut self, at: Origin, included: Position) {
        // Position 0 stands for no snapshot, and is also the first slot of Paxos.
        if std::mem::take(&mut self.is_recovering) && included > position(0) {
            self.loaded = Some((included, DiagnosticOnly(at)));
        }
        self.snapshots.insert(included);
        self.reports_snapshots = true;
    }

    pub(super) fn apply(&mut self, at: Origin, entry: Position) {
        self.last = Some((entry, DiagnosticOnly(at)));
        self.snapshots.retain(|snapshot| *snapshot > entry);
        (self.loaded, self.is_recovering) = (None, false);
    }

    /// Returns the last entry that its state includes, if it reports everything that could change that.
    pub(super) fn state(&self) -> Option<Position> {
        if !self.reports_snapshots {
            return None;
        }
        self.last
            .map(|(last, _)| last)
            .max(self.snapshots.last().copied())
    }

    fn snapshot_before(&self, entry: Position) -> Option<Position> {
        self.snapshots.range(..entry).next_back().copied()
    }

    pub(super) fn predecessor(&self, entry: Position) -> Predecessor {
        let last = self.last.map(|(last, _)| last).filter(|last| *last < entry);
        let from = match (last.max(self.snapshot_before(entry)), self.disk) {
            (from, Disk::Kept(applied)) if self.last.is_none() => {
                return Predecessor::BeforeRestart(from.unwrap_or(applied));
            }
            (Some(from), _) => from,
            (None, Disk::Wiped) => position(0),
            (None, _) => return Predecessor::Unknown,
        };

        if self.reports_snapshots {
            Predecessor::Known(from)
        } else {
            Predecessor::BeforeSnapshot(from)
        }
    }

    /// Returns the last entry that it has applied, if an entry is not after that, and no snapshot has taken it back.
    pub(super) fn goes_back(&self, entry: Position) -> Option<(Position, Witness)> {
        self.last
            .filter(|(last, _)| entry <= *last && self.snapshot_before(entry).is_none())
    }

    /// Returns the snapshot with which it started, if that includes an entry, and no older one has taken it back.
    pub(super) fn has_loaded(&self, entry: Position) -> Option<(Position, Witness)> {
        self.loaded
            .filter(|(loaded, _)| entry <= *loaded && self.snapshot_before(entry).is_none())
    }
}
