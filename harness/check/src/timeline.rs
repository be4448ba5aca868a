//! Shows the operations of a counterexample as a table, with a drawing of their order in real time.

use tribunal_checkers::{CheckerEntry, Counterexample, registry};
use tribunal_engine::judge::culprits::culprits;
use tribunal_histories::{Loaded, Operation};
use tribunal_report::explain::what;
use tribunal_report::pages::picture::columns::{column_of, events_of};
use tribunal_report::sentences::outcome_name;

/// The most operations in the table.
const ROWS_MAX: usize = 24;

pub(super) fn table(
    loaded: &Loaded,
    checker: &str,
    counterexample: &Counterexample,
) -> Vec<String> {
    let history = &loaded.history;
    let positions = culprits(history, counterexample);
    let shown = positions.iter().take(ROWS_MAX);
    let operations: Vec<_> = shown.filter_map(|at| history.operation(*at)).collect();
    let impossible = match counterexample {
        Counterexample::Core(core) => Some(core.impossible),
        _ => None,
    };
    let entry = registry().iter().find(|entry| entry.name == checker);
    let events = events_of(&operations);
    let heads = ["lines", "time", "client", "operation", "outcome"].map(str::to_owned);
    let mut rows = vec![(heads, "in real time".to_owned())];
    for operation in &operations {
        let mut bar = bar(&events, operation);
        if impossible == Some(operation.invoked) {
            bar += "  ✗ no linearization includes this operation";
        }
        rows.push((cells(loaded, entry, operation), bar));
    }

    // If some operation has no times, the column is left out.
    let timed = rows.iter().all(|(cells, ..)| !cells[1].is_empty());
    let widths: [usize; 5] = std::array::from_fn(|column| {
        let cells = rows.iter().map(|(cells, ..)| cells[column].chars().count());
        cells.max().unwrap_or(0)
    });
    let line = |(cells, bar): &([String; 5], String)| {
        let columns = cells.iter().zip(widths).enumerate();
        let columns = columns.filter(|(column, _)| *column != 1 || timed);
        let cells = columns.map(|(_, (cell, width))| format!("{cell:<width$}  "));
        format!("  {}{bar}", cells.collect::<String>())
    };
    let mut lines: Vec<_> = rows.iter().map(line).collect();
    if positions.len() > ROWS_MAX {
        let more = positions.len() - ROWS_MAX;
        lines.push(format!("  … and {more} more (`--evidence FILE` lists all)"));
    }
    lines
}

/// Returns the cells of an operation: its lines, times, process, description and outcome.
fn cells(loaded: &Loaded, entry: Option<&CheckerEntry>, operation: &Operation) -> [String; 5] {
    let history = &loaded.history;
    let line = |at: usize| {
        loaded
            .lines
            .get(at)
            .map_or_else(String::new, u32::to_string)
    };

    let seconds = |at: usize| {
        let nanoseconds = history.events()[at].time_ns();
        nanoseconds.map(|time| format!("{}.{:06}", time / 1_000_000_000, time / 1_000 % 1_000_000))
    };

    let returned = operation.returned.map_or_else(String::new, line);
    let time = match (seconds(operation.invoked), operation.returned.map(seconds)) {
        (Some(invoked), Some(Some(returned))) => format!("{invoked}–{returned}"),
        (Some(invoked), None) => format!("{invoked}–"),
        _ => String::new(),
    };

    [
        format!("{}–{returned}", line(operation.invoked)),
        time,
        operation.process.to_string(),
        what(history, entry, operation),
        outcome_name(operation.outcome).to_owned(),
    ]
}

/// Returns the bar of an operation, with a column for each event of the table: `  ├──┤`. If the operation never
/// returned, the bar has no right end.
fn bar(events: &[usize], operation: &Operation) -> String {
    let from = column_of(events, operation.invoked);
    let blank = " ".repeat(from);
    match operation.returned.map(|end| column_of(events, end)) {
        Some(to) => format!("{blank}├{}┤", "─".repeat(to - from - 1)),
        None => format!("{blank}├{}…", "─".repeat(events.len() - from)),
    }
}
