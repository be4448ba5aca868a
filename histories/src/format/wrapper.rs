//! Finds the records inside a JSON document, such as `{"run": "nightly", "ops": [{…}, {…}]}`.

use std::ops::Range;

use serde::de::{DeserializeOwned, IgnoredAny};

use super::error::ReadError;
use super::jepsen_json::JsonPosition;
use super::layout::{Column, Hints, Mapping};
use super::operations::{FIRST_RECORDS, as_event, is_operation, needs_layout, objects};
use crate::role::{FieldRole, normalized};
use crate::value::Value;

/// The deepest nesting at which lists are looked for.
const DEPTH_MAX: usize = 4;

/// Parses the value that follows a separator at `start`. Returns it with its place.
fn value_after<T: DeserializeOwned>(text: &[u8], start: usize) -> Option<(T, Range<usize>)> {
    let [b'{' | b',' | b':', rest @ ..] = text[start..].trim_ascii_start() else {
        return None;
    };
    let start = text.len() - rest.trim_ascii_start().len();
    let mut values = serde_json::Deserializer::from_slice(&text[start..]).into_iter();
    let value = values.next()?.ok()?;
    Some((value, start..start + values.byte_offset()))
}

/// Collects the lists of objects inside the object at `start`, with their paths.
fn lists(text: &[u8], mut start: usize, prefix: &str, found: &mut Vec<(String, Range<usize>)>) {
    while let Some((name, key)) = value_after::<String>(text, start)
        && let Some((IgnoredAny, place)) = value_after(text, key.end)
    {
        start = place.end;
        match &text[place.clone()] {
            [b'[', items @ ..] if items.trim_ascii_start().starts_with(b"{") => {
                found.push((format!("{prefix}{name}"), place))
            }
            [b'{', ..] if prefix.matches('.').count() < DEPTH_MAX => {
                lists(text, place.start, &format!("{prefix}{name}."), found)
            }
            _ => {}
        }
    }
}

/// Returns a field such as `initial` or `initial_value` of the object at the start of a text.
pub(super) fn initial(text: &[u8]) -> Option<Value> {
    let mut start = 0;
    loop {
        let (name, key) = value_after::<String>(text, start)?;
        if matches!(
            normalized(&name).strip_prefix("init"),
            Some("" | "ial" | "ialvalue" | "ialstate")
        ) {
            return value_after(text, key.end).map(|it| it.0);
        }
        start = value_after::<IgnoredAny>(text, key.end)?.1.end;
    }
}

/// If a text is one object around the records, blanks out everything else, so that lines keep their numbers. Returns
/// the lists that are left.
pub(super) fn unwrap(text: &mut [u8], hints: &Hints) -> Result<Vec<Column>, ReadError> {
    let mut found = Vec::new();
    if serde_json::from_slice::<IgnoredAny>(text).is_ok() {
        lists(text, 0, "", &mut found);
    }

    let stated: Vec<_> = hints
        .columns
        .iter()
        .filter(|it| it.role() == Some(FieldRole::Records))
        .collect();
    let wrong = |problem| Err(ReadError::NotAnOperation { line: 1, problem });
    if let Some(column) = stated
        .iter()
        .find(|it| !found.iter().any(|(path, _)| it.names(path)))
    {
        return wrong(format!(
            "there is no list of records `{}`; check the name in `--column`",
            column.path
        ));
    }
    found.retain(|(path, place)| {
        if !stated.is_empty() {
            return stated.iter().any(|it| it.names(path));
        }
        let records = objects(&text[place.clone()], 1, JsonPosition::Start).take(FIRST_RECORDS);
        let records: Vec<Value> = records.filter_map(|record| Some(record.ok()?.1)).collect();
        records
            .first()
            .is_some_and(|first| as_event(first).is_some() || is_operation(first, hints))
            || needs_layout(&Vec::from_iter(&records), hints)
    });

    let columns: Vec<_> = found
        .iter()
        .map(|(path, _)| Column::with_role(path, FieldRole::Records))
        .collect();
    if stated.is_empty() && columns.len() > 1 {
        let options = columns.chunks(1).chain([&columns[..]]);
        let options: Vec<_> = options
            .map(|lists| Mapping([lists, &hints.columns].concat()).to_string())
            .collect();
        return wrong(format!(
            "the file has several lists of records; choose an option:\n  {}",
            options.join("\n  ")
        ));
    }

    let blank = |part: &mut [u8]| {
        part.iter_mut()
            .filter(|byte| **byte != b'\n')
            .for_each(|byte| *byte = b' ')
    };
    let mut end = 0;
    for (_, place) in found {
        blank(&mut text[end..place.start]);
        if end > 0 {
            (text[end - 1], text[place.start]) = (b',', b' ');
        }
        end = place.end;
    }
    if end > 0 {
        blank(&mut text[end..]);
    }
    Ok(columns)
}
