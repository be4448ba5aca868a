//! Reads reports of etcd's robustness tests: `client-3/operations.json`, with an etcd request for each operation.
//!
//! ```text
//! {"ClientId": 3, "Call": 10, "Return": 20,
//!  "Input": {"Type": "range", "Range": {"Start": "key0"}},
//!  "Output": {"Range": {"KVs": [{"Key": "key0", "Value": {"Value": "7"}, "ModRevision": 8}]}, "Revision": 8}}
//! ```
//!
//! This is `get key0 → "7"`. A request for one key becomes an operation of a key-value store. The full request and
//! response are kept in the fields [`REQUEST`] and [`RESPONSE`], for the model of etcd, which knows revisions and
//! leases.

use super::super::layout::vocabulary::is_error;
use super::record::OneOrTwo;
use crate::event::{EventRecord, Kind, Process};
use crate::fields::process_of;
use crate::timestamp;
use crate::value::Value;

/// The field of an invocation with the full request.
const REQUEST: &str = "request";

/// The field of a completion with the full response.
const RESPONSE: &str = "response";

/// The field of the event that stands for a watch, with its request and all responses.
const WATCH: &str = "watch";

/// The kinds of requests, and the field in which each has its arguments.
const REQUESTS: [(&str, &str); 6] = [
    ("range", "Range"),
    ("txn", "Txn"),
    ("leaseGrant", "LeaseGrant"),
    ("leaseRevoke", "LeaseRevoke"),
    ("defragment", "Defragment"),
    ("compact", "Compact"),
];

/// Returns a field of a structure, or nil if it has no such field.
pub(super) fn field<'a>(of: &'a Value, name: &str) -> &'a Value {
    let fields = match of {
        Value::Map(fields) => &fields[..],
        _ => &[],
    };
    let found = fields.iter().find(|(key, _)| key.as_name() == Some(name));
    found.map_or(&Value::Nil, |(_, value)| value)
}

/// Returns whether a field is missing or has Go's zero value.
fn is_zero(value: &Value) -> bool {
    match value {
        Value::Nil | Value::Bool(false) | Value::Int(0) => true,
        Value::Text(text) => text.is_empty(),
        Value::List(items) => items.is_empty(),
        _ => false,
    }
}

/// Returns whether an object is from `watch.json`.
fn is_watch(object: &Value) -> bool {
    let request = field(object, "Request");
    !field(request, "Key").is_nil()
        && field(object, "Call").is_nil()
        && (!field(request, "WithPrefix").is_nil() || !field(object, "Responses").is_nil())
}

/// Returns whether an object is a watch or a request of etcd.
pub(super) fn is_report(object: &Value) -> bool {
    let request = field(object, "Input");
    let kind = field(request, "Type").as_name();
    let known = REQUESTS.iter().find(|(name, _)| Some(*name) == kind);
    known.is_some_and(|(_, arguments)| !field(request, arguments).is_nil()) || is_watch(object)
}

/// Makes an event of a watch. It belongs to no client, because only the model of etcd can judge it.
fn watch(object: &Value, line: u64) -> EventRecord {
    let responses = field(object, "Responses").as_items().unwrap_or_default();
    let time = responses
        .last()
        .and_then(|response| field(response, "Time").as_int());
    let key = field(field(object, "Request"), "Key").clone();
    EventRecord {
        line,
        time_ns: Some(time.and_then(|time| u64::try_from(time).ok()).unwrap_or(0)),
        extra: Value::map([(WATCH.into(), object.clone())]),
        ..EventRecord::new(Process::Nemesis, Kind::Info, WATCH, Value::Nil, key)
    }
}

/// Reads the events of an operation or a watch. Returns `None` if its input is not a request of etcd.
///
/// # Errors
/// What is missing or wrong.
pub(super) fn events(object: &Value, line: u64) -> Result<Option<OneOrTwo>, String> {
    if is_watch(object) {
        return Ok(Some((watch(object, line), None)));
    }
    if !is_report(object) {
        return Ok(None);
    }

    let time =
        |name| timestamp::read(field(object, name)).map_err(|()| format!("`{name}` is not a time"));
    let began = time("Call")?.ok_or("the operation has no start time")?;
    let ended = time("Return")?;
    if ended.is_some_and(|ended| timestamp::is_earlier(ended, began)) {
        return Err("the operation returns before its call".to_owned());
    }
    let process = process_of(field(object, "ClientId")).map_err(|bad| bad.to_string())?;

    let (request, response) = (field(object, "Input"), field(object, "Output"));
    let words = Words::of(
        field(request, "Type").as_name().unwrap_or_default(),
        request,
        response,
    );
    let error = Some(field(response, "Error")).filter(|error| is_error(error));
    let kind = if error.is_some() || ended.is_none() {
        Kind::Info
    } else if words.is_refused {
        Kind::Fail
    } else {
        Kind::Ok
    };

    let begin = EventRecord {
        line,
        time_ns: Some(began),
        extra: Value::map([(REQUEST.into(), request.clone())]),
        ..EventRecord::new(
            process,
            Kind::Invoke,
            words.function,
            words.key,
            words.input.clone(),
        )
    };
    let end = EventRecord {
        kind,
        time_ns: ended.or(Some(began)),
        value: if words.output.is_nil() {
            words.input
        } else {
            words.output
        },
        error: error.cloned().unwrap_or_default(),
        extra: Value::map([(RESPONSE.into(), response.clone())]),
        ..begin.clone()
    };
    Ok(Some((begin, Some(end))))
}

