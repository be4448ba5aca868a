//! A history or a log passes only on evidence, however it was stored.

use serde_json::{Value, json};

use crate::support::invocation::Place;

/// Returns the events of operations that do not overlap: each has a name, an outcome, a value and an error.
fn history(operations: &[(&str, &str, Value, Value)]) -> String {
    let events = operations.iter().flat_map(|(f, outcome, value, error)| {
        [
            json!({"process": 0, "type": "invoke", "f": f, "value": value}),
            json!({"process": 0, "type": outcome, "f": f, "value": value, "error": error}),
        ]
    });
    events.map(|event| format!("{event}\n")).collect()
}

#[test]
fn a_pass_needs_updates_and_reads() {
    let operation = |f, outcome| (f, outcome, json!(1), Value::Null);
    let place = Place::new();
    for (name, write, read) in [
        ("down", "fail", "fail"),
        ("unread", "ok", "fail"),
        ("read", "ok", "ok"),
    ] {
        place.write(
            name,
            history(&[operation("write", write), operation("read", read)]),
        );
    }

    place.run_all(
        "2 check down -m register => no operation succeeded
         2 check unread -m register
         0 check read -m register",
    );
}

/// Returns the events of successful operations that do not overlap.
fn successes(operations: &[(&str, Value)]) -> String {
    let complete = |(f, value): &(_, Value)| (*f, "ok", value.clone(), Value::Null);
    history(&Vec::from_iter(operations.iter().map(complete)))
}

#[test]
fn an_update_that_no_read_could_miss_is_no_evidence() {
    let place = Place::new();
    let (write, read) = (|n| ("write", json!(n)), |n| ("read", json!(n)));
    let (delete, absent) = (("delete", Value::Null), ("read", Value::Null));
    place.write("same", successes(&[write(5), read(5)]));
    place.write("deleted", successes(&[delete.clone(), absent.clone()]));
    place.write("both", successes(&[write(5), delete, absent]));
    place.write("unread", successes(&[read(7), write(3)]));
    place.write("read", successes(&[read(7), write(3), read(3)]));
    place.write(
        "swapped",
        successes(&[("read", Value::Null), ("cas", json!([null, 1]))]),
    );

    place.run_all(
        "0 check same -m register
         2 check same -m register --initial 5 => no update changed the initial state
         2 check same -m register --initial 5 --follow --follow-idle 1ms
         2 check deleted -m kv => no update changed the initial state
         0 check both -m kv
         2 check unread -m register --initial first-read => no update was followed
         0 check read -m register --initial first-read
         2 check swapped -m cas-register => no update was followed",
    );
}

#[test]
fn a_read_that_says_nothing_is_no_evidence() {
    let (write, nil) = (("write", json!(1)), ("read", Value::Null));
    let place = Place::with("nil", successes(&[write, nil.clone(), nil]));
    let empty = [("append", json!("")), ("read", json!(""))];
    place.write("empty", successes(&empty));

    place.run_all(
        "2 check nil -m register --nil-read unconstrained => returned only nil
         2 check empty -m kv => no update changed the initial state",
    );
}

#[test]
fn a_first_read_shows_the_value_before_its_appends() {
    let appended = |found| successes(&[("append", json!("x")), ("read", json!(found))]);
    let place = Place::with("kept", appended("hix"));
    place.write("lost", appended("hi"));

    place.run_all(
        "0 check kept -m kv --initial first-read
         1 check lost -m kv --initial first-read",
    );
}

#[test]
fn transactions_do_not_ignore_an_initial_value() {
    let txn = |step: Value| ("txn", json!([step]));
    let registers = [
        json!(["w", 1, 1]),
        json!(["r", 1, 1]),
        json!(["r", 2, null]),
    ];
    let place = Place::with("registers", successes(&registers.map(txn)));
    let lists = [json!(["append", 1, 1]), json!(["r", 1, [1]])];
    place.write("lists", successes(&lists.map(txn)));

    place.run_all(
        "0 check registers -m txn-rw-register --initial 0
         1 check registers -m txn-rw-register --initial 0 --nil-read absent
         64 check lists -m txn-list-append --initial [0] => lists start empty",
    );
}

#[test]
fn a_date_is_only_as_precise_as_its_last_digit() {
    let rows = |read_at| {
        format!(
            "client,op,value,start,latency_us\n\
             0,write,1,2026-01-01T10:00:00.000Z,300\n\
             0,write,2,2026-01-01T10:00:00.005Z,300\n\
             1,read,1,2026-01-01T10:00:00.{read_at}Z,100\n"
        )
    };
    let place = Place::with("overlapping.csv", rows("006"));
    place.write("stale.csv", rows("007"));

    place.run_all(
        "0 check overlapping.csv -m register
         1 check stale.csv -m register",
    );
}

