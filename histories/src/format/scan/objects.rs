//! Scans records of whole operations, an object on each line:
//! `{"process":0,"f":"write","value":3,"output":3,"start":100,"end":200}`.
//!
//! An object with other fields, or with structures in them, goes to the reader. So does the whole file if its first
//! line is no complete object, as in an array.

use memchr::memchr;

use super::super::layout::Layout;
use super::super::operations;
use super::block::{Block, BlockBuilder};
use super::json::Json;
use super::notation::Notation;
use super::operation::{OperationNames, Scanned, ScannedOperation, number};
use super::text::{past, string, token};
use crate::role::FieldRole;
use crate::value::Value;

/// The fields of the objects so far, in their order, each with its role.
type Fields<'a> = Vec<(&'a [u8], Option<FieldRole>)>;

/// Scans a chunk of complete lines. Only the last line of the file may lack its newline.
pub(super) fn scan(chunk: &[u8], layout: &Layout) -> Block {
    let mut builder = BlockBuilder::new(chunk.len());
    let (mut names, mut fields) = (OperationNames::new(layout), Fields::new());
    let (mut rest, mut line) = (chunk, 0);
    while !rest.is_empty() {
        let scanned = object(rest, &mut fields, &mut names, &mut builder);
        let scanned = scanned.and_then(|(operation, after)| {
            operation.push(line, &mut builder)?;
            Some(after)
        });
        let Some(after) = scanned.or_else(|| read_object(rest, line, layout, &mut builder)) else {
            break;
        };
        rest = after;
        line += 1;
    }
    builder.finish(line, chunk.len() - rest.len())
}

/// Scans the object on the first line of a text, and returns what follows that line.
#[inline]
fn object<'a>(
    text: &'a [u8],
    fields: &mut Fields<'a>,
    names: &mut OperationNames<'a>,
    builder: &mut BlockBuilder<'a>,
) -> Option<(ScannedOperation, &'a [u8])> {
    let mut operation = ScannedOperation::default();
    let mut rest = Json::spaces(past(text, b"{")?);
    let mut index = 0;
    loop {
        let (name, after) = string(rest)?;
        let role = role_of(name, index, fields, names.layout)?;
        index += 1;
        let (field, after) = field(Json::spaces(Json::colon(after)?))?;
        let read = |spelling| Value::from_json(spelling).ok();
        operation.add(role, field, read, names, builder)?;
        rest = Json::spaces(after);
        if let [b'}', after @ ..] = rest {
            return match after {
                [b'\n', after @ ..] | [b'\r', b'\n', after @ ..] => Some((operation, after)),
                _ => None,
            };
        }
        rest = Json::separator(rest)?;
    }
}

/// Returns the role of a field. Most objects have the same fields in the same order.
#[inline]
fn role_of<'a>(
    name: &'a [u8],
    index: usize,
    fields: &mut Fields<'a>,
    layout: &Layout,
) -> Option<FieldRole> {
    let known = fields.get(index).filter(|(other, _)| *other == name);
    let known = known.or_else(|| fields.iter().find(|(other, _)| *other == name));
    if let Some((_, role)) = known {
        return *role;
    }
    const FIELDS_MAX: usize = 32;
    let role = layout.plain_role(str::from_utf8(name).ok()?);
    if fields.len() < FIELDS_MAX {
        fields.push((name, role));
    }
    role
}

/// Returns the value at the head of a text, if it is no structure, and what follows it.
#[inline]
fn field(text: &[u8]) -> Option<(Scanned<'_>, &[u8])> {
    match text.first()? {
        b'"' => {
            let (inside, rest) = string(text)?;
            // The reader takes an empty text for no value in some places.
            let spelling = &text[..inside.len() + 2];
            (!inside.is_empty()).then_some((Scanned::Other(spelling), rest))
        }
        b'{' | b'[' => None,
        _ => {
            let (token, rest) = token(text)?;
            let number = number(token).map(Scanned::Number);
            Some((number.unwrap_or(Scanned::Other(token)), rest))
        }
    }
}

/// Parses a line as the reader does, and returns what follows it. Returns `None` if it is not one complete operation.
fn read_object<'a>(
    text: &'a [u8],
    line: u32,
    layout: &Layout,
    builder: &mut BlockBuilder<'a>,
) -> Option<&'a [u8]> {
    let end = memchr(b'\n', text).map_or(text.len(), |end| end + 1);
    let (object, after) = text.split_at(end);
    let object = object.trim_ascii();
    if object.is_empty() {
        return Some(after);
    }
    if object.first() != Some(&b'{') {
        return None;
    }
    let (first, second) = operations::events_of(layout, &Value::from_json(object).ok()?, 1).ok()?;
    for event in [Some(first), second].into_iter().flatten() {
        builder.push_record(event, line)?;
    }
    Some(after)
}
