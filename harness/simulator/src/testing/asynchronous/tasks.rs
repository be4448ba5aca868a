//! Watches the tasks that madsim polls, through the `tracing` span that it enters for each poll.
//!
//! **Panics.** In tokio, a panic ends one task, and whoever awaits that task gets an error. madsim does not tell whether
//! anybody does. But if the task that spawned it is waiting, the panic wakes it, and it is polled before any time has
//! passed. Such a panic counts as handled. Any other fails the run.
//!
//! **Yielding.** Each poll takes at most 100 ns of simulated time. With a task that only yields, a run of five seconds
//! would need 70 million polls. So if the executor has not been idle for long, polls take more time.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use madsim::time::TimeHandle;
use rustc_hash::FxHashMap;
use tracing_core::span::{Attributes, Current, Id, Record};
use tracing_core::{Dispatch, Event, Interest, Metadata, Subscriber, dispatcher};

use super::plan::Tolerated;

/// The longest time that madsim lets pass for a poll. After a longer gap, the executor was idle.
const POLL: Duration = Duration::from_nanos(100);

/// After this many polls without a break, each further one takes [`SLOW_POLL`].
const BUSY_POLLS: u64 = 20_000;
const SLOW_POLL: Duration = Duration::from_micros(200);

/// Within how many polls a woken task runs. madsim chooses among the ready tasks at random.
const WAKE_POLLS: u64 = 2_000;

/// Marks the ids of spans that the user's subscriber does not know.
const OWN_ID: u64 = 1 << 63;

/// The tasks of a run. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Tasks(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// The tasks by the ids of their spans.
    tasks: FxHashMap<u64, Task>,
    spawned: u64,
    /// The task that is polled, or was polled last.
    last: u64,
    is_polling: bool,
    polled_at: Duration,
    /// The number of polls since the executor was idle.
    busy: u64,
    /// Panics that may still turn out to be handled.
    pending: Vec<PendingPanic>,
    failure: Option<String>,
    has_panicked: bool,
}

#[derive(Clone, Default)]
struct Task {
    /// The task that spawned it. `None` for the function of a node or a client.
    parent: Option<u64>,
    /// The node or client that it belongs to.
    owner: Option<Arc<str>>,
}

struct PendingPanic {
    parent: u64,
    /// The value of `busy` when it happened.
    at: u64,
    what: String,
}

impl Tasks {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Watches the tasks that some work creates. The user's subscriber still gets all spans and events.
    pub(super) fn watch<T>(&self, work: impl FnOnce() -> T) -> T {
        let watcher = Watcher {
            tasks: self.clone(),
            outer: dispatcher::get_default(Dispatch::clone),
        };
        dispatcher::with_default(&Dispatch::new(watcher), work)
    }

    /// Declares the current task to be the function of a node or a client.
    pub(super) fn begin(&self, owner: &str) {
        let mut state = self.state();
        let (last, owner) = (state.last, Some(owner.into()));
        if state.is_polling {
            let parent = None;
            state.tasks.insert(last, Task { parent, owner });
        }
    }

    /// Records that the task that was polled last has panicked.
    pub(super) fn panicked(&self, panic: &str, tolerated: &Tolerated) {
        let mut state = self.state();
        let task = state.tasks.get(&state.last).cloned().unwrap_or_default();
        let owner = task.owner.as_deref().unwrap_or("a node or a client");
        let what = format!("{owner} {panic}");

        state.has_panicked = true;
        let is_allowed = tolerated.messages.iter().any(|part| panic.contains(part));
        match task.parent.filter(|_| task.owner.is_some()) {
            Some(_) if is_allowed => {}
            Some(parent) if !tolerated.is_strict => {
                let at = state.busy;
                state.pending.push(PendingPanic { parent, at, what });
            }
            _ => _ = state.failure.get_or_insert(what),
        }
    }

    /// Forgets the pending panics, because a node was paused before it could handle them.
    pub(super) fn pause(&self) {
        self.state().pending.clear();
    }