/// A request as an operation of a key-value store, as far as it is one.
struct Words<'a> {
    function: &'a str,
    key: Value,
    input: Value,
    output: Value,
    /// True if the condition of a transaction did not hold, so that it did nothing.
    is_refused: bool,
}

impl<'a> Words<'a> {
    fn of(kind: &'a str, request: &Value, response: &Value) -> Self {
        let other = Self {
            function: kind,
            key: Value::Nil,
            input: Value::Nil,
            output: Value::Nil,
            is_refused: false,
        };

        match kind {
            "range" => {
                let range = field(request, "Range");
                // Reading an old revision is not reading the register. Only the model of etcd can judge it.
                let is_current = is_zero(field(range, "Revision"));
                let get = Self::get(range, field(response, "Range"));
                get.filter(|_| is_current).unwrap_or(other)
            }
            "txn" => {
                let (txn, done) = (field(request, "Txn"), field(response, "Txn"));
                let is_refused = *field(done, "Failure") == Value::Bool(true);
                let steps = |name| field(txn, name).as_items().unwrap_or_default();
                let (succeeds, fails) =
                    (steps("OperationsOnSuccess"), steps("OperationsOnFailure"));
                let results = field(done, "Results").as_items().unwrap_or_default();
                let step = match (is_refused, succeeds, fails) {
                    (true, _, [step]) | (false, [step], _) => Self::step(step, results.first()),
                    // `if key0 is at revision 8 then put`, but key0 was at another revision, so there was no put.
                    (true, [step], []) => {
                        Self::step(step, None).map(|step| Self { is_refused, ..step })
                    }
                    _ => None,
                };
                step.unwrap_or(other)
            }
            _ => other,
        }
    }

    /// Converts the range request of one key.
    fn get(range: &Value, found: &Value) -> Option<Self> {
        let entry = field(found, "KVs").as_items().and_then(<[_]>::first);
        let has_value = is_zero(field(range, "End")) && is_zero(field(range, "KeysOnly"));
        has_value.then(|| Self {
            function: "get",
            key: field(range, "Start").clone(),
            input: Value::Nil,
            output: entry
                .map(|entry| value(field(entry, "Value")))
                .unwrap_or_default(),
            is_refused: false,
        })
    }

    /// Converts the single step of a transaction.
    fn step(step: &Value, result: Option<&Value>) -> Option<Self> {
        let change = |function, arguments, input| {
            let key = field(arguments, "Key").clone();
            Some(Self {
                function,
                key,
                input,
                output: Value::Nil,
                is_refused: false,
            })
        };

        match field(step, "Type").as_name()? {
            "range-operation" => Self::get(field(step, "Range"), result.unwrap_or(&Value::Nil)),
            "put-operation" => {
                let put = field(step, "Put");
                change("put", put, value(field(put, "Value")))
            }
            "delete-operation" => change("delete", field(step, "Delete"), Value::Nil),
            _ => None,
        }
    }
}

/// Reads a value: its text, or its hash if it is long.
fn value(value: &Value) -> Value {
    match (field(value, "Value"), field(value, "Hash")) {
        (text, hash) if is_zero(text) && !is_zero(hash) => Value::text(&format!("hash {hash}")),
        (Value::Nil, _) => Value::text(""),
        (text, _) => text.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GET: &str = r#"{"ClientId":3,"Call":10,"Return":20,"Input":{"Type":"range","Range":{"Start":"a","End":"","Revision":0}},"Output":{"Range":{"KVs":[{"Key":"a","Value":{"Value":"7"},"ModRevision":8}],"Count":1},"Revision":8}}"#;
    const PUT: &str = r#"{"ClientId":3,"Call":10,"Return":20,"Input":{"Type":"txn","Txn":{"Conditions":null,"OperationsOnSuccess":[{"Type":"put-operation","Put":{"Key":"a","Value":{"Value":"7"}}}]}},"Output":{"Txn":{"Failure":false,"Results":[{}]},"Revision":8,"Error":""}}"#;

    #[test]
    fn requests_about_one_key_have_the_words_of_a_store() {
        let refused = PUT.replace("\"Failure\":false", "\"Failure\":true");
        let failed = PUT.replace("\"Error\":\"\"", "\"Error\":\"timeout\"");
        let list = GET.replace("\"End\":\"\"", "\"End\":\"b\"");

        for (text, expected) in [
            (GET, "get \"a\" nil, ok \"7\""),
            (PUT, "put \"a\" \"7\", ok \"7\""),
            (&refused, "put \"a\" \"7\", fail \"7\""),
            (&failed, "put \"a\" \"7\", info \"7\""),
            (&list, "range nil nil, ok nil"),
        ] {
            let object = Value::from_json(text.as_bytes()).unwrap();
            let (begin, end) = events(&object, 1).unwrap().unwrap();
            let end = end.unwrap();
            let shown = format!(
                "{} {} {}, {} {}",
                begin.function,
                begin.key,
                begin.value,
                end.kind.name(),
                end.value
            );
            assert_eq!(shown, expected, "{text}");
            assert_eq!(*field(&end.extra, RESPONSE), *field(&object, "Output"));
        }

        let plain = Value::from_json(br#"{"Input":{"Type":"put","Key":"a"},"Call":1,"Return":2}"#);
        assert!(events(&plain.unwrap(), 1).unwrap().is_none());
    }
}
