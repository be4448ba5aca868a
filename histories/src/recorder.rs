//! Records what a Rust program does with an object, for tests of asynchronous code, of threads, or of a client of a
//! server.
//!
//! ```
//! use tribunal_histories::{Recorder, Value};
//!
//! let recorder = Recorder::new();
//! let write = recorder.invoke("write", Value::Nil, 5);
//! // … the program writes 5 …
//! write.ok(Value::Nil);
//! assert_eq!(recorder.history().operations().count(), 1);
//! ```

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::builder::{BuildOptions, ProcessReuse};
use crate::event::{EventRecord, Kind, Process};
use crate::history::History;
use crate::value::Value;

/// Records what the clients of an object do, from any number of threads and tasks.
///
/// A recorder is one client, and each clone of it is another. All write to the same history. If it matters which client
/// does something, as with locks and sessions, give each task its own clone:
///
/// ```
/// use tribunal_histories::{Recorder, Value};
///
/// let recorder = Recorder::new();
/// let (task_a, task_b) = (recorder.clone(), recorder.clone());
/// task_a.invoke("acquire", Value::Nil, Value::Nil).ok(Value::Nil);
/// task_b.invoke("acquire", Value::Nil, Value::Nil).fail();
/// task_a.invoke("release", Value::Nil, Value::Nil).ok(Value::Nil);
/// let clients: Vec<_> = recorder.history().operations().map(|operation| operation.process.to_string()).collect();
/// assert_eq!(clients, ["0", "1", "0"]);
/// ```
#[derive(Debug)]
pub struct Recorder {
    recording: Arc<Mutex<Recording>>,
    client: usize,
}

/// The history of all clients.
#[derive(Debug, Default)]
struct Recording {
    events: Vec<EventRecord>,
    /// For each client, its processes that have no operation in flight.
    idle: Vec<BTreeSet<u32>>,
    /// The number of processes.
    processes: u32,
}

impl Recording {
    fn new_client(&mut self) -> usize {
        self.idle.push(BTreeSet::new());
        self.idle.len() - 1
    }

    /// Returns the first idle process of a client. A client that does several things at once has a process for each.
    fn begin(&mut self, client: usize) -> u32 {
        self.idle[client].pop_first().unwrap_or_else(|| {
            self.processes += 1;
            self.processes - 1
        })
    }
}

fn lock(recording: &Mutex<Recording>) -> MutexGuard<'_, Recording> {
    recording.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Default for Recorder {
    fn default() -> Self {
        let mut recording = Recording::default();
        let client = recording.new_client();
        Self {
            recording: Arc::new(Mutex::new(recording)),
            client,
        }
    }
}

/// A clone is another client of the same object.
impl Clone for Recorder {
    fn clone(&self) -> Self {
        Self {
            recording: Arc::clone(&self.recording),
            client: lock(&self.recording).new_client(),
        }
    }
}

impl Recorder {
    /// Returns a recorder with an empty history.
    pub fn new() -> Self {
        Self::default()
    }

    /// Records that an operation begins. Call this before the program does any part of the operation. If the program
    /// has only one object, its key is nil.
    pub fn invoke(
        &self,
        function: &str,
        key: impl Into<Value>,
        input: impl Into<Value>,
    ) -> InFlight {
        let (key, input) = (key.into(), input.into());

        let mut recording = lock(&self.recording);
        let process = recording.begin(self.client);
        let client = Process::Client(process);
        let begun = EventRecord::new(client, Kind::Invoke, function, key, input);
        recording.events.push(begun.clone());

        InFlight {
            recording: Arc::clone(&self.recording),
            client: self.client,
            process,
            begun: Some(begun),
        }
    }

    /// Writes down what happens beside the operations, such as a fault: `recorder.note("kill", "kill n2")`. Checkers
    /// skip it, and reports show it.
    pub fn note(&self, kind: &str, what: &str) {
        let (nobody, what) = (Value::Nil, Value::text(what));
        let event = EventRecord::new(Process::Nemesis, Kind::Info, kind, nobody, what);
        lock(&self.recording).events.push(event);
    }

