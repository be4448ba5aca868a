//! Reads records of whole operations, each with its start and its end, as Porcupine's users have them.
//!
//! ```text
//! {"ClientId": 0, "Input": {"Op": "put", "Key": "a", "Value": "x"}, "Call": 100, "Output": {}, "Return": 200}
//! ```
//!
//! The records are JSON objects, in an array or one after another, or the lines of a [`table`]. Fields are recognised
//! by their names (`role`). Each operation becomes two events, which are sorted by time at the end of the file. As in
//! Porcupine, operations that touch at one moment overlap, and a client may have several operations in flight.

mod etcd;
mod porcupine;
pub(super) mod record;
pub mod table;

use std::io::BufRead;

use super::error::ReadError;
use super::jepsen_json::{Items, JsonPosition};
use super::jsonl::json_error;
use crate::event::EventRecord;
use crate::value::Value;
use porcupine::{OpenCalls, PorcupineEvent};
use record::{OneOrTwo, OperationFields, one_by_one};

/// Reads the events of operations in JSON: the invocation of each, followed at once by its completion.
///
/// # Errors
/// The first thing that is no operation, or a file that is cut off.
pub fn read(input: impl BufRead) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    read_from(input, 1, JsonPosition::Start)
}

/// Reads the events from a place on; the next byte is on this line.
pub(super) fn read_from(
    input: impl BufRead,
    line: u64,
    place: JsonPosition,
) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    let mut items = Items::from_place(input, line, place);
    let mut open = OpenCalls::default();
    let mut is_read = false;
    one_by_one(move || {
        while !is_read && let Some((line, text)) = items.next()? {
            let object = Value::from_json(text).map_err(|error| json_error(line, &error))?;
            let events = match PorcupineEvent::of(&object) {
                Some(event) => open.add(event, line),
                None => of_object(&object, line).map(Some),
            };
            if let Some(events) =
                events.map_err(|problem| ReadError::NotAnOperation { line, problem })?
            {
                return Ok(Some(events));
            }
        }

        is_read = true;
        let unreturned = open.unreturned();
        unreturned
            .map(|(line, events)| {
                events.map_err(|problem| ReadError::NotAnOperation { line, problem })
            })
            .transpose()
    })
}

/// Reads the events of an operation in JSON, which begins on this line.
pub(super) fn events_of(text: &[u8], line: u64) -> Result<OneOrTwo, ReadError> {
    let object = Value::from_json(text).map_err(|error| json_error(line, &error))?;
    of_object(&object, line).map_err(|problem| ReadError::NotAnOperation { line, problem })
}

fn of_object(object: &Value, line: u64) -> Result<OneOrTwo, String> {
    match etcd::events(object, line)? {
        Some(events) => Ok(events),
        None => OperationFields::of_object(object)?.events(line),
    }
}

/// Returns whether a file that begins with this object is for this reader.
pub(super) fn is_operation(object: &Value) -> bool {
    OperationFields::of_object(object).is_ok_and(|record| record.has_span())
        || PorcupineEvent::of(object).is_some()
        || etcd::is_watch(object)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(text: &str) -> Result<Vec<String>, String> {
        let show = |event: EventRecord| {
            let EventRecord {
                time_ns,
                process,
                kind,
                function,
                key,
                value,
                ..
            } = event;
            let time = time_ns.map_or_else(|| "-".to_owned(), |time| time.to_string());
            format!("{time} {process} {} {function} {key} {value}", kind.name())
        };
        let events = read(text.as_bytes());
        let events = events.map(|event| event.map(show).map_err(|error| error.to_string()));
        events.collect()
    }

    #[test]
    fn the_names_of_porcupine_and_of_others_are_understood() {
        let put = r#"{"ClientId": 3, "Input": {"Op": "Put", "Key": "a", "Value": "x"}, "Call": 100, "Output": {"Value": ""}, "Return": 200}"#;
        let plain = r#"{"client":3,"op":"put","key":"a","value":"x","start_ns":100,"end_ns":200}"#;
        let flat =
            r#"{"process":"3","f":"put","k":"a","arg":"x","result":null,"start":100,"end":200}"#;

        for text in [put, plain, flat] {
            let events = shown(text).unwrap();
            assert_eq!(
                events,
                ["100 3 invoke put \"a\" \"x\"", "200 3 ok put \"a\" \"x\""],
                "{text}"
            );
        }

        let get = put.replace("Put", "get").replace("\"x\"", "\"\"").replacen(
            "\"Value\": \"\"}, \"R",
            "\"Value\": \"y\"}, \"R",
            1,
        );
        assert_eq!(shown(&get).unwrap()[1], "200 3 ok get \"a\" \"y\"");
    }

    #[test]
    fn compare_and_set_has_its_two_values() {
        for input in [
            r#"{"op":"cas","old":1,"new":2}"#,
            r#"{"Op":"cas","From":1,"To":2}"#,
            r#"{"op":"cas","value":[1,2]}"#,
            r#"{"op":"cas","expected":1,"value":2}"#,
        ] {
            let text = format!("[{{\"input\":{input},\"output\":true,\"call\":1,\"return\":2}}]");
            let events = shown(&text).unwrap();
            assert_eq!(
                events,
                ["1 0 invoke cas nil [1 2]", "2 0 ok cas nil true"],
                "{text}"
            );
        }
    }

    #[test]
    fn what_has_no_end_or_an_error_may_still_happen() {
        let of = |end: &str| {
            shown(&format!(
                "{{\"op\":\"write\",\"value\":1,\"start\":5,{end}}}"
            ))
            .unwrap()
            .remove(1)
        };
        assert_eq!(of("\"end\":null"), "5 0 info write nil 1");
        assert_eq!(
            of("\"end\":9,\"error\":\"timeout\""),
            "9 0 info write nil 1"
        );
        assert_eq!(of("\"end\":9,\"error\":\"\""), "9 0 ok write nil 1");
        assert_eq!(of("\"end\":9,\"status\":\"fail\""), "9 0 fail write nil 1");
    }

    #[test]
    fn what_is_no_operation_is_said() {
        for (text, part) in [
            (
                r#"{"op":"write","end":1}"#,
                "line 1: the operation has no start time",
            ),
            (r#"{"start":1,"end":2}"#, "the operation has no name"),
            (
                r#"{"op":[0],"start":1,"end":2}"#,
                "the operation's name is [0]; expected a word",
            ),
            (
                r#"{"op":null,"start":1,"end":2}"#,
                "the row has no operation",
            ),
            (
                r#"{"op":"write","start":"1.2E+09","end":2}"#,
                "cannot read the time \"1.2E+09\"; expected all digits",
            ),
            (
                r#"{"op":"write","start":3,"end":2}"#,
                "the operation ends at 2, before it starts at 3",
            ),
            (
                r#"{"op":"write","start":3,"end":4,"status":"so-so"}"#,
                "the outcome is \"so-so\"",
            ),
            ("[[1]]", "expected an object"),
        ] {
            let error = shown(text).unwrap_err();
            assert!(error.contains(part), "{text}: {error}");
        }
    }
}
