//! The syntax of JSON records: events on lines or in an array, and whole operations.
//!
//! In an array, a record ends with the comma after it. So every chunk begins with a record, whether commas stand at the
//! ends of lines or at their beginnings, and the last record is left to the reader, with the bracket after it.

use std::collections::BTreeMap;

use memchr::{memchr, memrchr_iter};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::super::jepsen_json::{self, JsonPosition};
use super::super::jsonl;
use super::super::layout::{Layout, Usage};
use super::super::operations::{self, record::OneOrTwo};
use super::super::source::SourceLine;
use super::notation::{self, Notation};
use super::syntax::{Hole, Record, STRUCTURE_DEPTH_MAX, Syntax, Token, add_leaves, holes_of_event};
use super::text::{past, string};
use crate::value::{Value, Values};

/// The records of a JSON file.
#[derive(Clone, Copy)]
pub(super) enum Json<'l> {
    /// An event on each line. The first chunk may have a header.
    Lines { is_first: bool },
    /// An array of events.
    Events,
    /// Whole operations, one after another or in an array.
    Operations { layout: &'l Layout, is_array: bool },
}

impl Notation for Json<'_> {
    const NIL: &'static [u8] = b"null";

    #[inline]
    fn spaces(text: &[u8]) -> &[u8] {
        let mut rest = text;
        while let [b' ', after @ ..] = rest {
            rest = after;
        }
        rest
    }

    #[inline]
    fn separator(text: &[u8]) -> Option<&[u8]> {
        past(text, b",").map(Self::spaces)
    }

    fn name(text: &[u8]) -> Option<(&[u8], &[u8])> {
        string(text)
    }
}

impl Syntax for Json<'_> {
    const QUOTE: &'static str = "\"";

    #[inline]
    fn gap<'a>(&self, text: &'a [u8], line: u32) -> (&'a [u8], u32) {
        match self {
            Self::Lines { .. } => (text, line),
            _ => blank(text, line),
        }
    }

    fn record(&self, text: &[u8], line: u32) -> Option<Record> {
        let (events, rest) = match *self {
            Self::Lines { is_first } => {
                let end = memchr(b'\n', text);
                let (bytes, rest) = text.split_at(end.map_or(text.len(), |end| end + 1));
                let line = SourceLine {
                    // Only the header and errors depend on the number, and the reader will find errors again.
                    number: if is_first { u64::from(line) + 1 } else { 2 },
                    bytes: bytes.trim_ascii_end(),
                    whole: end.is_some(),
                };
                let event = jsonl::event_of(&line, 0).ok()?;
                (event.map(|event| (event, None)), rest)
            }
            Self::Events => {
                let (event, rest) = jepsen_json::event_at(text)?;
                (Some((event, None)), comma(rest)?)
            }
            Self::Operations { layout, is_array } => {
                let (object, rest) = object(text)?;
                let rest = if is_array { comma(rest)? } else { rest };
                (Some(operations::events_of(layout, &object, 1).ok()?), rest)
            }
        };

        Some(Record {
            events,
            length: text.len() - rest.len(),
            lines_before: 0,
        })
    }

    fn probe(&self, text: &[u8]) -> Option<OneOrTwo> {
        match self {
            Self::Operations { layout, .. } => operations::probe(layout, &object(text)?.0),
            _ => self.record(text, 1)?.events,
        }
    }

    fn holes<'a>(&self, record: &'a str) -> Option<Vec<Hole<'a>>> {
        match self {
            Self::Lines { .. } if !record.ends_with('\n') => None,
            Self::Lines { .. } | Self::Events => Some(holes_of_event(&fields(record)?, fields)),
            Self::Operations { layout, .. } => {
                let mut holes = Vec::new();
                add_holes(layout, record, "", Usage::Structure, &mut holes).map(|()| holes)
            }
        }
    }

    #[inline(always)]
    fn token<'a>(&self, text: &'a [u8], values: &mut Values) -> Option<(Token<'a>, &'a [u8])> {
        notation::scan::<Self>(text, values)
    }

    fn value(&self, spelling: &[u8]) -> Option<Value> {
        Value::from_json(spelling).ok()
    }

    fn span(&self, time: Value, duration: Value) -> Option<(u64, u64)> {
        match self {
            Self::Operations { layout, .. } => layout.span(time, duration),
            _ => None,
        }
    }
}

/// Parses the object at the head of a text, and returns the rest.
fn object(text: &[u8]) -> Option<(Value, &[u8])> {
    past(text, b"{")?;
    let mut parser = serde_json::Deserializer::from_slice(text);
    let (object, rest) = text.split_at(<&RawValue>::deserialize(&mut parser).ok()?.get().len());
    Some((Value::from_json(object).ok()?, rest))
}

/// Splits the object at the head of a text into its fields.
fn fields(text: &str) -> Option<Vec<(&str, &str)>> {
    let mut parser = serde_json::Deserializer::from_str(text);
    let fields = BTreeMap::<&str, &RawValue>::deserialize(&mut parser).ok()?;
    Some(Vec::from_iter(
        fields.into_iter().map(|(name, value)| (name, value.get())),
    ))
}

/// Collects the holes of a part of an operation, whose usage is given.
fn add_holes<'a>(
    layout: &Layout,
    text: &'a str,
    prefix: &str,
    usage: Usage,
    holes: &mut Vec<Hole<'a>>,
) -> Option<()> {
    match (text.as_bytes().first()?, usage) {
        (b'{', Usage::Structure) => {
            for (name, value) in fields(text)? {
                let path = format!("{prefix}{name}");
                let inner = layout.usage(&path);
                add_holes(layout, value, &(path + "."), inner, holes)?;
            }
        }
        (b'[', Usage::Copied { .. }) => {
            for item in serde_json::from_str::<Vec<&RawValue>>(text).ok()? {
                add_holes(layout, item.get(), prefix, usage, holes)?;
            }
        }
        (_, Usage::Unexamined) => add_leaves(text, fields, STRUCTURE_DEPTH_MAX, holes),
        _ => holes.push((text, usage)),
    }
    Some(())
}

/// Opens the array that a text may be. Returns the position of the reader, and the lines and bytes before it.
pub(super) fn opening(text: &[u8]) -> (JsonPosition, u32, usize) {
    let (inside, line) = blank(text, 0);
    if let Some(inside) = past(inside, b"[")
        && let ([b'{', ..], _) = blank(inside, line)
    {
        let began = JsonPosition::First {
            line: u64::from(line) + 1,
        };
        return (began, line, text.len() - inside.len());
    }

    // Arrays of columns, and objects that follow each other, are for the reader.
    (JsonPosition::Start, 0, 0)
}

/// Cuts after commas that seem to stand between two records.
pub(super) fn comma_end(text: &[u8]) -> Option<usize> {
    let is_blank = |byte: &&u8| byte.is_ascii_whitespace();
    memrchr_iter(b',', text).map(|comma| comma + 1).find(|end| {
        let before = text[..end - 1].iter().rev().find(|byte| !is_blank(byte));
        let after = text[*end..].iter().find(|byte| !is_blank(byte));
        before == Some(&b'}') && after == Some(&b'{')
    })
}

fn comma(text: &[u8]) -> Option<&[u8]> {
    past(blank(text, 0).0, b",")
}

/// Skips blanks, and counts their lines.
fn blank(text: &[u8], mut line: u32) -> (&[u8], u32) {
    let mut rest = text;
    while let [byte @ (b' ' | b'\n' | b'\r' | b'\t'), after @ ..] = rest {
        line += u32::from(*byte == b'\n');
        rest = after;
    }
    (rest, line)
}
