//! Scans one event, in JSON as in EDN: fields in any order, with spaces between them.

use super::block::{BlockBuilder, EventFields, Field};
use super::digits::digits;
use super::text::{collection, integer, past, string, token};
use crate::event::{FunctionId, Kind, Process};
use crate::packed;
use crate::value::{Value, ValueId};

/// How a format writes the parts of an event. Each function looks at the head of a text, and returns `None` if the part
/// is not there in its usual spelling. Then the reader takes over.
pub(super) trait Notation {
    /// Skips white space.
    fn spaces(text: &[u8]) -> &[u8];

    /// Skips the separator between two fields or two items of a list, and the spaces after it.
    fn separator(text: &[u8]) -> Option<&[u8]>;

    /// Skips this name, written as a string or a keyword.
    fn past_name<'a, const N: usize>(text: &'a [u8], name: &[u8; N]) -> Option<&'a [u8]>;

    /// Skips what is between the name of a field and its value.
    fn colon(text: &[u8]) -> Option<&[u8]>;

    /// Returns the name at the head of a text, and the rest.
    fn name(text: &[u8]) -> Option<(&[u8], &[u8])>;

    /// Skips a nil.
    fn past_nil(text: &[u8]) -> Option<&[u8]>;

    /// Parses a value as the reader does.
    fn read(spelling: &[u8]) -> Option<Value>;
}

/// Scans the event at the head of a text, and returns the rest.
pub(super) fn event<'a, N: Notation>(
    text: &'a [u8],
    builder: &mut BlockBuilder<'a>,
) -> Option<(EventFields, &'a [u8])> {
    let mut rest = past(text, b"{")?;
    let mut fields = EventFields::default();
    loop {
        let (field, after) = field::<N>(rest)?;
        fields.note(field)?;
        rest = N::spaces(N::colon(after)?);
        match field {
            Field::Index => (_, rest) = integer(rest)?,
            Field::Time => (fields.time_ns, rest) = time::<N>(rest)?,
            Field::Process => (fields.process, rest) = process::<N>(rest)?,
            Field::Type => (fields.kind, rest) = kind::<N>(rest)?,
            Field::Function => (fields.function, rest) = function::<N>(rest, builder)?,
            Field::Key => (fields.key, rest) = value::<N>(rest, builder)?,
            Field::Value => (fields.value, rest) = value::<N>(rest, builder)?,
            Field::Error => (fields.error, rest) = value::<N>(rest, builder)?,
        }
        rest = N::spaces(rest);
        if let [b'}', after @ ..] = rest {
            return Some((fields, after));
        }
        rest = N::separator(rest)?;
    }
}

#[inline]
fn field<N: Notation>(text: &[u8]) -> Option<(Field, &[u8])> {
    Some(match text.get(1)? {
        b'e' => (Field::Error, N::past_name(text, b"error")?),
        b'f' => (Field::Function, N::past_name(text, b"f")?),
        b'i' => (Field::Index, N::past_name(text, b"index")?),
        b'k' => (Field::Key, N::past_name(text, b"key")?),
        b'p' => (Field::Process, N::past_name(text, b"process")?),
        b't' if text.get(2) == Some(&b'i') => (Field::Time, N::past_name(text, b"time")?),
        b't' => (Field::Type, N::past_name(text, b"type")?),
        b'v' => (Field::Value, N::past_name(text, b"value")?),
        _ => return None,
    })
}

fn time<N: Notation>(text: &[u8]) -> Option<(Option<u64>, &[u8])> {
    if let Some(rest) = N::past_nil(text) {
        return Some((None, rest));
    }
    let (number, rest) = integer(text)?;
    Some((Some(u64::try_from(number).ok()?), rest))
}

fn process<N: Notation>(text: &[u8]) -> Option<(Option<Process>, &[u8])> {
    if let Some(rest) = N::past_name(text, b"nemesis") {
        return Some((Some(Process::Nemesis), rest));
    }
    let (number, rest) = integer(text)?;
    Some((Some(Process::numbered(number)?), rest))
}

