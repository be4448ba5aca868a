//! Scans one value, in JSON as in EDN.

use super::digits::digits;
use super::syntax::Token;
use super::text::{collection, escaped_string, integer, number, past, string, token, token_end};
use crate::packed;
use crate::value::Values;

/// How a format writes the parts of a list. Each function looks at the head of a text.
pub(super) trait Notation {
    const NIL: &[u8];

    /// Skips white space.
    fn spaces(text: &[u8]) -> &[u8];

    /// Skips the separator between two items, and the spaces after it.
    fn separator(text: &[u8]) -> Option<&[u8]>;

    /// Returns the name at the head of a text, and the rest.
    fn name(text: &[u8]) -> Option<(&[u8], &[u8])>;

    #[inline]
    fn past_nil(text: &[u8]) -> Option<&[u8]> {
        text.strip_prefix(Self::NIL).and_then(token_end)
    }
}

/// Scans the value at the head of a text, unless it is nil. Returns it with the rest.
#[inline(always)]
pub(super) fn scan<'a, N: Notation>(
    text: &'a [u8],
    values: &mut Values,
) -> Option<(Token<'a>, &'a [u8])> {
    let (spelling, rest) = match text.first()? {
        b'0'..=b'9' | b'-' if let Some((number, rest)) = integer(text) => {
            return Some((Token::Int(number), rest));
        }
        b'"' if let Some((inside, rest)) = string(text) => {
            return Some((Token::Text(str::from_utf8(inside).ok()?), rest));
        }
        b'"' => escaped_string(text)?,
        // `[["r" "x" 1]]` is the value of a transaction. Hardly any two are equal, so it is packed at once instead of
        // being looked up.
        b'[' if text.get(1) == Some(&b'[')
            && let Some((id, rest)) =
                values.append_packed(|bytes| list::<N>(text, NESTED_MAX, bytes)) =>
        {
            return Some((Token::Stored(id), rest));
        }
        b'[' | b'(' | b'{' | b'#' => collection(text)?,
        _ => token(text).filter(|(spelling, _)| *spelling != N::NIL)?,
    };

    Some((
        number(spelling).map_or(Token::Other(spelling), Token::Int),
        rest,
    ))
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
