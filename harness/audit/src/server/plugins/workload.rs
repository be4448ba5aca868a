//! Workloads that the user defines. The operations come from a list in the file, or from a program.
//!
//! ```toml
//! [workload.locks]
//! model = "mutex"
//! mix = [{ f = "acquire", weight = 3 }, { f = "release" }]
//! ```
//!
//! A program (`operations = ["{here}/ops.py"]`) writes the same on its standard output, a line each. It may write
//! forever: once there are enough for the run, only a limited number of further lines is searched for `final` ones.
//!
//! ```text
//! {"f": "acquire", "key": "x"}
//! {"f": "read", "final": true}
//! ```
//!
//! Each client carries out the `final` operations after all faults have ended. It repeats a read that fails.
//! Some other operations are kept for the probes after the faults: what the run has not reached, or else the last few.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tribunal_engine::judge::evidence::Limit;
use tribunal_engine::judge::omission::kinds::OPERATIONS_UNUSED;
use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::generator::{Call, Generator, calls, once, seq};
use tribunal_engine::plan::workload::{Options, Workload, retried};
use tribunal_engine::util::quantity::{counted, grouped};

use crate::config::error::CommandLine;
use crate::config::tables::workload::{OperationLine, WorkloadTable};
use crate::output::{end_of_log, shown};
use crate::platform::process::program::ProgramStart;
use crate::world::RunInput;

/// How long a program may take to list the operations.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The most lines that are read beyond those that a run needs, and the longest time for that.
const EXTRA_LINES_MAX: usize = 50_000;
const EXTRA_TIME: Duration = Duration::from_secs(5);

/// The same limit for a program that has already listed a final operation, as an endless one must.
const EXTRA_LINES_AFTER_FINAL: usize = 5_000;

/// Lines are taken in batches of this size, because a switch of threads for each is slow in virtual time.
const BATCH: usize = 256;

/// The most different names that operations can have.
const NAMES_MAX: usize = 100;

/// The most operations that are kept for the probes, beyond those that a run needs before them.
const SPARE: usize = 1_000;

/// The most operations at the end of a list that are reserved for the probes.
const RESERVED_MAX: usize = 8;

/// The operations of one of the user's workloads. That of a built-in workload is empty.
#[derive(Clone, Default)]
pub(crate) struct Listing {
    /// The number of operations that are not final, if a program has listed them.
    count: usize,
    /// The number of those that the run can use before the faults end.
    kept: Option<usize>,
    /// True if the program was stopped before its end.
    is_cut: bool,
    /// Makes the operations that are not final, without a pace or a limit.
    pub(crate) operations: Option<Box<dyn Generator>>,
    /// Their names.
    pub(crate) functions: BTreeSet<&'static str>,
    pub(crate) finals: Vec<Call>,
}

/// Returns how many operations at the end of a list are reserved for the probes: about a quarter of a short one.
fn reserve_of(length: usize) -> usize {
    ((length + 1) / 4).min(RESERVED_MAX)
}

impl Listing {
    /// Returns the number of operations before the faults end, if a program has listed them.
    pub(crate) fn available(&self) -> Option<usize> {
        self.kept
    }

    /// Returns the number of reserved operations, if only those are left after this many have begun.
    pub(crate) fn reserved(&self, begun: usize) -> usize {
        let left = self.count.saturating_sub(begun);
        if !self.is_cut && left == reserve_of(self.count) {
            left
        } else {
            0
        }
    }

    /// Returns what a run has left out that began this many operations before the faults ended.
    pub(crate) fn omission(&self, begun: usize) -> Option<Limit> {
        let listed = self.count;
        if self.is_cut {
            let omission = OPERATIONS_UNUSED
                .case(
                    "operations-unread",
                    format!(
                        "the workload's program was stopped after {}: any final operations must come before that",
                        counted(listed as u64, "line")
                    ),
                )
                .minor();
            return self.finals.is_empty().then_some(omission);
        }
        (begun + self.reserved(begun) < listed).then_some(
            OPERATIONS_UNUSED
                .case(
                    "operations-left",
                    format!(
                        "a run ended after {} of {}: raise --time-limit, --rate or --ops",
                        grouped(begun as u64),
                        counted(listed as u64, "listed operation")
                    ),
                )
                .minor(),
        )
    }
}

