//! Reads large files fast: the reader parses one record of each shape, and the others are compared with it.
//!
//! For example, a file of 10 MB is cut into chunks of 128 KiB, and eight processors scan them. Its 100,000 lines have
//! six [shapes]: reads and writes that begin, succeed or time out. In the fifth chunk, a line is malformed. The
//! scanner stops there, and the reader parses the rest and reports the error with its line.
//!
//! The readers of [`jsonl`](super::jsonl), [`edn`](super::edn) and [`operations`](super::operations) define the
//! formats. They parse byte by byte and build a value for everything. The scanner only knows where a value ends
//! ([`syntax`]), and never reports an error. So each format has one definition, and errors come from one place.
//!
//! A file is cut where an event seems to end ([`chunks`]). If the guess was wrong, the scan of the chunk before stops
//! in the middle of something, and the reader parses everything from there. The rules of histories are checked on all
//! events in the order of the file.

mod block;
mod chunks;
mod digits;
mod edn;
mod filling;
pub(super) mod growing;
mod json;
mod notation;
mod pipeline;
mod place;
mod shapes;
mod syntax;
mod table;
mod template;
#[cfg(test)]
mod tests;
mod text;

use std::io::BufRead;

use super::error::LoadError;
use super::layout::Layout;
use super::{Events, Format, Truncation};
use crate::builder::HistoryBuilder;
use crate::order::LineKind;
use pipeline::Pipeline;
pub(super) use text::number as usual_integer;

/// The size of a chunk, which fits into a core's own cache.
const CHUNK_BYTES: usize = 1 << 17;

/// What was found in a file besides its events.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Read {
    /// The incomplete line at its end, if there is one.
    pub(super) truncated: Option<Truncation>,
    /// The line of each event.
    pub(super) lines: Vec<u32>,
    /// What its records are.
    pub(super) form: LineKind,
}

/// Reads all events of an input into a history.
///
/// # Errors
/// The first error in the file: one of the format's reader, or an event that breaks a rule of histories.
pub(super) fn read_all(
    format: Format,
    input: impl BufRead,
    layout: Option<&Layout>,
    builder: &mut HistoryBuilder,
) -> Result<Read, LoadError> {
    Pipeline::new(builder, CHUNK_BYTES).run(format, input, layout)
}

/// Reads the events of whole operations into a history, without a scanner.
pub(super) fn read_operations(
    events: Events<'_>,
    builder: &mut HistoryBuilder,
) -> Result<Read, LoadError> {
    Pipeline::new(builder, CHUNK_BYTES).unscanned(LineKind::Operations, events)
}
