//! Records the operations on an object, in its own types.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tribunal_histories::{
    self as histories, BuildOptions, EventRecord, History, Kind, Process, ProcessReuse, Value,
};

use super::Spec;
use super::typed::{CALL, OP, RET, TablesOf, Typed};
use crate::check::{assert_valid, unless_idle};
use crate::linearizability::judge_described;
use crate::model::any::AnyModel;
use crate::request::{CheckRequest, nothing_to_check};
use crate::verdict::{Verdict, guarded};

/// Records what the clients of an object do. Clones share the record. See the [module](super).
#[derive(Debug)]
pub struct Recorder<S: Spec> {
    recorder: histories::Recorder,
    tables: Arc<Mutex<TablesOf<S>>>,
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

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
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
        let (history, tables) = (self.history(), Arc::new(lock(&self.tables).clone()));
        unless_idle(&history, judged::<S>(&history, &tables, stop))
    }

    /// Panics unless the operations are linearizable.
    ///
    /// # Panics
    /// If they are not linearizable: with the operations that no order explains. If that is unknown: with the reason.
    #[track_caller]
    pub fn assert_linearizable(&self) {
        let verdict = self.check(&|| false);
        let (history, tables) = (self.history(), lock(&self.tables).clone());
        assert_valid(&history, &verdict, &|operation| {
            tables.describe(&history, operation)
        });
    }

    /// Returns the history, in which names stand for operations and results. If all operations have parts, these are
    /// the keys.
    fn history(&self) -> History {
        let mut records: Vec<EventRecord> = self.recorder.history().records().collect();
        let is_whole =
            |event: &EventRecord| event.process != Process::Nemesis && event.key.is_nil();
        if records.iter().any(is_whole) {
            records.iter_mut().for_each(|event| event.key = Value::Nil);
        }
        rebuilt(records)
    }

    /// Returns the history for people: operations and results stand in it as `Debug` writes them. Its events have the
    /// places that a [verdict](Self::check) speaks of.
    pub fn told(&self) -> History {
        let tables = lock(&self.tables);
        let mut records: Vec<EventRecord> = self.recorder.history().records().collect();
        for event in records
            .iter_mut()
            .filter(|event| event.process != Process::Nemesis)
        {
            let text = tables.text(&event.value);
            event.value = match event.kind {
                Kind::Ok if text == "()" => Value::Nil,
                _ => Value::text(&text),
            };
            event.function = "".into();
            event.key = Value::Nil;
        }
        rebuilt(records)
    }
}

/// Returns the history of records that were taken from one.
fn rebuilt(records: Vec<EventRecord>) -> History {
    let options = BuildOptions {
        process_reuse: ProcessReuse::Allow,
        ..BuildOptions::default()
    };
    History::from_records(records, options).expect("it was a history before")
}

fn judged<S: Spec>(
    history: &History,
    tables: &Arc<TablesOf<S>>,
    stop: &dyn Fn() -> bool,
) -> Verdict {
    let name = "specification";
    if history.is_empty() {
        return nothing_to_check(name);
    }
    let model = AnyModel::new(Typed::<S>(Arc::clone(tables)));
    let judged = guarded(name, || {
        let describe = |operation: &_| tables.describe(history, operation);
        judge_described(&model, history, &CheckRequest::new(name), stop, &describe)
    });
    judged.unwrap_or_else(|error| {
        Verdict::unknown(name, error.to_string(), vec!["the whole history".into()])
    })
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
        let name = lock(&self.0.tables).ops.name(OP, op);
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
    tables: Arc<Mutex<TablesOf<S>>>,
}

impl<S: Spec> InFlight<S> {
    /// Records that it took effect, and what it returned.
    pub fn returned(self, ret: S::Ret) {
        let name = lock(&self.tables).rets.name(RET, ret);
        self.begun.ok(name);
    }

    /// Records that it did not take effect, and never will.
    pub fn failed(self) {
        self.begun.fail();
    }
}
