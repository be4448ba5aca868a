//! A semaphore: permits that can be acquired and released.

use tribunal_histories::Value;

use super::{Misfit, Model, Recorded, Semantics, Shape};

/// An operation on a semaphore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SemaphoreOp {
    /// Acquired this many permits.
    Acquire(i64),
    /// Failed to acquire this many permits, because there were fewer.
    Refused(i64),
    /// Released this many permits.
    Release(i64),
    /// Found exactly this many permits.
    Available(i64),
}

/// A semaphore with `acquire`, `try-acquire`, `release` and `available`. The state does not include who holds permits.
#[derive(Clone, Debug)]
pub struct Semaphore {
    permits: i64,
    /// The most permits that there can be.
    bound: i64,
}

impl Model for Semaphore {
    const NAME: &'static str = "semaphore";
    const ABOUT: &'static str = "A counting semaphore. Any client can acquire available permits and release acquired \
                                 ones. The initial value is the number of permits (default 1). If it is 0 or \
                                 {\"permits\": integer}, releases are unbounded, as in Java.";
    const OPERATIONS: &'static [Shape] = &[
        Shape::new(
            &["acquire"],
            "integer, or nil for 1",
            "false if too few were available",
        ),
        Shape::new(&["try-acquire"], "integer, or nil for 1", "true or false"),
        Shape::new(&["release"], "integer, or nil for 1", ""),
        Shape::new(&["available"], "", "integer"),
    ];

    /// The number of available permits.
    type State = i64;
    type Op = SemaphoreOp;

    fn new(initial: &Value, _semantics: Semantics) -> Result<Self, &'static str> {
        let (permits, is_bounded) = match initial {
            Value::Nil => (Some(1), true),
            // With an upper limit of 0, no permit could ever be acquired or released. So there is no limit here.
            Value::Int(0) => (Some(0), false),
            Value::Map(fields) => match &fields[..] {
                [(name, permits)] if name.as_name() == Some("permits") => (permits.as_int(), false),
                _ => (None, false),
            },
            other => (other.as_int(), true),
        };
        let permits = permits.filter(|permits| *permits >= 0);
        let permits = permits.ok_or("the number of permits, or {\"permits\": integer}")?;
        let bound = if is_bounded { permits } else { i64::MAX };
        Ok(Self { permits, bound })
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<SemaphoreOp>, Misfit> {
        let count = || match &recorded.input {
            Value::Nil => Ok(1),
            other => other
                .as_int()
                .filter(|count| *count >= 0)
                .ok_or(Misfit::Input),
        };
        Ok(Some(match (recorded.function, &recorded.output) {
            ("acquire" | "try-acquire", Some(Value::Bool(false))) => SemaphoreOp::Refused(count()?),
            ("try-acquire", Some(Value::Nil)) => return Err(Misfit::Output),
            // The result is unknown. If the operation had an effect, it was this one.
            ("acquire" | "try-acquire", _) => {
                recorded.lock_answer()?;
                SemaphoreOp::Acquire(count()?)
            }
            ("release", _) => {
                recorded.lock_answer()?;
                SemaphoreOp::Release(count()?)
            }
            ("available", None | Some(Value::Nil)) => return Ok(None),
            ("available", Some(seen)) => {
                SemaphoreOp::Available(seen.as_int().ok_or(Misfit::Output)?)
            }
            _ => return Err(Misfit::Function),
        }))
    }

    fn initial(&self) -> i64 {
        self.permits
    }

    fn step(&self, left: &i64, op: &SemaphoreOp) -> Option<i64> {
        match op {
            SemaphoreOp::Acquire(count) => Some(left - count).filter(|left| *left >= 0),
            SemaphoreOp::Refused(count) => (left < count).then_some(*left),
            SemaphoreOp::Release(count) => {
                let after = left.checked_add(*count);
                after.filter(|left| *left <= self.bound)
            }
            SemaphoreOp::Available(seen) => (seen == left).then_some(*left),
        }
    }

    fn observes_only(&self, op: &SemaphoreOp) -> bool {
        match op {
            SemaphoreOp::Refused(_) | SemaphoreOp::Available(_) => true,
            SemaphoreOp::Acquire(count) | SemaphoreOp::Release(count) => *count == 0,
        }
    }
}
