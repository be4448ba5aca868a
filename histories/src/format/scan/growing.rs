//! Reads an input that is still being written. The bytes that arrive together are scanned as a chunk, and their events
//! are returned at once.

use std::collections::VecDeque;
use std::io::{self, BufRead};
use std::sync::Arc;

use memchr::memrchr;

use super::super::limits::EVENT_BYTES_MAX;
use super::super::{Batches, Events, Format};
use super::chunks::{Piece, Rest};
use super::place::{ScannedTo, Scanner};
use super::shapes::Shapes;
use crate::event::EventRecord;

/// Reads the events of a growing input, up to and including its first error. Times may still carry marks of their unit.
pub(in super::super) fn read<'a>(format: Format, input: impl BufRead + 'a) -> Batches<'a> {
    let one_by_one = |events: Events<'a>| events.map(|event| event.map(|event| vec![event]));
    let Some(scanner) = Scanner::of(format) else {
        return Box::new(one_by_one(format.records(input).1));
    };

    let mut growing = Some(Growing {
        scanner,
        shapes: Shapes::default(),
        input,
        carried: Vec::new(),
        place: ScannedTo::START,
    });

    let mut rest = None;
    Box::new(std::iter::from_fn(move || {
        if let Some(from) = growing.take() {
            let (events, next) = from.next();
            match next {
                Continuation::Scan(after) => growing = Some(after),
                Continuation::Read(reader) => rest = Some(one_by_one(reader)),
            }
            if !events.is_empty() {
                return Some(Ok(events));
            }
        }
        rest.as_mut()?.next()
    }))
}

/// A growing input that the scanner has understood so far.
struct Growing<R> {
    scanner: Scanner<'static>,
    shapes: Shapes,
    input: R,
    /// The last line, if it is still incomplete.
    carried: Vec<u8>,
    place: ScannedTo,
}

/// How to continue after a batch.
enum Continuation<'a, R> {
    Scan(Growing<R>),
    /// The reader parses the rest, because the input has ended or looks unusual.
    Read(Events<'a>),
}

impl<'a, R: BufRead + 'a> Growing<R> {
    /// Reads the events of the next lines: at least one, unless the reader takes over.
    fn next(mut self) -> (Vec<EventRecord>, Continuation<'a, R>) {
        loop {
            let whole = match self.more() {
                Ok(Some(whole)) => whole,
                Ok(None) => return (Vec::new(), self.hand_over(0, None)),
                Err(error) => return (Vec::new(), self.hand_over(0, Some(error))),
            };

            // The last line may be incomplete, and waits for the next batch.
            let begin = self.place.open(self.scanner, &self.carried[..whole]);
            let line = self.place.line;
            let events = &self.carried[begin..whole];
            let block = self.scanner.scan(&mut self.shapes, events, line == 1);
            let scanned = begin + block.stopped_at;
            self.place.pass(&block);
            let records = block.into_records(line);
            if scanned < whole {
                return (records, self.hand_over(scanned, None));
            }
            self.carried.drain(..whole);
            if !records.is_empty() {
                return (records, Continuation::Scan(self));
            }
        }
    }

    /// Reads until at least one line is complete, and returns the length of all complete lines. Returns `None` at the
    /// end of the input, and if a line is longer than any reader accepts.
    fn more(&mut self) -> io::Result<Option<usize>> {
        while self.carried.len() <= EVENT_BYTES_MAX {
            let bytes = match self.input.fill_buf() {
                Ok([]) => return Ok(None),
                Ok(bytes) => bytes,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            let (before, taken) = (self.carried.len(), bytes.len());
            let end = memrchr(b'\n', bytes);
            self.carried.extend_from_slice(bytes);
            self.input.consume(taken);
            if let Some(end) = end {
                return Ok(Some(before + end + 1));
            }
        }
        Ok(None)
    }

    /// Gives the reader the input after this many bytes, with the error that followed them.
    fn hand_over(self, taken: usize, failed: Option<io::Error>) -> Continuation<'a, R> {
        let piece = Piece {
            bytes: Arc::new(self.carried),
            taken,
        };
        let rest = Rest::new(VecDeque::from([piece]), failed, self.input);
        Continuation::Read(self.place.read(self.scanner, rest))
    }
}
