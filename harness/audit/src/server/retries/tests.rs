//! Retries in memory: their ids, and the outcome of all attempts.

use tribunal_engine::plan::workload::Entry;
use tribunal_histories::Process;

use super::*;

fn write(thread: usize, process: u32, value: i64) -> Invocation {
    let call = Call::new("write", "x", value);
    Invocation {
        thread,
        process,
        call,
    }
}

fn attempt(reply: Reply) -> Attempt {
    Attempt {
        node: "n2".to_owned(),
        ended_ns: 5,
        reply,
    }
}

fn kv() -> Declarations {
    Declarations::built_in(Entry::find("kv").unwrap())
}

/// Lets a write end in one way at time 2, a read at 3 and 4, and a retry at 5. Returns the events after the first.
fn merged(first: Kind, reply: Reply) -> String {
    let value = (1..)
        .find(|it| is_retried(kv(), &write(0, 0, *it).call, Kind::Ok))
        .unwrap();
    let (mut retries, again) = (Retries::default(), write(1, 1, value));
    let ids = retries.begin(&write(0, 0, value), 2);
    retries.end_first(kv(), 0, first, (1, 0));

    assert_eq!(retries.begin(&again, 2), ids);
    retries.end_retry(1, attempt(reply));

    let records = [
        (0, Kind::Invoke),
        (0, first),
        (1, Kind::Invoke),
        (1, Kind::Ok),
    ];
    let mut events =
        Vec::from_iter(
            (1..)
                .zip(records)
                .map(|(time_ns, (client, kind))| EventRecord {
                    time_ns: Some(time_ns),
                    ..EventRecord::new(Process::Client(client), kind, "f", Value::Nil, Value::Nil)
                }),
        );
    merge(&mut events, &mut retries.ended, &mut []);
    Vec::from_iter(
        events[1..]
            .iter()
            .map(|it| format!("{} {:?}", it.process, it.kind)),
    )
    .join(", ")
}

#[test]
fn all_attempts_are_one_operation() {
    for (first, reply, expected) in [
        (
            Kind::Info,
            Reply::Result(Value::Nil),
            "1 Invoke, 1 Ok, 0 Ok",
        ),
        (
            Kind::Info,
            Reply::Failure(Value::Nil),
            "0 Info, 1 Invoke, 1 Ok",
        ),
        (
            Kind::Info,
            Reply::Mismatch(Value::Nil),
            "0 Info, 1 Invoke, 1 Ok",
        ),
        (Kind::Ok, Reply::Unknown, "0 Ok, 1 Invoke, 1 Ok"),
        (Kind::Ok, Reply::Failure(Value::Nil), "0 Ok, 1 Invoke, 1 Ok"),
        (
            Kind::Ok,
            Reply::Mismatch(Value::Nil),
            "0 Fail, 1 Invoke, 1 Ok",
        ),
    ] {
        assert_eq!(
            merged(first, reply.clone()),
            expected,
            "{first:?} {reply:?}"
        );
    }
}

/// Returns whether a retry that fails with "mismatch" is taken for one, after so many writes and comparisons that must
/// fail have got an error.
fn is_taken_for_mismatch(error: &str, writes: usize, comparisons: usize) -> bool {
    let end = |function, kind, old: i64| EventRecord {
        error: Value::text(error),
        value: Value::list([Value::Int(old), Value::Int(7)]),
        ..EventRecord::new(Process::Client(0), kind, function, Value::Nil, Value::Nil)
    };
    let events = [
        vec![end("cas", Kind::Ok, 1)],
        vec![end("cas", Kind::Fail, 1); 20],
        vec![end("write", Kind::Fail, 1); writes],
        vec![end("cas", Kind::Fail, 7); comparisons],
    ];
    let mut retries = [Retry {
        completion: 0,
        request: String::new(),
        key: Value::Nil,
        attempt: attempt(Reply::Failure(Value::text("mismatch"))),
        overturned_ns: None,
    }];

    find_mismatches(kv(), &events.concat(), &mut retries);
    retries[0].is_answered()
}

#[test]
fn a_mismatch_is_known_by_a_comparison_that_must_fail() {
    assert!(is_taken_for_mismatch("mismatch", 0, 2));
    assert!(!is_taken_for_mismatch("mismatch", 0, 1));
    assert!(!is_taken_for_mismatch("mismatch", 1, 2));
    assert!(!is_taken_for_mismatch("conflict", 0, 2));
}

#[test]
fn an_update_is_open_until_a_retry_succeeds() {
    let (mut retries, operation) = (Retries::default(), write(0, 0, 1));
    let ids = retries.begin(&operation, 1);
    retries.end_first(kv(), 0, Kind::Info, (1, 9));
    retries.close();
    assert_ne!(retries.begin(&operation, 1), ids);

    for (reply, open) in [(Reply::Unknown, 1), (Reply::Result(Value::Nil), 0)] {
        retries.resend(&operation.call);
        assert_eq!(retries.begin(&operation, 1), ids);
        retries.end_retry(0, attempt(reply));
        assert_eq!(retries.open().len(), open);
    }
}

#[test]
fn a_retry_is_stuck_if_a_later_update_overtakes_it_and_it_gets_no_answer() {
    for (is_beside, reply, is_stuck) in [
        (true, Reply::Unknown, true),
        (true, Reply::Result(Value::Nil), false),
        (false, Reply::Unknown, false),
    ] {
        let mut retries = Retries::default();
        retries.begin(&write(0, 0, 1), 2);
        retries.end_first(kv(), 0, Kind::Info, (1, 0));
        retries.begin(&write(0, 2, 1), 2);
        retries.begin(&write(1, 1, 2), 2);

        retries.overtake(1, |_| is_beside);
        assert_eq!(retries.may_be_stuck(), is_beside);
        retries.end_retry(0, attempt(reply));
        assert_eq!(retries.may_be_stuck(), is_stuck);
    }
}

#[test]
fn a_client_makes_no_call_after_one_that_is_retried() {
    let (mut retries, mut waiting) = (Retries::default(), Vec::new());
    for value in 1..200 {
        let operation = write(0, 0, value);
        let ids = retries.begin(&operation, 2);
        retries.end_first(kv(), 0, Kind::Ok, (0, 0));

        assert!(!waiting.contains(&ids.client) && ids.client % 2 == 1);
        waiting.extend(is_retried(kv(), &operation.call, Kind::Ok).then_some(ids.client));
    }
    assert!(waiting.len() > 4);
}
