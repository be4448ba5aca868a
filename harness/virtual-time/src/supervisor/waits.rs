//! Which threads wait for what. The scheduler looks only at the threads that something happens to, so idle ones cost
//! nothing.

use std::collections::BTreeSet;
use std::time::Duration;

use nix::errno::Errno;

use super::log::log;
use super::{Awaited, Stopped, Supervisor, Thread, Wait};
use crate::hosts::Host;
use crate::kernel::{Clock, NEVER, ObjectId, Time};

#[derive(Clone, Debug, Default)]
pub(super) struct Waits {
    /// The threads that do not wait.
    awake: BTreeSet<i32>,
    by_deadline: BTreeSet<(Time, i32)>,
    by_object: BTreeSet<(ObjectId, i32)>,
}

/// Returns whether the set has changed.
fn set_member<T: Ord>(set: &mut BTreeSet<T>, entry: T, is_member: bool) -> bool {
    if is_member {
        set.insert(entry)
    } else {
        set.remove(&entry)
    }
}

impl Waits {
    /// Adds or removes the entries for a thread's wait.
    fn set(&mut self, id: i32, wait: Option<&Wait>, is_there: bool) {
        let Some(wait) = wait else {
            let changed = set_member(&mut self.awake, id, is_there);
            assert!(changed, "the run queue is out of date for thread {id}");
            return;
        };
        if wait.until != NEVER {
            let changed = set_member(&mut self.by_deadline, (wait.until, id), is_there);
            assert!(changed, "the deadlines are out of date for thread {id}");
        }
        if let Awaited::Objects(objects) = &wait.what {
            for object in objects {
                set_member(&mut self.by_object, (*object, id), is_there);
            }
        }
    }

    pub(super) fn remove(&mut self, id: i32, thread: &Thread) {
        self.set(id, thread.wait(), false);
    }

    pub(super) fn awake(&self) -> impl Iterator<Item = i32> {
        self.awake.iter().copied()
    }

    pub(super) fn next_deadline(&self) -> Time {
        self.by_deadline.first().map_or(NEVER, |(until, _)| *until)
    }
}

/// A thread's current wait, if any. Only this module changes it.
#[derive(Clone, Debug, Default)]
pub(super) struct Waiting(Option<Wait>);

impl Thread {
    pub(crate) fn wait(&self) -> Option<&Wait> {
        self.waiting.0.as_ref()
    }
}

impl Supervisor {
    pub(super) fn add_thread(&mut self, id: i32, mut thread: Thread) {
        thread.called_at = self.kernel.now;
        self.waits.set(id, thread.wait(), true);
        let earlier = self.threads.insert(id, thread);
        assert!(earlier.is_none(), "two threads have the id {id}");
    }

    pub(super) fn remove_thread(&mut self, id: i32) -> Option<Thread> {
        let thread = self.threads.remove(&id)?;
        self.waits.remove(id, &thread);
        Some(thread)
    }

    pub(super) fn set_wait(&mut self, id: i32, wait: Option<Wait>) {
        if let Some(thread) = self.threads.get_mut(&id) {
            self.waits.set(id, thread.wait(), false);
            self.waits.set(id, wait.as_ref(), true);
            thread.waiting.0 = wait;
        }
    }

    /// Keeps a thread from running until its wait is over.
    pub(crate) fn begin_wait(&mut self, id: i32, wait: Wait) {
        log!(self, Trace, "thread {id} waits: {:?}", wait.what);
        self.set_wait(id, Some(wait));
        self.alert_monitor(id);
    }

    /// Returns the wait until just before the next deadline, or `None` if that moment has come.
    pub(crate) fn await_deadline(&self, within: Duration) -> Result<Option<Wait>, Errno> {
        let deadline = self.kernel.next_event().min(self.waits.next_deadline());
        let until = deadline.saturating_sub(1);
        let left = Duration::from_nanos(until.saturating_sub(self.kernel.now));

        if left.is_zero() || self.waits.awake().count() > 1 {
            return Ok(None);
        }
        if left > within {
            return Err(Errno::ETIMEDOUT);
        }
        Ok(Some(Wait {
            what: Awaited::Time,
            until,
        }))
    }

    pub(crate) fn end_wait(&mut self, id: i32) {
        self.set_wait(id, None);
    }

    /// Ends the waits of the threads for which a condition holds.
    pub(crate) fn end_waits(&mut self, is_selected: &dyn Fn(&Thread, &Awaited) -> bool) {
        let meant = self.threads.iter().filter(|(_, thread)| {
            thread
                .wait()
                .is_some_and(|wait| is_selected(thread, &wait.what))
        });
        for id in meant.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.end_wait(id);
        }
    }

    /// Moves the deadlines of the threads that wait for a date on a host, after its clock was set.
    pub(crate) fn follow_date(&mut self, host: Host) {
        let mut moved = Vec::new();
        for (id, thread) in self.threads.iter_mut() {
            if self.processes.get(&thread.process).map(|it| it.host) == Some(host)
                && let Some(date) = thread.awaited_date
                && let Stopped::AtCall(call, _) = &mut thread.stopped
                && let Some(until) = &mut call.again
            {
                *until = self.kernel.clocks.when(Clock::Date(host), date);
                let until = *until;
                moved.extend(thread.wait().cloned().map(|it| (*id, Wait { until, ..it })));
            }
        }

        for (id, wait) in moved {
            self.set_wait(id, Some(wait));
        }
    }

    /// Wakes the threads whose objects have changed, or whose waiting time is over.
    pub(super) fn wake_due(&mut self) {
        loop {
            let changed = self.kernel.take_changed();
            if changed.is_empty() {
                break;
            }
            for object in changed {
                self.notify_owner(object);
                while let Some(&(found, id)) = self.waits.by_object.range((object, 0)..).next()
                    && found == object
                {
                    assert!(self.threads.contains_key(&id), "dead thread {id} waits");
                    self.end_wait(id);
                }
            }
        }
        while let Some(&(until, id)) = self.waits.by_deadline.first()
            && until <= self.kernel.now
        {
            assert!(self.threads.contains_key(&id), "dead thread {id} sleeps");
            self.end_wait(id);
        }
    }
}
