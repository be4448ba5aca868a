//! Reads histories of dbcop, an isolation checker: sessions of transactions, without times.
//!
//! ```text
//! [[{"events": [{"Write": {"variable": 0, "version": 1}}], "committed": true}]]
//! ```
//!
//! That is one session with one transaction. The sessions may also be in a field `data`, after fields that describe the
//! run, and an event may be written `["w", 0, 1]`. dbcop has a text format, too: `[x:=1]` is a transaction with a
//! write, `x==1` a read, `x==?` a read of the state before all writes. An aborted transaction ends in `!`, and a line of
//! hyphens separates sessions. A read of version 0 saw that state too, unless a transaction wrote version 0.

use std::io::BufRead;

use memchr::memchr_iter;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::error::ReadError;
use super::jsonl::json_error;
use super::transactions::{SessionTransaction, Transactions, all_events};
use crate::event::EventRecord;
use crate::value::Value;

/// The top level of a file that dbcop writes.
#[derive(Deserialize)]
struct HistoryFile<'a> {
    #[serde(borrow)]
    data: Vec<Vec<&'a RawValue>>,
}

#[derive(Deserialize)]
struct TransactionInFile {
    events: Vec<Value>,
    committed: bool,
}

/// Reads the events of a history of dbcop.
pub fn read(mut input: impl BufRead) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    all_events(move || parse(&mut input))
}

pub(super) fn parse(input: &mut dyn BufRead) -> Result<Transactions, ReadError> {
    let mut bytes = Vec::new();
    let read = input.read_to_end(&mut bytes);
    read.map_err(|source| ReadError::Io { line: 1, source })?;

    let text = String::from_utf8(bytes).map_err(|error| {
        let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        ReadError::Malformed {
            line: 1 + valid.iter().filter(|byte| **byte == b'\n').count() as u64,
            format: "a dbcop history",
            problem: error.utf8_error().to_string(),
        }
    })?;
    match is_json(&text) {
        true => of_json(&text),
        false => of_text(&text),
    }
}

/// Returns whether a text begins like a history of dbcop.
pub(super) fn is_dbcop(text: &str) -> bool {
    if is_json(text) {
        return text.contains("\"events\"") && text.contains("\"committed\"");
    }
    let mut lines = text.lines().map(str::trim);
    let first = lines.find(|line| !line.is_empty() && !line.starts_with("//"));
    first.is_some_and(|line| line.starts_with('[') && (line.contains(":=") || line.contains("==")))
}

fn is_json(text: &str) -> bool {
    let brackets = |character: char| character.is_whitespace() || "[{".contains(character);
    text.trim_start_matches(brackets).starts_with('"')
}

fn of_json(text: &str) -> Result<Transactions, ReadError> {
    let wrong = |error: serde_json::Error| json_error(1, &error);
    let sessions = match text.trim_start().starts_with('{') {
        true => {
            serde_json::from_str::<HistoryFile<'_>>(text)
                .map_err(wrong)?
                .data
        }
        false => serde_json::from_str::<Vec<Vec<&RawValue>>>(text).map_err(wrong)?,
    };

    let mut newlines = memchr_iter(b'\n', text.as_bytes()).peekable();
    let (mut line, mut all) = (1, Transactions::default());
    for (session, transactions) in (0..).zip(sessions) {
        for transaction in transactions {
            // serde_json borrows each transaction from the text, so its address gives the line.
            let place = transaction.get().as_ptr() as usize - text.as_ptr() as usize;
            while newlines.next_if(|newline| *newline < place).is_some() {
                line += 1;
            }
            let TransactionInFile { events, committed } =
                serde_json::from_str(transaction.get())
                    .map_err(|error| json_error(line, &error))?;
            let steps = events.iter().map(|event| {
                step_of_json(event).ok_or_else(|| ReadError::NotAnEvent {
                    line,
                    problem: format!("{event} is not a dbcop event; expected Read or Write"),
                })
            });
            let transaction = SessionTransaction {
                line,
                session,
                is_aborted: !committed,
            };
            all.push(transaction, &steps.collect::<Result<Vec<_>, _>>()?);
        }
    }
    Ok(all)
}