#[test]
fn a_transaction_must_read_what_another_one_wrote() {
    let place = Place::new();
    let own = |key| ("txn", json!([["append", key, 1], ["r", key, [1]]]));
    let read = |found| ("txn", json!([["r", "x", found]]));
    let append = |element| ("txn", json!([["append", "x", element]]));
    let written = |key| ("txn", json!([["w", key, 1], ["r", key, 1]]));
    place.write("own", successes(&[own("x"), own("y")]));
    place.write("other", successes(&[own("x"), read(json!([1]))]));
    place.write("registers", successes(&[written("x"), written("x")]));
    let lost = Vec::from_iter((1..9).map(append).chain([read(json!([]))]));
    place.write("lost", successes(&lost));

    place.run_all(
        "2 check own -m txn-list-append => no transaction read what another one wrote
         0 check other -m txn-list-append
         2 check registers -m multi-register => no transaction read what another one wrote
         2 check lost -m txn-list-append --level serializable",
    );
}

#[test]
fn a_timestamp_beside_a_duration_may_be_the_start_or_the_end() {
    // The write takes 50 ms. If 100 is its end, it has completed before the read of nothing.
    let operations = |read_at| {
        [
            ("write", json!(1), 100, 50),
            ("read", Value::Null, read_at, 1),
            ("read", json!(1), 300, 1),
        ]
    };
    let records = |read_at| {
        String::from_iter(operations(read_at).map(|(op, value, at, took)| {
            json!({"op": op, "value": value, "timestamp_ms": at, "latency_ms": took}).to_string()
                + "\n"
        }))
    };
    let rows = operations(200).map(|(op, value, at, took)| format!("0,{op},{value},{at},{took}\n"));
    let place = Place::with("unclear", records(120));
    place.write("stale", records(200));
    place.write("valid", records(10));
    place.write(
        "stale.csv",
        "client,op,value,timestamp_ms,latency_ms\n".to_owned() + &rows.concat(),
    );

    place.run_all(
        "0 check valid -m register
         1 check stale -m register
         1 check stale.csv -m register
         64 check unclear -m register => timestamp_ms=end
         0 check unclear -m register --column timestamp_ms=start_ms
         1 check unclear -m register --column timestamp_ms=end_ms",
    );
}

#[test]
fn an_error_that_may_be_an_answer_needs_a_meaning() {
    let place = Place::with(
        "h",
        history(&[
            ("write", "ok", json!(1), Value::Null),
            ("read", "ok", json!(1), Value::Null),
            ("read", "fail", Value::Null, json!("vanished")),
        ]),
    );

    place.run_all(
        "64 check h -m register => vanished
         2 check h -m register --follow --follow-idle 1ms
         1 check h -m register --column error:vanished=absent
         0 check h -m register --column error:vanished=fail
         0 convert h copy.jsonl --column error:vanished=fail
         0 check copy.jsonl -m register",
    );
}

const PATTERNS: &str = r#"
[events]
protocol = "raft"
pattern = [{ match = 'applied (?<index>\d+) "(?<value>\w+)"', event = "apply" }]
"#;

#[test]
fn logs_are_unwrapped_joined_and_ordered() {
    let envelopes: [fn(&str, &str) -> String; 3] = [
        |time, line| {
            json!({"log": format!("{line}\n"), "stream": "stderr", "time": time}).to_string()
        },
        |time, line| json!({"MESSAGE": format!("{time} {line}"), "_PID": "7"}).to_string(),
        |time, line| format!("{time} {line}"),
    ];
    let split = |time: &str, line: &str| {
        format!(
            "{time} stderr P {}\n{time} stderr F {}",
            &line[..4],
            &line[4..]
        )
    };
    let cases = envelopes
        .into_iter()
        .flat_map(|it| [(it, false), (it, true)])
        .chain([(split as fn(&str, &str) -> String, false)]);

    for (envelope, is_reversed) in cases {
        let place = Place::with("p.toml", PATTERNS);
        for (name, value) in [("a.log", "x"), ("b.log", "x"), ("c.log", "y")] {
            let mut lines = Vec::from_iter((1..9).map(|index| {
                envelope(
                    &format!("2025-01-02T03:04:0{index}Z"),
                    &format!("applied {index} \"{value}\""),
                ) + "\n"
            }));
            if is_reversed {
                lines.reverse();
            }
            place.write(name, lines.concat());
        }

        place.run_all(
            "0 check a.log b.log -m raft --patterns p.toml
             1 check a.log c.log -m raft --patterns p.toml => at index 1",
        );
    }
}

#[test]
fn built_in_patterns_find_two_leaders() {
    for (name, line) in [
        (
            "hashicorp-raft",
            "[INFO]  raft: election won: term=TERM tally=2",
        ),
        (
            "tikv",
            r#"[INFO] [raft.rs:1] ["became leader at term TERM"] [term=TERM] [raft_id=NODE] [region_id=9]"#,
        ),
        (
            "kraft",
            "INFO [RaftManager id=NODE] Completed transition to Leader(localId=NODE, epoch=TERM, epochStartOffset=0)",
        ),
    ] {
        let place = Place::new();
        for (node, term) in [("1", "7"), ("2", "8"), ("3", "7")] {
            place.write(
                &format!("n{node}.log"),
                line.replace("NODE", node).replace("TERM", term) + "\n",
            );
        }

        place.run_all(&format!(
            "0 check n1.log n2.log -m raft --patterns {name}
             1 check n1.log n3.log -m raft --patterns {name} => both leader in term 7"
        ));
    }
}

