//! Checks histories that have only completions, with checkers that need no real-time order.
//!
//! For example, `add 4`, `add -1` and a final read of 4 were recorded without invocations. Nothing says which of them
//! overlapped, so all are taken to overlap, except that final reads come last. What is wrong even then is wrong in every
//! real order.

use rustc_hash::FxHashMap;
use tribunal_histories::{
    BuildOptions, EventRecord, History, Operation, Order, Process, ProcessReuse,
};

use crate::entry::CheckerEntry;
use crate::plain::final_reads::is_declared_final;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Counterexample, Judgement, Verdict};

/// The checkers that never look at the order of operations.
const ORDERLESS: &[&str] = &["unique-ids", "long-fork", "g2"];

/// The checkers that can refute a read although all operations overlap.
const OVERLAPPING: &[&str] = &["bank"];

/// The checkers that also need to know which reads came last.
const WITH_FINAL_READS: &[&str] = &["pn-counter", "set", "set-full", "total-queue"];

/// Judges a history of completions.
///
/// # Errors
/// If the checker needs the real-time order, or the history does not fit.
pub(crate) fn check(
    entry: &CheckerEntry,
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let checker = entry.name;
    if ORDERLESS.contains(&checker) {
        return (entry.check)(history, request, stop);
    }
    let is_final = |operation: &Operation| {
        is_declared_final(history, operation) || history.function(operation.function) == "drain"
    };
    let (finals, others): (Vec<_>, Vec<_>) = history.operations().partition(is_final);
    let needs_finals = WITH_FINAL_READS.contains(&checker);
    if !(OVERLAPPING.contains(&checker) || needs_finals && !finals.is_empty()) {
        let remedy = if needs_finals {
            "; mark the reads that began after everything else with `:final? true`"
        } else if entry.has_levels() {
            "; use `--order session` to check only the order within each client"
        } else {
            ""
        };
        return Err(CheckError::NoRealTime { checker, remedy });
    }

    // For each event of the new history, its position in the old one.
    let mut positions = Vec::new();
    for group in [others, finals] {
        positions.extend(group.iter().map(|operation| operation.invoked));
        positions.extend(
            group
                .iter()
                .filter_map(|operation| history.pair(operation.invoked)),
        );
    }
    let mut verdict =
        (entry.check)(&overlapping(history, &positions), request, stop).map_err(|mut error| {
            if let CheckError::Misfit { event, .. } = &mut error {
                *event = positions[*event - 1] + 1;
            }
            error
        })?;
    restore(&mut verdict, &positions);
    Ok(verdict)
}

/// Returns the events at these positions. Operations of one client overlap there, so each gets a name of its own: `3`,
/// `3+8`.
fn overlapping(history: &History, positions: &[usize]) -> History {
    let mut first = FxHashMap::default();
    let records = positions.iter().map(|position| {
        let record = history.record(*position);
        let invoked = history
            .pair(*position)
            .map_or(*position, |pair| pair.min(*position));
        let client = record.process;
        let process = if *first.entry(client).or_insert(invoked) == invoked {
            client
        } else {
            Process::named(&format!("{client}+{invoked}"))
        };
        EventRecord { process, ..record }
    });
    let options = BuildOptions {
        order: Order::File,
        process_reuse: ProcessReuse::Allow,
    };
    History::from_records(records, options).expect("every operation has its own client")
}

/// Makes the counterexamples of a verdict refer to the original history.
fn restore(verdict: &mut Verdict, positions: &[usize]) {
    if let Judgement::Invalid { counterexample } = &mut verdict.judgement {
        let operations = match counterexample {
            Counterexample::Elements { read, .. } | Counterexample::OutOfBounds { read, .. } => {
                std::slice::from_mut(read)
            }
            Counterexample::Contradiction { operations, .. } => operations,
            _ => &mut [],
        };
        operations
            .iter_mut()
            .for_each(|operation| *operation = positions[*operation]);
    }
    verdict
        .parts
        .iter_mut()
        .for_each(|part| restore(part, positions));
}
