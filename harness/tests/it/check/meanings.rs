//! The meanings on which tools disagree. Each can be chosen by a flag, has a default, and is reported if it mattered.

use serde_json::json;

use crate::support::invocation::{Ended, Place};

/// Judges a text by a model, in a file with this name.
fn check(name: &str, text: &str, flags: &str) -> Ended {
    Place::with(name, text).run(&format!("check {name} --model {flags}"))
}

/// Requires this exit code, and a line that says what mattered. If the line is empty, nothing must have mattered.
#[track_caller]
fn judged(ended: Ended, code: i32, line: &str) {
    let ended = ended.with(code);
    let meanings = ended.out.lines().filter(|line| line.contains(" (--"));
    let lines: Vec<_> = meanings
        .map(|line| line.trim().trim_start_matches("note").trim())
        .collect();
    assert_eq!(lines.join("\n"), line, "{ended:?}");
}

const NIL_READ: &str = r#"{"process":0,"type":"invoke","f":"write","value":1}
{"process":0,"type":"ok","f":"write","value":1}
{"process":0,"type":"invoke","f":"read","value":null}
{"process":0,"type":"ok","f":"read","value":null}
"#;

const NIL_READ_OF_KNOSSOS: &str = "{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 0, :type :invoke, :f :read, :value nil}
{:process 0, :type :ok, :f :read, :value nil}
";

#[test]
fn a_read_of_nil_means_the_same_in_each_format() {
    let absent = "1 nil read: the object was absent (--nil-read absent)";
    let anything = "1 nil read: any value may have been read (--nil-read unconstrained)";
    let native = |flags| check("h.jsonl", NIL_READ, flags);
    let knossos = |flags| check("h.edn", NIL_READ_OF_KNOSSOS, flags);
    judged(native("register"), 1, absent);
    judged(native("register --nil-read unconstrained"), 0, anything);
    judged(knossos("register"), 1, absent);
    judged(
        knossos("cas-register --nil-read unconstrained"),
        0,
        anything,
    );
    judged(knossos("kv"), 1, absent);
    knossos("register --follow --follow-idle 300ms").with(1);
    native("register --follow --follow-idle 300ms").with(1);
}

#[test]
fn a_failed_compare_and_set_has_seen_something_if_one_says_so() {
    let text = r#"{"process":0,"type":"invoke","f":"write","value":1}
{"process":0,"type":"ok","f":"write","value":1}
{"process":0,"type":"invoke","f":"cas","value":[1,2]}
{"process":0,"type":"fail","f":"cas","value":[1,2]}
{"process":0,"type":"invoke","f":"read","value":null}
{"process":0,"type":"ok","f":"read","value":1}
"#;
    let nothing =
        "1 failed CAS operation ignored as having no effect (--failed-cas did-not-happen)";
    judged(check("h.jsonl", text, "cas-register"), 0, nothing);
    let other =
        "1 failed CAS operation taken to have observed another value (--failed-cas observed-other)";
    let observed = check("h.jsonl", text, "cas-register --failed-cas observed-other");
    judged(observed, 1, other);
    // If a model has no compare-and-set that can fail, there is no choice to report.
    let plain = text.replace("cas", "write");
    let plain = check("h.jsonl", &plain, "register --failed-cas observed-other");
    judged(plain, 0, "");
}

#[test]
fn events_of_one_time_are_ordered_or_not() {
    let text = r#"{"time":1,"process":0,"type":"invoke","f":"write","value":1}
{"time":5,"process":0,"type":"ok","f":"write","value":1}
{"time":5,"process":1,"type":"invoke","f":"read","value":null}
{"time":9,"process":1,"type":"ok","f":"read","value":0}
"#;

    for (flag, value, answer) in [
        ("", "by-line", "invalid"),
        ("--equal-times concurrent", "concurrent", "valid"),
    ] {
        let flags = format!("register --initial 0 --message-format json {flag}");
        let line = &check("h.jsonl", text, &flags).json()[0];
        assert_eq!(line["answer"], answer);
        let mattered = json!({"option": "equal-times", "value": value, "count": 1});
        assert_eq!(line["meanings"][1], mattered);
    }
    let flags = "register --equal-times concurrent --follow";
    let follow = check("h.jsonl", text, flags);
    follow.with(64).says("remove --follow");
}