/// Builds the workload that a table defines. `start` prepares the program that lists the operations, if there is one.
pub(crate) fn build(
    name: &str,
    table: &WorkloadTable,
    options: &Options,
    input: &RunInput,
    start: impl FnOnce(&CommandLine) -> Result<ProgramStart, String>,
) -> Result<(Workload, Listing), String> {
    let (wanted, options) = (wanted(options), &input.workload_options(*options));
    let (lines, mut listing) = match &table.operations {
        Some(command) => read_operations(&start(command)?, wanted)
            .map_err(|why| format!("the program of [workload.{name}] {why}"))?,
        None => (table.mix.clone(), Listing::default()),
    };
    let declarations = table.declarations();
    let (last, others) = split(&lines)?;
    listing.functions = others.iter().map(|(call, _)| call.function).collect();
    listing.finals = last.iter().map(|(call, _)| call.clone()).collect();

    let operations = if table.operations.is_some() {
        let kept = wanted.min(others.len() - reserve_of(others.len()));
        let again = mixed(repeatable(&others, declarations), Vec::new());
        let all = in_order(others);
        listing.kept = Some(kept);
        listing.operations = Some(seq([all.clone(), again]));
        all.limit(kept)
    } else {
        let ordinary = lines.iter().filter(|it| !it.is_final).enumerate();
        let numbered = ordinary.filter(|it| it.1.is_numbered).map(|it| it.0);
        listing
            .operations
            .insert(mixed(others.into(), numbered.collect()))
            .clone()
    };
    Ok((
        Workload::of(operations, finally(last, declarations), options),
        listing,
    ))
}

/// Returns the operations of a list that can be made again after its end. Unless that is declared, these are the reads,
/// and the calls that the list has more than once.
fn repeatable(operations: &[Weighted], declarations: Declarations) -> Arc<[Weighted]> {
    let mut counts = BTreeMap::new();
    for (position, (call, _)) in operations.iter().enumerate() {
        let entry = counts.entry((call.function, &call.key, &call.value));
        entry.or_insert((call, position, 0)).2 += 1;
    }

    let mut calls = Vec::from_iter(counts.into_values());
    calls.retain(|(call, _, count)| {
        let operation = declarations.of(call.function);
        operation
            .repeatable
            .unwrap_or(*count > 1 || !operation.is_update(&call.value))
    });

    // The name of a declared operation must not affect a draw. Stored runs rely on the order of the others.
    calls
        .sort_by_key(|&(call, position, _)| declarations.declared(call.function).map(|_| position));
    calls
        .into_iter()
        .map(|(call, ..)| (call.clone(), 1))
        .collect()
}

/// Returns how many operations are enough for a run whose pace is random.
pub(crate) fn wanted(options: &Options) -> usize {
    let expected = u64::from(options.rate_per_s) * options.time_limit_us / 1_000_000;
    let enough = usize::try_from(2 * expected + 1_000).unwrap_or(usize::MAX);
    enough.min(options.operations)
}

