//! The bugs that a [self-test](super::self_test) plants, and its kinds of runs.

use serde::Serialize;

/// A defect that a test should notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Control {
    /// Syncs do nothing, and all nodes lose power.
    IgnoredSyncs,
    /// All nodes restart from an older copy of their data.
    OlderData,
    /// An acknowledged operation is never performed.
    DroppedWrite,
    /// An acknowledged operation is performed again later.
    RepeatedWrite,
    /// A read returns an earlier result.
    StaleRead,
    /// A key that has not been updated for a while has no value.
    OldKeysLost,
    /// All nodes are down, so reads must fail. The four controls before it act between the audit and the client, and
    /// would be caught even if the client never asked a node.
    NodesDown,
    /// The group with this index does nothing: its nodes are killed before the first operation, and stay down.
    IdleGroup(#[serde(skip)] usize),
}

impl Control {
    /// The controls that are about no group.
    pub(super) const COMMON: [Self; 7] = [
        Self::IgnoredSyncs,
        Self::OlderData,
        Self::DroppedWrite,
        Self::RepeatedWrite,
        Self::StaleRead,
        Self::OldKeysLost,
        Self::NodesDown,
    ];

    pub fn is_about_disks(self) -> bool {
        matches!(self, Self::IgnoredSyncs | Self::OlderData)
    }

    /// Returns the trial that differs from its own only by the planted bug.
    pub(super) fn twin(self) -> Trial {
        match self {
            Self::IgnoredSyncs => Trial::PowerFailure,
            Self::OlderData => Trial::Restart,
            _ => Trial::Plain,
        }
    }
}

/// A kind of run in a self-test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trial {
    /// No faults. Afterwards, clients read while [all nodes are down](Control::NodesDown).
    Plain,
    /// All nodes lose power once.
    PowerFailure,
    /// All nodes are killed once.
    Restart,
    /// Each list that a read returns has an element twice. A checker that rejects this claims to exclude duplicates.
    ForgedDuplicates,
    Planted(Control),
}