#[test]
fn a_process_that_goes_on_after_info_is_an_error_or_told() {
    let text = r#"{"process":0,"type":"invoke","f":"write","value":1}
{"process":0,"type":"info","f":"write","value":1}
{"process":0,"type":"invoke","f":"read","value":null}
{"process":0,"type":"ok","f":"read","value":null}
{"process":0,"type":"invoke","f":"read","value":null}
{"process":0,"type":"ok","f":"read","value":1}
"#;
    check("h.jsonl", text, "register").with(64);
    let flags = "register --process-reuse allow --nil-read absent";
    let allowed = check("h.jsonl", text, flags).with(0);
    allowed
        .says("2 client reuses after info: the earlier operation may still take effect (--process-reuse allow)");
}

#[test]
fn the_first_value_is_told_where_one_was_given() {
    let text = NIL_READ.replace("null", "1");
    let first = "initial value is 0 (--initial 0)";
    judged(check("h.jsonl", &text, "register --initial 0"), 0, first);
    judged(check("h.jsonl", &text, "register"), 0, "");
}

#[test]
fn objects_are_told_apart_as_one_says() {
    let tuples = "{:process 0, :type :invoke, :f :write, :value [7 1]}
{:process 0, :type :ok, :f :write, :value [7 1]}
{:process 0, :type :invoke, :f :read, :value [8 nil]}
{:process 0, :type :ok, :f :read, :value [8 0]}
{:process 0, :type :invoke, :f :read, :value [7 nil]}
{:process 0, :type :ok, :f :read, :value [7 1]}
";
    let tables = r#"{"process":0,"type":"invoke","f":"write","table":"a","key":1,"value":1}
{"process":0,"type":"ok","f":"write","table":"a","key":1,"value":1}
{"process":0,"type":"invoke","f":"read","table":"a","key":1,"value":null}
{"process":0,"type":"ok","f":"read","table":"a","key":1,"value":1}
{"process":0,"type":"invoke","f":"read","table":"b","key":1,"value":null}
{"process":0,"type":"ok","f":"read","table":"b","key":1,"value":0}
"#;
    let place = Place::with("tuples.edn", tuples);
    place.write("wrong.edn", tuples.replace("[8 0]", "[8 1]"));
    place.write("tables.jsonl", tables);
    let two_keys = tables.replacen("\"key\":1", "\"key\":2", 4);
    place.write("two-keys.jsonl", two_keys);
    place.run_all(
        "0 check tuples.edn --model register --initial 0
         1 check tuples.edn --model register --initial 0 --partition-by key
         0 check tuples.edn --model register --initial 0 --partition-by tuple
         0 check tuples.edn --model register --initial 0 --partition-by tuple --follow --follow-idle 300ms
         1 check wrong.edn --model register --initial 0 --partition-by tuple
         1 check wrong.edn --model register --initial 0 --partition-by tuple --follow --follow-idle 300ms
         64 check tables.jsonl --model register --initial 0 => table=key
         1 check tables.jsonl --model register --initial 0 --column table=ignore
         0 check tables.jsonl --model register --initial 0 --partition-by table
         0 check two-keys.jsonl --model register --initial 0
         1 check two-keys.jsonl --model register --initial 0 --partition-by none
         64 check tables.jsonl --model register --partition-by shelf => line 1: `write` of 1 has no field `shelf`",
    );
}

#[test]
fn a_term_may_be_a_pair_in_all_events() {
    let leader = |node, term| {
        format!(
            "{{\"tribunal\":\"raft/1\",\"node\":\"{node}\",\"event\":\"role\",\"role\":\"leader\",\"term\":{term}}}\n"
        )
    };
    for (second, code) in [("[1,2]", 0), ("[1,1]", 1), ("2", 64)] {
        check(
            "n.jsonl",
            &(leader("n1", "[1,1]") + &leader("n2", second)),
            "raft",
        )
        .with(code);
    }
}

#[test]
fn another_tools_causal_level_includes_sessions() {
    let history = "w(1,1,0,0)\nw(2,1,0,1)\nr(2,1,1,2)\nr(1,0,1,3)\n";
    for (level, code) in [("causal", 0), ("tcc", 1), ("cc", 1)] {
        check(
            "h.txt",
            history,
            &format!("txn-rw-register --level {level}"),
        )
        .with(code);
    }
}
