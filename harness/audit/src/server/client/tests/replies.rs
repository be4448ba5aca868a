//! Tests the meaning of replies without an error status, and the advice about them.

use super::*;
use crate::server::client::advice::QuotedReply;

/// Each line has an operation, a key of its table, a reply, and the beginning of the outcome.
const COMMON: &str = r#"
write | definite = ["not leader"] | {"error":"not leader"} | fail
write | definite = ["not leader"] | n2 is not leader | fail
write | definite = ["BUSY"] | {"status":"BUSY"} | fail
write | definite = ["wrongLeader"] | {"wrongLeader":true} | fail
write | definite = ["reply.rc == 7"] | {"rc":7} | fail
write | definite = ["leader", "error"] | {"ok":true,"leader":1,"error":""} | ok
write | definite = ["leader"] | {"error":"timeout","leader":1} | info
write | definite = ["not leader"] | {"ok":true,"note":"not leader, forwarded"} | ok
write | | {"error":"disk full"} | info
write | | {"success":false} | info
write | | ERR busy | info
write | | {"Err":"OK"} | ok
write | ok_if = "reply" | NOT_LEADER 2 | info
write | ok_if = "reply.ok" | {"ok":false,"error":"later"} | fail
write | ok_if = "reply.ok" | {"ok":false,"error":"timeout"} | info
write | ok_if = "reply.ok", indeterminate = ["later"] | {"ok":false,"error":"later"} | info
write | ok_if = "reply == YES" | YES | ok
write | ok_if = "reply ~ ^YES" | NO | info
read | result = "reply.v", absent = ["gone"] | {"v":"","error":"gone"} | ok null
read | result = "reply.v", absent = [""] | {"v":""} | ok null
read | result = "reply.v", absent = [""] | {"v":"","error":"not leader"} | fail
read | result = "reply.v", absent = ["reply.found == false"] | {"v":0,"found":false} | ok null
read | result = "reply.v", absent = ['"errors":[]', "404"] | {"v":"404","errors":[]} | ok 404
read | result = "reply.v?" | {"error":"key not found"} | ok null
read | result = "reply.v?" | {"error":"leader not found"} | fail
read | result = "reply ~ VALUE (.*)" | VALUE 3 | ok 3
read | result = "reply.{key}?" | {"register":3} | ok 3
read | result = "reply ~ =(.*)" | OK x=3 | ok 3
read | result = "reply ~ VALUE (.*)", absent = ["NIL"] | NIL | ok null
read | result = "reply ~ [0-9]+" | ERR try 2 | fail"#;

const ONLY_HTTP: &str = r#"
write | definite = ["leader"] | written by the leader | ok
write | definite = ["leader"] | {"role":"leader"} | ok
drain | absent = ["not found"] | not found | ok "not found"
drain | result = "reply.message", definite = ["error"] | {"message":"error 1"} | ok"#;

const ONLY_TCP: &str = r#"
write | | LEADER 2 | info
write | | {"term":2} | info
read | | LEADER 2 | fail"#;

fn file(protocol: &str, function: &str, keys: &str) -> String {
    format!(
        "node.command = ['a']\n[client]\n{protocol} = '{{port}}'\n[operation]\n\
         {function} = {{ request = ['DO', '/{{key}}']{} {keys} }}",
        if keys.is_empty() { "" } else { "," }
    )
}

#[test]
fn replies_are_classified_by_their_content() {
    for (protocol, head, own) in [
        ("http", "HTTP/1.1 200 OK\r\n\r\n", ONLY_HTTP),
        ("tcp", "", ONLY_TCP),
    ] {
        for case in [COMMON, own].concat().lines().skip(1) {
            let parts = Vec::from_iter(case.split('|').map(str::trim));
            let call = json!({"f": parts[0]}).to_string();
            let (_, outcome) = exchange(
                &file(protocol, parts[0], parts[1]),
                &call,
                format!("{head}{}\r\n", parts[2]),
            );
            assert!(
                outcome.starts_with(parts[3]),
                "{protocol}: {case}: {outcome}"
            );
        }
    }
}

#[test]
fn a_line_has_its_words_its_body_and_its_end() {
    let file = file("tcp", "write", "body.v = '{value}'")
        .replace("[client]", "[client]\nline_end = \"\\r\\n\"");
    assert_eq!(exchange(&file, WRITE, "OK").0, "DO /register {\"v\":3}\r\n");
    assert!(
        parse(&file.replace("write", "cas"))
            .unwrap_err()
            .contains("needs `ok_if`")
    );
    assert!(
        parse(&file.replace("tcp", "http"))
            .unwrap_err()
            .contains("needs client.tcp")
    );
}

#[test]
fn a_reply_ends_with_its_line_its_json_or_its_connection() {
    let received =
        |text: &str| match tcp::receive(&mut BufReader::with_capacity(1, text.as_bytes())) {
            Ok((Reply::Success(body), after)) => Some((body, after == After::Unframed)),
            _ => None,
        };

    assert_eq!(received("[x] 3\r\nEND\r\n"), Some((json!("[x] 3"), false)));
    assert_eq!(received("{\n\"a\":3}"), Some((json!({"a": 3}), false)));
    assert_eq!(received("3"), Some((json!(3), true)));
    assert_eq!(received("{\"a\":3"), None);
    assert_eq!(received(""), None);
}

#[test]
fn a_refusal_keeps_its_hints() {
    let padding = "x ".repeat(500);
    let reply = format!("HTTP/1.1 409 No\r\nX-Leader: n2\r\nLocation: /a\r\n\r\n{padding}leader=3");
    let (_, outcome) = exchange(HTTP, WRITE, reply);
    assert!(
        outcome.ends_with("leader=3 (location: /a) (x-leader: n2)\""),
        "{outcome}"
    );
}

#[test]
fn the_constant_part_of_a_refusal_is_suggested() {
    for (error, entry) in [
        (
            r#"HTTP 503: {"error":"not leader, try n2"} (x-leader: 2)"#,
            Some("\"not leader\""),
        ),
        (
            "error reply: ERR NOT_LEADER 127.0.0.1:7",
            Some("\"ERR NOT_LEADER\""),
        ),
        ("HTTP 421:", Some("421")),
        ("HTTP 503: timed out", None),
        ("no answer in time", None),
    ] {
        assert_eq!(
            QuotedReply::of(error)
                .and_then(|it| it.definite())
                .as_deref(),
            entry,
            "{error}"
        );
    }
}
