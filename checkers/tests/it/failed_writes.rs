//! A failed operation is named if only its effect explains a result.

use tribunal_histories::format::read_history;
use tribunal_histories::{BuildOptions, Format};

use tribunal_checkers::CheckRequest;
use tribunal_checkers::check_history;

/// Judges sequential operations, each with its outcome, and returns the explanation.
fn explained(model: &str, operations: &[(&str, &str, &str, &str)]) -> String {
    let mut lines = String::new();
    for (process, (function, input, ended, output)) in operations.iter().enumerate() {
        for (kind, value) in [("invoke", input), (ended, output)] {
            lines += &format!(
                r#"{{"process":{process},"type":"{kind}","f":"{function}","value":{value}}}"#
            );
            lines.push('\n');
        }
    }
    let format = Format::Jsonl;
    let loaded = read_history(lines.as_bytes(), Some(format), BuildOptions::default());
    let history = loaded.unwrap().history;
    let request = CheckRequest::new(model).of_format(format);
    let verdict = check_history(&history, &request, &|| false).unwrap();
    verdict.sentences.join(" ")
}

#[test]
fn the_operation_is_named_that_was_seen_although_it_failed() {
    let cases = [
        (
            "register",
            [("write", "85", "fail", "85"), ("read", "null", "ok", "85")],
            "write 85",
        ),
        (
            "kv",
            [
                ("put", r#""a""#, "fail", r#""a""#),
                ("get", "null", "ok", r#""a""#),
            ],
            "put \"a\"",
        ),
        (
            "linearizable-set",
            [("add", "7", "fail", "7"), ("read", "null", "ok", "[7]")],
            "add 7",
        ),
        (
            "fifo-queue",
            [
                ("enqueue", "7", "fail", "7"),
                ("dequeue", "null", "ok", "7"),
            ],
            "enqueue 7",
        ),
        (
            "stack",
            [("push", "7", "fail", "7"), ("pop", "null", "ok", "7")],
            "push 7",
        ),
        (
            "multi-register",
            [
                ("txn", r#"[["w",1,7]]"#, "fail", r#"[["w",1,7]]"#),
                ("txn", r#"[["r",1,null]]"#, "ok", r#"[["r",1,7]]"#),
            ],
            "txn [[\"w\" 1 7]]",
        ),
        (
            "linearizable-bank",
            [
                (
                    "transfer",
                    r#"{"from":"a","to":"b","amount":5}"#,
                    "fail",
                    "null",
                ),
                ("read", "null", "ok", r#"{"a":95,"b":105}"#),
            ],
            "transfer {",
        ),
        (
            "linearizable-counter",
            [("add", "3", "fail", "3"), ("read", "null", "ok", "3")],
            "add 3",
        ),
    ];
    for (model, operations, culprit) in cases {
        let sentences = explained(model, &operations);
        assert!(
            sentences.contains(culprit) && sentences.contains("`fail`"),
            "{model}: {sentences}"
        );
    }
}

#[test]
fn of_failed_operations_only_those_are_blamed_that_explain_something() {
    let write = |value, ended| ("write", value, ended, value);
    let sentences = explained(
        "register",
        &[
            write("1", "ok"),
            write("3", "fail"),
            write("2", "fail"),
            ("read", "null", "ok", "2"),
        ],
    );
    assert!(sentences.contains("Client 2's write 2 ended in `fail`"));
    assert!(!sentences.contains("write 3"), "{sentences}");

    let stale = [
        write("1", "ok"),
        write("2", "ok"),
        write("3", "fail"),
        ("read", "null", "ok", "1"),
    ];
    let sentences = explained("register", &stale);
    assert!(!sentences.contains("`fail`"), "{sentences}");
}
