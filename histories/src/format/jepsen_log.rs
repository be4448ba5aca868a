//! Reads the operations in Jepsen's text logs: `jepsen.log`, `history.txt`, and console output.
//!
//! ```text
//! INFO  jepsen.util - 0 :invoke :read nil
//! INFO [2024-01-06 15:00:19,037] jepsen worker 0 - jepsen.util 0 :ok :read 3
//! 2024-01-06 15:00:19,037{GMT} INFO [jepsen worker nemesis] jepsen.util: :nemesis :info :start nil
//! 2026-05-02 15:00:19,037{GMT} INFO [jepsen worker 0] jepsen.print: 0 :ok :read 3
//! 1 :info :write 4 :timed-out
//! ```
//!
//! The columns, separated by tabs, are process, type, function, value and perhaps an error, in EDN. The prefixes before
//! them are those of Jepsen's loggers over the years; `history.txt` has none. All other lines are other messages and
//! are skipped. If the first operation has a prefix, operations without one are skipped as well: console output ends
//! with the test's report, which repeats some operations.
//!
//! Where an operation that ended in `:fail` or `:info` has a keyword for its value, as in `:info :cas :timed-out`, that
//! is its error, and the value is nil. Values of the nemesis and errors may not be valid EDN, and are kept as text. The
//! last line may lack its line break, as copied text often does.

use std::io::BufRead;
use std::sync::LazyLock;

use memchr::memmem::Finder;

use super::edn::Parser;
use super::error::ReadError;
use super::source::{LineSource, until_error};
use crate::event::{EventRecord, Kind, Process};
use crate::value::Value;

/// The loggers that print operations: before Jepsen 0.3.12, and since.
static LOGGERS: LazyLock<[Finder<'_>; 2]> =
    LazyLock::new(|| ["jepsen.util", "jepsen.print"].map(Finder::new));

/// Reads the events in a log.
///
/// # Errors
/// The first operation that cannot be read, or a log that is cut off.
pub fn read(input: impl BufRead) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    let mut lines = LineSource::new(input, 1);
    let mut all_are_logged = None;
    until_error(move || {
        while let Some(line) = lines.next()? {
            let number = line.number;
            let text = str::from_utf8(line.bytes)
                .map_err(|_| malformed(number, "invalid UTF-8".to_owned()))?;
            let Some(columns) = columns(text) else {
                continue;
            };

            // The first operation shows whether this file has prefixes or is a `history.txt`.
            match *all_are_logged.get_or_insert(columns.is_logged) {
                true if !columns.is_logged => continue,
                false if columns.is_logged => {
                    let problem = "this operation has a logger name, but earlier ones do not; are two logs concatenated?";
                    return Err(malformed(number, problem.to_owned()));
                }
                _ => {}
            }
            return event(number, &columns).map(Some);
        }
        Ok(None)
    })
}

/// How a log line without a time begins.
const LEVELS: [&str; 4] = ["INFO", "WARN", "ERROR", "DEBUG"];

/// Returns whether a line can only come from a log of Jepsen.
pub(super) fn is_log_line(line: &str) -> bool {
    let level = LEVELS
        .iter()
        .any(|level| line.starts_with(level) || line.contains(&format!("\t{level}\t")));
    columns(line).is_some() || (level && line.contains("jepsen"))
}

/// An operation on a line, split into its columns.
struct LogColumns<'a> {
    /// True if the line has a logger's prefix.
    is_logged: bool,
    process: Process,
    kind: &'a str,
    rest: &'a str,
}

/// Returns whether the name of a process may contain this character.
fn is_of_name(character: char) -> bool {
    character.is_alphanumeric() || "-_./@+".contains(character)
}

