//! Reads records of whole operations, each with its start and its end, as Porcupine's users have them.
//!
//! ```text
//! {"ClientId": 0, "Input": {"Op": "put", "Key": "a", "Value": "x"}, "Call": 100, "Output": {}, "Return": 200}
//! ```
//!
//! The records are JSON objects, in an array or one after another, or the lines of a [`table`]. The meaning of their
//! fields is inferred from the first records. Each operation becomes two events, which are sorted by time at the end of
//! the file. As in Porcupine, operations that touch at one moment overlap, and a client may have several operations in
//! flight.

pub(super) mod cells;
mod enums;
mod etcd;
mod pairs;
pub(super) mod record;
pub mod table;
mod times;

use std::borrow::{Borrow, Cow};
use std::collections::BTreeSet;
use std::io::BufRead;

use super::error::ReadError;
use super::jepsen_json::{Items, JsonPosition};
use super::jsonl::json_error;
use super::layout::vocabulary::{Class, is_empty, is_metadata};
use super::layout::{Confidence, Hints, Layout, flattened, infer};
use super::source::{Events, until_error};
use crate::event::{EventRecord, Kind, Process};
use crate::role::FieldRole;
use crate::value::Value;
use enums::Enums;
use pairs::Pairing;
use record::{OneOrTwo, one_by_one, spelled};

/// The most records from which a layout is inferred.
pub(super) const SAMPLE_RECORDS: usize = 10_000;

/// The number of records that show whether a file has events or operations, and whether it is plain.
pub(super) const FIRST_RECORDS: usize = 200;

/// The records of a file with their lines, up to and including the first error.
pub(super) type Records<'a> = Box<dyn Iterator<Item = Result<(u64, Value), ReadError>> + 'a>;

/// Reads the events of operations in JSON: the invocation of each, followed at once by its completion.
///
/// # Errors
/// The first thing that is no operation, or a file that is cut off.
pub fn read<'a>(input: impl BufRead + 'a) -> impl Iterator<Item = Result<EventRecord, ReadError>> {
    let events: Events<'a> = read_records(objects(input, 1, JsonPosition::Start));
    events
}

/// Reads records in the layout that the first of them suggest.
fn read_records(records: Records<'_>) -> Events<'_> {
    let hints = Hints::default();
    let (records, _) = joined(records, &hints);
    match survey(records, &hints, &|| false)
        .and_then(|survey| Ok((preferred(survey.layouts)?, survey.records)))
    {
        Ok((layout, records)) => events(records, layout),
        Err(error) => Box::new(std::iter::once(Err(error))),
    }
}

/// Returns the layout to use if no verdicts can be compared.
pub(super) fn preferred(mut layouts: Vec<Layout>) -> Result<Layout, ReadError> {
    if layouts[0].confidence > Confidence::Documented {
        return Err(ambiguous(&layouts));
    }
    Ok(layouts.swap_remove(0))
}

pub(super) fn ambiguous(layouts: &[Layout]) -> ReadError {
    let options: Vec<_> = layouts
        .iter()
        .take(layouts[0].mapping().listed_max())
        .map(|layout| layout.mapping().to_string())
        .collect();
    let more = if layouts[0].has_unlisted_rivals {
        ", and there are too many readings to compare"
    } else {
        ""
    };
    let problem = format!(
        "the meaning of some fields is unclear{more}; choose an option, or edit one:\n  {}",
        options.join("\n  ")
    );
    ReadError::NotAnOperation { line: 1, problem }
}

/// Reads JSON objects from a place on; the next byte is on this line.
pub(super) fn objects<'a>(input: impl BufRead + 'a, line: u64, place: JsonPosition) -> Records<'a> {
    let mut items = Items::from_place(input, line, place);
    Box::new(until_error(move || {
        let Some((line, text)) = items.next()? else {
            return Ok(None);
        };
        let object = Value::from_json(text).map_err(|error| json_error(line, &error))?;
        Ok(Some((line, object)))
    }))
}

fn readable(records: &[Result<(u64, Value), ReadError>]) -> Vec<&Value> {
    records
        .iter()
        .map_while(|record| Some(&record.as_ref().ok()?.1))
        .collect()
}

/// Unwraps enums, and joins calls with their returns if the records are events. Also returns whether it did either.
pub(super) fn joined<'a>(mut records: Records<'a>, hints: &Hints) -> (Records<'a>, bool) {
    let first: Vec<_> = records.by_ref().take(FIRST_RECORDS).collect();
    let (enums, unwrapped) = Enums::of(&readable(&first), hints);
    let pairing = Pairing::of(&Vec::from_iter(&unwrapped), hints);
    let has_enums = !enums.is_empty();

    let records = first.into_iter().chain(records);
    let records = Box::new(
        records.map(move |record| record.map(|(line, record)| (line, enums.unwrap(record)))),
    );
    match pairing {
        Some(pairing) => (pairing.join(records), true),
        None => (records, has_enums),
    }
}

