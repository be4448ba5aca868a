//! The script of a run: the clients' operations and the faults, each with its time. Some of them can be left out.
//!
//! For example, a run had 400 operations and three cuts. In another world, only 5 of these operations and the second
//! cut are repeated, each at its original time and by its original client:
//!
//! ```text
//! 9.1 s  partition n1 | n2 n3
//! 9.9 s  client 1 writes 7
//! 10.2 s client 3 reads
//! ```

use std::fs;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};
use tribunal_engine::generator::{Call, scripted};
use tribunal_engine::nemesis::{Fault, Nemesis};
use tribunal_engine::system::RunLog;
use tribunal_engine::system::drive::{Driven, Options};
use tribunal_histories::{EventRecord, Kind, Process, Value};

use super::inner::{inner_folder, is_in_world};

/// See the [module](self).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Script {
    pub(super) operations: Vec<ScriptedOperation>,
    /// The faults and the events that end them, with their times in microseconds.
    pub(super) faults: Vec<(u64, Fault)>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct ScriptedOperation {
    pub(super) at_us: u64,
    /// The position of its client among those that exist at the same time.
    pub(super) thread: usize,
    function: String,
    key: Value,
    pub(super) value: Value,
    /// True if it began after all faults had ended.
    pub(super) is_last: bool,
}

/// The file with the script, in the folder of a new world.
pub(super) const GIVEN: &str = "script.json";

/// The file to which a run writes its own script, in its folder.
const DONE: &str = "done.json";

impl ScriptedOperation {
    #[cfg(test)]
    pub(super) fn new(at_us: u64, thread: usize, value: impl Into<Value>) -> Self {
        Self {
            at_us,
            thread,
            function: "write".to_owned(),
            key: Value::Nil,
            value: value.into(),
            is_last: false,
        }
    }

    fn of(event: &EventRecord, concurrency: usize, is_last: bool) -> Option<Self> {
        let Process::Client(process) = event.process else {
            return None;
        };
        (event.kind == Kind::Invoke).then(|| Self {
            at_us: event.time_ns.unwrap_or_default() / 1_000,
            thread: process as usize % concurrency,
            function: event.function.to_string(),
            key: event.key.clone(),
            value: event.value.clone(),
            is_last,
        })
    }

    /// Returns whether the operation may change something.
    pub(super) fn is_update(&self) -> bool {
        !["read", "poll"].contains(&&*self.function)
    }

    /// Returns the call. The names of functions are never freed, but a world has only one script.
    fn call(&self) -> (u64, usize, Call) {
        let function = self.function.clone().leak();
        let call = Call::new(function, self.key.clone(), self.value.clone());
        (self.at_us, self.thread, call)
    }
}

impl Script {
    /// Returns the script of a run.
    fn of(log: &RunLog, driven: &Driven, concurrency: usize) -> Self {
        let healed_after = driven.healed_after.unwrap_or(usize::MAX);
        let events = log.events().iter().enumerate();
        let operations = events.filter_map(|(place, event)| {
            ScriptedOperation::of(event, concurrency, place >= healed_after)
        });
        Self {
            operations: operations.collect(),
            faults: log.faults().to_vec(),
        }
    }

    /// Returns the number of operations and faults.
    pub(super) fn len(&self) -> usize {
        self.operations.len() + self.fault_starts().len()
    }

    /// Returns the positions of all faults, without the events that end them.
    pub(super) fn fault_starts(&self) -> Vec<usize> {
        let faults = self.faults.iter().enumerate();
        let fault_starts = faults.filter(|(_, (_, fault))| !fault.is_end());
        fault_starts.map(|(place, _)| place).collect()
    }

    /// Returns the position of the event that ends a fault, if it ended.
    fn end_of(&self, strike: usize) -> Option<usize> {
        let (_, fault) = &self.faults[strike];
        let later = &self.faults[strike + 1..];
        let end = later.iter().position(|(_, other)| other.ends(fault));
        end.map(|place| strike + 1 + place)
    }

    /// Returns a script with only these operations and faults, which are given by their positions.
    pub(super) fn with(&self, operations: &[usize], fault_starts: &[usize]) -> Self {
        let ends = fault_starts
            .iter()
            .filter_map(|strike| self.end_of(*strike));
        let mut faults: Vec<usize> = fault_starts.iter().copied().chain(ends).collect();
        faults.sort_unstable();
        faults.dedup();
        Self {
            operations: { operations.iter() }
                .map(|place| self.operations[*place].clone())
                .collect(),
            faults: { faults.iter() }
                .map(|place| self.faults[*place].clone())
                .collect(),
        }
    }

    /// Returns all scripts from which `size` consecutive operations or faults are left out. The last ones are left out
    /// first.
    pub(super) fn without_runs_of(&self, size: usize) -> Vec<Self> {
        let (operations, fault_starts) = (self.operations.len(), self.fault_starts());
        let all: Vec<usize> = (0..self.len()).collect();
        let less = all.chunks(size.max(1)).rev().map(|left_out| {
            let kept = all.iter().filter(|place| !left_out.contains(place));
            let (first, rest): (Vec<usize>, Vec<usize>) =
                kept.partition(|place| **place < operations);
            let rest: Vec<usize> = rest
                .iter()
                .map(|place| fault_starts[place - operations])
                .collect();
            self.with(&first, &rest)
        });
        less.filter(|script| !script.operations.is_empty())
            .collect()
    }

    /// Reads the script of a run, and removes its file.
    pub(super) fn take(folder: &Path) -> io::Result<Self> {
        let path = folder.join(DONE);
        let script = serde_json::from_slice(&fs::read(&path)?)?;
        fs::remove_file(&path)?;
        Ok(script)
    }
}

/// Returns the clients and the nemesis of a run. They follow the script of this world, if it has one, and otherwise the
/// plan.
pub fn as_scripted(options: Options) -> Options {
    let path = inner_folder().join(GIVEN);
    let script = fs::read(path).ok().filter(|_| is_in_world());
    let script = script.and_then(|text| serde_json::from_slice::<Script>(&text).ok());
    let Some(script) = script else {
        return options;
    };

    // The final operations wait until everything else is over, whatever their times are.
    let (last, first): (Vec<_>, Vec<_>) =
        { script.operations.iter() }.partition(|operation| operation.is_last);
    let calls = |operations: Vec<&ScriptedOperation>| {
        scripted(operations.into_iter().map(ScriptedOperation::call))
    };
    Options {
        generator: calls(first),
        final_generator: calls(last),
        nemesis: Nemesis::scripted(script.faults),
        ..options
    }
}

/// Writes the script of a run to its folder, if the run is in a world.
pub fn keep_script(folder: &Path, log: &RunLog, driven: &Driven, concurrency: usize) {
    if is_in_world() {
        let script = Script::of(log, driven, concurrency);
        let text = serde_json::to_vec(&script).unwrap_or_default();
        // Without the file, the run cannot be reduced, but nothing else is wrong.
        let _ = fs::create_dir_all(folder).and_then(|()| fs::write(folder.join(DONE), text));
    }
}
