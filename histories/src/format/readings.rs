//! Loads a history together with the other ways in which its fields can be read.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::io::{self, BufRead, BufReader, Read};

use serde::de::IgnoredAny;

use super::error::{LoadError, ReadError};
use super::jepsen_json::JsonPosition;
use super::layout::vocabulary::Class;
use super::layout::{Column, Confidence, Hints, IGNORED, Layout, Mapping, Rule, flattened, infer};
use super::limits::EVENT_BYTES_MAX;
use super::operations::{self, FIRST_RECORDS, Records, table};
use super::rivals::with_key_part;
use super::{Format, Loaded, columns, dbcop, first_of, plain_text, scan, wrapper};
use crate::builder::{BuildOptions, HistoryBuilder};
use crate::history::History;
use crate::order::{LineKind, settle};
use crate::role::FieldRole;
use crate::value::Value;

/// A record with more fields must have the usual names.
const INFERRED_FIELDS_MAX: usize = 4_096;

/// A history, and the mapping with which it was read.
#[derive(Clone, Debug)]
pub struct Reading {
    /// The history.
    pub loaded: Loaded,
    /// The mapping. It is empty if the format defines all fields.
    pub mapping: Mapping,
}

/// How to get the text again, if records after the sample call for other readings.
#[derive(Clone, Copy)]
pub enum Rereading<'a> {
    /// Keep the readings of the sample.
    Never,
    /// Keep a copy in memory.
    Copy,
    /// Open the input again with this function.
    Reopen(&'a dyn Fn() -> io::Result<Box<dyn BufRead>>),
}

/// What the search for readings needs from its caller.
#[derive(Clone, Copy)]
pub struct Control<'a> {
    /// How to get the text again.
    pub rereading: Rereading<'a>,
    /// Returns true when the search has to end.
    pub stop: &'a dyn Fn() -> bool,
}

impl Default for Control<'_> {
    fn default() -> Self {
        Self {
            rereading: Rereading::Never,
            stop: &|| false,
        }
    }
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
    fn none(source: Source) -> Self {
        Self {
            source,
            layouts: Vec::new(),
            text: Vec::new(),
        }
    }

    /// Returns the initial value that the file states beside its records.
    pub fn initial(&self) -> Option<&Value> {
        self.source.initial.as_ref()
    }

    /// Returns false if the search for them was stopped.
    pub fn is_complete(&self) -> bool {
        self.layouts
            .first()
            .is_none_or(|layout| !layout.has_unlisted_rivals)
    }

    /// Loads them one after another.
    pub fn load(&self) -> impl ExactSizeIterator<Item = Result<Reading, LoadError>> {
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
    /// True if its records have to be unwrapped or joined, which no scanner can do.
    is_rewritten: bool,
    columns: Vec<Column>,
    /// The fields that are parts of the key, apart from the one that the reader takes.
    key_parts: Vec<Column>,
    initial: Option<Value>,
    /// The hints, with only the entries that explain errors.
    errors: Hints,
}

