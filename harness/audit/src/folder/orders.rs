//! Orders that change how a disk behaves, and its reply. In a world they pass through the supervisor, as JSON.

use serde::{Deserialize, Serialize};
use tribunal_engine::nemesis::DiskLoss;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum DiskOrder {
    /// Loses what was not synced, or some of it, depending on the seed.
    PowerFailure {
        loss: DiskLoss,
        seed: u64,
    },
    /// Makes everything durable.
    Sync,
    Full(bool),
    /// Makes the next sync of a file fail with `EIO`, or not.
    FailSync(bool),
    Corrupt {
        seed: u64,
    },
    /// Undoes the corruption.
    Repair,
    /// Only asks for the reply.
    Report,
}

/// The effects of the orders.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct DiskReport {
    /// The number of changes that the last power failure undid.
    pub(crate) lost: usize,
    /// True if a request failed because the disk was full.
    pub(crate) has_refused: bool,
}
