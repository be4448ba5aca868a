//! Loads a history together with the other ways in which its fields can be read.

use std::io::{self, BufRead, BufReader, Read};

use serde::de::IgnoredAny;

use super::error::{LoadError, ReadError};
use super::jepsen_json::JsonPosition;
use super::layout::{Column, Confidence, Hints, Layout, Mapping, flattened};
use super::limits::EVENT_BYTES_MAX;
use super::operations::{self, FIRST_RECORDS, Records, table};
use super::{Format, Loaded, columns, dbcop, first_of, scan, wrapper};
use crate::builder::{BuildOptions, HistoryBuilder};
use crate::order::{LineKind, settle};
use crate::role::FieldRole;
use crate::value::Value;

/// A history, and the mapping with which it was read.
#[derive(Debug)]
pub struct Reading {
    /// The history.
    pub loaded: Loaded,
    /// The mapping. It is empty if the format defines all fields.
    pub mapping: Mapping,
}

/// The other plausible readings of a file.
#[derive(Debug)]
pub struct Alternatives {
    source: Source,
    /// All layouts, including the preferred one.
    layouts: Vec<Layout>,
    text: Vec<u8>,
}

impl Alternatives {
    /// Loads them one after another.
    pub fn load(&self) -> impl Iterator<Item = Result<Reading, LoadError>> {
        self.layouts
            .iter()
            .skip(1)
            .map(|layout| self.source.read(&mut &self.text[..], Some(layout)))
    }

    /// Accepts the preferred reading without comparing verdicts.
    ///
    /// # Errors
    /// If it is only a guess. The error lists the options.
    pub fn dismiss(self) -> Result<(), LoadError> {
        if !self.layouts.is_empty() {
            operations::preferred(self.layouts)?;
        }
        Ok(())
    }
}

/// The properties of a file that all readings share.
#[derive(Debug)]
struct Source {
    format: Format,
    origin: Format,
    options: BuildOptions,
    /// True if its records are events that have to be joined.
    is_paired: bool,
    columns: Vec<Column>,
}

impl Source {
    fn read(&self, input: &mut dyn BufRead, layout: Option<&Layout>) -> Result<Reading, LoadError> {
        let mut builder = HistoryBuilder::patient(self.options);
        let read = match layout {
            Some(layout) if self.is_paired => {
                let (records, _) =
                    operations::joined(records(self.format, input, &layout.hints), &layout.hints);
                scan::read_operations(operations::events(records, layout), &mut builder)
            }
            _ => scan::read_all(self.format, input, layout, &mut builder),
        };
        let scan::Read {
            truncated,
            lines,
            form,
        } = read.map_err(|error| first_of(error, &mut builder))?;
        let (history, lines, disorder) = settle(builder, lines, self.options, form)?;
        if history.is_empty() {
            return Err(LoadError::NoEvents);
        }

        let mut mapping = layout.map(Layout::mapping).unwrap_or_default();
        mapping.0.extend_from_slice(&self.columns);
        if let Some(field) = layout.and_then(Layout::overlooked) {
            let problem = format!(
                "the first records lack the field `{field}`; confirm its role with\n  {mapping}"
            );
            return Err(ReadError::NotAnOperation { line: 1, problem }.into());
        }

        let (format, origin) = (self.format, self.origin);
        let loaded = Loaded {
            history,
            format,
            origin,
            truncated,
            disorder,
            lines,
        };
        Ok(Reading { loaded, mapping })
    }
}

/// A reader that keeps a copy of all that it has read.
struct Copying<R> {
    input: R,
    copy: Vec<u8>,
}

impl<R: Read> Read for Copying<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.input.read(buffer)?;
        self.copy.extend_from_slice(&buffer[..count]);
        Ok(count)
    }
}

fn failed(source: io::Error) -> ReadError {
    ReadError::Io { line: 1, source }
}

pub(super) fn records<'a>(format: Format, input: impl BufRead + 'a, hints: &Hints) -> Records<'a> {
    match format {
        Format::Table => table::records(input, hints),
        Format::Jsonl | Format::JepsenJson | Format::Operations => {
            operations::objects(input, 1, JsonPosition::Start)
        }
        _ => Box::new(std::iter::empty()),
    }
}

