//! Matches patterns at the head of a text. Each function returns what it found and the rest of the text.

use super::digits::digits;

/// How many digits always fit, so that no overflow has to be checked.
const DIGITS_MAX: usize = 18;

/// Skips this prefix, if the text has it. The length is known at compile time, so the comparison needs no loop.
#[inline]
pub(super) fn past<'a, const N: usize>(text: &'a [u8], beginning: &[u8; N]) -> Option<&'a [u8]> {
    let (head, rest) = text.split_first_chunk::<N>()?;
    (head == beginning).then_some(rest)
}

/// Returns the rest if it certainly begins after the end of a number or a name.
#[inline]
pub(super) fn token_end(rest: &[u8]) -> Option<&[u8]> {
    matches!(rest, [b' ' | b',' | b'}' | b']' | b')', ..]).then_some(rest)
}

/// Returns the name or number at the head of a text.
pub(super) fn token(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let of_name = |byte: &u8| byte.is_ascii_alphanumeric() || b":-_./+*?!<>=".contains(byte);
    let end = text.iter().position(|byte| !of_name(byte))?;
    let (token, rest) = text.split_at(end);
    token_end(rest).map(|rest| (token, rest))
}

/// Returns the integer at the head of a text, as JSON writes it, if it has few enough digits.
#[inline(always)]
pub(super) fn integer(text: &[u8]) -> Option<(i64, &[u8])> {
    match digits(text) {
        Some((number, rest)) => Some((i64::try_from(number).ok()?, token_end(rest)?)),
        None => digit_by_digit(text),
    }
}

/// Parses an integer that is negative, very long, or near the end of the text.
#[inline(never)]
fn digit_by_digit(text: &[u8]) -> Option<(i64, &[u8])> {
    let unsigned = past(text, b"-").unwrap_or(text);
    let is_digit = |byte: &u8| byte.is_ascii_digit();
    let length = unsigned.iter().position(|byte| !is_digit(byte))?;
    let (digits, rest) = unsigned.split_at(length);
    if length == 0 || length > DIGITS_MAX || (digits[0] == b'0' && text.len() - rest.len() > 1) {
        return None;
    }
    let number = digits
        .iter()
        .fold(0, |number, digit| number * 10 + i64::from(digit - b'0'));
    let is_negative = unsigned.len() < text.len();
    Some((if is_negative { -number } else { number }, token_end(rest)?))
}

/// Returns the content of a string without escapes.
#[inline]
pub(super) fn string(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let text = past(text, b"\"")?;
    let end = text
        .iter()
        .position(|byte| matches!(byte, b'"' | b'\\' | 0..0x20))?;
    (text[end] == b'"').then(|| (&text[..end], &text[end + 1..]))
}

/// Returns the collection at the head of a text, if it ends on the same line. The reader checks whether its brackets
/// match.
pub(super) fn collection(text: &[u8]) -> Option<(&[u8], &[u8])> {
    /// Lower than the reader's limit, because the value may itself be nested.
    const DEPTH_MAX: usize = 100;
    let (mut depth, mut at) = (0, 0);
    loop {
        match text.get(at)? {
            b'[' | b'(' | b'{' if depth == DEPTH_MAX => return None,
            b'[' | b'(' | b'{' => depth += 1,
            b']' | b')' | b'}' if depth == 1 => return Some(text.split_at(at + 1)),
            b']' | b')' | b'}' => depth -= 1,
            b'"' => at = text.len() - string(&text[at..])?.1.len() - 1,
            b';' | b'\\' | b'#' | 0..0x20 => return None,
            _ => {}
        }
        at += 1;
    }
}
