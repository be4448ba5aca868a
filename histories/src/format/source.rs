//! Gives readers their input by bytes or by lines, and counts lines.

use std::io::{self, BufRead, Read};

use super::error::ReadError;
use super::limits::EVENT_BYTES_MAX;
use crate::event::EventRecord;

/// The events of a file, one by one, up to and including its first error.
pub type Events<'a> = Box<dyn Iterator<Item = Result<EventRecord, ReadError>> + 'a>;

/// Like [`Events`], for a file that is still being written: each batch has the events that arrived together.
pub type Batches<'a> = Box<dyn Iterator<Item = Result<Vec<EventRecord>, ReadError>> + 'a>;

/// Returns the events that `next` reads, up to and including its first error.
pub(super) fn until_error<T>(
    mut next: impl FnMut() -> Result<Option<T>, ReadError>,
) -> impl Iterator<Item = Result<T, ReadError>> {
    let mut ended = false;
    std::iter::from_fn(move || {
        if ended {
            return None;
        }
        let item = next().transpose();
        ended = !matches!(item, Some(Ok(_)));
        item
    })
}

/// Reads byte by byte, for formats in which lines have no meaning.
pub(super) struct ByteSource<R> {
    input: R,
    line: u64,
    event_line: u64,
    event_bytes: usize,
}

impl<R: BufRead> ByteSource<R> {
    /// Reads the bytes of an input whose first line has this number.
    pub(super) fn new(input: R, line: u64) -> Self {
        Self {
            input,
            line,
            event_line: line,
            event_bytes: 0,
        }
    }

    /// Returns the line of the next byte.
    pub(super) fn line(&self) -> u64 {
        self.line
    }

    /// Returns the line on which the current event begins.
    pub(super) fn event_line(&self) -> u64 {
        self.event_line
    }

    /// Marks the next byte as the beginning of an event.
    pub(super) fn begin_event(&mut self) {
        self.event_line = self.line;
        self.event_bytes = 0;
    }

    /// Returns the next byte without consuming it; `None` at the end.
    pub(super) fn peek(&mut self) -> Result<Option<u8>, ReadError> {
        loop {
            match self.input.fill_buf() {
                Ok(bytes) => return Ok(bytes.first().copied()),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(source) => {
                    return Err(ReadError::Io {
                        line: self.line,
                        source,
                    });
                }
            }
        }
    }

    /// Consumes the next byte; `None` at the end.
    pub(super) fn next(&mut self) -> Result<Option<u8>, ReadError> {
        let byte = self.peek()?;
        if byte.is_some() {
            self.input.consume(1);
            self.event_bytes += 1;
            if self.event_bytes > EVENT_BYTES_MAX {
                return Err(ReadError::TooLong {
                    line: self.event_line,
                });
            }
        }
        if byte == Some(b'\n') {
            self.line += 1;
        }
        Ok(byte)
    }
}

impl<'a> ByteSource<&'a [u8]> {
    /// Returns the bytes that are not consumed yet.
    pub(super) fn rest(&self) -> &'a [u8] {
        self.input
    }
}

/// Reads line by line, for formats with one event on each line.
pub(super) struct LineSource<R> {
    input: R,
    number: u64,
    bytes: Vec<u8>,
}

/// A line.
pub(super) struct SourceLine<'a> {
    /// Its number, from 1.
    pub(super) number: u64,
    /// Its bytes, without the line end.
    pub(super) bytes: &'a [u8],
    /// True if it ends in a newline. The last line of a file that was cut off does not.
    pub(super) whole: bool,
}

impl<R: BufRead> LineSource<R> {
    /// Reads the lines of an input whose first line has this number.
    pub(super) fn new(input: R, number: u64) -> Self {
        Self {
            input,
            number: number - 1,
            bytes: Vec::new(),
        }
    }

    /// Returns the last line with its line end.
    pub(super) fn untrimmed(&self) -> &[u8] {
        &self.bytes
    }

    /// Reads the next line; `None` at the end.
    pub(super) fn next(&mut self) -> Result<Option<SourceLine<'_>>, ReadError> {
        self.number += 1;
        self.bytes.clear();

        // A file without line breaks must not fill the memory before it is rejected.
        let limit = EVENT_BYTES_MAX as u64 + 1;
        let mut limited = self.input.by_ref().take(limit);
        let taken = limited.read_until(b'\n', &mut self.bytes);
        match taken {
            Ok(0) => return Ok(None),
            Ok(taken) if taken > EVENT_BYTES_MAX => {
                return Err(ReadError::TooLong { line: self.number });
            }
            Ok(_) => {}
            Err(source) => {
                return Err(ReadError::Io {
                    line: self.number,
                    source,
                });
            }
        }

        let whole = self.bytes.last() == Some(&b'\n');
        let bytes = self.bytes.trim_ascii_end();
        Ok(Some(SourceLine {
            number: self.number,
            bytes,
            whole,
        }))
    }
}
