//! Reads Jepsen's histories in JSON, as elle-cli and others write them: an array of operations, or one object after
//! another.
//!
//! Line breaks do not matter. A small scanner finds where each object begins and ends, and serde_json parses that
//! object, so only one event at a time is in memory. An event may also be the array of its columns,
//! `[0,"invoke","write",3]`.
//!
//! A file that ends inside an object or the array is rejected.

use std::io::BufRead;

use super::error::ReadError;
use super::jsonl::json_error;
use super::limits::DEPTH_MAX;
use super::source::{ByteSource, until_error};
use crate::event::EventRecord;
use crate::exact;
use crate::json::BadField;
use crate::value::Value;

/// Reads the events of a history in JSON.
///
/// # Errors
/// The first thing that is not an event, or a file that is cut off.
pub fn read(input: impl BufRead) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    read_from(input, 1, JsonPosition::Start)
}

/// Reads the events of a history in JSON from a place on; the next byte is on this line.
pub(super) fn read_from(
    input: impl BufRead,
    line: u64,
    place: JsonPosition,
) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    let mut items = Items::from_place(input, line, place);
    until_error(move || match items.next()? {
        Some((line, text)) => event_of(line, text).map(Some),
        None => Ok(None),
    })
}

/// Reads an item, which begins on this line, as an event.
fn event_of(line: u64, text: &[u8]) -> Result<EventRecord, ReadError> {
    let malformed = |error| json_error(line, &error);
    let not_an_event = |bad: BadField| ReadError::NotAnEvent {
        line,
        problem: bad.to_string(),
    };
    let event = if text.starts_with(b"[") {
        let columns = Value::from_json(text).map_err(malformed)?;
        let columns = columns.as_items().unwrap_or_default();
        EventRecord::from_columns(columns).map_err(not_an_event)?
    } else {
        exact::event(text).map_err(malformed)?
    };
    Ok(EventRecord { line, ..event })
}

/// Reads the event at the head of a text. Returns it with what follows it.
pub(super) fn event_at(text: &[u8]) -> Option<(EventRecord, &[u8])> {
    let mut items = Items::from_place(text, 1, JsonPosition::Next { line: 1 });
    let (line, item) = items.next().ok()??;
    let event = event_of(line, item).ok()?;
    Some((event, items.source.rest()))
}

/// Where the reader is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum JsonPosition {
    /// Nothing has been read: objects may follow, or an array of them.
    Start,
    /// Between objects that follow each other.
    Stream,
    /// After the bracket of the array that began on `line`: an object or the end.
    First { line: u64 },
    /// After an object of that array: a comma or the end.
    Between { line: u64 },
    /// After a comma: an object.
    Next { line: u64 },
    /// After an array. Concatenated files have several.
    After,
}

impl JsonPosition {
    /// Returns the place behind a comma that follows an event.
    pub(super) fn after_comma(self) -> Self {
        match self {
            Self::First { line } | Self::Between { line } | Self::Next { line } => {
                Self::Next { line }
            }
            Self::Start | Self::Stream | Self::After => Self::Stream,
        }
    }
}

/// The top-level items of a text: objects and arrays, one after another or in one array.
pub(super) struct Items<R> {
    source: ByteSource<R>,
    place: JsonPosition,
    /// The text of the current item.
    item: Vec<u8>,
}

impl<R: BufRead> Items<R> {
    /// Splits what follows a place, from this line on.
    pub(super) fn from_place(input: R, line: u64, place: JsonPosition) -> Self {
        Self {
            source: ByteSource::new(input, line),
            place,
            item: Vec::new(),
        }
    }

    /// Reads the next item. Returns it with the line on which it begins.
    pub(super) fn next(&mut self) -> Result<Option<(u64, &[u8])>, ReadError> {
        loop {
            let byte = self.skip_blank()?;
            let line = self.source.line();
            self.place = match (self.place, byte) {
                (JsonPosition::Start | JsonPosition::Stream | JsonPosition::After, None) => {
                    return Ok(None);
                }
                (
                    JsonPosition::First { line }
                    | JsonPosition::Between { line }
                    | JsonPosition::Next { line },
                    None,
                ) => {
                    let what = "history";
                    return Err(ReadError::CutOff { line, what });
                }
                (JsonPosition::Start | JsonPosition::After, Some(b'[')) => {
                    self.source.begin_event();
                    self.source.next()?;
                    if matches!(self.skip_blank()?, None | Some(b'{' | b'[' | b']')) {
                        self.place = JsonPosition::First { line };
                        continue;
                    }
                    // This array is the first event, not the array of all events.
                    self.place = JsonPosition::Stream;
                    return self.item(line, b"[").map(Some);
                }
                (JsonPosition::Start | JsonPosition::Stream, Some(b'{' | b'[')) => {
                    self.place = JsonPosition::Stream;
                    self.source.begin_event();
                    return self.item(line, b"").map(Some);
                }
                (
                    JsonPosition::First { line: began } | JsonPosition::Next { line: began },
                    Some(b'{' | b'['),
                ) => {
                    self.place = JsonPosition::Between { line: began };
                    self.source.begin_event();
                    return self.item(line, b"").map(Some);
                }
                (JsonPosition::First { .. } | JsonPosition::Between { .. }, Some(b']')) => {
                    JsonPosition::After
                }
                (JsonPosition::Between { line }, Some(b',')) => JsonPosition::Next { line },
                // Some programs write a comma after every object, even the last, and some write no brackets.
                (JsonPosition::Next { .. }, Some(b']')) => JsonPosition::After,
                (JsonPosition::Stream, Some(b',')) => JsonPosition::Stream,
                (JsonPosition::Start | JsonPosition::After, Some(b'n')) => {
                    self.skip_null()?;
                    continue;
                }
                (place, Some(byte)) => return Err(self.unexpected(place, byte)),
            };
            self.source.next()?;
        }
    }

