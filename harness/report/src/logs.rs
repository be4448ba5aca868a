//! The nodes' logs side by side, as text.
//!
//! ```text
//! index        1         2          3
//! n1 (leader)  [t1 x=1]  [t1 x=2]    t3 x=4
//! n2           [t1 x=1]   t2 x=3     t3 x=4
//!                        ^^^^^^^^
//! ```

use tribunal_checkers::properties::events::{Cell, LogDiagram, Row};
use tribunal_histories::protocol_events::Protocol;

use crate::escape;

/// The most characters of a value, except in the marked column.
const VALUE_MAX: usize = 12;

/// What a protocol calls the parts of a diagram.
pub(crate) struct Terms {
    pub(crate) position: &'static str,
    pub(crate) term: &'static str,
    pub(crate) committed: &'static str,
}

pub(crate) fn terms(diagram: &LogDiagram) -> Terms {
    let (position, term, committed) = match diagram.protocol {
        Protocol::Paxos => ("slot", "ballot", "learned or applied"),
        Protocol::Zab => ("zxid", "epoch", "delivered"),
        _ => ("index", "term", "committed"),
    };
    Terms {
        position,
        term,
        committed,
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
pub(crate) fn value(diagram: &LogDiagram, column: usize, cell: &Cell) -> String {
    let text = escape::line(&cell.value);
    if diagram.focus == Some(column) || text.chars().count() <= VALUE_MAX {
        return text.into_owned();
    }
    format!("{text:.0$}…", VALUE_MAX - 1)
}

/// Returns the columns that fit into a width. Those furthest from the marked one are left out.
pub(crate) fn visible(
    diagram: &LogDiagram,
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
pub(crate) fn lines(diagram: &LogDiagram, width: usize) -> Vec<String> {
    let Terms {
        position,
        term,
        committed,
    } = terms(diagram);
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
    let legend = format!("[ ] {committed}   {letter} {term}   · absent or not reported");
    rows.iter().map(line).chain([legend]).collect()
}
