//! Asynchronous code in a `#[test]`: records what tasks do with an object, and checks whether some order explains it.

#[cfg(test)]
mod cache;

use std::cell::Cell;

use tokio::task::yield_now;

/// A number that tasks share, and a cache for it that is never invalidated.
#[derive(Debug, Default)]
pub struct Shared {
    stored: Cell<i64>,
    cached: Cell<Option<i64>>,
}

impl Shared {
    /// Stores a number.
    pub async fn write(&self, number: i64) {
        yield_now().await;
        self.stored.set(number);
        yield_now().await;
    }

    /// Returns the current number.
    pub async fn read(&self) -> i64 {
        yield_now().await;
        self.stored.get()
    }

    /// Returns the number that was read first. This is a bug, because the number may have changed since then.
    pub async fn read_cached(&self) -> i64 {
        if self.cached.get().is_none() {
            self.cached.set(Some(self.read().await));
        }
        self.cached.get().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use tribunal::checkers::assert_linearizable;
    use tribunal::histories::{History, Recorder, Value};

    use super::*;

    /// Runs one task that writes 1, 2 and 3, and two tasks that read. With `cached`, the second reads from the cache.
    async fn used(cached: bool) -> History {
        let (shared, recorder) = (Shared::default(), Recorder::new());
        let writes = async {
            for number in 1..=3 {
                let write = recorder.invoke("write", Value::Nil, number);
                shared.write(number).await;
                write.ok(Value::Nil);
            }
        };
        let reads = async |cached| {
            for _ in 0..6 {
                let read = recorder.invoke("read", Value::Nil, Value::Nil);
                read.ok(match cached {
                    true => shared.read_cached().await,
                    false => shared.read().await,
                });
            }
        };

        // A first write before everything else. Without it, the object would be absent and not 0.
        let first = recorder.invoke("write", Value::Nil, 0);
        shared.write(0).await;
        first.ok(Value::Nil);
        tokio::join!(writes, reads(false), reads(cached));
        let last = recorder.invoke("read", Value::Nil, Value::Nil);
        last.ok(match cached {
            true => shared.read_cached().await,
            false => shared.read().await,
        });
        recorder.history()
    }

    #[tokio::test]
    async fn reads_are_linearizable() {
        assert_linearizable(&used(false).await, "register");
    }

    #[tokio::test]
    #[should_panic(expected = "not linearizable")]
    async fn a_stale_read_is_found_out() {
        assert_linearizable(&used(true).await, "register");
    }
}