    /// Returns the first panic that was not handled.
    pub(super) fn failure(&self) -> Option<String> {
        self.state().failure.clone()
    }

    pub(super) fn has_panicked(&self) -> bool {
        self.state().has_panicked
    }
}

impl State {
    /// Records the beginning of a poll. Returns how much time to add to it.
    fn poll(&mut self, task: u64, now: Duration) -> Duration {
        let was_idle = now > self.polled_at + POLL;
        self.busy = if was_idle { 0 } else { self.busy + 1 };
        (self.last, self.is_polling) = (task, true);

        for panic in std::mem::take(&mut self.pending) {
            if was_idle || self.busy > panic.at + WAKE_POLLS {
                self.failure.get_or_insert(panic.what);
            } else if panic.parent != task {
                self.pending.push(panic);
            }
        }

        let added = SLOW_POLL * u32::from(self.busy > BUSY_POLLS);
        self.polled_at = now + added;
        added
    }
}

/// A subscriber that looks at the spans of tasks, and passes everything on to another one.
struct Watcher {
    tasks: Tasks,
    outer: Dispatch,
}

fn is_task(metadata: &Metadata<'_>) -> bool {
    metadata.name() == "task" && metadata.target().starts_with("madsim")
}

impl Watcher {
    /// Returns the other subscriber, if it knows this span.
    fn outer_of(&self, span: &Id) -> Option<&Dispatch> {
        (span.into_u64() & OWN_ID == 0).then_some(&self.outer)
    }
}

impl Subscriber for Watcher {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        Interest::sometimes()
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        is_task(metadata) || self.outer.enabled(metadata)
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        if !is_task(span.metadata()) {
            let id = self.outer.new_span(span);
            // The id may have been that of a task which has ended.
            self.tasks.state().tasks.remove(&id.into_u64());
            return id;
        }

        let is_wanted = self.outer.enabled(span.metadata());
        let id = is_wanted.then(|| self.outer.new_span(span));
        let mut state = self.tasks.state();
        state.spawned += 1;
        let id = id.unwrap_or(Id::from_u64(OWN_ID | state.spawned));

        let parent = state.is_polling.then_some(state.last);
        let owner = parent.and_then(|parent| state.tasks.get(&parent)?.owner.clone());
        state.tasks.insert(id.into_u64(), Task { parent, owner });
        id
    }

    fn enter(&self, span: &Id) {
        self.outer_of(span).inspect(|outer| outer.enter(span));

        let mut state = self.tasks.state();
        if state.tasks.contains_key(&span.into_u64())
            && let Some(time) = TimeHandle::try_current()
        {
            let added = state.poll(span.into_u64(), time.elapsed());
            // Timers that expire may spawn tasks.
            drop(state);
            if !added.is_zero() {
                time.advance(added);
            }
        }
    }

    fn exit(&self, span: &Id) {
        self.outer_of(span).inspect(|outer| outer.exit(span));

        let mut state = self.tasks.state();
        state.is_polling &= state.last != span.into_u64();
    }

    fn record(&self, span: &Id, values: &Record<'_>) {
        self.outer_of(span)
            .inspect(|outer| outer.record(span, values));
    }

    fn record_follows_from(&self, span: &Id, follows: &Id) {
        self.outer_of(span)
            .inspect(|outer| outer.record_follows_from(span, follows));
    }

    fn event(&self, event: &Event<'_>) {
        self.outer.event(event);
    }

    fn clone_span(&self, span: &Id) -> Id {
        let outer = self.outer_of(span);
        outer.map_or_else(|| span.clone(), |outer| outer.clone_span(span))
    }

    fn try_close(&self, span: Id) -> bool {
        let outer = self.outer_of(&span);
        outer.is_some_and(|outer| outer.try_close(span))
    }

    fn current_span(&self) -> Current {
        self.outer.current_span()
    }
}