/// Reads `{"Write": {"variable": 0, "version": 1}}`, or `["w", 0, 1]`.
fn step_of_json(event: &Value) -> Option<Value> {
    let field = |fields: &[(Value, Value)], name: &str| {
        let found = fields.iter().find(|(key, _)| key.as_name() == Some(name));
        found.map(|(_, value)| value.clone())
    };
    let (function, variable, version) = match event {
        Value::Map(entries) => {
            let [(function, Value::Map(fields))] = &entries[..] else {
                return None;
            };
            (
                function,
                field(fields, "variable")?,
                field(fields, "version")?,
            )
        }
        other => match other.as_items()? {
            [function, variable, version] => (function, variable.clone(), version.clone()),
            _ => return None,
        },
    };

    let function = match function.as_name()? {
        "Read" | "r" => "r",
        "Write" | "w" => "w",
        _ => return None,
    };

    Some(Value::list([function.into(), variable, version]))
}

fn of_text(text: &str) -> Result<Transactions, ReadError> {
    let (mut session, mut all) = (0, Transactions::default());
    for (line, content) in (1..).zip(text.lines()) {
        let content = content.split("//").next().unwrap_or_default().trim();
        if content.starts_with('-') {
            session += 1;
            continue;
        }
        let mut rest = content;
        while !rest.is_empty() {
            let wrong = || ReadError::Malformed {
                line,
                format: "a transaction like [x:=1 y==2]",
                problem: format!("`{}`", rest.chars().take(40).collect::<String>()),
            };
            let inside = rest.strip_prefix('[').and_then(|rest| rest.split_once(']'));
            let (inside, after) = inside.ok_or_else(wrong)?;
            let steps = inside
                .split_whitespace()
                .map(step_of_text)
                .collect::<Option<Vec<_>>>();
            let transaction = SessionTransaction {
                line,
                session,
                is_aborted: after.starts_with('!'),
            };
            all.push(transaction, &steps.ok_or_else(wrong)?);
            rest = after.trim_start_matches('!').trim_start();
        }
    }

    Ok(all)
}

/// Reads `x:=1`, `x==1` or `x==?`.
fn step_of_text(step: &str) -> Option<Value> {
    let (function, (variable, version)) = match step.split_once(":=") {
        Some(write) => ("w", write),
        None => ("r", step.split_once("==")?),
    };
    let version = match version {
        "?" if function == "r" => Value::Nil,
        number => Value::Int(number.parse().ok()?),
    };
    Some(Value::list([function.into(), variable.into(), version]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> Result<Vec<String>, String> {
        assert!(is_dbcop(text), "{text}");
        let show = |event: EventRecord| {
            let (line, process, kind) = (event.line, event.process, event.kind.name());
            format!("{line}: {process} {kind} {}", event.value)
        };
        let events = read(text.as_bytes());
        events
            .map(|event| event.map(show).map_err(|error| error.to_string()))
            .collect()
    }

    #[test]
    fn json_and_text_are_the_same_history() {
        let plain = r#"[[{"events":[{"Write":{"variable":"x","version":1}}],"committed":true}],
[{"events":[{"Read":{"variable":"x","version":1}},{"Read":{"variable":"y","version":null}}],"committed":false}]]"#;
        let wrapped = format!(r#"{{"params":{{"id":0}},"info":"generated","data":{plain}}}"#);
        let short = plain
            .replace(
                r#"{"Write":{"variable":"x","version":1}}"#,
                r#"["w","x",1]"#,
            )
            .replace(
                r#"{"Read":{"variable":"y","version":null}}"#,
                r#"["r","y",null]"#,
            );

        for text in [
            plain,
            &wrapped,
            &short,
            "[x:=1] // first\n---\n[x==1 y==?]!\n",
        ] {
            let second = if text.starts_with("[x") { 3 } else { 2 };
            assert_eq!(
                shown(text).unwrap(),
                [
                    "1: 0 invoke [[\"w\" \"x\" 1]]".to_owned(),
                    "1: 0 ok [[\"w\" \"x\" 1]]".to_owned(),
                    format!("{second}: 1 invoke [[\"r\" \"x\" 1] [\"r\" \"y\" nil]]"),
                    format!("{second}: 1 fail [[\"r\" \"x\" 1] [\"r\" \"y\" nil]]"),
                ],
                "{text}"
            );
        }
    }

    #[test]
    fn what_is_no_transaction_is_said() {
        for (text, part) in [
            ("[x:=1 y]", "line 1: this is not a transaction like"),
            ("[x:=1]\n[x==1", "line 2: this is not a transaction like"),
            (
                "[[{\"events\":[{\"Scan\":{}}],\"committed\":true}]]",
                "is not a dbcop event",
            ),
        ] {
            let error = shown(text).unwrap_err();
            assert!(error.contains(part), "{text}: {error}");
        }
    }
}
