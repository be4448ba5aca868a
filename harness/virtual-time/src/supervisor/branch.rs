//! Changes a running world at given moments: it gets another seed, or new files.
//!
//! A [`Branch`](crate::Branch) is taken at the first point between two turns, at or after its time, at which the world is
//! *settled*: no thread is inside the kernel. Only there can a [snapshot](super::snapshot) be taken, so a run from the
//! start and a run from a snapshot change at the same point.

use std::fs;
use std::path::Path;
use std::time::Duration;

use super::log::log;
use super::{Awaited, Stopped, Supervisor, Thread, Wait};
use crate::FOLDER;
use crate::arch::{NO_CALL, Registers};
use crate::draw::{Domain, KeyedRng};
use crate::folder::NOTE_FILE;
use crate::kernel::{NEVER, Time};
use crate::world::Change;

/// How long a branch waits for the world to settle. A thread that was paused in the middle of a `fork` never does.
const SETTLE_TIMEOUT: Time = 100_000_000;

#[derive(Debug, Default)]
pub(super) struct Branches {
    /// The changes that are still to come, in the order of their times. The first is at the beginning of the test.
    pub(super) pending: Vec<Change>,
    /// The time at which to hold for a snapshot, before the changes of that time.
    pub(super) hold: Option<Duration>,
    /// The time that is added to those of all changes after the beginning.
    pub(super) delay: Duration,
    /// When the test began.
    began: Option<Time>,
    /// The thread that has begun the test. It waits for the changes of that moment.
    waiting: Option<i32>,
}

impl Supervisor {
    /// Makes all later decisions depend on another seed.
    fn reseed(&mut self, seed: u64) {
        log!(self, Debug, "continue with random seed {seed}");
        self.schedule = KeyedRng::new(seed, Domain::Schedule);
        self.randomness = KeyedRng::new(seed, Domain::Random);
        self.kernel.reseed(seed);
        self.nodes.reseed(seed);
    }

    /// Returns the time since the test began, or 0 before that.
    pub(crate) fn since_beginning(&self) -> Time {
        self.kernel.now - self.branches.began.unwrap_or(self.kernel.now)
    }

    /// Records that a thread has begun the test. Returns what the thread has to wait for.
    pub(crate) fn begin_test(&mut self, thread: i32) -> Option<Wait> {
        let began = *self.branches.began.get_or_insert(self.kernel.now);
        let is_pending = self.branches.pending.first()?.after.is_zero();
        self.branches.waiting = is_pending.then_some(thread);
        is_pending.then_some(Wait {
            what: Awaited::Time,
            until: began + SETTLE_TIMEOUT,
        })
    }

    /// Applies the changes that are due. Returns true if the world is to hold for a snapshot instead.
    pub(super) fn take_branches(&mut self) -> bool {
        let Some(began) = self.branches.began else {
            return false;
        };
        loop {
            let next = self.branches.pending.first().map(|change| change.after);
            let Some(after) = next.into_iter().chain(self.branches.hold).min() else {
                return false;
            };
            let delayed = if after.is_zero() {
                after
            } else {
                after.saturating_add(self.branches.delay)
            };
            let due = began.saturating_add(u64::try_from(delayed.as_nanos()).unwrap_or(NEVER));
            if self.kernel.now < due || self.kernel.now - due < SETTLE_TIMEOUT && !self.is_settled()
            {
                return false;
            }
            if self.branches.hold == Some(after) {
                return true;
            }

            let is_sorted = self.branches.pending.is_sorted_by_key(|it| it.after);
            assert!(is_sorted, "the branches are out of order");
            let change = self.branches.pending.remove(0);
            if let Some(seed) = change.seed {
                self.reseed(seed);
            }
            for (name, text) in change.files {
                if name.starts_with(NOTE_FILE) {
                    self.containers.branches.add_bytes(&text);
                }
                // If the folder is full, it is so in every run.
                let _ = fs::write(Path::new(FOLDER).join(name), text);
            }
            if let Some(thread) = self.branches.waiting.take() {
                log!(self, Debug, "the test begins");
                self.kernel.journal.since = Some(self.kernel.now);
                self.end_wait(thread);
            }
        }
    }

    /// Returns whether the registers of each thread say all that there is to know about where it is.
    pub(super) fn is_settled(&self) -> bool {
        let is_settled = |(id, thread): (&i32, &Thread)| match thread.stopped {
            Stopped::AtCall(..) => true,
            Stopped::InCode => {
                thread.signal == 0
                    && Registers::read(*id).is_ok_and(|it| it.call_number() == NO_CALL)
            }
            Stopped::InKernel(..) => false,
        };
        self.threads.iter().all(is_settled)
    }
}