impl Source {
    fn read(&self, input: &mut dyn BufRead, layout: Option<&Layout>) -> Result<Reading, LoadError> {
        let mut builder = HistoryBuilder::patient(self.options);
        let read = match layout {
            Some(layout) if self.is_rewritten => {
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
        let (mut history, lines, disorder) = settle(builder, lines, self.options, form)?;
        if history.is_empty() {
            return Err(LoadError::NoEvents);
        }

        history.explain_errors(&self.errors.columns, &self.errors);
        let mut mapping =
            layout.map_or_else(|| Mapping(self.errors.columns.clone()), Layout::mapping);
        mapping.0.extend_from_slice(&self.columns);
        for part in &self.key_parts {
            let name = part.path.rsplit('.').next().unwrap_or_default();
            let prefix = if layout.is_some() { "" } else { IGNORED };
            history = with_key_part(&history, &format!("{prefix}{name}"));
            mapping.0.retain(|it| !part.names(&it.path));
            mapping.0.push(part.clone());
        }
        let history = with_listed_steps(history);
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
        let unused =
            BTreeSet::from_iter(unused.iter().filter_map(|(path, _)| path.split('.').next()));
        for name in fields
            .iter()
            .filter_map(|(name, _)| name.as_name())
            .filter(|name| !USUAL.contains(name))
        {
            let is_used = !unused.contains(name);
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
    control: Control<'_>,
) -> Result<(Reading, Alternatives), LoadError> {
    let is_dbcop =
        stated == Some(Format::Dbcop) || dbcop::is_dbcop(&String::from_utf8_lossy(&head));
    let (mut columns, mut initial) = (Vec::new(), None);
    if !is_dbcop {
        complete_first_object(&mut head, rest).map_err(failed)?;
        initial = wrapper::initial(&head);
        columns = wrapper::unwrap(&mut head, hints)?;
        initial.take_if(|_| columns.is_empty());
    }
    let (mut hints, mut errors) = (hints.clone(), hints.clone());
    errors.columns.retain(Column::explains_error);
    hints
        .columns
        .retain(|it| it.role() != Some(FieldRole::Records) && !it.explains_error());

    let key_parts = take_key_parts(&mut hints.columns);

    let mut format = match stated.map_or_else(|| Format::guess(head.trim_ascii_start()), Ok) {
        Ok(format) => format,
        Err(_) if !hints.columns.is_empty() && table::form(&head, &hints).is_some() => {
            Format::Table
        }
        Err(error) => return Err(Format::guess(&head).err().unwrap_or(error).into()),
    };
    let first = records(format, &head[..], &hints).take(FIRST_RECORDS);
    let mut first: Vec<_> = first.map_while(|record| Some(record.ok()?.1)).collect();
    first.retain(|it| !matches!(it, Value::Map(fields) if fields.len() > INFERRED_FIELDS_MAX));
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
        is_rewritten: false,
        columns,
        key_parts,
        initial,
        errors,
    };
    if has_layout {
        hints.columns.extend_from_slice(&source.errors.columns);
        return read_by_layout(head, rest, source, &hints, control);
    }

    if let Some(problem) = first.first().and_then(|it| lacks_end(it, &hints)) {
        return Err(ReadError::NotAnOperation { line: 1, problem }.into());
    }
    if hints.columns.is_empty() {
        source.columns.extend(substitutes(&first));
    } else {
        head = columns::with_columns(head[..].chain(&mut *rest), &hints.columns)?;
        source.columns.append(&mut hints.columns);
    }

    let reading = source.read(&mut head[..].chain(rest), None)?;
    Ok((reading, Alternatives::none(source)))
}

/// If several fields are keys, leaves the last to the reader and lets it ignore the others. Returns those.
fn take_key_parts(columns: &mut [Column]) -> Vec<Column> {
    let keys = columns
        .iter_mut()
        .filter(|it| it.role() == Some(FieldRole::Key) && it.op.is_none());
    let mut keys = Vec::from_iter(keys);
    // A field of that name is the key in any case.
    keys.sort_by_key(|it| it.path == "key");
    keys.pop();

    let ignore = |column: &mut Column| {
        let part = column.clone();
        column.rule = Rule::Role(FieldRole::Ignore, None);
        part
    };
    keys.into_iter().map(ignore).collect()
}

/// Explains a first record that is no event, and has only one of the times of an operation.
fn lacks_end(record: &Value, hints: &Hints) -> Option<String> {
    const NAMED_MAX: usize = 12;

    let fields = flattened(record, hints);
    let has = |role| {
        fields
            .iter()
            .any(|it| hints.role(&it.0).is_some_and(|it| it.0 == role))
    };
    let missing = match (has(FieldRole::Start), has(FieldRole::End)) {
        _ if operations::as_event(record).is_some() => return None,
        (true, false) => "end",
        (false, true) => "start",
        _ => return None,
    };
    let names = Vec::from_iter(
        fields
            .iter()
            .take(NAMED_MAX)
            .map(|it| format!("{:.40}", it.0)),
    );
    Some(format!(
        "the operation has no {missing} time among its fields ({}); name it with `--column NAME={missing}`",
        names.join(", ")
    ))
}

/// Converts the steps of transactions from objects, such as `{"op":"w","key":1,"value":2}`, to the usual lists.
fn with_listed_steps(history: History) -> History {
    let listed = |step: &Value| {
        let Value::Map(fields) = step else {
            return None;
        };
        let role = |name: &Value| FieldRole::of(name.as_name()?).map(|it| it.0);
        let field = |wanted| {
            fields
                .iter()
                .find(|it| role(&it.0) == Some(wanted))
                .map(|it| it.1.clone())
        };
        let mut others = fields
            .iter()
            .filter(|it| !matches!(role(&it.0), Some(FieldRole::Key | FieldRole::Value)));
        let name = others
            .next()
            .filter(|_| others.next().is_none())?
            .1
            .as_name()?;
        let name = match Class::of(name) {
            Class::Read => "r",
            Class::Write if name == "append" => name,
            Class::Write => "w",
            Class::Cas | Class::Other => return None,
        };
        Some(Value::list([
            name.into(),
            field(FieldRole::Key)?,
            field(FieldRole::Value).unwrap_or_default(),
        ]))
    };
    let steps = |value: &Value| {
        Some(Value::list(
            value
                .as_items()?
                .iter()
                .map(listed)
                .collect::<Option<Vec<_>>>()?,
        ))
    };

    let first = history
        .operations()
        .next()
        .filter(|it| history.function(it.function) == "txn");
    if first
        .and_then(|it| steps(&history.value(it.input)))
        .is_none_or(|it| it.as_items() == Some(&[]))
    {
        return history;
    }
    let Ok(history) = history.partitioned_by(|event| {
        event.value = steps(&event.value).unwrap_or_else(|| event.value.clone());
        Ok::<_, Infallible>(())
    });
    history
}

/// Refuses layouts that only the user can confirm.
fn comparable(layouts: Vec<Layout>) -> Result<Vec<Layout>, ReadError> {
    if layouts[0].confidence == Confidence::Proposed {
        return Err(operations::ambiguous(&layouts));
    }
    Ok(layouts)
}

/// Reads a file whose fields have to be inferred. `text` is its beginning, and grows as far as it is needed twice.
fn read_by_layout(
    mut text: Vec<u8>,
    rest: &mut dyn BufRead,
    mut source: Source,
    hints: &Hints,
    control: Control<'_>,
) -> Result<(Reading, Alternatives), LoadError> {
    let mut copying = Copying {
        input: &mut *rest,
        copy: Vec::new(),
    };
    let input = BufReader::new(text[..].chain(&mut copying));
    let (records, is_rewritten) = operations::joined(records(source.format, input, hints), hints);
    let operations::Survey {
        layouts, sample, ..
    } = operations::survey(records, hints, control.stop)?;
    let mut layouts = comparable(layouts)?;
    source.is_rewritten = is_rewritten;
    text.append(&mut copying.copy);

    if matches!(control.rereading, Rereading::Never) {
        layouts[0].surprises = None;
    }
    if layouts.len() > 1 || matches!(control.rereading, Rereading::Copy) {
        rest.read_to_end(&mut text).map_err(failed)?;
    }
    let mut reading = source.read(&mut text[..].chain(rest), layouts.first())?;

    let surprises = layouts[0]
        .surprises
        .take()
        .map(|it| it.into_records())
        .unwrap_or_default();
    if !surprises.is_empty() {
        let sample = Vec::from_iter(sample.iter().chain(&surprises));
        let revised = infer(&sample, false, hints, control.stop);
        layouts =
            comparable(revised.map_err(|problem| ReadError::NotAnOperation { line: 1, problem })?)?;
        layouts[0].surprises = None;

        let is_changed = layouts[0]
            .mapping()
            .0
            .iter()
            .any(|column| !reading.mapping.0.contains(column));
        if let Rereading::Reopen(reopen) = control.rereading
            && (is_changed || layouts.len() > 1)
        {
            complete(&mut text, &mut *reopen().map_err(failed)?).map_err(failed)?;
        }
        if is_changed {
            drop(reading);
            reading = source.read(&mut &text[..], layouts.first())?;
        }
    }

    if layouts.len() == 1 {
        text = Vec::new();
    }
    Ok((
        reading,
        Alternatives {
            source,
            layouts,
            text,
        },
    ))
}

/// Completes the beginning of a text from an input that has all of it.
fn complete(text: &mut Vec<u8>, input: &mut dyn BufRead) -> io::Result<usize> {
    let (head, rest) = plain_text(input)?;
    let mut whole = head[..].chain(rest);
    io::copy(&mut whole.by_ref().take(text.len() as u64), &mut io::sink())?;
    whole.read_to_end(text)
}
