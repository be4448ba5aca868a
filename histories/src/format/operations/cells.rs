//! Splits a line of a table into cells, and reads their values.
//!
//! Tables are also typed and printed: `1, put, "a, b"` has three cells, and any number of blanks may be the separator.
//! `csv-core` reads neither, because it takes a quote after a blank for text, and has a separator of one byte.

use crate::value::Value;

/// The character between columns; `None` for any number of blanks.
pub(in super::super) type Separator = Option<char>;

/// Splits a line into cells. Within quotes a separator is text, and two quotes stand for one.
pub(super) fn cells(line: &str, separator: Separator) -> Vec<String> {
    split(line, separator).0
}

/// Returns the cells of a line, and whether it ends inside quotes.
pub(super) fn split(line: &str, separator: Separator) -> (Vec<String>, bool) {
    let separates = |character: char| match separator {
        Some(separator) => character == separator,
        None => character.is_whitespace(),
    };
    let (mut cells, mut cell, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut characters = line.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '"' if is_quoted && characters.next_if_eq(&'"').is_some() => cell.push('"'),
            '"' if is_quoted || cell.trim().is_empty() => is_quoted = !is_quoted,
            _ if !is_quoted && separates(character) => cells.push(std::mem::take(&mut cell)),
            _ => cell.push(character),
        }
    }

    cells.push(cell);
    // A line break can only come from inside quotes.
    let is_padding = |it: char| it.is_whitespace() && it != '\n';
    let cells = cells
        .into_iter()
        .map(|cell| cell.trim_matches(is_padding).to_owned());
    (
        cells
            .filter(|cell| separator.is_some() || !cell.is_empty())
            .collect(),
        is_quoted,
    )
}

/// Reads a cell. It is a number only in the usual spelling: `007`, `1e5` and `1.10` may be names. `20.0` is 20, because
/// data frames write integers so.
pub(in super::super) fn value(cell: &str) -> Value {
    let parsed = literal(cell).or_else(|| match cell.as_bytes() {
        _ if !may_be_number_or_json(cell) => None,
        [b'[' | b'{', ..] => Value::from_json(cell.as_bytes()).ok(),
        _ => Value::number(cell).filter(|_| is_usual_number(cell)),
    });
    parsed.unwrap_or_else(|| Value::text(cell))
}

/// Reads a cell that is empty, or has a word for nil or for a truth value.
#[inline]
pub(in super::super) fn literal(cell: &str) -> Option<Value> {
    match cell {
        "" | "-" | "nil" | "null" | "NULL" | "None" | "(nil)" | "<nil>" => Some(Value::Nil),
        "true" | "TRUE" | "True" => Some(Value::Bool(true)),
        "false" | "FALSE" | "False" => Some(Value::Bool(false)),
        _ => None,
    }
}

/// Returns false for a cell that is a [literal] or a text.
#[inline]
pub(in super::super) fn may_be_number_or_json(cell: &str) -> bool {
    let mut digits = cell.strip_prefix('-').unwrap_or(cell).bytes();
    cell.starts_with(['[', '{'])
        || digits.next().is_some_and(|first| first.is_ascii_digit())
            && digits.all(|byte| byte.is_ascii_digit() || byte == b'.')
}

/// Returns whether digits have no zeros before them, and none after other decimal places.
fn is_usual_number(cell: &str) -> bool {
    let digits = cell.strip_prefix('-').unwrap_or(cell);
    let fraction = digits.split_once('.').map_or("", |(_, fraction)| fraction);
    (!digits.starts_with('0') || digits == "0" || digits.starts_with("0."))
        && (!fraction.ends_with('0') || fraction.bytes().all(|digit| digit == b'0'))
}
