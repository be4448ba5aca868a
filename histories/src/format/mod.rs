//! Reads histories in the formats that other checkers use, and writes some of them.
//!
//! Every reader is an iterator of events over a [`BufRead`], and its memory does not grow with the file. On a malformed
//! file it never panics: it reports the line and what is wrong, and ends.
//!
//! | format | what reads and writes it | writer |
//! |---|---|---|
//! | [`jsonl`] | this tool; any program that prints JSON | yes |
//! | [`edn`] | Jepsen, Knossos, Elle; Porcupine's key-value logs | yes |
//! | [`jepsen_json`] | elle-cli and exporters of Jepsen's histories | |
//! | [`jepsen_log`] | Jepsen's text logs, as Porcupine's etcd tests have them | |
//! | [`operations`] | Porcupine's users: an object for each operation, with its start and its end | |
//! | [`operations::table`] | the same, or events, as the lines of a table: CSV, or columns between blanks | |
//! | [`transactions`] | checkers of isolation: Plume, PolySI, IsoVista; AWDIT | |
//! | [`dbcop`] | the same: dbcop | |
//! | Parquet | DuckDB, pandas, Polars; with the feature `columnar` | yes |
//!
//! [`load`] reads a file into a validated [`History`]; a new format is a file beside these, a variant of [`Format`]
//! and a line in its table.

mod columns;
pub mod dbcop;
pub mod decode;
mod decorated;
pub mod edn;
mod error;
mod guess;
pub mod jepsen_json;
pub mod jepsen_log;
mod joined;
pub mod jsonl;
mod layout;
mod limits;
mod names;
pub mod operations;
mod origin;
#[cfg(feature = "columnar")]
pub mod parquet;
mod readings;
mod rivals;
mod scan;
mod source;
pub mod transactions;
mod wrapper;
mod write;

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;

use decorated::{Decoration, Undecorated};
pub use error::{LoadError, NotGuessed, ReadError, Truncation};
#[doc(hidden)]
pub use layout::{Column, DiscardedAnswer, GrowingAnswers, Hints, Mapping};
pub use names::{Format, FormatInfo, UnknownFormat};
#[doc(hidden)]
#[doc(hidden)]
pub use origin::EDN_COMMENT;
pub use readings::{Alternatives, Control, Reading, Rereading};
#[doc(hidden)]
pub use rivals::Rivals;
pub use source::{Batches, Events};
pub use write::{CannotWrite, EventWriter};

use crate::builder::{BuildOptions, HistoryBuilder};
use crate::event::EventRecord;
use crate::history::History;
use crate::order::{Disorder, LineKind, disorder};
use crate::timestamp;

impl Format {
    /// Reads the events of a history in this format, as a stream: in the order of the file.
    pub fn read<'a>(self, input: impl BufRead + 'a) -> Events<'a> {
        let (_, events) = self.records(input);
        Box::new(events.map(|event| event.map(unmarked)))
    }

    /// Reads the events of a history that is still being written. Each batch has all events that have arrived.
    pub fn follow<'a>(self, input: impl BufRead + 'a) -> Batches<'a> {
        let batches = scan::growing::read(self, input);
        Box::new(batches.map(|events| Ok(events?.into_iter().map(unmarked).collect())))
    }

    /// Reads the events of a file, and finds out what its records are. Times may still carry [marks](crate::timestamp)
    /// of their unit.
    fn records<'a>(self, input: impl BufRead + 'a) -> (LineKind, Events<'a>) {
        let input = erased(input);
        let events: Events<'a> = match self {
            Self::Jsonl => Box::new(jsonl::read(input)),
            Self::Edn => Box::new(edn::read(input)),
            Self::JepsenJson => Box::new(jepsen_json::read(input)),
            Self::JepsenLog => Box::new(jepsen_log::read(input)),
            Self::Operations => return (LineKind::Operations, Box::new(operations::read(input))),
            Self::Table => {
                let (form, events) = operations::table::read(input);
                return (form, Box::new(events));
            }
            Self::Plume => Box::new(transactions::plume(input)),
            Self::Awdit => Box::new(transactions::awdit(input)),
            Self::Dbcop => Box::new(dbcop::read(input)),
            #[cfg(feature = "columnar")]
            Self::Parquet => Box::new(parquet::read(input)),
            #[cfg(not(feature = "columnar"))]
            Self::Parquet => Box::new(std::iter::once(Err(ReadError::NotBuilt { format: self }))),
        };

        (LineKind::Events, events)
    }
}

/// Hides the type of an input, so that each reader is compiled only once.
fn erased<'a>(input: impl BufRead + 'a) -> BufReader<Box<dyn Read + 'a>> {
    BufReader::with_capacity(64 << 10, Box::new(input))
}

/// Removes the mark from an event's time. Before the end of a file, the unit of its times cannot be known.
fn unmarked(event: EventRecord) -> EventRecord {
    let time_ns = event.time_ns.map(timestamp::unmarked);
    EventRecord { time_ns, ..event }
}

/// A history that is still being written.
pub struct Growing<'a> {
    /// The text, without what a terminal added.
    pub text: Box<dyn BufRead + 'a>,
    /// The format of the text.
    pub format: Format,
    /// The format that decides what the values mean: another one if the history was converted.
    pub origin: Format,
}

