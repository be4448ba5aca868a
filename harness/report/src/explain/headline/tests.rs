//! Headlines of small histories.

use tribunal_checkers::{CheckRequest, check_history};
use tribunal_histories::{BuildOptions, EventRecord, Kind, Process};

use super::*;

/// Returns the headline for sequential operations, each with its process, name, key, argument and result.
fn headline(model: &str, operations: &[(u32, &str, &str, Value, Value)]) -> [String; 2] {
    let events = operations
        .iter()
        .flat_map(|(process, name, key, input, output)| {
            let key = match *key {
                "" => Value::Nil,
                key => Value::text(key),
            };
            let event = |kind, value: &Value| {
                EventRecord::new(
                    Process::Client(*process),
                    kind,
                    name,
                    key.clone(),
                    value.clone(),
                )
            };
            [event(Kind::Invoke, input), event(Kind::Ok, output)]
        });
    let events: Vec<_> = events.collect();
    let history = History::from_records(events, BuildOptions::default()).expect("it is one");
    let verdict = check_history(&history, &CheckRequest::new(model), &|| false);
    let Headline { what, violated } = Headline::of(&history, &verdict.expect("it is judged"));
    [what, violated]
}

#[test]
fn headlines_say_what_happened() {
    let write = |number: i64| (1, "write", "x", Value::Int(number), Value::Int(number));
    let read = |found| (2, "read", "x", Value::Nil, found);
    assert_eq!(
        headline("kv", &[write(6), read(Value::Nil)]),
        [
            "an acknowledged write is gone: read x found nothing after write x 6",
            "not linearizable"
        ]
    );
    assert_eq!(
        headline("kv", &[write(6), write(7), read(6.into())]),
        [
            "a read is stale: read x found 6, which write x 7 had overwritten",
            "not linearizable"
        ]
    );
    let swap = Value::List([6.into(), 7.into()].into());
    let cas = (1, "cas", "x", swap.clone(), swap);
    let [stale, _] = headline("kv", &[write(6), cas, read(6.into())]);
    assert!(
        stale.starts_with("a read is stale: read x found 6, which cas x"),
        "{stale}"
    );

    assert_eq!(
        headline("kv", &[read(7.into()), write(6)]),
        [
            "read x found 7, which nobody had written",
            "not linearizable"
        ]
    );

    let append = |number: i64| (1, "append", "y", Value::Int(number), Value::Int(number));
    let found = |elements: Value| (2, "read", "y", Value::Nil, elements);
    let after_both = |elements| headline("append", &[append(3), append(4), found(elements)]);
    assert_eq!(
        after_both(Value::Nil)[0],
        "an acknowledged append is gone: read y found nothing after append y 4"
    );
    assert_eq!(
        after_both(Value::list([3.into()]))[0],
        "an acknowledged append is gone: read y found [3] after append y 4"
    );

    let add = |number: i64| (1, "add", "", Value::Int(number), Value::Int(number));
    let found = (3, "read", "", Value::Nil, Value::set([2.into()]));
    assert_eq!(
        headline("set", &[add(1), add(2), found]),
        [
            "an acknowledged element is gone: the read by client 3 does not have 1",
            ""
        ]
    );
}

#[test]
fn a_wrong_total_is_explained_by_the_transfer_that_it_saw_half_of() {
    let event = |process, kind, name: &str, value: &Value| {
        EventRecord::new(
            Process::Client(process),
            kind,
            name,
            Value::Nil,
            value.clone(),
        )
    };
    let amounts =
        |fields: [(&str, Value); 3]| Value::map(fields.map(|(name, value)| (name.into(), value)));
    let moved = amounts([
        ("amount", 5.into()),
        ("from", "a".into()),
        ("to", "b".into()),
    ]);
    let found = amounts([("a", 95.into()), ("b", 100.into()), ("c", 100.into())]);
    let events = [
        event(0, Kind::Invoke, "transfer", &moved),
        event(1, Kind::Invoke, "read", &Value::Nil),
        event(1, Kind::Ok, "read", &found),
        event(0, Kind::Ok, "transfer", &moved),
    ];
    let history = History::from_records(events, BuildOptions::default()).expect("it is one");
    let half = half_seen(&history, 1, -5);
    assert_eq!(half.as_deref(), Some("transfer 5 from a to b"));
    assert_eq!(half_seen(&history, 1, -7), None);
}

#[test]
fn an_option_that_turns_the_answer_is_no_part_of_the_sentence() {
    let turn = "VALID with `--initial 7`";
    assert_eq!(
        without_turn("nobody wrote 7 (unwritten read); VALID with `--initial 7`"),
        ("nobody wrote 7 (unwritten read)", Some(turn))
    );
    assert_eq!(without_turn("one; and two"), ("one; and two", None));
}

#[test]
fn properties_are_told_by_the_fact_that_breaks_them() {
    let sentence =
        "Because n2 leads term 1, which n1 led before: a term must have at most one leader.";
    assert_eq!(fact(sentence), Some("n2 leads term 1, which n1 led before"));
    assert_eq!(
        by_client("a read (process 3) lost 5"),
        "a read by client 3 lost 5"
    );
    assert_eq!(
        by_client("process 3 read 0 of counter x, which is not within 2 and 2"),
        "client 3 read 0 of counter x, not 2"
    );
}
