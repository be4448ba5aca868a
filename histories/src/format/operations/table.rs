//! Reads tables: a line for each operation or event, with columns separated by commas, semicolons, tabs, bars or
//! blanks.
//!
//! ```text
//! client,op,key,value,start_ns,end_ns
//! 0,put,a,x,100,200
//! ```
//!
//! A header names the columns, and titles may come before it. Without a header, five columns are client, operation,
//! value, start and end; with six, the key comes before the value. A table with the columns `process`, `type` and `f`
//! has events.

use std::io::BufRead;

use memchr::memchr;

use super::super::error::ReadError;
use super::super::layout::{Hints, Layout};
use super::super::limits::{COLUMNS_MAX, EVENT_BYTES_MAX};
use super::super::source::{Events, LineSource, until_error};
use super::Records;
use super::cells::{Separator, cells, split, value};
use super::record::{OneOrTwo, one_by_one};
use crate::event::EventRecord;
use crate::order::LineKind;
use crate::role::FieldRole;
use crate::value::Value;

const SEPARATORS: [Separator; 5] = [Some(','), Some(';'), Some('\t'), Some('|'), None];

/// How many title lines may come before the header.
const TITLES_MAX: usize = 20;

/// The most unknown columns that an error names.
const NAMED_MAX: usize = 10;

/// A column: its meaning and its name.
#[derive(Clone, Debug)]
struct TableColumn {
    role: Option<(FieldRole, usize)>,
    name: Value,
}

/// The columns of a table.
#[derive(Clone, Debug)]
pub(in super::super) struct TableColumns {
    pub(in super::super) separator: Separator,
    columns: Vec<TableColumn>,
    /// The cells of the header. Concatenated files repeat it.
    header: Vec<String>,
    pub(in super::super) form: LineKind,
}

/// Reads the events of a table.
pub(in super::super) fn read<'a>(input: impl BufRead + 'a) -> (LineKind, Events<'a>) {
    let mut lines = LineSource::new(input, 1);
    match open(&mut lines, &Hints::default()) {
        Ok((columns, _)) if columns.form == LineKind::Events => (
            LineKind::Events,
            Box::new(one_by_one(move || {
                columns.next(&mut lines, &Layout::default())
            })),
        ),
        Ok((columns, first)) => (
            LineKind::Operations,
            super::read_records(columns.records(first, lines)),
        ),
        Err(error) => (LineKind::Events, Box::new(std::iter::once(Err(error)))),
    }
}

/// Reads the rows of a table as maps.
pub(in super::super) fn records<'a>(input: impl BufRead + 'a, hints: &Hints) -> Records<'a> {
    let mut lines = LineSource::new(input, 1);
    match open(&mut lines, hints) {
        Ok((columns, first)) => columns.records(first, lines),
        Err(error) => Box::new(std::iter::once(Err(error))),
    }
}

/// Returns what the rows of a table are, if a text begins with one.
pub(in super::super) fn form(text: &[u8], hints: &Hints) -> Option<LineKind> {
    Some(open(&mut LineSource::new(text, 1), hints).ok()?.0.form)
}

/// Reads the events of a table whose columns are known, from this line on.
pub(in super::super) fn read_from(
    input: impl BufRead,
    line: u64,
    columns: &TableColumns,
    layout: &Layout,
) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    let mut lines = LineSource::new(input, line);
    one_by_one(move || columns.next(&mut lines, layout))
}

/// Reads the columns of the table that a text begins with. Returns them with the number of lines and of bytes before
/// the first row. Returns `None` if it does not have all of these lines.
pub(in super::super) fn opening(text: &[u8], hints: &Hints) -> Option<(TableColumns, u64, usize)> {
    let (mut begin, mut above) = (0, "");
    for number in 1..=TITLES_MAX as u64 {
        let end = begin + memchr(b'\n', &text[begin..])? + 1;
        let line = str::from_utf8(&text[begin..end]).ok()?.trim_ascii_end();
        if let Some(columns) = TableColumns::named_by(line, hints) {
            return Some((columns, number, end));
        }
        if let Some((columns, _)) = TableColumns::without_names(line) {
            return columns
                .unread_header(above)
                .is_none()
                .then_some((columns, number - 1, begin));
        }
        begin = end;
        if !line.is_empty() {
            above = line;
        }
    }
    None
}