/// Splits a line into the columns of an operation. Returns `None` for any other message.
fn columns(line: &str) -> Option<LogColumns<'_>> {
    let logged = LOGGERS.iter().find_map(|logger| {
        let start = logger.find(line.as_bytes())?;
        Some(&line[start + logger.needle().len()..])
    });
    let message = logged.unwrap_or(line);
    // The logger's name may end in a colon or a dash. The colon of `:nemesis` is removed with it. Text from a web page
    // may contain no-break spaces.
    let columns = message.trim_start_matches(|of_logger: char| {
        ":-".contains(of_logger) || of_logger.is_whitespace()
    });
    let (process, rest) = columns.split_once(char::is_whitespace)?;
    let rest = rest.trim_start();
    let (kind, rest) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
    let kind = kind.strip_prefix(':')?;
    let process = match process.parse().ok().and_then(Process::numbered) {
        Some(client) => client,
        // Other messages may also have a keyword after some words, but only operations have one of the four types.
        None if Kind::from_name(kind).is_some() && process.chars().all(is_of_name) => {
            Process::named(process)
        }
        None => return None,
    };

    Some(LogColumns {
        is_logged: logged.is_some(),
        process,
        kind,
        rest,
    })
}

fn event(line: u64, columns: &LogColumns<'_>) -> Result<EventRecord, ReadError> {
    let kind = Kind::from_name(columns.kind).ok_or_else(|| {
        let problem = format!(
            "the type is `:{}`; expected :invoke, :ok, :fail or :info",
            columns.kind
        );
        malformed(line, problem)
    })?;

    if let Some((function, value)) = usual(columns.rest) {
        let event = EventRecord::new(columns.process, kind, function, Value::Nil, value);
        return Ok(EventRecord { line, ..event });
    }

    let mut parser = Parser::new(columns.rest.as_bytes(), line);
    let function = parser.value()?;
    let Some(function) = function.as_name() else {
        return Err(malformed(
            line,
            format!("the function is {function}; expected a keyword"),
        ));
    };

    let value_and_error = parser.rest();
    let (value, error) = match parser.value() {
        Ok(value) => (value, edn_or_text(line, parser.rest())),
        Err(_) if columns.process == Process::Nemesis => {
            (edn_or_text(line, value_and_error), Value::Nil)
        }
        Err(error) => return Err(error),
    };

    let unfinished = matches!(kind, Kind::Fail | Kind::Info) && columns.process != Process::Nemesis;
    let (value, error) = match value {
        reason @ Value::Keyword(_) if unfinished && error.is_nil() => (Value::Nil, reason),
        value => (value, error),
    };

    Ok(EventRecord {
        line,
        error,
        ..EventRecord::new(columns.process, kind, function, Value::Nil, value)
    })
}

/// Reads a function and a value without the parser of EDN, if they are as simple as in `:read\tnil` or `:write\t3`.
fn usual(columns: &str) -> Option<(&str, Value)> {
    let columns = columns.strip_prefix(':')?;
    let length = columns.bytes().position(|byte| !byte.is_ascii_lowercase());
    let (function, rest) = columns.split_at(length.filter(|length| *length > 0)?);

    let value = rest.strip_prefix(['\t', ' '])?.trim_ascii_end();
    match value.as_bytes() {
        b"nil" => Some((function, Value::Nil)),
        b"0" | [b'1'..=b'9', ..] => Some((function, Value::Int(value.parse().ok()?))),
        _ => None,
    }
}

/// Reads a column that Jepsen prints without quotes: as EDN if it is one form, as nil if it is empty, else as text.
fn edn_or_text(line: u64, column: &[u8]) -> Value {
    let column = column.trim_ascii();
    if column.is_empty() {
        return Value::Nil;
    }
    let mut parser = Parser::new(column, line);
    match parser.value() {
        Ok(value) if parser.rest().is_empty() => value,
        _ => Value::text(&String::from_utf8_lossy(column)),
    }
}

