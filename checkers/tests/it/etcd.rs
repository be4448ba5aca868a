//! Reports of etcd's robustness tests: old revisions, compactions, lost requests and watches.

use serde_json::{Value, json};
use tribunal_checkers::Answer::{self, Invalid, Valid};

use crate::script::judge_file;

/// A request with its response.
type Exchange = (Value, Value);

fn put(key: &str, value: &str, revision: i64) -> Exchange {
    let step = json!({"Type": "put-operation", "Put": {"Key": key, "Value": {"Value": value}}});
    let request = json!({"Type": "txn", "Txn": {"OperationsOnSuccess": [step]}});
    (
        request,
        json!({"Txn": {"Results": [{}]}, "Revision": revision}),
    )
}

fn lost((request, _): Exchange) -> Exchange {
    (request, json!({"Error": "context deadline exceeded"}))
}

/// Reads `a` at a revision, and finds a value with its modification revision.
fn get(at: i64, (value, changed): (&str, i64), revision: i64) -> Exchange {
    let range = json!({"Start": "a", "End": "b", "Revision": at, "KeysOnly": value.is_empty()});
    let entry = json!({"Key": "a", "Value": {"Value": value}, "ModRevision": changed});
    (
        json!({"Type": "range", "Range": range}),
        json!({"Range": {"KVs": [entry], "Count": 1}, "Revision": revision}),
    )
}

fn compact(revision: i64, error: &str) -> Exchange {
    (
        json!({"Type": "compact", "Compact": {"Revision": revision}}),
        json!({"ClientError": error, "Revision": -1}),
    )
}

/// Judges requests that follow each other, with a watch of all keys from revision 2 if it has responses.
fn verdict(exchanges: &[Exchange], responses: &[Value]) -> (Answer, String) {
    let mut text = String::new();
    for (time, (request, response)) in (1..).zip(exchanges) {
        let operation = json!({"ClientId": time, "Call": 10 * time, "Return": 10 * time + 5, "Input": request, "Output": response});
        text += &format!("{operation}\n");
    }
    if !responses.is_empty() {
        let watch = json!({"Request": {"Key": "", "Revision": 2, "WithPrefix": true}, "Responses": responses});
        text += &format!("{watch:#}\n");
    }
    let verdict = judge_file("etcd", &text).unwrap();
    (verdict.answer(), verdict.sentences.join("\n"))
}

#[test]
fn old_revisions_can_be_read_until_they_are_compacted() {
    const COMPACTED: &str = "mvcc: required revision has been compacted";
    const FUTURE: &str = "mvcc: required revision is a future revision";
    for (rest, expected) in [
        (vec![get(0, ("", 3), 3)], Valid),
        (vec![get(0, ("", 2), 3)], Invalid),
        (vec![get(2, ("x", 2), 3)], Valid),
        (vec![get(2, ("y", 3), 3)], Invalid),
        (vec![get(1, ("x", 2), 3)], Invalid),
        (vec![get(2, ("x", 2), 2)], Invalid),
        (vec![get(2, ("x", 2), 9)], Invalid),
        (vec![get(4, ("y", 3), 3)], Invalid),
        (vec![compact(2, ""), get(2, ("x", 2), 3)], Valid),
        (vec![compact(3, ""), get(2, ("x", 2), 3)], Invalid),
        (vec![compact(3, ""), compact(3, "")], Invalid),
        (vec![compact(3, ""), compact(3, COMPACTED)], Valid),
        (vec![compact(3, COMPACTED)], Invalid),
        (vec![lost(compact(3, "")), compact(2, COMPACTED)], Valid),
        (vec![compact(4, "")], Invalid),
        (vec![compact(4, FUTURE)], Valid),
        // Either lost put may have made revision 4, but neither wrote `z`.
        (
            vec![
                lost(put("a", "v", 0)),
                lost(put("a", "w", 0)),
                put("a", "z", 5),
                get(4, ("v", 4), 5),
            ],
            Valid,
        ),
        (
            vec![
                lost(put("a", "v", 0)),
                lost(put("a", "w", 0)),
                put("a", "z", 5),
                get(4, ("w", 4), 5),
            ],
            Valid,
        ),
        (
            vec![
                lost(put("a", "v", 0)),
                lost(put("a", "w", 0)),
                put("a", "z", 5),
                get(4, ("z", 4), 5),
            ],
            Invalid,
        ),
    ] {
        let all = [vec![put("a", "x", 2), put("a", "y", 3)], rest].concat();
        let (answer, sentences) = verdict(&all, &[]);
        assert_eq!(answer, expected, "{sentences}: {:?}", &all[2..]);
    }
}