/// A line below the header: its number and its cells.
type Row = (u64, Vec<String>);

/// Reads up to the header, or to the first line if there is no header.
fn open(
    lines: &mut LineSource<impl BufRead>,
    hints: &Hints,
) -> Result<(TableColumns, Option<Row>), ReadError> {
    let (mut above, mut partial) = ((0, String::new()), None);
    for _ in 0..TITLES_MAX {
        let Some(line) = lines.next()? else {
            break;
        };
        let text = utf8(line.number, line.bytes)?;
        if let Some(columns) = TableColumns::named_by(text, hints) {
            return Ok((columns, None));
        }
        if let Some((columns, cells)) = TableColumns::without_names(text) {
            return match columns.unread_header(&above.1) {
                Some(problem) => Err(ReadError::NotAnOperation {
                    line: above.0,
                    problem,
                }),
                None => Ok((columns, Some((line.number, cells)))),
            };
        }
        if let Some(problem) = partial_header(text) {
            partial.get_or_insert(ReadError::NotAnOperation {
                line: line.number,
                problem,
            });
        }
        if !text.trim().is_empty() {
            above = (line.number, text.to_owned());
        }
    }
    Err(partial.unwrap_or(ReadError::NoColumns))
}

/// Explains what a line lacks to be a header, if most of it looks like one.
fn partial_header(line: &str) -> Option<String> {
    SEPARATORS.into_iter().flatten().find_map(|separator| {
        let names = cells(line, Some(separator));
        let known = names.iter().filter(|name| FieldRole::of(name).is_some());
        (known.count() >= 2 && names.len() >= 4).then(|| header_problem(&names))
    })
}

/// Names the columns of a header that are not understood, and those that it needs.
fn header_problem(names: &[String]) -> String {
    let unknown = names.iter().filter(|name| !is_understood(name));
    let mut unknown: Vec<_> = unknown
        .take(NAMED_MAX + 1)
        .map(|name| format!("`{name}`"))
        .collect();
    if let Some(more) = unknown.get_mut(NAMED_MAX) {
        *more = "…".to_owned();
    }
    let needed =
        "a table needs the columns op, start, and end or duration (or process, type and f)";
    match unknown.len() {
        0 => format!("{needed}; assign them with `--column NAME=ROLE`"),
        1 => format!(
            "unknown column {}; {needed}; assign it with `--column NAME=ROLE`",
            unknown[0]
        ),
        _ => format!(
            "unknown columns {}; {needed}; assign them with `--column NAME=ROLE`",
            unknown.join(", ")
        ),
    }
}

fn is_understood(name: &str) -> bool {
    Hints::default().role(name).is_some()
}

/// Returns whether a text begins like a table.
pub(in super::super) fn is_table(text: &str) -> bool {
    text.lines().take(TITLES_MAX).any(|line| {
        TableColumns::named_by(line, &Hints::default()).is_some()
            || TableColumns::without_names(line).is_some()
            || partial_header(line).is_some()
    })
}

impl TableColumns {
    fn is_record(&self, cells: &[String]) -> bool {
        cells.iter().any(|cell| !cell.is_empty()) && cells != self.header
    }

    /// Reads the next row that is not empty. It continues on the next line while a quote is open.
    fn next_row(&self, lines: &mut LineSource<impl BufRead>) -> Result<Option<Row>, ReadError> {
        while let Some(first) = lines.next()? {
            let line = first.number;
            let mut text = utf8(line, lines.untrimmed())?.to_owned();
            let (mut cells, mut is_open) = split(text.trim_ascii_end(), self.separator);
            if is_open {
                while is_open {
                    lines.next()?.ok_or(ReadError::CutOff {
                        line,
                        what: "quoted cell",
                    })?;
                    let more = utf8(line, lines.untrimmed())?;
                    is_open = split(&format!("\" {more}"), self.separator).1;
                    text += more;
                    if text.len() > EVENT_BYTES_MAX {
                        return Err(ReadError::TooLong { line });
                    }
                }
                cells = split(text.trim_ascii_end(), self.separator).0;
            }
            if self.is_record(&cells) {
                return Ok(Some((line, cells)));
            }
        }
        Ok(None)
    }

