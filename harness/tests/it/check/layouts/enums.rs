//! Enums as serde writes them.

use tribunal_test_needs::slow;

use super::{options, sequence};
use crate::support::invocation::Place;

/// Checks a history in which `SEEN` stands for the result of a read: 7 is right, and 9 is wrong.
#[track_caller]
fn assert_read(text: &str) {
    for (seen, code) in [("7", 0), ("9", 1)] {
        let place = Place::with("h", text.replace("SEEN", seen));
        let ended = place.run("check h -m kv");
        assert_eq!(ended.code, Some(code), "{text}\n{ended:?}");

        let again = place.run(&format!(
            "check h -m kv {}",
            options(&ended).next().unwrap()
        ));
        assert_eq!(again.code, Some(code), "{text}\n{again:?}");
    }
}

#[test]
fn operations_are_read_in_every_representation() {
    for (write, read) in [
        (
            r#""op":{"Write":{"key":"x","value":7}}"#,
            r#""op":{"Read":{"key":"x"}}"#,
        ),
        (r#""op":{"Write":7}"#, r#""op":"Read""#),
        (r#""input":{"put":["x",7]}"#, r#""input":{"get":"x"}"#),
        (
            r#""op":{"type":"Write","key":"x","value":7}"#,
            r#""op":{"type":"Read","key":"x"}"#,
        ),
        (
            r#""op":{"t":"Write","c":["x",7]}"#,
            r#""op":{"t":"Read","c":"x"}"#,
        ),
        (
            r#""op":{"type":"Write","value":{"key":"x","value":7}}"#,
            r#""op":{"type":"Read","value":{"key":"x"}}"#,
        ),
        (r#""Write":{"key":"x","value":7}"#, r#""Read":{"key":"x"}"#),
        (r#""t":"Write","c":["x",7]"#, r#""t":"Read","c":"x""#),
    ] {
        assert_read(&sequence(&[write, &format!(r#"{read},"result":SEEN"#)]).read("h"));
    }
}

#[slow]
#[test]
fn replies_are_read_in_every_representation() {
    for [missing, written, timeout, read] in [
        [
            r#"{"Ok":null}"#,
            r#"{"Ok":null}"#,
            r#"{"Err":"Elapsed"}"#,
            r#"{"Ok":SEEN}"#,
        ],
        [
            r#"{"Err":"NotFound"}"#,
            r#"{"Ok":null}"#,
            "null",
            r#"{"Ok":SEEN}"#,
        ],
        [
            r#"{"ReadOk":null}"#,
            r#""WriteOk""#,
            r#""Timeout""#,
            r#"{"ReadOk":SEEN}"#,
        ],
        [
            r#"{"Ok":{"Value":null}}"#,
            r#"{"Ok":"Stored"}"#,
            r#"{"Err":{"Io":5}}"#,
            r#"{"Ok":{"Value":SEEN}}"#,
        ],
        [
            r#""not_found""#,
            r#""ok""#,
            r#"{"unknown":"eof"}"#,
            r#"{"found":{"value":SEEN}}"#,
        ],
        [
            r#"{"t":"Ok"}"#,
            r#"{"t":"Ok"}"#,
            r#"{"t":"Err","c":"Elapsed"}"#,
            r#"{"t":"Ok","c":SEEN}"#,
        ],
    ] {
        for name in ["result", "outcome"] {
            let place = sequence(&[
                &format!(r#""op":"Read","{name}":{missing}"#),
                &format!(r#""op":{{"Write":9}},"{name}":{written}"#),
                &format!(r#""op":{{"Write":7}},"{name}":{written}"#),
                &format!(r#""op":{{"Write":8}},"{name}":{timeout}"#),
                &format!(r#""op":"Read","{name}":{read}"#),
            ]);
            assert_read(&place.read("h"));
        }
    }
}

#[test]
fn events_may_be_enums() {
    assert_read(
        r#"{"Invoke":{"client":1,"op":{"Write":7}}}
           {"Return":{"client":1,"ret":"WriteOk"}}
           {"Invoke":{"client":2,"op":"Read"}}
           {"Return":{"client":2,"ret":{"ReadOk":SEEN}}}"#,
    );
    assert_read(
        r#"{"client":1,"event":{"Call":{"Put":["x",7]}}}
           {"client":1,"event":{"Return":{"Ok":null}}}
           {"client":2,"event":{"Call":{"Get":"x"}}}
           {"client":2,"event":{"Return":{"Ok":SEEN}}}"#,
    );
    assert_read(
        r#"{"process":1,"type":"Invoke","op":{"Write":7}}
           {"process":1,"type":"Ok","op":{"Write":7}}
           {"process":2,"type":"Invoke","op":{"Read":null}}
           {"process":2,"type":"Ok","op":{"Read":SEEN}}"#,
    );
}

#[test]
fn a_stated_path_keeps_its_meaning() {
    sequence(&[
        r#""op":"put","value":7,"r":{"Ok":null}"#,
        r#""op":"get","r":{"Ok":7}"#,
    ])
    .run_all("0 check h -m kv --column r.Ok=output");
}

#[test]
fn stored_values_may_be_enums() {
    let place = sequence(&[
        r#""op":"put","value":{"Int":7}"#,
        r#""op":"get","result":{"Int":SEEN}"#,
    ]);
    assert_read(&place.read("h"));
}

#[test]
fn a_swap_may_have_a_result_inside_its_result() {
    for (old, seen, code) in [(5, 7, 0), (7, 8, 64)] {
        sequence(&[
            r#""op":{"Write":7},"result":{"Ok":null}"#,
            &format!(r#""op":{{"Cas":[{old},8]}},"result":{{"Ok":{{"Err":7}}}}"#),
            &format!(r#""op":"Read","result":{{"Ok":{seen}}}"#),
        ])
        .run_all(&format!("{code} check h -m kv"));
    }
}
