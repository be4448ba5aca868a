//! Workloads that the user defines. The operations come from a list in the file, or from a program.
//!
//! ```toml
//! [workload.locks]
//! model = "mutex"
//! mix = [{ f = "acquire", weight = 3 }, { f = "release" }]
//! ```
//!
//! A program (`operations = ["{here}/ops.py"]`) writes the same on its standard output, a line each. It may write
//! forever, because reading stops when there are enough for the run.
//!
//! ```text
//! {"f": "acquire", "key": "x"}
//! {"f": "read", "final": true}
//! ```
//!
//! Each client carries out the `final` operations once, after all faults have ended.

use std::collections::BTreeSet;
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tribunal_engine::generator::{Call, Generator, calls, seq};
use tribunal_engine::workload::{Options, Workload};

use crate::output::shown;
use crate::server::config::error::CommandLine;
use crate::server::config::workload::{OperationLine, WorkloadTable};
use crate::server::process::program::ProgramStart;

/// How long a program may take to list the operations.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The most different names that operations can have.
const NAMES_MAX: usize = 100;

/// Builds the workload that a table defines. `start` prepares the program that lists the operations, if there is one.
pub(crate) fn build(
    name: &str,
    table: &WorkloadTable,
    options: &Options,
    start: impl FnOnce(&CommandLine) -> Result<ProgramStart, String>,
) -> Result<Workload, String> {
    let Some(command) = &table.operations else {
        let (last, others) = split(&table.mix)?;
        return Ok(Workload::of(mixed(others.into()), in_order(last), options));
    };

    let operations = read_operations(&start(command)?, wanted(options))
        .map_err(|why| format!("the program of [workload.{name}] {why}"))?;
    let (last, others) = split(&operations)?;
    Ok(Workload::of(in_order(others), in_order(last), options))
}

/// Returns how many operations are enough for a run whose pace is random.
fn wanted(options: &Options) -> usize {
    let expected = u64::from(options.rate_per_s) * options.time_limit_us / 1_000_000;
    let enough = usize::try_from(2 * expected + 1_000).unwrap_or(usize::MAX);
    enough.min(options.operations)
}

/// Returns the first lines of a program, up to `wanted`.
fn read_operations(start: &ProgramStart, wanted: usize) -> Result<Vec<OperationLine>, String> {
    let (sender, receiver) = channel();
    // The receiver is gone once there are enough operations.
    let _program = start.spawn(Some(Box::new(move |line| drop(sender.send(line)))))?;

    let deadline = Instant::now() + TIMEOUT;
    let mut operations = Vec::new();
    while operations.len() < wanted {
        let left = deadline.saturating_duration_since(Instant::now());
        let Ok(line) = receiver.recv_timeout(left) else {
            let (seconds, count) = (TIMEOUT.as_secs(), operations.len());
            return Err(format!(
                "wrote only {count} of {wanted} operations in {seconds} s; it must write them faster, or exit"
            ));
        };
        let Some(line) = line else {
            break;
        };
        let operation = serde_json::from_str(&line).map_err(|error| {
            let line = shown(&line);
            format!("wrote {line}; expected an operation such as {{\"f\": \"read\"}} ({error})")
        });
        operations.push(operation?);
    }
    if operations.is_empty() {
        Err("exited without writing an operation".to_owned())
    } else {
        Ok(operations)
    }
}

/// An operation and its weight.
type Weighted = (Call, u32);

/// Splits operations into the ordinary ones and the final ones.
fn split(lines: &[OperationLine]) -> Result<(Vec<Weighted>, Vec<Weighted>), String> {
    let mut parts = (Vec::new(), Vec::new());
    for line in lines {
        let call = Call::new(known(&line.f)?, line.key.clone(), line.value.clone());
        let part = if line.is_final {
            &mut parts.0
        } else {
            &mut parts.1
        };
        part.push((call, line.weight));
    }
    Ok(parts)
}

/// Returns the name of an operation with a static lifetime. There are only a few names, so they may leak.
fn known(name: &str) -> Result<&'static str, String> {
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = names.get(name) {
        return Ok(known);
    }
    if names.len() >= NAMES_MAX {
        return Err(format!(
            "operations have more than {NAMES_MAX} different names (such as `{}`); put the varying part in `key` or `value`",
            shown(name)
        ));
    }
    let kept: &'static str = name.to_owned().leak();
    names.insert(kept);
    Ok(kept)
}

/// Returns these operations one after another.
fn in_order(operations: Vec<Weighted>) -> Box<dyn Generator> {
    let (count, mut next) = (operations.len(), 0);
    let one_more = move |_: &mut _| {
        next += 1;
        operations[next - 1].0.clone()
    };
    calls(one_more).limit(count)
}

/// Draws from these operations forever, according to their weights.
fn mixed(operations: Arc<[Weighted]>) -> Box<dyn Generator> {
    let total: u64 = operations
        .iter()
        .map(|(_, weight)| u64::from(*weight))
        .sum();
    if total == 0 {
        return seq([]);
    }
    calls(move |draw| {
        let mut left = draw.below(total);
        let drawn = operations.iter().find(|(_, weight)| {
            let is_drawn = left < u64::from(*weight);
            left = left.saturating_sub(u64::from(*weight));
            is_drawn
        });
        drawn.expect("the draw is below the total weight").0.clone()
    })
}
