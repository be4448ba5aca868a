//! The settings of a run.

use super::event_queue::Choice;

/// The longest sync, unless a fault slows the disk. If it took longer for good, clients would send their requests again
/// faster than a disk can log them, and a correct cluster would never answer.
pub(crate) const SYNC_MAX_US: u64 = 20_000;

/// The settings of a run, which follow from its seed and its plan. Times are in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The seed.
    pub seed: u64,
    /// How the next event is chosen.
    pub choice: Choice,
    /// The shortest and the longest latency of a packet.
    pub latency_us: (u64, u64),
    /// The shortest and the longest duration of a sync.
    pub sync_us: (u64, u64),
    /// How long a client waits for an answer before it asks another node.
    pub retry_us: u64,
    /// How long a client waits after it found no leader.
    pub redirect_us: u64,
    /// After how long a client gives up an operation.
    pub operation_timeout_us: u64,
    /// How long a healed cluster may take to answer.
    pub liveness_us: u64,
    /// The most events of a run. Beyond that it is cut short, and is not valid.
    pub events_max: u64,
}