#[test]
fn a_watch_delivers_every_change_once_and_in_order() {
    let event = |value: &str, revision: i64| json!({"Type": "put-operation", "Key": "a", "Value": {"Value": value}, "Revision": revision, "IsCreate": revision == 2});
    let events = |all: &[Value]| json!({"Events": all, "Time": 100});
    let progress = |revision: i64| json!({"IsProgressNotify": true, "Revision": revision});
    let (x, y, z) = (event("x", 2), event("y", 3), event("z", 4));
    let mut wrong_previous = y.clone();
    wrong_previous["PrevValue"] = json!({"Value": {"Value": "q"}, "ModRevision": 2, "Version": 1});

    let puts = [
        put("a", "x", 2),
        put("a", "y", 3),
        lost(put("a", "w", 0)),
        lost(put("a", "z", 0)),
    ];
    for (responses, expected, words) in [
        (
            vec![events(&[x.clone(), y.clone()]), progress(3)],
            Valid,
            "",
        ),
        (vec![events(&[x.clone(), y.clone(), z.clone()])], Valid, ""),
        (
            vec![events(&[x.clone(), y.clone(), event("q", 4)])],
            Invalid,
            "no request made",
        ),
        (
            vec![events(&[x.clone(), z])],
            Invalid,
            "changes of revision 3",
        ),
        (
            vec![events(std::slice::from_ref(&y))],
            Invalid,
            "changes of revision 2",
        ),
        (
            vec![events(std::slice::from_ref(&x)), progress(3)],
            Invalid,
            "changes of revision 3",
        ),
        (
            vec![events(&[x.clone(), wrong_previous])],
            Invalid,
            "changes of revision 3",
        ),
        (
            vec![events(&[y.clone(), x.clone()])],
            Invalid,
            "not ordered",
        ),
        (vec![events(&[x.clone(), x.clone()])], Invalid, "not unique"),
        (
            vec![progress(2), events(&[x, y])],
            Invalid,
            "not bookmarkable",
        ),
    ] {
        let (answer, sentences) = verdict(&puts, &responses);
        assert!(
            answer == expected && sentences.contains(words),
            "{sentences}: {responses:?}"
        );
    }
}

#[test]
fn many_lost_requests_do_not_stop_the_search() {
    let mut all: Vec<_> = (0..24)
        .map(|n| lost(put(&format!("k{}", n % 10), &n.to_string(), 0)))
        .collect();
    all.extend([
        lost(put("a", "x", 0)),
        put("b", "y", 8),
        get(0, ("x", 5), 8),
    ]);
    assert_eq!(verdict(&all, &[]).0, Valid);
}

/// Returns the response of a watch in an older report, which has no `IsCreate`.
fn delivered(key: &str, revision: i64) -> Value {
    json!({"Events": [{"Type": "put-operation", "Key": key, "Value": {"Value": "x"}, "Revision": revision}]})
}

#[test]
fn a_missing_mark_of_creation_counts_only_in_reports_that_have_such_marks() {
    let puts = [put("a", "x", 2), put("b", "x", 3)];
    let mut responses = [delivered("a", 2), delivered("b", 3)];
    assert_eq!(verdict(&puts, &responses).0, Valid);
    responses[0]["Events"][0]["IsCreate"] = json!(true);
    assert_eq!(verdict(&puts, &responses).0, Invalid);
}

#[test]
fn watches_settle_lost_requests() {
    let mut all: Vec<_> = (0..60)
        .map(|n| lost(put(&format!("k{n}"), "x", 0)))
        .collect();
    all.push(put("last", "x", 32));
    let mut responses: Vec<_> = (0..30)
        .map(|n| delivered(&format!("k{}", n * 7 % 60), n + 2))
        .collect();
    assert_eq!(verdict(&all, &responses).0, Valid);
    responses[20] = delivered("other", 22);
    assert_eq!(verdict(&all, &responses).0, Invalid);
}

#[test]
fn a_report_may_begin_with_a_long_watch_of_many_keys() {
    let responses: Vec<_> = (2..2_000).map(|n| delivered(&format!("k{n}"), n)).collect();
    let mut text =
        json!({"Request": {"Key": "", "WithPrefix": true}, "Responses": responses}).to_string();
    for n in 2..2_000 {
        let (request, response) = put(&format!("k{n}"), "x", n);
        text += &json!({"ClientId": 0, "Call": 2 * n, "Return": 2 * n + 1, "Input": request, "Output": response}).to_string();
    }
    assert_eq!(judge_file("etcd", &text).unwrap().answer(), Valid);
}