fn malformed(line: u64, problem: String) -> ReadError {
    ReadError::Malformed {
        line,
        format: "a Jepsen log",
        problem,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_all(text: &str) -> Result<Vec<EventRecord>, String> {
        read(text.as_bytes())
            .map(|event| event.map_err(|error| error.to_string()))
            .collect()
    }

    fn one(line: &str) -> EventRecord {
        let mut events = read_all(&format!("{line}\n")).unwrap();
        assert_eq!(events.len(), 1, "{line}");
        events.remove(0)
    }

    #[test]
    fn operations_are_found_in_every_shape_of_log() {
        for prefix in [
            "INFO  jepsen.util - ",
            "INFO [2024-01-06 15:00:19,037] jepsen worker 3 - jepsen.util ",
            "2024-01-06 15:00:19,037{GMT}\tINFO\t[jepsen worker 3] jepsen.util: ",
            "2026-05-02 15:00:19,037{GMT}\tINFO\t[jepsen worker 3] jepsen.print: ",
            "INFO\u{a0} jepsen.util\u{a0}-\u{a0}",
            "",
        ] {
            let event = one(&format!("{prefix}3\t:ok\t:cas\t[1 2]"));
            let value = Value::list([Value::Int(1), Value::Int(2)]);
            let expected = EventRecord::new(Process::Client(3), Kind::Ok, "cas", Value::Nil, value);
            assert_eq!(
                event,
                EventRecord {
                    line: 1,
                    ..expected
                }
            );
            let event = one(&format!("{prefix}:nemesis :info :start nil"));
            assert_eq!(
                (event.process, &*event.function),
                (Process::Nemesis, "start")
            );
        }
    }

    #[test]
    fn a_keyword_for_the_value_of_what_did_not_end_well_is_its_error() {
        let event = one("0\t:info\t:cas\t:timed-out");
        assert_eq!(
            (event.value, event.error),
            (Value::Nil, Value::keyword("timed-out"))
        );
        let event = one("0\t:fail\t:write\t4\tno leader: try n2");
        assert_eq!(
            (event.value, event.error),
            (Value::Int(4), "no leader: try n2".into())
        );
        let event = one("0\t:info\t:write\t4\t[:conn-lost 3]");
        let error = Value::list([Value::keyword("conn-lost"), Value::Int(3)]);
        assert_eq!((event.value, event.error), (Value::Int(4), error));
        let event = one(":nemesis\t:info\t:stop\t:network-healed");
        assert_eq!(event.value, Value::keyword("network-healed"));
        let event = one(":nemesis\t:info\t:stop\t#<Partition halves>");
        assert_eq!(event.value, "#<Partition halves>".into());
    }

    #[test]
    fn simple_values_are_read_as_edn_reads_them() {
        for value in [
            "nil",
            "0",
            "12",
            "-3",
            "1.5",
            "12N",
            "7\t:late",
            "99999999999999999999",
        ] {
            // A second tab leads to the parser.
            let [usual, parsed] =
                ["\t", "\t\t"].map(|gap| read_all(&format!("3\t:ok\t:read{gap}{value}\n")));
            assert_eq!(usual, parsed, "{value}");
        }
    }

    #[test]
    fn the_report_at_the_end_of_a_console_quotes_operations() {
        let logged =
            "INFO  jepsen.util - 0\t:invoke\t:write\t1\nINFO  jepsen.util - 0\t:ok\t:write\t1\n";
        let report = "\nFAIL in (register-test)\nLinearizable prefix was:\n0\t:invoke\t:write\t1\n\nTests failed.";
        assert_eq!(read_all(&format!("{logged}{report}")).unwrap().len(), 2);
        let error = read_all(&format!("0\t:invoke\t:write\t1\n{logged}")).unwrap_err();
        assert!(
            error.starts_with("line 2") && error.contains("two logs concatenated"),
            "{error}"
        );
    }

    #[test]
    fn the_last_line_needs_no_line_break() {
        let log = "3\t:invoke\t:read\tnil\n3\t:ok\t:read\t12";
        assert_eq!(read_all(log).unwrap()[1].value, Value::Int(12));
        assert_eq!(read_all("3\t:ok\t:read\t12\nINFO  jeps").unwrap().len(), 1);
    }

    #[test]
    fn other_lines_are_passed_over_and_broken_operations_are_not() {
        let chatter = "INFO  jepsen.core - Everything looks good!\n\
                       jepsen.util - 5 seconds left\n\n\
                       INFO  my.client - 3\t:ok\t:read\t4\n";
        assert_eq!(read_all(chatter), Ok(vec![]));

        for (line, part) in [
            ("INFO  jepsen.util - 3\t:o\t:read\t4\n", "the type is `:o`"),
            (
                "\n3\t:ok\t4\t5\n",
                "line 2: this is not a Jepsen log: the function is 4",
            ),
            (
                "3\t:ok\t:read\t[4\n",
                "line 1: the file is truncated inside the event",
            ),
            (
                "3\t:ok\t:read",
                "line 1: the file is truncated inside the event",
            ),
        ] {
            let error = read_all(line).unwrap_err();
            assert!(error.contains(part), "{line:?}: {error}");
        }
    }
}
