//! Records the operations on an object, in its own types.

use std::sync::Arc;

use tribunal_histories::{self as histories, EventRecord, History, Kind, Process, Value};

use super::Spec;
use super::typed::{CALL, SharedTables, lock};
use super::verdict::{by_parts, describe, judge, rebuilt};
use crate::check::{assert_valid, unless_idle};
use crate::request::Limits;
use crate::verdict::Verdict;

/// Records what the clients of an object do. Clones share the record. See the [module](super).
#[derive(Debug)]
pub struct Recorder<S: Spec> {
    recorder: histories::Recorder,
    tables: SharedTables<S>,
}

impl<S: Spec> Clone for Recorder<S> {
    fn clone(&self) -> Self {
        Self {
            recorder: self.recorder.clone(),
            tables: Arc::clone(&self.tables),
        }
    }
}

impl<S: Spec> Default for Recorder<S> {
    fn default() -> Self {
        Self {
            recorder: histories::Recorder::new(),
            tables: Arc::default(),
        }
    }
}

impl<S: Spec> Recorder<S> {
    /// Returns a recorder for an object whose initial state is its [`Default`].
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a client. Each task that does one operation after another needs its own.
    pub fn client(&self) -> Client<S> {
        Client(self.clone())
    }

    /// Writes down what happens beside the operations, such as a fault: `recorder.note("kill", "kill n2")`. No verdict
    /// depends on it.
    pub fn note(&self, kind: &str, what: &str) {
        self.recorder.note(kind, what);
    }

    /// Judges whether the operations are linearizable. `stop` ends the search. If no operation has succeeded, the verdict
    /// is Unknown.
    pub fn check(&self, stop: &dyn Fn() -> bool) -> Verdict {
        let history = self.history();
        let verdict = judge::<S>(&history, &self.tables, Limits::default(), stop);
        unless_idle(&history, verdict)
    }

    /// Panics unless the operations are linearizable.
    ///
    /// # Panics
    /// If they are not linearizable: with the operations that no order explains. If that is unknown: with the reason.
    #[track_caller]
    pub fn assert_linearizable(&self) {
        let (verdict, history) = (self.check(&|| false), self.history());
        assert_valid(&history, &verdict, &|operation| {
            describe(&history, operation)
        });
    }

    fn history(&self) -> History {
        by_parts(self.recorder.history().records().collect())
    }

    /// Returns the history for people: operations and results stand in it as `Debug` writes them. Its events have the
    /// places that a [verdict](Self::check) speaks of.
    pub fn told(&self) -> History {
        let mut records: Vec<EventRecord> = self.recorder.history().records().collect();
        for event in records
            .iter_mut()
            .filter(|event| event.process != Process::Nemesis)
        {
            if event.kind == Kind::Ok && event.value.as_name() == Some("()") {
                event.value = Value::Nil;
            }
            event.function = "".into();
            event.key = Value::Nil;
        }
        rebuilt(records)
    }
}

/// A client of an object, which does one operation after another.
#[derive(Debug)]
pub struct Client<S: Spec>(Recorder<S>);

impl<S: Spec> Client<S> {
    /// Carries out an operation and records its result. If it panics, it may or may not have taken effect.
    pub fn call(&self, op: S::Op, does: impl FnOnce() -> S::Ret) -> S::Ret {
        let begun = self.begin(op);
        let ret = does();
        begun.returned(ret.clone());
        ret
    }

    /// Records an operation of asynchronous code. It begins now, not at the first poll, because some futures start their
    /// work when they are made. If the future is dropped, it may or may not have taken effect.
    pub fn call_async(
        &self,
        op: S::Op,
        does: impl Future<Output = S::Ret>,
    ) -> impl Future<Output = S::Ret> {
        let begun = self.begin(op);
        async move {
            let ret = does.await;
            begun.returned(ret.clone());
            ret
        }
    }

    /// Records that an operation begins. Call this before the operation can have any effect.
    pub fn begin(&self, op: S::Op) -> InFlight<S> {
        let part = S::part(&op).unwrap_or(Value::Nil);
        let name = Value::Text(lock(&self.0.tables).ops.name(op));
        InFlight {
            begun: self.0.recorder.invoke(CALL, part, name),
            tables: Arc::clone(&self.0.tables),
        }
    }
}

/// An operation that has begun. If it is dropped, for example because its task is cancelled, it may or may not have
/// taken effect.
#[derive(Debug)]
#[must_use = "if this is dropped, the outcome of the operation is unknown"]
pub struct InFlight<S: Spec> {
    begun: histories::InFlight,
    tables: SharedTables<S>,
}

impl<S: Spec> InFlight<S> {
    /// Records that it took effect, and what it returned.
    pub fn returned(self, ret: S::Ret) {
        let name = Value::Text(lock(&self.tables).rets.name(ret));
        self.begun.ok(name);
    }

    /// Records that it did not take effect, and never will.
    pub fn failed(self) {
        self.begun.fail();
    }
}
