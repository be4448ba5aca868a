//! Outcomes in fields and words that the vocabulary does not have.

use std::collections::BTreeSet;
use std::fs::File;

use super::{options, sequence};
use crate::support::invocation::{Ended, Place};

const PUT: &str = r#""op":"put","key":"x","value":7"#;
const GET: &str = r#""op":"get","key":"x","value":7"#;
const NO_ENTRY: &str = r#""op":"get","key":"x","err":"rpc: no entry for x, sorry""#;

/// Asserts that a history is refused, and that the offered options lead to both verdicts.
#[track_caller]
fn assert_ambiguous(operations: &[&str]) {
    let place = sequence(operations);
    let ended = place.run("check h -m kv").with(64);
    let codes = options(&ended).map(|option| place.run(&format!("check h -m kv {option}")).code);
    assert_eq!(
        BTreeSet::from_iter(codes),
        BTreeSet::from([Some(0), Some(1)]),
        "{ended:?}"
    );
}

#[test]
fn a_field_that_only_swaps_have_is_their_status() {
    let swap = |word| format!(r#""op":"cas","key":"x","value":[1,2],"cas":"{word}""#);
    sequence(&[PUT, &swap("mismatch"), GET]).run_all(
        "0 check h -m kv => cas@cas=status
         0 check h -m kv --column cas=swapped",
    );
    sequence(&[PUT, &swap("ok"), GET]).run_all("1 check h -m kv --column cas=swapped");

    assert_ambiguous(&[PUT, &swap("stale"), GET]);
    sequence(&[PUT, &swap("stale"), GET]).run_all(
        "64 check h -m kv --column cas=swapped => cas:stale=info
         0 check h -m kv --column cas=swapped,cas:stale=absent",
    );
    assert_ambiguous(&[
        PUT,
        r#""op":"cas","key":"x","value":[1,2],"result":"stale""#,
        GET,
    ]);
}

#[test]
fn events_may_have_the_status_of_a_swap_too() {
    let text = r#"{"process":0,"type":"invoke","f":"cas","value":[null,2]}
{"process":0,"type":"ok","f":"cas","value":[null,2],"cas":"mismatch"}"#;
    Place::with("h", text).run_all("1 check h -m kv");
}

#[test]
fn a_field_that_only_writes_have_may_be_their_status() {
    assert_ambiguous(&[
        &format!(r#"{PUT},"disk":"kept""#),
        r#""op":"put","key":"x","value":8,"disk":"shed""#,
        GET,
    ]);
}

#[test]
fn ids_and_settings_are_no_outcomes() {
    let with = |record: &str, field: &str| format!("{record},{field}");
    let other = r#""op":"put","key":"x","value":8"#;
    sequence(&[
        &with(other, r#""trace":"a1""#),
        &with(PUT, r#""trace":"b2""#),
        GET,
    ])
    .run_all("0 check h -m kv");

    let [sync, lazy] = [r#""mode":"sync""#, r#""mode":"lazy""#].map(|mode| with(PUT, mode));
    sequence(&[&sync, GET, &lazy, GET].repeat(2)).run_all("0 check h -m kv");
}

#[test]
fn a_null_beside_true_and_false_is_an_unknown_outcome() {
    for (read, code) in [(2, 0), (4, 0), (3, 1)] {
        sequence(&[
            r#""op":"cas","value":[null,2],"result":true"#,
            r#""op":"cas","value":[1,3],"result":false"#,
            r#""op":"cas","value":[2,4],"result":null"#,
            &format!(r#""op":"get","result":{read}"#),
        ])
        .run_all(&format!(
            "{code} check h -m kv => 1 operation with an unknown outcome"
        ));
    }
}

#[test]
fn the_error_of_a_read_may_mean_absent() {
    assert_ambiguous(&[PUT, GET, NO_ENTRY]);
    assert_ambiguous(&[
        PUT,
        GET,
        r#""op":"get","key":"x","err":{"code":5,"text":"gone"}"#,
    ]);
    sequence(&[NO_ENTRY, PUT, GET]).run_all("0 check h -m kv => including 1 read");
    sequence(&[PUT, NO_ENTRY])
        .run_all("1 check h -m kv --column 'err:*=info,err:*no entry*=absent'");
}

#[test]
fn an_error_that_cannot_mean_absent_raises_no_doubt() {
    for operations in [
        [
            PUT,
            GET,
            r#""op":"get","key":"x","err":"connection refused""#,
        ],
        [
            PUT,
            NO_ENTRY,
            r#""op":"put","key":"y","value":8,"err":"rpc: no entry for y, sorry""#,
        ],
        [r#""op":"get","key":"x","value":null"#, PUT, NO_ENTRY],
    ] {
        sequence(&[&operations[..], &[GET]].concat()).run_all("0 check h -m kv");
    }
}

#[test]
fn outcomes_after_the_sample_are_compared_too() {
    for last in [NO_ENTRY, r#""op":"put","key":"x","value":8,"fate":"limbo""#] {
        let operations = [[PUT, GET].repeat(1_000), vec![last, GET]].concat();
        assert_ambiguous(&operations);

        let place = sequence(&operations);
        let input = File::open(place.path().join("h")).unwrap();
        Ended::from(
            place
                .command("check - -m kv")
                .stdin(input)
                .output()
                .unwrap(),
        )
        .with(64)
        .says("the verdict depends");
    }
}

#[test]
fn nil_of_redis_is_no_value() {
    let nil = r#""op":"get","key":"x","value":"(nil)""#;
    sequence(&[nil, PUT, GET]).run_all("0 check h -m kv");
    sequence(&[PUT, nil]).run_all("1 check h -m kv");
}

#[test]
fn a_table_without_values_proves_nothing() {
    for table in [
        "op,key,start,end\nput,k,1,2\nget,k,3,4",
        "op,value,start,end\nput,,1,2\nget,,3,4",
    ] {
        Place::with("h", table).run_all("2 check h -m kv => no values");
    }
    Place::with("h", "op,start,end\nacquire,1,2").run_all("0 check h -m mutex");
}

#[test]
fn each_operation_may_have_its_own_code_or_word() {
    for [written, read, refused] in [
        ["204", "200", "412"],
        [r#""kept""#, r#""hit""#, r#""not_kept""#],
    ] {
        assert_ambiguous(&[
            &format!(r#"{PUT},"said":{written}"#),
            &format!(r#""op":"put","key":"x","value":8,"said":{refused}"#),
            &format!(r#"{GET},"said":{read}"#),
        ]);
    }
}

#[test]
fn a_count_of_changed_rows_may_be_the_status_of_a_swap() {
    assert_ambiguous(&[
        r#""op":"put","key":"x","value":5,"rows":1"#,
        r#""op":"cas","key":"x","value":[5,6],"rows":1"#,
        r#""op":"cas","key":"x","value":[6,7],"rows":0"#,
        GET,
    ]);
}

#[test]
fn a_constant_in_successful_swaps_is_a_setting() {
    sequence(&[
        r#""op":"cas","value":[null,6],"status":"ok","level":"serial""#,
        r#""op":"get","value":6,"status":"ok""#,
        r#""op":"cas","value":[6,7],"status":"ok","level":"serial""#,
        r#""op":"get","value":7,"status":"ok""#,
    ])
    .run_all("0 check h -m kv");
}

#[test]
fn a_lock_may_answer_in_words() {
    sequence(&[
        r#""op":"acquire","result":"granted""#,
        r#""op":"acquire","result":"busy""#,
        r#""op":"release""#,
    ])
    .run_all(
        "64 check h -m mutex => result:busy=info
         0 check h -m mutex --column result:granted=ok,result:busy=fail",
    );
}

#[test]
fn transactions_have_settings_and_outcomes() {
    let append = |value, tag| format!(r#""op":"txn","value":[["append",1,{value}]],"tag":"{tag}""#);
    let history = |last, seen| {
        sequence(&[
            &append(1, "eu"),
            &append(2, "us"),
            &append(3, "eu"),
            &append(4, "us"),
            &append(5, last),
            &format!(r#""op":"txn","value":[["r",1,[{seen}]]],"tag":"eu""#),
        ])
    };
    history("us", "1,2,3,4,5").run_all("0 check h -m txn-list-append");
    history("us", "1,2,3,5,4").run_all("1 check h -m txn-list-append");
    for seen in ["1,2,3,4", "1,2,3,4,5"] {
        history("undone", seen).run_all("64 check h -m txn-list-append => tag:undone=fail");
    }
}

#[test]
fn transactions_without_results_may_have_timed_out() {
    let operations = Vec::from_iter((1..=20).map(|value| {
        let (seen, code) = if value > 12 {
            ("null".to_owned(), 57)
        } else {
            (format!("{:?}", Vec::from_iter(1..value)), 0)
        };
        format!(r#""op":"txn","value":[["r",1,{seen}],["append",1,{value}]],"rc":{code}"#)
    }));
    let all = Vec::from_iter(1..=20);
    let last = format!(r#""op":"txn","value":[["r",1,{all:?}]],"rc":0"#);
    let records = Vec::from_iter(operations.iter().chain([&last]).map(String::as_str));
    sequence(&records).run_all("64 check h -m txn-list-append => rc:57=info");
}
