//! Matches patterns at the head of a text. Each function returns what it found and the rest of the text.

use super::digits::digits;

/// Skips this prefix, if the text has it. The length is known at compile time, so the comparison needs no loop.
#[inline]
pub(super) fn past<'a, const N: usize>(text: &'a [u8], beginning: &[u8; N]) -> Option<&'a [u8]> {
    let (head, rest) = text.split_first_chunk::<N>()?;
    (head == beginning).then_some(rest)
}

/// A text that is compared with the head of many others. Most are short, and then take one comparison and no call.
#[derive(PartialEq, Eq)]
pub(super) struct Prefix {
    bytes: Box<[u8]>,
    /// The first bytes as a number, and the mask that cuts as many from another text.
    head: u128,
    mask: u128,
}

impl Prefix {
    const HEAD_BYTES: usize = size_of::<u128>();

    pub(super) fn new(bytes: &[u8]) -> Self {
        let (mut head, mut mask) = ([0; Self::HEAD_BYTES], [0; Self::HEAD_BYTES]);
        for ((head, mask), byte) in head.iter_mut().zip(&mut mask).zip(bytes) {
            (*head, *mask) = (*byte, u8::MAX);
        }
        Self {
            bytes: bytes.into(),
            head: u128::from_le_bytes(head),
            mask: u128::from_le_bytes(mask),
        }
    }

    #[inline(always)]
    pub(super) fn strip_from<'a>(&self, text: &'a [u8]) -> Option<&'a [u8]> {
        match text.first_chunk() {
            Some(head) if u128::from_le_bytes(*head) & self.mask != self.head => None,
            Some(_) if self.bytes.len() <= Self::HEAD_BYTES => Some(&text[self.bytes.len()..]),
            _ => text.strip_prefix(&*self.bytes),
        }
    }
}

/// Returns the rest if it certainly begins after the end of a number or a name.
#[inline]
pub(super) fn token_end(rest: &[u8]) -> Option<&[u8]> {
    matches!(rest, [b' ' | b',' | b'}' | b']' | b')' | b'\r' | b'\n', ..]).then_some(rest)
}

/// Returns the name or number at the head of a text.
pub(super) fn token(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let of_name = |byte: &u8| byte.is_ascii_alphanumeric() || b":-_./+*?!<>=".contains(byte);
    let end = text.iter().position(|byte| !of_name(byte));
    let (token, rest) = text.split_at(end.filter(|end| *end > 0)?);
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
    let end = text
        .iter()
        .position(|it| !matches!(it, b'0'..=b'9' | b'-'))?;
    Some((number(&text[..end])?, token_end(&text[end..])?))
}

/// Returns the integer that is all of a text, in its usual spelling.
#[inline]
pub(in super::super) fn number(text: &[u8]) -> Option<i64> {
    /// So many digits fit 64 bits without a sign.
    const DIGITS_MAX: usize = 19;

    let digits = past(text, b"-").unwrap_or(text);
    if digits.is_empty() || digits.len() > DIGITS_MAX || (digits[0] == b'0' && text.len() > 1) {
        return None;
    }

    let number = digits.iter().try_fold(0, |number: u64, byte| {
        byte.is_ascii_digit()
            .then(|| 10 * number + u64::from(byte - b'0'))
    });
    let number = i64::try_from(number?).ok()?;
    Some(if digits.len() < text.len() {
        -number
    } else {
        number
    })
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

/// Returns a string with its quotes, if it ends on the same line. The reader checks its escapes.
pub(super) fn escaped_string(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut is_escaped = false;
    for (index, byte) in text.iter().enumerate().skip(1) {
        match byte {
            0..0x20 => return None,
            b'"' if !is_escaped => return Some(text.split_at(index + 1)),
            _ => is_escaped = *byte == b'\\' && !is_escaped,
        }
    }
    None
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
            b'"' => at = text.len() - escaped_string(&text[at..])?.1.len() - 1,
            b'#' if text.get(at + 1) == Some(&b'{') => {}
            b';' | b'\\' | b'#' | 0..0x20 => return None,
            _ => {}
        }
        at += 1;
    }
}
