//! Times and timers. A negative field reads as a number above `i64::MAX`.

use nix::errno::Errno;
use zerocopy::{FromBytes, Immutable, IntoBytes};

use crate::kernel::{SECOND, Time};

/// `struct timespec`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Timespec {
    pub(crate) seconds: u64,
    pub(crate) nanoseconds: u64,
}

impl Timespec {
    pub(crate) fn new(time: Time) -> Self {
        Self {
            seconds: time / SECOND,
            nanoseconds: time % SECOND,
        }
    }

    /// Converts it to nanoseconds. Fails with `EINVAL` if a field is out of range.
    pub(crate) fn to_time(self) -> Result<Time, Errno> {
        let is_valid = self.seconds.cast_signed() >= 0 && self.nanoseconds < SECOND;
        is_valid
            .then(|| self.saturating_time())
            .ok_or(Errno::EINVAL)
    }

    fn saturating_time(self) -> Time {
        let whole = self.seconds.saturating_mul(SECOND);
        whole.saturating_add(self.nanoseconds)
    }
}

/// `struct timeval`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Timeval {
    pub(crate) seconds: u64,
    pub(crate) microseconds: u64,
}

impl Timeval {
    pub(crate) fn new(time: Time) -> Self {
        Self {
            seconds: time / SECOND,
            microseconds: time % SECOND / 1000,
        }
    }

    /// Converts it to nanoseconds. Fails with `EINVAL` if a field is negative, or if the microseconds make a second.
    pub(crate) fn to_time_strictly(self) -> Result<Time, Errno> {
        if self.microseconds >= SECOND / 1000 {
            return Err(Errno::EINVAL);
        }
        self.to_time()
    }

    /// Converts it to nanoseconds. Fails with `EINVAL` if a field is negative.
    pub(crate) fn to_time(self) -> Result<Time, Errno> {
        if self.seconds.cast_signed() < 0 || self.microseconds.cast_signed() < 0 {
            return Err(Errno::EINVAL);
        }
        let whole = self.seconds.saturating_mul(SECOND);
        Ok(whole.saturating_add(self.microseconds.saturating_mul(1000)))
    }
}

/// `struct itimerspec` and `struct itimerval`: the period of a timer, and its next expiry.
pub(crate) type Itimerspec = [Timespec; 2];
pub(crate) type Itimerval = [Timeval; 2];

/// `struct timex`.
#[derive(Clone, Copy, Debug, Default, FromBytes, IntoBytes, Immutable)]
#[repr(C)]
pub(crate) struct Timex {
    pub(crate) modes: u32,
    pub(crate) _errors_and_status: [u32; 13],
    pub(crate) precision: u64,
    pub(crate) _tolerance: u64,
    pub(crate) time: Timeval,
    /// In microseconds.
    pub(crate) tick: u64,
    pub(crate) _rest: [u64; 14],
}