    fn next(
        &self,
        lines: &mut LineSource<impl BufRead>,
        layout: &Layout,
    ) -> Result<Option<OneOrTwo>, ReadError> {
        self.next_row(lines)?
            .map(|(line, cells)| self.events(line, &cells, layout))
            .transpose()
    }

    fn records<'a>(
        self,
        mut first: Option<Row>,
        mut lines: LineSource<impl BufRead + 'a>,
    ) -> Records<'a> {
        Box::new(until_error(move || {
            let row = if first.is_some() {
                first.take()
            } else {
                self.next_row(&mut lines)?
            };
            row.map(|(line, cells)| Ok((line, Value::map(self.fields(line, &cells)?))))
                .transpose()
        }))
    }

    /// Reads the events of a row on one line, or `None` if it is empty.
    pub(in super::super) fn row(
        &self,
        line: u64,
        bytes: &[u8],
        layout: &Layout,
    ) -> Result<Option<OneOrTwo>, ReadError> {
        let (cells, is_open) = split(utf8(line, bytes)?, self.separator);
        if is_open {
            return Err(ReadError::CutOff {
                line,
                what: "quoted cell",
            });
        }
        self.is_record(&cells)
            .then(|| self.events(line, &cells, layout))
            .transpose()
    }

    /// Returns the events of an operation that is not in the file. See [`super::probe`].
    pub(in super::super) fn probe(&self, row: &[u8], layout: &Layout) -> Option<OneOrTwo> {
        let cells = cells(str::from_utf8(row).ok()?, self.separator);
        super::probe(layout, &Value::map(self.fields(1, &cells).ok()?))
    }

    pub(in super::super) fn names(&self) -> impl Iterator<Item = &str> {
        let names = self.columns.iter();
        names.map(|column| column.name.as_name().unwrap_or_default())
    }

    /// Parses a header.
    fn named_by(line: &str, hints: &Hints) -> Option<Self> {
        let line = line.trim_start_matches(['#', ' ']);
        SEPARATORS.into_iter().find_map(|separator| {
            let columns: Vec<_> = cells(line, separator)
                .into_iter()
                .map(|name| TableColumn {
                    role: hints.role(&name),
                    name: Value::text(&name),
                })
                .collect();
            let has = |role| {
                columns
                    .iter()
                    .any(|column| column.role.is_some_and(|(other, _)| other == role))
            };
            // If blanks separate the columns, prose would pass as a header. So every name must be known.
            if separator.is_none() && columns.iter().any(|column| column.role.is_none()) {
                return None;
            }
            let has_events =
                has(FieldRole::Process) && has(FieldRole::Type) && has(FieldRole::Function);
            let has_time = has(FieldRole::Start) || has(FieldRole::End) || has(FieldRole::Time);
            let has_span = has(FieldRole::Start) && has(FieldRole::End)
                || has_time && has(FieldRole::Duration) && !has_events;
            let form = if has_span
                && (has(FieldRole::Function) || has(FieldRole::Type) || columns.len() > 3)
            {
                LineKind::Operations
            } else if has_events {
                LineKind::Events
            } else {
                return None;
            };
            let mut columns = columns;
            if form == LineKind::Events && hints.columns.is_empty() {
                give_usual_names(&mut columns);
            }
            Some(Self {
                separator,
                columns,
                header: cells(line, separator),
                form,
            })
        })
    }

    /// Explains why the line above the first row is not understood, if it is a header. To read such a table by position
    /// would take a duration for an end, for example.
    fn unread_header(&self, above: &str) -> Option<String> {
        let names = cells(above.trim_start_matches(['#', ' ']), self.separator);
        let is_full =
            names.len() == self.columns.len() && names.iter().all(|name| !name.is_empty());
        // A title may have as many words as the table has columns.
        let has_names = self.separator.is_some()
            || names.iter().filter(|name| is_understood(name)).count() >= 2;
        (is_full && has_names).then(|| header_problem(&names))
    }

    /// Guesses the columns of a table without a header from its first line, and returns that line's cells.
    fn without_names(line: &str) -> Option<(Self, Vec<String>)> {
        const ALL: [FieldRole; 6] = [
            FieldRole::Process,
            FieldRole::Function,
            FieldRole::Key,
            FieldRole::Value,
            FieldRole::Start,
            FieldRole::End,
        ];

        SEPARATORS.into_iter().find_map(|separator| {
            let cells = cells(line, separator);
            let [_, name, .., start, end] = &cells[..] else {
                return None;
            };

            // `0 put a x 100 200` has a word in its second column and two times at its end. Other text hardly ever
            // does.
            let is_word = name.starts_with(char::is_alphabetic);
            let (start, end): (u64, u64) = (start.parse().ok()?, end.parse().ok()?);
            let roles: Vec<FieldRole> = match cells.len() {
                6 => ALL.to_vec(),
                5 => ALL
                    .into_iter()
                    .filter(|role| *role != FieldRole::Key)
                    .collect(),
                _ => return None,
            };
            let columns = roles.into_iter().map(|role| TableColumn {
                role: Some((role, 0)),
                name: Value::text(role.best_name().unwrap_or_default()),
            });
            let columns = Self {
                separator,
                columns: columns.collect(),
                header: Vec::new(),
                form: LineKind::Operations,
            };
            (is_word && start <= end).then_some((columns, cells))
        })
    }

    /// Returns the cells of a row with the names of their columns.
    fn fields(&self, line: u64, cells: &[String]) -> Result<Vec<(Value, Value)>, ReadError> {
        let wrong = |problem| ReadError::NotAnOperation { line, problem };
        if self.columns.len() > COLUMNS_MAX {
            return Err(wrong(format!(
                "the table has {} columns, and the limit is {COLUMNS_MAX}; remove those that do not matter",
                self.columns.len()
            )));
        }

        // Spreadsheets pad short lines with empty cells.
        let filled = cells.iter().rposition(|cell| !cell.is_empty());
        let filled = filled.map_or(0, |last| last + 1);
        if filled > self.columns.len()
            || (self.separator.is_none() && cells.len() < self.columns.len())
        {
            let problem = format!(
                "the row has {} columns, but the header has {}; write `nil` for an empty cell, and quote text that \
                 contains spaces or commas",
                cells.len(),
                self.columns.len()
            );
            return Err(wrong(problem));
        }

        let empty = String::new();
        let cells = cells.iter().chain(std::iter::repeat(&empty));
        let cells = self.columns.iter().zip(cells);
        Ok(cells
            .map(|(column, cell)| (column.name.clone(), value(cell)))
            .collect())
    }

    /// Reads the events of a row: a single event, or the invocation and the completion of an operation.
    fn events(&self, line: u64, cells: &[String], layout: &Layout) -> Result<OneOrTwo, ReadError> {
        let wrong = |problem| ReadError::NotAnOperation { line, problem };
        let fields = self.fields(line, cells)?;
        if self.form == LineKind::Operations {
            return super::events_of(layout, &Value::map(fields), line);
        }

        let fields = fields
            .into_iter()
            .map(|(name, value)| (name.as_name().unwrap_or_default().to_owned(), value));
        let event = EventRecord::from_fields(fields).map_err(|bad| wrong(bad.to_string()))?;
        Ok((EventRecord { line, ..event }, None))
    }
}