/// Opens a history that is still being written, in the given format or in one that is guessed from what is there.
///
/// # Errors
/// When nothing can be read, or what has come tells no format.
pub fn open_growing<'a>(
    input: impl BufRead + 'a,
    format: Option<Format>,
) -> Result<Growing<'a>, LoadError> {
    let failed = |source| ReadError::Io { line: 1, source };
    let mut text = decode::log(input).map_err(failed)?;
    let arrived = arrived(&mut text).map_err(failed)?;
    let decoration = Decoration::of(&arrived);
    let text = io::Cursor::new(arrived).chain(text);
    let mut text: Box<dyn BufRead> = match decoration {
        Some(decoration) => Box::new(Undecorated::new(text, decoration)),
        None => Box::new(text),
    };

    let sample = text.fill_buf().map_err(failed)?;
    let format = format.map_or_else(|| Format::guess(sample), Ok)?;
    let origin = format.origin(sample);
    Ok(Growing {
        text,
        format,
        origin,
    })
}

/// Consumes and returns what has arrived of a text. The decoder first returns only the bytes in which it has looked for
/// a byte-order mark.
fn arrived(text: &mut impl BufRead) -> io::Result<Vec<u8>> {
    const MARK_BYTES: usize = 3;

    let mut arrived = Vec::new();
    while arrived.len() <= MARK_BYTES {
        let bytes = text.fill_buf()?;
        if bytes.is_empty() {
            break;
        }
        arrived.extend_from_slice(bytes);
        let count = bytes.len();
        text.consume(count);
    }
    Ok(arrived)
}

/// A history that was loaded from a file.
#[derive(Clone, Debug)]
pub struct Loaded {
    /// The history.
    pub history: History,
    /// The format it was read from.
    pub format: Format,
    /// The format that decides what its values mean: another one if it was converted.
    pub origin: Format,
    /// The incomplete line at its end, if its writer died.
    pub truncated: Option<Truncation>,
    /// How the events were sorted, if the lines were not in the order of their times.
    pub disorder: Option<Disorder>,
    /// For each event, the line on which it begins, or `u32::MAX` if the number is larger.
    pub lines: Vec<u32>,
}

/// Loads the history of a file.
///
/// # Errors
/// As [`read_history`], and when the file cannot be opened.
pub fn load(
    path: impl AsRef<Path>,
    format: Option<Format>,
    options: BuildOptions,
) -> Result<Loaded, LoadError> {
    let path = path.as_ref();
    let file = File::open(path).map_err(|source| LoadError::Open {
        path: path.to_owned(),
        source,
    })?;
    read_history(BufReader::with_capacity(128 << 10, file), format, options)
}

/// Reads a history in the given format, or in one that is guessed from its first bytes.
///
/// # Errors
/// The first line that cannot be read or that breaks a rule of histories; content that tells no format; events without
/// an order; a history without events.
pub fn read_history(
    mut input: impl BufRead,
    format: Option<Format>,
    options: BuildOptions,
) -> Result<Loaded, LoadError> {
    let (reading, alternatives) = read_with_hints(
        &mut input,
        format,
        options,
        &Hints::default(),
        Control::default(),
    )?;
    alternatives.dismiss()?;
    Ok(reading.loaded)
}

/// Reads a history, and finds the other plausible meanings of its fields.
///
/// # Errors
/// As [`read_history`].
#[doc(hidden)]
pub fn read_with_hints(
    input: &mut dyn BufRead,
    format: Option<Format>,
    options: BuildOptions,
    hints: &Hints,
    control: Control<'_>,
) -> Result<(Reading, Alternatives), LoadError> {
    let failed = |source| ReadError::Io { line: 1, source };

    // Binary data can look like carriage returns or a terminal's escape sequences.
    #[cfg(feature = "columnar")]
    if input.fill_buf().map_err(failed)?.starts_with(b"PAR1") {
        return readings::read(
            Vec::new(),
            input,
            format.or(Some(Format::Parquet)),
            options,
            hints,
            control,
        );
    }

    let (sample, mut rest) = plain_text(input).map_err(failed)?;
    readings::read(sample, &mut *rest, format, options, hints, control)
}

/// Returns the beginning and the rest of an input, in UTF-8 and without what a terminal added.
fn plain_text(input: &mut dyn BufRead) -> io::Result<(Vec<u8>, Box<dyn BufRead + '_>)> {
    let mut input = decode::log(input)?;
    let sample = sample_of(&mut input)?;
    let Some(decoration) = Decoration::of(&sample) else {
        return Ok((sample, Box::new(input)));
    };

    let mut text = Undecorated::new(io::Cursor::new(sample).chain(input), decoration);
    Ok((sample_of(&mut text)?, Box::new(text)))
}

/// Consumes and returns the beginning of an input.
fn sample_of(input: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut sample = Vec::new();
    let mut limited = input.take(guess::SAMPLE_BYTES as u64);
    limited.read_to_end(&mut sample)?;
    Ok(sample)
}

/// Returns the error that comes first in the file: the one that ended the reader, or a broken rule of histories before
/// it. Where the lines are out of order, that may be why a rule was broken, and the rule does not count.
fn first_of(error: LoadError, builder: &mut HistoryBuilder) -> LoadError {
    let in_order = disorder(&builder.history().events, &[]).is_none();
    match builder.broken.take().filter(|_| in_order) {
        Some(rule) => rule.into(),
        None => error,
    }
}