    /// Returns the operations so far. Those in flight may have happened or not.
    ///
    /// # Panics
    ///
    /// Never, because a process has one operation at a time.
    pub fn history(&self) -> History {
        let events = lock(&self.recording).events.clone();
        // A client that does not know how an operation ended is still the same client.
        let options = BuildOptions {
            process_reuse: ProcessReuse::Allow,
            ..BuildOptions::default()
        };
        let history = History::from_records(events, options);
        history.expect("a process has one operation at a time")
    }
}

/// An operation that has begun. If it is dropped, for example because its task is cancelled or panics, it may have
/// happened or not.
#[derive(Debug)]
#[must_use = "if this is dropped, the outcome of the operation is unknown"]
pub struct InFlight {
    recording: Arc<Mutex<Recording>>,
    client: usize,
    process: u32,
    /// The invocation, until the outcome is recorded.
    begun: Option<EventRecord>,
}

impl InFlight {
    /// Records that the operation happened and what it returned, or nil if it returned nothing. Call this when the
    /// program has the result.
    pub fn ok(mut self, output: impl Into<Value>) {
        self.end(Kind::Ok, Some(output.into()));
    }

    /// Records that the operation did not happen and never will.
    pub fn fail(mut self) {
        self.end(Kind::Fail, None);
    }

    /// Records the outcome, with the returned value or, if there is none, the argument.
    fn end(&mut self, kind: Kind, output: Option<Value>) {
        let Some(begun) = self.begun.take() else {
            return;
        };
        let value = output.unwrap_or_else(|| begun.value.clone());
        let ended = EventRecord {
            kind,
            value,
            ..begun
        };

        let mut recording = lock(&self.recording);
        recording.events.push(ended);
        recording.idle[self.client].insert(self.process);
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.end(Kind::Info, None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Outcome;

    /// Returns the client, the outcome and the result of each operation.
    fn told(recorder: &Recorder) -> Vec<(String, Outcome, String)> {
        let history = recorder.history();
        let operations = history.operations().map(|operation| {
            let process = operation.process.to_string();
            let output = history.value(operation.output).to_string();
            (process, operation.outcome, output)
        });
        operations.collect()
    }

    fn expected<const N: usize>(
        lines: [(&str, Outcome, &str); N],
    ) -> Vec<(String, Outcome, String)> {
        let owned = |(process, outcome, output): (&str, _, &str)| {
            (process.to_owned(), outcome, output.to_owned())
        };
        lines.map(owned).to_vec()
    }

    #[test]
    fn operations_have_the_outcomes_that_were_written_down() {
        let recorder = Recorder::new();
        recorder.invoke("write", "x", 1).ok(Value::Nil);
        recorder.invoke("get", "x", 7).ok(Value::Nil);
        recorder
            .invoke("cas", "x", Value::list([2.into(), 3.into()]))
            .fail();
        drop(recorder.invoke("write", "x", 4));
        let read = recorder.invoke("read", "x", Value::Nil);
        recorder.invoke("read", "y", Value::Nil).ok(7);
        read.ok(1);

        let lines = [
            ("0", Outcome::Ok, "nil"),
            ("0", Outcome::Ok, "nil"),
            ("0", Outcome::Fail, "[2 3]"),
            ("0", Outcome::Info, "nil"),
            ("0", Outcome::Ok, "1"),
            ("1", Outcome::Ok, "7"),
        ];
        assert_eq!(told(&recorder), expected(lines));
    }

    #[test]
    fn a_clone_is_a_client_of_its_own_whatever_became_of_its_operations() {
        let recorder = Recorder::new();
        let (one, other) = (recorder.clone(), recorder.clone());
        drop(one.invoke("acquire", "lock", Value::Nil));
        other.invoke("acquire", "lock", Value::Nil).fail();
        one.invoke("release", "lock", Value::Nil)
            .ok(Value::Bool(true));

        let lines = [
            ("0", Outcome::Info, "nil"),
            ("1", Outcome::Fail, "nil"),
            ("0", Outcome::Ok, "true"),
        ];
        assert_eq!(told(&recorder), expected(lines));
    }
}
