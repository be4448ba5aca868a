//! The kind of time that an audit chose, and why. It prefers a deterministic kind, in which a seed names one run.

use std::fmt;
use std::time::Duration;

use tribunal_engine::judge::evidence::Limit;
use tribunal_engine::judge::omission::kinds::REAL_TIME;

use crate::Time;
use crate::world::can_run_worlds;

/// A [`Time`], with the reason if it is real.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Clock {
    /// One message at a time, for programs without timers.
    Stepped,
    /// Virtual time. Each run has its own world.
    Virtual,
    /// Real time, for this reason.
    Real(String),
}

impl Clock {
    /// Returns virtual time if this machine supports it.
    pub fn virtual_if_possible() -> Self {
        match can_run_worlds() {
            Ok(()) => Self::Virtual,
            Err(why) => Self::Real(why),
        }
    }

    /// Returns real time, because the user asked for it.
    pub fn real_as_asked() -> Self {
        Self::Real("as requested".to_owned())
    }

    /// Returns the omission if time is real although the user has not asked for that.
    pub fn fallback(&self) -> Option<Limit> {
        match self {
            Self::Real(why) if *self != Self::real_as_asked() => Some(REAL_TIME.with(format!(
                "the audit fell back to real time, which varies the timing less: {why}"
            ))),
            _ => None,
        }
    }

    pub fn time(&self) -> Time {
        match self {
            Self::Stepped => Time::Stepped,
            Self::Virtual => Time::Virtual,
            Self::Real(_) => Time::Real,
        }
    }

    pub fn is_real(&self) -> bool {
        matches!(self, Self::Real(_))
    }

    /// Returns the wall-clock timeout for a run with this limit. A world enforces the limit in virtual time, so its
    /// timeout is generous: the verdict must not depend on how busy the machine is.
    pub fn wall_timeout(&self, limit: Duration) -> Duration {
        match self {
            Self::Virtual => 10 * limit,
            Self::Stepped | Self::Real(_) => limit,
        }
    }
}

/// Writes `stepped`, `virtual time`, or `real time (why)`. Only `{:#}` includes a remedy that follows the first
/// sentence of `why`, because a report already has it from [`Clock::fallback`].
impl fmt::Display for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stepped => f.write_str("stepped"),
            Self::Virtual => f.write_str("virtual time"),
            Self::Real(why) if f.alternate() => write!(f, "real time ({why})"),
            Self::Real(why) => {
                let cause = why.split_once(". ").map_or(&**why, |(first, _)| first);
                write!(f, "real time ({cause})")
            }
        }
    }
}
