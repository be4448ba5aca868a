//! Large values, which histories and scripts hold in a short form.
//!
//! For example, `"17+5B"` in a history is sent as the number, `_`, and five letters of padding. Each letter
//! depends on the number, the length and its position. A server that returns only three of them, or takes one from
//! another value, has read `"17+3B, damaged"` or `"17+5B, damaged"`, which nobody wrote.

use tribunal_core::draw::{Domain, Draw};
use tribunal_histories::Value;

use crate::plan::generator::Call;

/// The sizes that are tried: above a disk sector, a page, a 16-bit length, and a socket's receive and send buffers.
pub const SIZES: [u64; 5] = [600, 6_000, 80_000, 300_000, 2_600_000];

const DAMAGED: &str = ", damaged";

/// Returns the short form of a number with this many bytes of padding.
pub fn padded(number: i64, bytes: u64) -> Value {
    Value::text(&format!("{number}+{bytes}B"))
}

/// Returns whether a value is the short form of a large one, or a list with one.
pub fn has_large_value(value: &Value) -> bool {
    match value {
        Value::Text(text) => text.ends_with('B') && text.contains('+'),
        Value::List(items) => items.iter().any(has_large_value),
        _ => false,
    }
}

/// Pads the value of a write. Returns false if that is no number.
pub(crate) fn enlarge(call: &mut Call, bytes: u64) -> bool {
    let Some(number) = call.value.as_int() else {
        return false;
    };
    call.value = padded(number, bytes);
    true
}

fn padding(number: i64, bytes: usize) -> String {
    let mut draw = Draw::keyed(number.cast_unsigned(), Domain::Generator, bytes as u64, 0);
    let mut text = String::with_capacity(bytes + 8);
    while text.len() < bytes {
        for byte in draw.next_u64().to_le_bytes() {
            text.push(char::from(b'a' + byte % 26));
        }
    }
    text.truncate(bytes);
    text
}

fn map_texts(value: &Value, change: fn(&str) -> Option<Value>) -> Value {
    match value {
        Value::Text(text) => change(text).unwrap_or_else(|| value.clone()),
        Value::List(items) => Value::list(items.iter().map(|item| map_texts(item, change))),
        _ => value.clone(),
    }
}

/// Replaces the short forms in a value by what is sent.
pub fn expand(value: &Value) -> Value {
    map_texts(value, |text| {
        let (number, bytes) = text.strip_suffix('B')?.split_once('+')?;
        Some(Value::text(&format!(
            "{number}_{}",
            padding(number.parse().ok()?, bytes.parse().ok()?)
        )))
    })
}

fn split(text: &str) -> Option<(i64, &str)> {
    let (number, rest) = text.split_once('_')?;
    Some((number.parse().ok()?, rest))
}

/// Returns whether a value is a number with padding, which may be damaged.
pub fn is_expanded(value: &Value) -> bool {
    matches!(value, Value::Text(text) if split(text).is_some())
}

/// Returns whether a result has the short form of a large value whose padding was cut or changed.
pub fn is_damaged(value: &Value) -> bool {
    match value {
        Value::Text(text) => text.ends_with(DAMAGED),
        Value::List(items) => items.iter().any(is_damaged),
        _ => false,
    }
}

/// Replaces the large values in a result by their short forms.
pub fn shorten(value: &Value) -> Value {
    map_texts(value, |text| {
        let (number, rest) = split(text)?;
        Some(if rest == padding(number, rest.len()) {
            padded(number, rest.len() as u64)
        } else {
            Value::text(&format!("{number}+{}B{DAMAGED}", rest.len()))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_intact_value_reads_back_as_itself() {
        let list = Value::list([Value::Int(3), padded(17, 70_000)]);
        assert_eq!(shorten(&expand(&list)), list);

        let own = padding(17, 46);
        let (head, tail) = own.split_at(23);
        assert_eq!(expand(&padded(17, 46)), Value::text(&format!("17_{own}")));
        for damaged in [
            head.to_owned(),
            format!("{tail}{head}"),
            format!("{head}{}", &padding(18, 46)[23..]),
            format!("{head}{}", &padding(17, 60)[23..46]),
        ] {
            let expected = format!("17+{}B, damaged", damaged.len());
            assert_eq!(
                shorten(&Value::text(&format!("17_{damaged}"))),
                Value::text(&expected)
            );
        }
    }
}
