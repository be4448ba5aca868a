//! Makes files whose records have the same fields, so that most of them match a template.

use proptest::prelude::*;
use proptest::sample::{Index, select, subsequence};

use super::texts::{CELLS, EDN_VALUES, JSON_VALUES};
use crate::format::Format;

/// The names that a field may have, and its usual values in JSON.
type Field = (&'static [&'static str], &'static [&'static str]);

const DATA: &[&str] = &[
    "7", "8", "0", "-3", "2.5", "\"a\"", "\"b c\"", "null", "true",
];
const EARLY: &[&str] = &[
    "100",
    "1.5",
    "\"2026-03-04T10:00:00.25Z\"",
    "\"2026-03-04T10:00:07Z\"",
];
const LATE: &[&str] = &["1913870000037000001", "\"2031-03-04 10:00:01+01:00\""];
const CLIENT: Field = (&["process", "client"], &["0", "17", "\"ann\"", "\"7\""]);
const FUNCTION: Field = (&["f", "op"], &["\"write\"", "\"read\"", "\"cas\""]);

const OF_EVENTS: &[Field] = &[
    (&["type", "event"], &["\"invoke\"", "\"ok\"", "\"info\""]),
    (&["time", "ts"], EARLY),
];
const OF_OPERATIONS: &[Field] = &[
    (&["start", "start_ms"], EARLY),
    (&["end", "end_ms", "end_us"], LATE),
];
const WITH_DURATION: &[Field] = &[
    (&["start_ms", "end_us"], EARLY),
    (&["duration_us"], &["3", "0", "0.25"]),
];
const OPTIONAL: &[Field] = &[
    (&["value", "arg"], DATA),
    (&["result", "Value"], DATA),
    (&["key"], DATA),
    (&["old"], DATA),
    (&["new"], DATA),
    (&["pid", "name", "timestamp", "latency_ms"], DATA),
    (&["trace", "index", "error", "state"], DATA),
    (&["node"], DATA),
];

fn spell(format: Format, names: &[&str], values: &[&str]) -> String {
    let fields = names.iter().zip(values).map(|(name, value)| match format {
        Format::Table => (*value).to_owned(),
        Format::Edn => format!(":{name} {}", value.replace("null", "nil")),
        _ => format!("\"{name}\":{value}"),
    });

    let fields = Vec::from_iter(fields).join(",");
    match format {
        Format::Table => format!("{fields}\n"),
        _ => format!("{{{fields}}}\n"),
    }
}

pub(super) fn similar_records() -> impl Strategy<Value = (Format, String)> {
    let kinds = vec![
        (Format::Jsonl, OF_EVENTS, JSON_VALUES),
        (Format::Edn, OF_EVENTS, EDN_VALUES),
        (Format::Table, OF_EVENTS, CELLS),
        (Format::Table, OF_OPERATIONS, CELLS),
        (Format::Table, WITH_DURATION, CELLS),
        (Format::Operations, OF_OPERATIONS, JSON_VALUES),
        (Format::Operations, WITH_DURATION, JSON_VALUES),
    ];
    let choices = || any::<[(Index, u8); 12]>();
    let rows = prop::collection::vec(choices(), 2..16);

    (select(kinds), subsequence(OPTIONAL, 0..5), choices(), rows).prop_map(
        |((format, times, odd), optional, first, rows)| {
            let fields = [&[CLIENT, FUNCTION], times, &optional].concat();
            let names = Vec::from_iter(fields.iter().zip(first).map(|(it, at)| *at.0.get(it.0)));

            let mut text = match format {
                Format::Table => names.join(",") + "\n",
                _ => String::new(),
            };
            for row in rows {
                // Most values are those of the first record, and few are unusual.
                let value = |(index, field): (usize, &Field)| match row[index] {
                    (choice, 0..6) => *choice.get(odd),
                    (choice, 6..80) => *choice.get(field.1),
                    _ => field.1[usize::from(first[index].1) % field.1.len()],
                };
                let values = Vec::from_iter(fields.iter().enumerate().map(value));
                text += &spell(format, &names, &values);
            }
            (format, text)
        },
    )
}
