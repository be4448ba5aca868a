//! The unit in which a world measures time.

/// Nanoseconds since the world began.
pub(crate) type Time = u64;
pub(crate) const NEVER: Time = u64::MAX;
pub(crate) const SECOND: Time = 1_000_000_000;

/// The duration of each call. Computing takes no time.
pub(crate) const CALL: Time = 1000;
