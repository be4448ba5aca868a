//! A timer that sends a signal, as created by `alarm`, `setitimer` and `timer_create`.

use super::time::Time;

/// A timer of a process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Alarm {
    pub(crate) signal: i32,
    /// The clock to which absolute times refer.
    pub(crate) clock: i32,
    /// The thread that gets the signal. `None` if any thread of the process may take it.
    pub(crate) thread: Option<i32>,
    /// A value that the program wants to receive with the signal.
    pub(crate) value: u64,
    pub(crate) next: Option<Time>,
    pub(crate) period: Time,
}

impl Alarm {
    pub(crate) fn new(signal: i32) -> Self {
        Self {
            signal,
            clock: nix::libc::CLOCK_MONOTONIC,
            thread: None,
            value: 0,
            next: None,
            period: 0,
        }
    }

    /// Returns the period, and the time until the signal.
    pub(crate) fn setting(&self, now: Time) -> [Time; 2] {
        let left = self.next.map_or(0, |next| next.saturating_sub(now));
        [self.period, left]
    }
}