/// The layouts that the first records of a file suggest.
pub(super) struct Survey<'a> {
    pub(super) layouts: Vec<Layout>,
    pub(super) sample: Vec<Value>,
    /// All records, including those of the sample.
    records: Records<'a>,
}

/// Infers the layouts of records.
pub(super) fn survey<'a>(
    mut records: Records<'a>,
    hints: &Hints,
    stop: &dyn Fn() -> bool,
) -> Result<Survey<'a>, ReadError> {
    let mut first = Vec::new();
    let mut size = FIRST_RECORDS;
    loop {
        first.extend(records.by_ref().take(size - first.len()));
        let mut sample = readable(&first);
        let is_whole = sample.len() == first.len() && first.len() < size;
        sample.retain(|record| !etcd::is_report(record));

        // The small sample only has to show whether there is any doubt.
        let is_last = sample.len() < size || size == SAMPLE_RECORDS;
        let layouts = infer(&sample, is_whole, hints, &|| !is_last || stop())
            .map_err(|problem| ReadError::NotAnOperation { line: 1, problem })?;
        if is_last || layouts[0].is_obvious && !layouts[0].has_unlisted_rivals {
            return Ok(Survey {
                layouts,
                sample: sample.into_iter().cloned().collect(),
                records: Box::new(first.into_iter().chain(records)),
            });
        }
        size = SAMPLE_RECORDS;
    }
}

/// Converts records to events.
pub(super) fn events<'a>(mut records: Records<'a>, layout: impl Borrow<Layout> + 'a) -> Events<'a> {
    Box::new(one_by_one(move || {
        let record = records.next().transpose()?;
        record
            .map(|(line, record)| events_of(layout.borrow(), &record, line))
            .transpose()
    }))
}

/// Returns the events of an operation that begins on this line.
pub(super) fn events_of(layout: &Layout, record: &Value, line: u64) -> Result<OneOrTwo, ReadError> {
    let mut surprises = Vec::new();
    let events = etcd::events(record, line).transpose().unwrap_or_else(|| {
        match &*layout.hints.indexed("", record) {
            Value::Map(pair)
                if let [(Value::Nil, Value::Int(last_line)), fields @ ..] = &pair[..] =>
            {
                let (begin, end) = record::events(layout, fields, line, &mut surprises)?;
                Ok((
                    begin,
                    end.map(|end| EventRecord {
                        line: last_line.cast_unsigned(),
                        ..end
                    }),
                ))
            }
            Value::Map(fields) => record::events(layout, fields, line, &mut surprises),
            _ => Err(format!("expected an object; {}", record::EXAMPLE)),
        }
    });

    if let Some(watch) = &layout.surprises {
        for surprise in surprises {
            watch.keep(surprise, record);
        }
    }
    events.map_err(|problem| ReadError::NotAnOperation { line, problem })
}

/// Returns the events of a record that is not in the file. Returns `None` for one that needs more than the roles of its
/// fields, or that would be a surprise.
pub(super) fn probe(layout: &Layout, record: &Value) -> Option<OneOrTwo> {
    let Cow::Borrowed(Value::Map(fields)) = layout.hints.indexed("", record) else {
        return None;
    };

    let mut surprises = Vec::new();
    let events = record::events(layout, fields, 1, &mut surprises).ok();
    events.filter(|_| surprises.is_empty() && !etcd::is_report(record))
}

/// Reads a record as an event in Jepsen's style.
pub(super) fn as_event(record: &Value) -> Option<EventRecord> {
    let Value::Map(fields) = record else {
        return None;
    };
    let named = fields
        .iter()
        .filter_map(|(name, value)| Some((name.as_name()?.to_owned(), value.clone())));
    EventRecord::from_fields(named).ok()
}

/// Returns whether a file that begins with this object is for this reader.
pub(super) fn is_operation(object: &Value, hints: &Hints) -> bool {
    let event = as_event(object);
    let is_invocation = event
        .as_ref()
        .is_some_and(|event| event.kind == Kind::Invoke);
    let indexed = hints.indexed("", object);
    let fields = flattened(&indexed, hints);
    let has = |role| {
        let mut paths = fields
            .iter()
            .filter(|(path, _)| !is_invocation || !path.contains('.'));
        paths.any(|(path, _)| hints.role(path).is_some_and(|it| it.0 == role))
    };
    has(FieldRole::Start) && (has(FieldRole::End) || has(FieldRole::Duration) && !is_invocation)
        || event.is_none()
            && Pairing::of(&[object], hints).is_some_and(|pairing| !pairing.is_like_jepsen())
        || etcd::is_report(object)
}