    /// Skips `null`, which Go writes for an empty array.
    fn skip_null(&mut self) -> Result<(), ReadError> {
        for letter in *b"null" {
            if self.source.next()? != Some(letter) {
                return Err(self.unexpected(self.place, b'n'));
            }
        }
        Ok(())
    }

    fn skip_blank(&mut self) -> Result<Option<u8>, ReadError> {
        loop {
            match self.source.peek()? {
                Some(b' ' | b'\t' | b'\r' | b'\n') => self.source.next()?,
                other => return Ok(other),
            };
        }
    }

    fn unexpected(&self, place: JsonPosition, byte: u8) -> ReadError {
        let expected = match place {
            JsonPosition::Start => "an array or an object",
            JsonPosition::Stream | JsonPosition::Next { .. } => "an object",
            JsonPosition::First { .. } => "an object or `]`",
            JsonPosition::Between { .. } => "`,` or `]`",
            JsonPosition::After => "another array or the end of the file",
        };
        ReadError::Malformed {
            line: self.source.line(),
            format: "JSON",
            problem: format!("expected {expected}, found `{}`", byte.escape_ascii()),
        }
    }

    /// Reads the rest of an item, whose first bytes are already consumed.
    fn item(&mut self, line: u64, taken: &[u8]) -> Result<(u64, &[u8]), ReadError> {
        self.item.clear();
        self.item.extend_from_slice(taken);
        let (mut depth, mut in_string, mut escaped) = (taken.len(), false, false);

        loop {
            let Some(byte) = self.source.next()? else {
                let what = "event";
                return Err(ReadError::CutOff { line, what });
            };
            self.item.push(byte);
            match byte {
                _ if escaped => escaped = false,
                b'\\' if in_string => escaped = true,
                // Braces in strings do not count.
                b'"' => in_string = !in_string,
                _ if in_string => {}
                b'{' | b'[' if depth == DEPTH_MAX => {
                    let line = self.source.line();
                    return Err(ReadError::TooDeep { line });
                }
                b'{' | b'[' => depth += 1,
                b'}' | b']' => depth -= 1,
                _ => {}
            }
            if depth == 0 {
                return Ok((line, &self.item));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INVOKE: &str = r#"{"type":"invoke","f":"txn","value":[["r","}]\"",null]],"process":0}"#;
    const OK: &str = "{\n \"type\": \"ok\",\n \"f\": \"txn\",\n \"value\": [], \"process\": 0\n}";

    fn lines(text: &str) -> Result<Vec<u64>, String> {
        read(text.as_bytes())
            .map(|event| {
                event
                    .map(|event| event.line)
                    .map_err(|error| error.to_string())
            })
            .collect()
    }

    #[test]
    fn arrays_and_streams_of_any_layout_are_read_with_their_lines() {
        assert_eq!(
            lines(&format!("[{INVOKE},\n{OK}\n,{INVOKE}]\n")),
            Ok(vec![1, 2, 7])
        );
        assert_eq!(
            lines(&format!("\n{INVOKE}{OK} {INVOKE}")),
            Ok(vec![2, 2, 6])
        );
        assert_eq!(
            lines(&format!("null\n[{INVOKE}]null[{INVOKE}]")),
            Ok(vec![2, 2])
        );
        assert_eq!(lines("[ ]"), Ok(vec![]));
        assert_eq!(lines(&format!("[{INVOKE},\n{INVOKE},\n]")), Ok(vec![1, 2]));
        assert_eq!(lines(&format!("{INVOKE},\n{INVOKE},\n")), Ok(vec![1, 2]));
    }

    #[test]
    fn an_array_that_is_cut_anywhere_is_refused() {
        let text = format!("[{INVOKE},\n{OK}]");
        for end in 1..text.len() {
            let error = lines(&text[..end]).unwrap_err();
            assert!(error.contains("is truncated"), "{}: {error}", &text[..end]);
        }
    }

    #[test]
    fn what_is_not_an_event_is_said() {
        let deep = format!("[{{\"a\":{}", "[".repeat(1_000_000));
        for (text, part) in [
            ("[1]", "line 1: the event has no `f` field"),
            ("[{}\n{}]", "line 1: the event has no `process` field"),
            (
                "\n\n{\n\"type\": true}",
                "line 4: `type` is true; expected invoke",
            ),
            ("[{\"a\" 1}]", "line 1: this is not JSON: expected `:`"),
            (
                "[] 1",
                "expected another array or the end of the file, found `1`",
            ),
            (&deep, "line 1: values are nested more than 127 levels deep"),
        ] {
            let error = lines(text).unwrap_err();
            assert!(error.contains(part), "{error}");
        }

        let comma = lines(&format!("[{INVOKE}\n{INVOKE}]")).unwrap_err();
        assert!(
            comma.contains("line 2: this is not JSON: expected `,` or `]`, found `{`"),
            "{comma}"
        );
    }
}
