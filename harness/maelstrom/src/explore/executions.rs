//! The result of each history that was executed. These are facts about the program, so all tables share them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tribunal_histories::fingerprint;

use super::effects::Effects;
use super::halt::{Cause, Halt, compare};
use crate::members::Members;
use crate::solo::{HORIZON, History, Input, Output, printed_state};

/// Returns the outputs of the last inputs of a history, as [`Pool::execute`](crate::solo::Pool::execute) does.
pub(super) type Execute = Box<dyn Fn(&History) -> Result<Vec<Output>, String> + Send + Sync>;

/// The result of the last input of a history.
#[derive(Debug, Default)]
pub(super) struct Executed {
    pub(super) effects: Arc<Effects>,
    /// The fingerprint of the state that the node printed.
    pub(super) printed: Option<u64>,
    pub(super) folder: Option<u64>,
    pub(super) is_ready: bool,
    pub(super) elapsed: Duration,
    /// For a timeout, the name of its timer, and the number of waits that were possible instead.
    pub(super) timer: Option<String>,
    pub(super) waits: usize,
    /// True if the node has no deadline, so that more time would not wake it.
    pub(super) is_asleep: bool,
}

#[derive(Default)]
pub(super) struct Known {
    results: BTreeMap<u64, Arc<Executed>>,
    pub(super) executions: u64,
    pub(super) prints_state: bool,
    /// True once a running node has changed its files.
    pub(super) changes_files: bool,
    /// The names of the timers that nodes had.
    pub(super) timers: BTreeSet<String>,
    /// The reason why no search of this program can be trusted.
    pub(super) halt: Option<Halt>,
    /// Two histories that print the same state, and behave differently. Searches go on without such merges.
    pub(super) incomplete_state: Option<Halt>,
}

pub(super) struct Executions {
    execute: Execute,
    pub(super) members: Members,
    known: Mutex<Known>,
}

impl Executions {
    pub(super) fn new(execute: Execute, members: Members) -> Self {
        Self {
            execute,
            members,
            known: Mutex::default(),
        }
    }

    pub(super) fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps the first error as the reason to halt.
    pub(super) fn or_halt<T>(&self, result: Result<T, Halt>) -> Option<T> {
        result
            .map_err(|halt| _ = self.known().halt.get_or_insert(halt))
            .ok()
    }

    /// Returns the result of a history, unless it is new and executions have halted.
    pub(super) fn result(&self, history: &History) -> Option<Arc<Executed>> {
        let known = self.known();
        let is_needed = known.halt.is_none() && !known.results.contains_key(&history.key());
        drop(known);

        if is_needed {
            self.or_halt(self.execute(history));
        }
        self.known().results.get(&history.key()).cloned()
    }

    /// Returns the result of a timeout after a history.
    pub(super) fn next_timeout(&self, history: &History) -> Option<Arc<Executed>> {
        self.result(&history.then([&Input::Timeout]))
    }

    /// Executes a history. Inputs that are repeated on the way must have the same effects as before.
    fn execute(&self, history: &History) -> Result<(), Halt> {
        let inputs = history.inputs();
        let failed = |why| Halt::failed(history.node, inputs, why);
        let outputs = (self.execute)(history).map_err(failed)?;

        let mut known = self.known();
        known.executions += 1;
        for (at, output) in (inputs.len() - outputs.len()..).zip(outputs) {
            let effects = Effects::of(&output, self.members).map_err(failed)?;
            let key = history.key_at(at + 1);
            if let Some(earlier) = known.results.get(&key) {
                let runs = [
                    (&inputs[..at], &*earlier.effects),
                    (&inputs[..at], &effects),
                ];
                compare(history.node, &inputs[at], runs, Cause::Nondeterminism)?;
                continue;
            }

            let executed = Executed {
                printed: printed_state(&output.stderr).map(fingerprint),
                folder: output.folder,
                is_ready: output.is_ready,
                elapsed: output.elapsed,
                timer: (inputs[at] == Input::Timeout)
                    .then(|| effects.timer_names(output.elapsed).remove(0)),
                waits: output.waits.len(),
                is_asleep: output.waits.is_empty() && output.longest_sleep > HORIZON / 2,
                effects: Arc::new(effects),
            };
            let started = known.results.get(&history.key_at(1));
            known.changes_files |= started.is_some_and(|it| it.folder != executed.folder);
            known.prints_state |= executed.printed.is_some();
            known.timers.extend(executed.timer.clone());
            known.results.insert(key, Arc::new(executed));
        }
        Ok(())
    }
}