#[test]
fn a_budget_that_ends_before_a_followed_file_is_no_pass() {
    let pair = history(&[
        ("write", "ok", json!(1), Value::Null),
        ("read", "ok", json!(1), Value::Null),
    ]);
    let stale = history(&[("read", "ok", json!(2), Value::Null)]);

    let ended = Place::with("h", pair.repeat(5_000) + &stale)
        .run("check h -m register --follow --budget 1ms");
    assert!(matches!(ended.code, Some(1 | 2)), "{ended:?}");
}

#[test]
fn a_line_continues_in_the_next_rotated_file() {
    let place = Place::with("p.toml", PATTERNS);
    let first =
        "2025-01-02T03:04:01Z stderr F applied 1 \"x\"\n2025-01-02T03:04:02Z stderr P applied\n";
    for node in ["a", "b"] {
        std::fs::create_dir_all(place.path().join("logs").join(node)).unwrap();
        place.write(&format!("logs/{node}/0.log.1"), first);
        place.write(
            &format!("logs/{node}/0.log"),
            format!("2025-01-02T03:04:03Z stderr F  2 \"{node}\"\n"),
        );
    }

    place.run_all("1 check logs -m raft --patterns p.toml => at index 2");
}

#[test]
fn equal_times_do_not_prove_the_order_of_a_log() {
    let place = Place::with("p.toml", PATTERNS);
    let log = |indices: [u8; 3], value: &str| {
        String::from_iter(
            indices.map(|it| format!("2025-01-02T03:04:05Z applied {it} \"{value}\"\n")),
        )
    };
    place.write("a.log", log([3, 2, 1], "x"));
    place.write("b.log", log([3, 2, 1], "x"));
    place.write("c.log", log([3, 2, 1], "y"));
    let times = ["00:00:01", "00:00:00", "23:59:59", "23:59:58"];
    let lines = (1..5).rev().zip(times);
    let midnight = lines.map(|(index, time)| format!("{time} applied {index} \"x\"\n"));
    place.write("midnight.log", String::from_iter(midnight));

    place.run_all(
        "64 check a.log b.log -m raft --patterns p.toml => read backwards
         64 check midnight.log a.log -m raft --patterns p.toml => midnight.log do not show
         1 check a.log b.log -m raft --patterns p.toml --sort file
         1 check a.log c.log -m raft --patterns p.toml",
    );
}

#[test]
fn a_torn_last_line_of_a_container_is_skipped_and_reported() {
    let place = Place::with(
        "p.toml",
        PATTERNS.replace(r#""(?<value>\w+)""#, r"(?<value>\w+)"),
    );
    let event =
        |index| json!({"tribunal": "raft/1", "event": "apply", "index": index, "value": "xyz"});
    for (name, first, second) in [
        (
            "text",
            "applied 1 xyz".to_owned(),
            "applied 2 xyz".to_owned(),
        ),
        ("json", event(1).to_string(), event(2).to_string()),
    ] {
        let log = |tag, last: &str| {
            format!(
                "2025-01-02T03:04:01Z stderr F {first}\n2025-01-02T03:04:02Z stderr {tag} {last}\n"
            )
        };
        place.write(&format!("whole-{name}.log"), log("F", &second));
        place.write(
            &format!("torn-{name}.log"),
            log("P", &second[..second.len() - 2]),
        );
    }
    let json = event(1).to_string();
    let (begun, cut) = (&json[..20], &json[20..json.len() - 2]);
    place.write(
        "cut.log",
        format!("2025-01-02T03:04:01Z stderr F {json}\n2025-01-02T03:04:02Z stderr P {begun}\n2025-01-02T03:04:02Z stderr F {cut}"),
    );

    place.run_all(
        "0 check whole-json.log cut.log -m raft => cut off
         0 check whole-text.log torn-text.log -m raft --patterns p.toml => cut off
         0 check whole-json.log torn-json.log -m raft => cut off",
    );
}

#[test]
fn a_pass_says_when_times_are_too_coarse_to_order_a_client() {
    let records = |times: [&str; 4]| {
        let operations = [("write", 1), ("read", 1), ("write", 2), ("read", 1)];
        let records = operations.iter().zip(times).map(|((op, value), time)| {
            let start = format!("2025-01-01T00:00:{time}Z");
            json!({"client": 0, "op": op, "value": value, "start": start, "duration_ms": 2})
        });
        String::from_iter(records.map(|record| format!("{record}\n")))
    };

    let place = Place::with("coarse", records(["00", "02", "04", "04"]));
    place.write("fine", records(["00.001", "02.001", "04.001", "04.101"]));
    place.run_all(
        "0 check coarse -m register => too coarse to order 1 operation after
         1 check fine -m register => INVALID",
    );
}