/// Returns the first operations of a program, `wanted` and some spare ones, and all its final ones.
fn read_operations(
    start: &ProgramStart,
    wanted: usize,
) -> Result<(Vec<OperationLine>, Listing), String> {
    let (sender, receiver) = channel();
    let mut taken: usize = 0;
    let mut program = start.spawn(Some(Box::new(move |line| {
        // The receiver is gone once there are enough operations.
        let _ = sender.send(line);
        taken += 1;
        if taken.is_multiple_of(BATCH) {
            std::thread::sleep(Duration::from_millis(1));
        }
    })))?;

    let mut deadline = Instant::now() + TIMEOUT;
    let mut operations = Vec::new();
    let mut count = 0;
    let mut is_cut = true;
    let mut lines = 0..wanted.saturating_add(EXTRA_LINES_MAX);
    while lines.next().is_some() {
        let next = receiver
            .try_recv()
            .or_else(|_| receiver.recv_timeout(deadline.saturating_duration_since(Instant::now())));
        let line = match next {
            Ok(Some(line)) => line,
            Ok(None) => {
                if let Some(status) = program.ended_within(EXTRA_TIME).filter(|it| !it.success()) {
                    return Err(format!("failed ({status}){}", end_of_log(&start.log)));
                }
                if operations.is_empty() {
                    return Err("exited without writing an operation".to_owned());
                }
                is_cut = false;
                break;
            }
            Err(_) if count >= wanted => break,
            Err(_) => {
                let seconds = TIMEOUT.as_secs();
                return Err(format!(
                    "wrote only {count} of {wanted} operations in {seconds} s; it must write them faster, or exit"
                ));
            }
        };
        if count >= wanted + SPARE && !line.contains("final") {
            count += 1;
            continue;
        }

        let operation = parse_operation(&line)?;
        count += usize::from(!operation.is_final);
        if operation.is_final && count < wanted {
            lines.end = wanted.saturating_add(EXTRA_LINES_AFTER_FINAL);
        }
        if count == wanted {
            deadline = Instant::now() + EXTRA_TIME;
        }
        if operation.is_final || count <= wanted + SPARE {
            operations.push(operation);
        }
    }
    let listing = Listing {
        count,
        is_cut,
        ..Listing::default()
    };
    Ok((operations, listing))
}

fn parse_operation(line: &str) -> Result<OperationLine, String> {
    let why = match serde_json::from_str::<OperationLine>(line) {
        Ok(operation) if !operation.is_numbered => return Ok(operation),
        Ok(_) => "`numbered` is only for `mix`".to_owned(),
        Err(error) => error.to_string(),
    };
    let line = shown(line);
    Err(format!(
        "wrote {line}; expected an operation such as {{\"f\": \"read\"}} ({why})"
    ))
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
    // The generator may be copied for each operation.
    let operations: Arc<[Weighted]> = operations.into();
    let one_more = move |_: &mut _| {
        next += 1;
        operations[next - 1].0.clone()
    };
    calls(one_more).limit(count)
}

/// Returns the final operations of a client. Its first read may meet a connection that a fault has broken.
fn finally(operations: Vec<Weighted>, declarations: Declarations) -> Box<dyn Generator> {
    seq(operations.into_iter().map(|(call, _)| {
        let operation = declarations.of(call.function);
        if operation
            .repeatable
            .unwrap_or(!operation.is_update(&call.value))
        {
            retried([call])
        } else {
            once(call)
        }
    }))
}

/// Draws from these operations forever, according to their weights. Those at the `numbered` indexes get unique values:
/// of two, one gets 1, 3, 5 and the other 2, 4, 6. So the values of each are the same for any draws, as probes require.
fn mixed(operations: Arc<[Weighted]>, numbered: Vec<usize>) -> Box<dyn Generator> {
    let total: u64 = operations
        .iter()
        .map(|(_, weight)| u64::from(*weight))
        .sum();
    if total == 0 {
        return seq([]);
    }

    let step = numbered.len() as i64;
    let mut numbers: BTreeMap<usize, i64> = numbered.into_iter().zip(1..).collect();
    calls(move |draw| {
        let mut left = draw.below(total);
        let drawn = operations.iter().position(|(_, weight)| {
            let is_drawn = left < u64::from(*weight);
            left = left.saturating_sub(u64::from(*weight));
            is_drawn
        });
        let drawn = drawn.expect("the draw is below the total weight");

        let mut call = operations[drawn].0.clone();
        if let Some(number) = numbers.get_mut(&drawn) {
            call.value = (*number).into();
            *number += step;
        }
        call
    })
}
