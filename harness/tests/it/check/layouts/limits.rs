//! The work on the meaning of fields is bounded.

use super::{options, sequence};
use crate::support::invocation::Place;

/// Writes a valid history in which each operation has more fields, given a name of its own.
fn with_fields(count: usize, fields: impl Fn(&str) -> String) -> Place {
    let record = |index: usize| {
        let name: String = index
            .to_string()
            .bytes()
            .map(|digit| char::from(digit - b'0' + b'a'))
            .collect();
        format!(
            r#""op":"{}","value":{},{}"#,
            ["put", "get"][index % 2],
            index / 2 + 1,
            fields(&format!("x{name}"))
        )
    };
    let records = Vec::from_iter((0..count).map(record));
    sequence(&Vec::from_iter(records.iter().map(String::as_str)))
}

#[test]
fn names_that_are_data_get_no_roles() {
    with_fields(600, |name| format!(r#""versions":{{"{name}":1}}"#))
        .run_all("0 check h -m kv => ignores these fields: versions");
}

#[test]
fn too_many_readings_get_a_short_refusal() {
    let place = with_fields(100, |name| format!(r#""{name}":"odd""#));
    let ended = place
        .run("check h -m kv")
        .with(64)
        .says("too many readings");
    assert!(ended.err.len() < 2_000, "{ended:?}");
    place
        .run(&format!(
            "check h -m kv {}",
            options(&ended).next().unwrap()
        ))
        .with(0);
}

#[test]
fn limits_are_named() {
    with_fields(300, |name| format!(r#""{name}":1"#))
        .run_all("64 check h -m kv => more than 256 different fields");
    Place::with(
        "h",
        format!("op,value,start,end{}\nput,1,1,2\n", ",c".repeat(5_000)),
    )
    .run_all("64 check h -m kv => the limit is 4096");
}

#[test]
fn no_verdict_is_given_if_the_budget_ends_the_comparison() {
    sequence(&[
        r#""op":"put","value":7,"ok":true"#,
        r#""op":"put","value":8,"ok":false"#,
        r#""op":"get","value":7,"ok":true"#,
    ])
    .run_all(
        "0 check h -m kv
         2 check h -m kv --budget 0.000001",
    );
}