/// Extends the beginning of a file until it has all of the first JSON object.
fn complete_first_object(head: &mut Vec<u8>, rest: &mut dyn BufRead) -> io::Result<()> {
    while head.len() < EVENT_BYTES_MAX {
        let text = head.trim_ascii_start();
        let text = text.strip_prefix(b"[").unwrap_or(text).trim_ascii_start();
        let is_cut = text.starts_with(b"{")
            && serde_json::from_slice::<IgnoredAny>(text)
                .err()
                .is_none_or(|error| error.is_eof());
        if !is_cut || rest.take(3 * head.len() as u64).read_to_end(head)? == 0 {
            break;
        }
    }
    Ok(())
}

/// Returns the fields of events that stand in for those with the usual names.
fn substitutes(records: &[Value]) -> Vec<Column> {
    const USUAL: [&str; 8] = [
        "process", "type", "f", "key", "value", "time", "error", "index",
    ];
    let (mut columns, hints) = (Vec::new(), Hints::default());
    for record in records {
        let (Value::Map(fields), Some(event)) = (record, operations::as_event(record)) else {
            continue;
        };
        let unused = flattened(&event.extra, &hints);
        for name in fields
            .iter()
            .filter_map(|(name, _)| name.as_name())
            .filter(|name| !USUAL.contains(name))
        {
            let is_used = unused
                .iter()
                .all(|(path, _)| path.split('.').next() != Some(name));
            let role = FieldRole::of(name).filter(|it| {
                is_used && name != "kind" && !matches!(it.0, FieldRole::Old | FieldRole::New)
            });
            let column = role.map(|(role, _)| Column::with_role(name, role));
            columns.extend(column.filter(|column| !columns.contains(column)));
        }
    }
    columns
}

/// Reads a text that consists of `head` and `rest`.
pub(super) fn read(
    mut head: Vec<u8>,
    rest: &mut dyn BufRead,
    stated: Option<Format>,
    options: BuildOptions,
    hints: &Hints,
) -> Result<(Reading, Alternatives), LoadError> {
    let is_dbcop =
        stated == Some(Format::Dbcop) || dbcop::is_dbcop(&String::from_utf8_lossy(&head));
    let mut columns = Vec::new();
    if !is_dbcop {
        complete_first_object(&mut head, rest).map_err(failed)?;
        columns = wrapper::unwrap(&mut head, hints)?;
    }
    let mut hints = hints.clone();
    hints
        .columns
        .retain(|it| it.role() != Some(FieldRole::Records));

    let mut format = match stated.map_or_else(|| Format::guess(head.trim_ascii_start()), Ok) {
        Ok(format) => format,
        Err(_) if !hints.columns.is_empty() && table::form(&head, &hints).is_some() => {
            Format::Table
        }
        Err(error) => return Err(Format::guess(&head).err().unwrap_or(error).into()),
    };
    let first = records(format, &head[..], &hints).take(FIRST_RECORDS);
    let first: Vec<_> = first.map_while(|record| Some(record.ok()?.1)).collect();
    let needs_layout = || operations::needs_layout(&Vec::from_iter(&first), &hints);
    let has_layout = match format {
        Format::Operations => true,
        Format::Table => table::form(&head, &hints) != Some(LineKind::Events) || needs_layout(),
        _ => (stated.is_none() || !hints.columns.is_empty()) && needs_layout(),
    };
    if has_layout && format != Format::Table {
        format = Format::Operations;
    }

    let origin = format.origin(&head);
    let mut source = Source {
        format,
        origin,
        options,
        is_paired: false,
        columns,
    };
    let mut layouts = Vec::new();
    if has_layout {
        let mut copying = Copying {
            input: &mut *rest,
            copy: Vec::new(),
        };
        let input = BufReader::new(head[..].chain(&mut copying));
        let (records, is_paired) = operations::joined(records(format, input, &hints), &hints);
        (layouts, source.is_paired) = (operations::survey(records, &hints)?.0, is_paired);
        head.append(&mut copying.copy);
        if layouts[0].confidence == Confidence::Proposed {
            return Err(operations::ambiguous(&layouts).into());
        }
    } else if hints.columns.is_empty() {
        source.columns.extend(substitutes(&first));
    } else {
        head = columns::with_columns(head[..].chain(&mut *rest), &hints.columns)?;
        source.columns.append(&mut hints.columns);
    }

    if layouts.len() > 1 {
        rest.read_to_end(&mut head).map_err(failed)?;
    }
    let reading = source.read(&mut head[..].chain(rest), layouts.first())?;
    let text = if layouts.len() > 1 { head } else { Vec::new() };
    Ok((
        reading,
        Alternatives {
            source,
            layouts,
            text,
        },
    ))
}
