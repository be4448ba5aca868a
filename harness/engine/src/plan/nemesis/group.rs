//! The groups into which a search divides faults.

/// A group of faults with a similar effect. It keeps its share of a run, however many families belong to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Partition,
    Pause,
    /// Kills, power failures and graceful stops.
    Crash,
    HeldThread,
    HeldConnection,
    /// Full, failing and corrupted disks.
    DiskError,
    /// Disturbed packets, wrong clocks and slow disks.
    Noise,
    /// Changes of members, and the user's own faults.
    Operator,
}
