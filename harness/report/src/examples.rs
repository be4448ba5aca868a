//! Small histories for the tests of renderers.

use tribunal_checkers::{CheckRequest, Verdict, check_history};
use tribunal_histories::{BuildOptions, EventRecord, History, Kind, Process, Value};

/// An operation: its client, name, key, argument and result.
pub(crate) type Operation<'a> = (u32, &'a str, &'a str, Value, Value);

/// Judges operations that run one after another.
pub(crate) fn judged(model: &str, operations: &[Operation<'_>]) -> (History, Verdict) {
    let events = operations
        .iter()
        .flat_map(|(client, name, key, input, output)| {
            let key = if key.is_empty() {
                Value::Nil
            } else {
                Value::text(key)
            };
            let event = |kind, value: &Value| {
                EventRecord::new(
                    Process::Client(*client),
                    kind,
                    name,
                    key.clone(),
                    value.clone(),
                )
            };
            [event(Kind::Invoke, input), event(Kind::Ok, output)]
        });
    let history =
        History::from_records(events.collect::<Vec<_>>(), BuildOptions::default()).unwrap();
    let verdict = check_history(&history, &CheckRequest::new(model), &|| false).unwrap();
    (history, verdict)
}

/// Judges a read of a key that returns an overwritten value.
pub(crate) fn stale_read(key: &str) -> (History, Verdict) {
    let write = |number: i64| (1, "write", key, number.into(), number.into());
    judged(
        "kv",
        &[write(6), write(7), (2, "read", key, Value::Nil, 6.into())],
    )
}
