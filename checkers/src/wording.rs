//! Phrases that the sentences of all checkers share.

use std::fmt::Display;

use tribunal_histories::{Operation, Value};

/// Writes a number with a regular noun: `1 read`, `3 reads`.
pub(crate) fn count(number: impl Display, noun: &str) -> String {
    counted(number, noun, &format!("{noun}s"))
}

/// Writes a number with the singular or the plural of a phrase.
pub(crate) fn counted(number: impl Display, one: &str, many: &str) -> String {
    let number = number.to_string();
    let phrase = if number == "1" { one } else { many };
    format!("{number} {phrase}")
}

/// Refers to all of something: `the only read`, `all 3 reads`.
pub(crate) fn all(number: usize, noun: &str) -> String {
    match number {
        0 => format!("0 {noun}s"),
        1 => format!("the only {noun}"),
        _ => format!("all {number} {noun}s"),
    }
}

/// Writes an inclusive range: `3`, `between 3 and 5`.
pub(crate) fn range<T: Display + PartialEq>(lower: T, upper: T) -> String {
    if lower == upper {
        lower.to_string()
    } else {
        format!("between {lower} and {upper}")
    }
}

/// Joins items as `a, b and c`.
pub(crate) fn listed(items: impl IntoIterator<Item = String>) -> String {
    let items: Vec<_> = items.into_iter().collect();
    match &items[..] {
        [] => String::new(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

/// Cuts a long value short, so that a sentence that quotes it stays readable.
pub(crate) fn short(value: &dyn Display) -> String {
    const LENGTH_MAX: usize = 60;
    let text = value.to_string();
    match text.char_indices().nth(LENGTH_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// Makes a phrase the beginning of a sentence.
pub(crate) fn capitalized(mut text: String) -> String {
    if let Some(first) = text.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    text
}

/// Returns ` of key 5`, or nothing if the history has only one object.
pub(crate) fn of_key(key: &Value) -> String {
    match key {
        Value::Nil => String::new(),
        key => format!(" of key {}", short(key)),
    }
}

/// Names a read: `client 3's read of key 5`.
pub(crate) fn read_of(key: &Value, read: &Operation) -> String {
    format!("client {}'s read{}", read.process, of_key(key))
}
