//! Tests histories in the formats of Jepsen's and Maelstrom's own workloads.

use tribunal_checkers::{Answer, CheckRequest, check_history, with_first_reads};
use tribunal_histories::format::read_history;
use tribunal_histories::{BuildOptions, History};

use crate::script::{history, json};

/// Parses operation maps in EDN.
fn edn(text: &str) -> History {
    read_history(text.as_bytes(), None, BuildOptions::default())
        .unwrap()
        .history
}

#[track_caller]
fn answer(history: &History, request: &CheckRequest) -> Answer {
    check_history(history, request, &|| false).unwrap().answer()
}

#[test]
fn reads_that_are_marked_final_have_everything() {
    let read = |process: u32, value: i64, mark: &str| {
        format!(
            "{{:process {process}, :type :invoke, :f :read, :value nil{mark}}}
             {{:process {process}, :type :ok, :f :read, :value {value}{mark}}}\n"
        )
    };
    let added = "{:process 0, :type :invoke, :f :add, :value 4} {:process 0, :type :ok, :f :add, :value 4}\n";
    let mark = ", :final? true";

    for (reads, expected) in [
        // A read that lags is allowed, with or without a mark.
        (
            read(1, 0, "") + &read(0, 4, mark) + &read(1, 4, mark),
            Answer::Valid,
        ),
        (
            read(1, 0, "") + &read(0, 4, mark) + &read(1, 3, mark),
            Answer::Invalid,
        ),
        (read(0, 4, mark) + &read(1, 0, ""), Answer::Valid),
        (read(1, 0, "") + &read(0, 4, ""), Answer::Valid),
        (read(1, 4, "") + &read(0, 0, ""), Answer::Invalid),
    ] {
        let request = CheckRequest::new("pn-counter");
        assert_eq!(
            answer(&edn(&(added.to_owned() + &reads)), &request),
            expected,
            "{reads}"
        );
    }
}

#[test]
fn every_marked_read_of_a_set_must_be_complete() {
    for (mark, expected) in [("", Answer::Valid), (", :final? true", Answer::Invalid)] {
        let history = edn(&format!(
            "{{:process 0, :type :invoke, :f :add, :value 4}} {{:process 0, :type :ok, :f :add, :value 4}}
             {{:process 1, :type :invoke, :f :read{mark}}} {{:process 1, :type :ok, :f :read, :value []{mark}}}
             {{:process 2, :type :invoke, :f :read{mark}}} {{:process 2, :type :ok, :f :read, :value [4]{mark}}}"
        ));
        assert_eq!(answer(&history, &CheckRequest::new("set-full")), expected);
    }
}

#[test]
fn balances_are_negative_only_where_that_is_allowed() {
    let moved = history(r#"transfer {"from":0,"to":1,"amount":13}; read -> [-3,23]"#);
    for checker in ["bank", "linearizable-bank"] {
        let strict = CheckRequest::new(checker).with_initial(json("10"));
        assert_eq!(answer(&moved, &strict), Answer::Invalid);
        let lenient = CheckRequest {
            negative_balances: true,
            ..strict
        };
        assert_eq!(answer(&moved, &lenient), Answer::Valid);
    }
}

#[test]
fn etcd_tells_the_revision_of_everything() {
    let put = |key: &str, condition: &str, revision: i64, failure: bool| {
        let results = if failure { "[]" } else { "[{}]" };
        format!(
            r#"{{"ClientId":0,"Call":{call},"Return":{end},"Input":{{"Type":"txn","Txn":{{"Conditions":[{condition}],"OperationsOnSuccess":[{{"Type":"put-operation","Put":{{"Key":"{key}","Value":{{"Value":"v"}}}}}}]}}}},"Output":{{"Txn":{{"Failure":{failure},"Results":{results}}},"Revision":{revision}}}}}"#,
            call = revision * 10,
            end = revision * 10 + 5,
        )
    };
    let get = |found: &str, revision: i64| {
        format!(
            r#"{{"ClientId":1,"Call":90,"Return":95,"Input":{{"Type":"range","Range":{{"Start":"a"}}}},"Output":{{"Range":{{"KVs":[{{"Key":"a","Value":{{"Value":"v"}},"ModRevision":{found}}}],"Count":1}},"Revision":{revision}}}}}"#
        )
    };
    let past = |asked: i64, found: &str, revision: i64| {
        let range = r#""Start":"a""#;
        get(found, revision).replace(range, &format!(r#"{range},"Revision":{asked}"#))
    };
    let if_unchanged = r#"{"Key":"a","ExpectedRevision":2}"#;

    for (requests, expected) in [
        (vec![put("a", "", 2, false), get("2", 2)], Answer::Valid),
        (vec![put("a", "", 2, false), get("2", 3)], Answer::Invalid),
        (
            vec![put("a", "", 2, false), put("b", "", 3, false), get("2", 3)],
            Answer::Valid,
        ),
        (
            vec![put("a", "", 2, false), put("b", "", 3, false), get("3", 3)],
            Answer::Invalid,
        ),
        (
            vec![
                put("a", "", 2, false),
                put("a", if_unchanged, 3, false),
                get("3", 3),
            ],
            Answer::Valid,
        ),
        (
            vec![put("a", "", 2, false), put("a", if_unchanged, 2, true)],
            Answer::Invalid,
        ),
        (
            vec![
                put("a", "", 2, false),
                put("a", "", 3, false),
                past(2, "2", 3),
            ],
            Answer::Valid,
        ),
        (
            vec![
                put("a", "", 2, false),
                put("a", "", 3, false),
                past(2, "3", 3),
            ],
            Answer::Invalid,
        ),
    ] {
        let text = requests.join("\n");
        assert_eq!(
            answer(&edn(&text), &CheckRequest::new("etcd")),
            expected,
            "{text}"
        );
    }
}

#[test]
fn a_key_may_begin_with_what_its_first_read_says() {
    let request = CheckRequest::new("kv");
    for (script, expected) in [
        (
            "get key=1 -> 7; put key=1 8; get key=1 -> 8; get key=2 -> 9",
            Answer::Valid,
        ),
        ("get key=1 -> 7; get key=1 -> 8", Answer::Invalid),
        (
            "get key=1 -> 7; put key=1 8; get key=1 -> 7",
            Answer::Invalid,
        ),
        // The value was being written at that time, so either result is allowed.
        (
            "1 invoke put key=1 7; 0 get key=1 -> 7; 1 ok put key=1 7; get key=1 -> 7",
            Answer::Valid,
        ),
        ("cas key=1 [7,8]; get key=1 -> 8", Answer::Valid),
    ] {
        let (begun, told_by) = with_first_reads(&history(script), &request).unwrap();
        assert_eq!(begun.len(), history(script).len() + told_by.len());
        assert_eq!(answer(&begun, &request), expected, "{script}");
    }

    let counter = CheckRequest::new("counter");
    assert!(with_first_reads(&history("read -> 7"), &counter).is_none());
}
