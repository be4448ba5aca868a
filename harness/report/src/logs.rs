//! The nodes' logs side by side, as text.
//!
//! ```text
//! index        1         2          3
//! n1 (leader)  [t1 x=1]  [t1 x=2]    t3 x=4
//! n2           [t1 x=1]   t2 x=3     t3 x=4
//!                        ^^^^^^^^
//! ```

mod of_story;

use tribunal_histories::protocol_events::Protocol;
use tribunal_histories::protocol_events::diagram::{Cell, LogDiagram, Row};

use crate::escape;

/// The most characters of a value, except in the marked column.
const VALUE_MAX: usize = 12;

/// The legend for values that are digests.
pub(crate) const DIGESTS: &str = "# hash of the log so far";

/// The logs of all nodes around a violation, from protocol events or from the states of a simulation.
#[derive(Clone, Debug)]
pub struct NodeLogs {
    pub(crate) terms: Terms,
    /// The index, slot or zxid of each column.
    pub(crate) columns: Vec<String>,
    /// The column that the violation is about.
    pub(crate) focus: Option<usize>,
    pub(crate) rows: Vec<Row>,
    /// True if a value is the digest of the log up to its entry.
    pub(crate) has_digests: bool,
}

/// What a protocol calls the parts of a diagram.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Terms {
    pub(crate) position: &'static str,
    pub(crate) term: &'static str,
    pub(crate) committed: &'static str,
}

impl Terms {
    fn of(protocol: Protocol) -> Self {
        let (position, term, committed) = match protocol {
            Protocol::Paxos => ("slot", "ballot", "learned or applied"),
            Protocol::Zab => ("zxid", "epoch", "delivered"),
            _ => ("index", "term", "committed"),
        };
        Self {
            position,
            term,
            committed,
        }
    }
}

impl From<LogDiagram> for NodeLogs {
    fn from(diagram: LogDiagram) -> Self {
        Self {
            terms: Terms::of(diagram.protocol),
            columns: diagram.columns,
            focus: diagram.focus,
            rows: diagram.rows,
            has_digests: false,
        }
    }
}

pub(crate) fn row_label(row: &Row) -> String {
    let note = match row {
        Row {
            is_earlier: true, ..
        } => " (earlier)",
        Row {
            is_leader: true, ..
        } => " (leader)",
        _ => "",
    };
    format!("{}{note}", escape::line(&row.node))
}

/// Returns the value of a cell, in full only in the marked column.
pub(crate) fn value(diagram: &NodeLogs, column: usize, cell: &Cell) -> String {
    let text = escape::line(&cell.value);
    if diagram.focus == Some(column) || text.chars().count() <= VALUE_MAX {
        return text.into_owned();
    }
    format!("{text:.0$}…", VALUE_MAX - 1)
}

/// Returns the columns that fit into a width. Those furthest from the marked one are left out.
pub(crate) fn visible(
    diagram: &NodeLogs,
    widths: &[usize],
    available: usize,
) -> std::ops::Range<usize> {
    let mut columns = 0..widths.len();
    let centre = diagram.focus.unwrap_or(widths.len().saturating_sub(1));
    while columns.len() > 1 && widths[columns.clone()].iter().sum::<usize>() > available {
        if centre - columns.start >= columns.end - 1 - centre {
            columns.start += 1;
        } else {
            columns.end -= 1;
        }
    }
    columns
}

/// Returns the escaped lines of a diagram.
pub(crate) fn lines(diagram: &NodeLogs, width: usize) -> Vec<String> {
    let Terms {
        position,
        term,
        committed,
    } = diagram.terms;
    let letter = &term[..1];
    let text = |(column, cell): (usize, &Option<Cell>)| {
        let Some(cell) = cell else {
            return " ·".to_owned();
        };
        let term = if cell.term.is_empty() {
            String::new()
        } else {
            format!("{letter}{} ", cell.term)
        };
        let entry = term + &value(diagram, column, cell);
        if cell.is_committed {
            format!("[{}]", entry.trim_end())
        } else {
            format!(" {entry}")
        }
    };

    let heading = diagram.columns.iter().map(|column| format!(" {column}"));
    let mut rows = vec![(position.to_owned(), Vec::from_iter(heading))];
    rows.extend(diagram.rows.iter().map(|row| {
        (
            row_label(row),
            row.cells.iter().enumerate().map(text).collect(),
        )
    }));

    let label_width = rows
        .iter()
        .map(|(label, _)| label.chars().count())
        .max()
        .unwrap_or(0)
        + 2;
    let widest = |column: usize| {
        rows.iter()
            .map(|(_, cells)| cells[column].chars().count())
            .max()
    };
    let widths =
        Vec::from_iter((0..diagram.columns.len()).map(|column| widest(column).unwrap_or(0) + 1));
    if let Some(focus) = diagram.focus {
        let mut marks = vec![String::new(); widths.len()];
        marks[focus] = "^".repeat(widths[focus] - 1);
        rows.push((String::new(), marks));
    }

    let columns = visible(diagram, &widths, width.saturating_sub(label_width));
    let line = |(label, cells): &(String, Vec<String>)| {
        let cells: String = columns
            .clone()
            .map(|column| format!("{:1$}", cells[column], widths[column]))
            .collect();
        format!("{label:label_width$}{cells}").trim_end().to_owned()
    };
    let rest = if diagram.has_digests {
        format!("{DIGESTS}   · absent")
    } else {
        "· absent or not reported".to_owned()
    };
    let legend = format!("[ ] {committed}   {letter} {term}   {rest}");
    rows.iter().map(line).chain([legend]).collect()
}