/// Gives the columns of events their usual names, where the header uses others. This happens once, not for each line.
fn give_usual_names(columns: &mut [TableColumn]) {
    for (role, usual) in [
        (FieldRole::Process, "process"),
        (FieldRole::Type, "type"),
        (FieldRole::Function, "f"),
        (FieldRole::Key, "key"),
        (FieldRole::Value, "value"),
        (FieldRole::Time, "time"),
        (FieldRole::Error, "error"),
    ] {
        let usual = Value::text(usual);
        if columns.iter().any(|column| column.name == usual) {
            continue;
        }
        let rank = |column: &TableColumn| column.role.filter(|(other, _)| *other == role);
        let named = columns.iter_mut().filter(|column| rank(column).is_some());
        if let Some(best) = named.min_by_key(|column| rank(column).map(|(_, rank)| rank)) {
            best.name = usual;
        }
    }
}

fn utf8(line: u64, bytes: &[u8]) -> Result<&str, ReadError> {
    str::from_utf8(bytes).map_err(|_| ReadError::Malformed {
        line,
        format: "a table",
        problem: "invalid UTF-8".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> Result<Vec<String>, String> {
        let show = |event: EventRecord| {
            let time = event
                .time_ns
                .map_or_else(|| "-".to_owned(), |time| time.to_string());
            let (process, kind, value) = (event.process, event.kind.name(), event.value);
            format!(
                "{}: {time} {process} {kind} {} {} {value}",
                event.line, event.function, event.key
            )
        };
        let (_, events) = read(text.as_bytes());
        let events = events.map(|event| event.map(show).map_err(|error| error.to_string()));
        events.collect()
    }

    #[test]
    fn columns_may_be_between_anything() {
        let table = "client,op,key,value,start_ns,end_ns\n0,put,a,x,100,200\n\n1,get,a,x,150,300\n";
        let expected = [
            "2: 100 0 invoke put \"a\" \"x\"",
            "2: 200 0 ok put \"a\" \"x\"",
            "4: 150 1 invoke get \"a\" nil",
            "4: 300 1 ok get \"a\" \"x\"",
        ];
        for separator in [",", ";", "\t", "|", "  ", " , "] {
            let table = table.replace(',', separator);
            assert_eq!(shown(&table).unwrap(), expected, "{table}");
        }
    }

    #[test]
    fn a_transfer_may_have_a_column_for_each_part() {
        let table = "client,op,from,to,amount,start,end\n0,transfer,a,b,5,1,2\n";
        let value = "{\"amount\" 5, \"from\" \"a\", \"to\" \"b\"}";
        assert_eq!(
            shown(table).unwrap(),
            [
                format!("2: 1 0 invoke transfer nil {value}"),
                format!("2: 2 0 ok transfer nil {value}")
            ]
        );
    }

    #[test]
    fn a_table_need_not_name_its_columns() {
        assert_eq!(
            shown("c1 write 3 100 200\n").unwrap(),
            ["1: 100 c1 invoke write nil 3", "1: 200 c1 ok write nil 3"]
        );
        assert_eq!(
            shown("0,put,a,\"x, y\",100,200").unwrap()[1],
            "1: 200 0 ok put \"a\" \"x, y\""
        );
    }

    #[test]
    fn a_table_may_have_events_and_a_title() {
        let table = "Run of May 2nd;;;;\n\nprocess;type;f;value;time\n0;invoke;read;;5\n0;ok;read;007;6\n;;;;\n";
        assert_eq!(
            shown(table).unwrap(),
            ["4: 5 0 invoke read nil nil", "5: 6 0 ok read nil \"007\""]
        );
    }

    #[test]
    fn a_line_that_does_not_fit_is_named() {
        for (line, part) in [
            (
                "0 get a 150 300",
                "line 2: the row has 5 columns, but the header has 6",
            ),
            ("0 get a x 1.7E+18 300", "cannot read the time \"1.7E+18\""),
            (
                "0 get a x 400 300",
                "the operation ends at 300, before it starts at 400",
            ),
        ] {
            let error = shown(&format!("client op key value start end\n{line}\n")).unwrap_err();
            assert!(error.contains(part), "{error}");
        }
        assert!(shown("a,b\n1,2\n").unwrap_err().contains("has no header"));
    }
}