/// Returns whether a file that begins with these records needs a layout, because they are not events in Jepsen's style.
pub(super) fn needs_layout(records: &[&Value], hints: &Hints) -> bool {
    let Some(first) = records.first() else {
        return false;
    };
    let has_usual_name =
        etcd::field(first, "f").as_name().is_some() || !etcd::field(first, "tribunal").is_nil();
    if is_operation(first, hints) || !has_usual_name && !Enums::of(records, hints).0.is_empty() {
        return true;
    }
    if Pairing::of(records, hints).is_none() {
        let has = |name| !etcd::field(first, name).is_nil();
        let is_native = has("tribunal")
            || as_event(first).is_some()
                && (has("f")
                    || etcd::field(first, "type")
                        .as_name()
                        .and_then(Kind::from_name)
                        .is_some());
        let is_access = |value: &Value| {
            value
                .as_name()
                .is_some_and(|op| Class::of(&spelled(op)) != Class::Other)
        };
        let is_timed = |layouts: Vec<Layout>| {
            let has = |role| layouts[0].has(role, "");
            let times = [FieldRole::Start, FieldRole::End, FieldRole::Duration];
            times.into_iter().filter(|role| has(*role)).count() >= 2
        };
        return !is_native
            && records.iter().any(|it| {
                flattened(it, hints)
                    .iter()
                    .any(|(_, value)| is_access(value))
            })
            && infer(records, false, hints, &|| true).is_ok_and(is_timed);
    }
    if hints
        .columns
        .iter()
        .any(|it| it.event_name().is_none() || it.path.contains('.'))
    {
        return true;
    }

    let events: Vec<_> = records
        .iter()
        .filter_map(|record| as_event(record))
        .collect();
    if events.iter().any(|event| event.process == Process::Nemesis) {
        return false;
    }
    let has_own_words =
        events.len() < records.len() && events.iter().all(|event| event.kind != Kind::Ok);
    let has_own_names = etcd::field(first, "f").is_nil();
    has_own_names && has_own_words
        || events.iter().any(|event| is_misread(event, has_own_names))
        || has_swap_status(&events)
}

/// Returns whether a field with words or flags occurs only where a compare-and-set completes.
fn has_swap_status(events: &[EventRecord]) -> bool {
    let hints = Hints::default();
    let mut own = BTreeSet::new();
    let mut shared = BTreeSet::new();
    for event in events {
        let ends_swap = event.kind != Kind::Invoke && Class::of(&event.function) == Class::Cas;
        for (path, value) in flattened(&event.extra, &hints) {
            if is_empty(value) || is_metadata(&path) {
                continue;
            }
            if !ends_swap {
                shared.insert(path);
            } else if event.kind == Kind::Ok && matches!(value, Value::Text(_) | Value::Bool(_)) {
                own.insert(path);
            }
        }
    }
    !own.is_subset(&shared)
}

/// Returns whether an event has fields that matter, but that Jepsen's style has no place for.
fn is_misread(event: &EventRecord, has_own_names: bool) -> bool {
    use FieldRole::{Found, Function, Input, Key, Old, Output, Swapped};

    let hints = Hints::default();
    let has = |structure, roles: &[FieldRole]| {
        let fields = flattened(structure, &hints);
        fields.iter().any(|(path, value)| {
            !value.is_nil() && hints.role(path).is_some_and(|it| roles.contains(&it.0))
        })
    };
    let class = Class::of(&spelled(&event.function));
    let has_value = matches!(
        (class, event.kind),
        (Class::Write, Kind::Invoke) | (Class::Read, Kind::Ok)
    );
    let has_unknown = flattened(&event.extra, &hints)
        .iter()
        .any(|(path, _)| !is_metadata(path));

    let lacks_value = has_value && event.value.is_nil();
    if class != Class::Other && has(&event.extra, &[Found, Swapped])
        || lacks_value && has(&event.extra, &[Input, Output])
    {
        return true;
    }
    if !has_own_names {
        return false;
    }
    class == Class::Cas && has(&event.extra, &[Old])
        || &*event.function == "txn"
            && event.value.as_items().is_none()
            && (has_unknown || has(&event.value, &[Function]))
        || class != Class::Other && has(&event.value, &[Key, FieldRole::Value])
        || class != Class::of(&event.function)
        || lacks_value && class == Class::Write && has_unknown
        || class == Class::Read && event.value.as_name() == Some("ok")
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
                "status:soso=info",
            ),
            ("[[1]]", "expected an object"),
        ] {
            let error = shown(text).unwrap_err();
            assert!(error.contains(part), "{text}: {error}");
        }
    }
}