fn kind<N: Notation>(text: &[u8]) -> Option<(Option<Kind>, &[u8])> {
    let (kind, rest) = match text.get(2)? {
        b'n' if text.get(3) == Some(&b'v') => (Kind::Invoke, N::past_name(text, b"invoke")?),
        b'n' => (Kind::Info, N::past_name(text, b"info")?),
        b'k' => (Kind::Ok, N::past_name(text, b"ok")?),
        _ => (Kind::Fail, N::past_name(text, b"fail")?),
    };
    Some((Some(kind), rest))
}

fn function<'a, N: Notation>(
    text: &'a [u8],
    builder: &mut BlockBuilder<'a>,
) -> Option<(Option<FunctionId>, &'a [u8])> {
    let (name, rest) = N::name(text)?;
    Some((Some(builder.function(name)?), rest))
}

pub(super) fn value<'a, N: Notation>(
    text: &'a [u8],
    builder: &mut BlockBuilder<'a>,
) -> Option<(ValueId, &'a [u8])> {
    let (spelling, rest) = match text.first()? {
        b'0'..=b'9' | b'-' if let Some((number, rest)) = integer(text) => {
            return Some((builder.int(number), rest));
        }
        b'n' if let Some(rest) = N::past_nil(text) => return Some((ValueId::NIL, rest)),
        b'"' => {
            let (inside, rest) = string(text)?;
            let spelling = &text[..inside.len() + 2];
            let id = builder.spelled(spelling, |_| str::from_utf8(inside).ok().map(Value::text))?;
            return Some((id, rest));
        }
        // `[["r" "x" 1]]` is the value of a transaction. Hardly any two are equal, so it is packed at once instead of
        // being looked up.
        b'[' if text.get(1) == Some(&b'[')
            && let Some(packed) =
                builder.packed(text, |text, bytes| list::<N>(text, NESTED_MAX, bytes)) =>
        {
            return Some(packed);
        }
        b'[' | b'(' | b'{' => collection(text)?,
        _ => token(text)?,
    };

    Some((builder.spelled(spelling, N::read)?, rest))
}

/// The deepest nesting of lists that the scanner packs itself.
const NESTED_MAX: usize = 8;

/// Packs the list at the head of a text, and returns the rest.
fn list<'a, N: Notation>(text: &'a [u8], depth: usize, bytes: &mut Vec<u8>) -> Option<&'a [u8]> {
    let mut rest = N::spaces(past(text, b"[")?);
    let head = packed::open_list(bytes);
    let mut is_end = rest.first() == Some(&b']');
    while !is_end {
        rest = match rest.first()? {
            b'[' if depth > 0
                && let Some(after) = step::<N>(rest, bytes) =>
            {
                after
            }
            b'[' if depth > 0 => list::<N>(rest, depth - 1, bytes)?,
            b'"' => {
                let (inside, after) = string(rest)?;
                packed::pack_utf8(inside, bytes)?;
                after
            }
            b'n' => {
                packed::pack_nil(bytes);
                N::past_nil(rest)?
            }
            b':' => {
                let (name, after) = N::name(rest)?;
                let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'-';
                let name = Some(name).filter(|name| name.iter().all(is_plain))?;
                packed::pack_keyword(str::from_utf8(name).ok()?, bytes);
                after
            }
            _ => {
                let (number, after) = integer(rest)?;
                packed::pack_int(number, bytes);
                after
            }
        };
        rest = N::spaces(rest);
        is_end = rest.first() == Some(&b']');
        if !is_end {
            rest = N::separator(rest)?;
        }
    }

    packed::close(head, bytes);
    Some(&rest[1..])
}

/// Packs a step on a register in its most common spelling, such as `["r",7,null]` or `["w",7,12]`, and returns the
/// rest.
#[inline]
fn step<'a, N: Notation>(text: &'a [u8], bytes: &mut Vec<u8>) -> Option<&'a [u8]> {
    let [b'[', b'"', name @ (b'r' | b'w'), b'"', b',', rest @ ..] = text else {
        return None;
    };
    let (key, rest) = digits(rest)?;
    let rest = past(rest, b",")?;
    let (value, rest) = match N::past_nil(rest) {
        Some(rest) => (None, rest),
        None => digits(rest).map(|(value, rest)| (Some(value), rest))?,
    };

    let rest = past(rest, b"]")?;
    packed::pack_step(*name == b'w', key, value, bytes).map(|()| rest)
}
