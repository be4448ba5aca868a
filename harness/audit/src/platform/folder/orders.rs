//! Orders that change how a disk behaves, and its reply. In a world they pass through the supervisor, as JSON.

use serde::{Deserialize, Serialize};
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::plan::nemesis::DiskLoss;
use tribunal_engine::run::values::Step;

use super::corruption::CorruptionKind;
use super::corruption::DamagedFile;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum DiskOrder {
    /// Loses what was not synced, or some of it, depending on the seed.
    PowerFailure {
        loss: DiskLoss,
        seed: u64,
    },
    /// Makes everything durable.
    Sync,
    /// Makes syncs do nothing until the next power failure.
    IgnoreSyncs,
    /// Makes each change durable as soon as it is made, on a disk that only follows values.
    SyncAlways,
    Full(bool),
    /// Makes the next sync of a file fail with `EIO`, or not.
    FailSync(bool),
    Corrupt {
        kind: CorruptionKind,
        seed: u64,
    },
    /// Undoes the corruption.
    Repair,
    /// Forgets the evidence so far, because the test begins.
    Begin,
    /// Makes the changes from before that durable.
    SyncInstallation,
    /// Asks what has happened to a followed value.
    Trail(u32),
    /// Only asks for the reply.
    Report,
}

/// The effects of the orders.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct DiskReport {
    /// The number of changes that the last power failure undid.
    pub(crate) lost: usize,
    /// The file that the last corruption has damaged, unless it was repaired.
    pub(crate) damaged: Option<DamagedFile>,
    /// True if the sync of the installation found anything unsynced.
    pub(crate) was_dirty: bool,
    /// The writes of data since the test began: to files, mappings, extended attributes and new links.
    pub(crate) writes: u64,
    /// The last trail that was asked for.
    pub(crate) trail: Vec<Step>,
    /// What the disk has seen, done and left out since the test began.
    pub(crate) evidence: Evidence,
}
