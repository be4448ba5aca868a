//! The kind of time in which an audit runs. It is virtual if possible, because a seed then always gives the same run.
//! Otherwise it is real.

use std::fmt;
use std::time::Duration;

use tribunal_audit::Time;
use tribunal_audit::world::can_run_worlds;

/// See the [module](self).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Clock {
    /// Simulated time. The programs have no timers, and their runs are made step by step.
    Steps,
    /// Virtual time. Each run has its own world.
    Virtual,
    /// Real time, for this reason.
    Real(String),
}

impl Clock {
    /// Returns virtual time if this machine supports it.
    pub(super) fn virtual_if_possible() -> Self {
        match can_run_worlds() {
            Ok(()) => Self::Virtual,
            Err(why) => Self::Real(why),
        }
    }

    /// Returns real time, because the user asked for it.
    pub(super) fn real_as_asked() -> Self {
        Self::Real("as asked".to_owned())
    }

    pub(super) fn time(&self) -> Time {
        match self {
            Self::Steps => Time::Stepped,
            Self::Virtual => Time::Virtual,
            Self::Real(_) => Time::Real,
        }
    }

    pub(super) fn is_real(&self) -> bool {
        matches!(self, Self::Real(_))
    }

    /// Returns the real time after which a run is stopped, if it may take this long by this clock. In virtual time,
    /// this only matters if the machine makes no progress: the result of a run must not depend on how busy the machine
    /// is.
    pub(super) fn patience(&self, limit: Duration) -> Duration {
        match self {
            Self::Virtual => 10 * limit,
            Self::Steps | Self::Real(_) => limit,
        }
    }
}

/// Writes in which time the runs were made: `virtual time`, or `real time (why)`.
impl fmt::Display for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Steps | Self::Virtual => f.write_str("virtual time"),
            Self::Real(why) => write!(f, "real time ({why})"),
        }
    }
}
