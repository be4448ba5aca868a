//! Passes scripts into and out of a world, as files.

use std::fs;
use std::io;
use std::path::Path;

use tribunal_engine::generator::{Call, scripted};
use tribunal_engine::nemesis::Nemesis;
use tribunal_engine::script::{Script, ScriptedOperation};
use tribunal_engine::system::RunLog;
use tribunal_engine::system::drive::{Driven, Options};
use tribunal_histories::{EventRecord, Kind, Process};

use super::inner::inner_folder;
use crate::Time;

/// The file with the script, in the folder of a new world.
pub(super) const GIVEN: &str = "script.json";

/// The file to which a run writes its own script, in its folder.
const DONE: &str = "done.json";

/// Returns the script of a run.
fn script_of(log: &RunLog, driven: &Driven, concurrency: usize) -> Script {
    let healed_after = driven.healed_after.unwrap_or(usize::MAX);
    let invocation = |(place, event): (usize, &EventRecord)| {
        let Process::Client(process) = event.process else {
            return None;
        };
        (event.kind == Kind::Invoke).then(|| ScriptedOperation {
            at_us: event.time_ns.unwrap_or_default() / 1_000,
            thread: process as usize % concurrency,
            function: event.function.to_string(),
            key: event.key.clone(),
            value: event.value.clone(),
            is_last: place >= healed_after,
        })
    };

    Script {
        operations: log
            .events()
            .iter()
            .enumerate()
            .filter_map(invocation)
            .collect(),
        faults: log.faults().to_vec(),
        holds: log.holds().to_vec(),
    }
}

/// Returns an operation as a timed call. Its name is never freed, but a world has only one script.
fn call(operation: &ScriptedOperation) -> (u64, usize, Call) {
    let function = operation.function.clone().leak();
    let call = Call::new(function, operation.key.clone(), operation.value.clone());
    (operation.at_us, operation.thread, call)
}

/// Reads the script that a run has written, and removes its file.
pub(super) fn take_script(folder: &Path) -> io::Result<Script> {
    let path = folder.join(DONE);
    let script = serde_json::from_str(&fs::read_to_string(&path)?)?;
    fs::remove_file(&path)?;
    Ok(script)
}

/// Returns the script of this world, if it has one.
pub(crate) fn given_script(time: Time) -> Option<Script> {
    let text = (time == Time::Virtual).then(|| fs::read_to_string(inner_folder().join(GIVEN)))?;
    serde_json::from_str(&text.ok()?).ok()
}

/// Returns the clients and the nemesis of a run. They follow the script of this world, if it has one, and otherwise the
/// plan.
pub(crate) fn as_scripted(time: Time, options: Options) -> Options {
    let Some(script) = given_script(time) else {
        return options;
    };

    // The final operations wait until everything else is over, whatever their times are.
    let (last, first): (Vec<_>, Vec<_>) = script
        .operations
        .iter()
        .partition(|operation| operation.is_last);
    let calls = |operations: Vec<&ScriptedOperation>| scripted(operations.into_iter().map(call));
    Options {
        generator: calls(first),
        final_generator: calls(last),
        nemesis: Nemesis::scripted(script.faults),
        ..options
    }
}

/// Writes the script of a run to its folder, if the run is in a world.
pub(crate) fn keep_script(
    time: Time,
    folder: &Path,
    log: &RunLog,
    driven: &Driven,
    concurrency: usize,
) {
    if time == Time::Virtual {
        let script = script_of(log, driven, concurrency);
        let text = serde_json::to_vec(&script).unwrap_or_default();
        // Without the file, the run cannot be reduced, but nothing else is wrong.
        let _ = fs::create_dir_all(folder).and_then(|()| fs::write(folder.join(DONE), text));
    }
}
