//! A limit in real time.

use std::cell::OnceCell;
use std::time::{Duration, Instant};

/// The moment in real time at which shrinking stops. Simulations never read it.
#[derive(Clone, Copy, Debug)]
pub struct Deadline {
    began: Instant,
    after: Duration,
}

impl Deadline {
    /// Returns a deadline that is this far away.
    #[expect(
        clippy::disallowed_methods,
        reason = "a bound on real work; it makes traces smaller or less so, no verdict"
    )]
    pub fn in_time(after: Duration) -> Self {
        Self {
            began: Instant::now(),
            after,
        }
    }

    /// Returns whether it has passed.
    pub fn is_over(&self) -> bool {
        self.elapsed() > self.after
    }

    /// Returns the time since it was set.
    pub fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }
}

/// Returns a signal to stop that follows another one after some time.
pub fn delayed(stop: &dyn Fn() -> bool, grace: Duration) -> impl Fn() -> bool {
    let deadline = OnceCell::new();
    move || stop() && deadline.get_or_init(|| Deadline::in_time(grace)).is_over()
}
