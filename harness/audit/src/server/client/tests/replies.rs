//! Tests the meaning of replies without an error status, and the advice about them.

use tribunal_checkers::{Answer, CheckRequest, check_history};
use tribunal_engine::judge::history_of;
use tribunal_histories::random::Random;
use tribunal_histories::{EventRecord, Kind, Process};

use super::*;
use crate::server::client::error::Detail;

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
write | ok_if = "reply.ok" | {"ok":false} | fail
write | ok_if = "reply.ok" | {"ok":false,"error":"later"} | info
write | ok_if = "reply.ok" | {"ok":false,"why":"Leader stepped down"} | info
write | ok_if = "reply.ok" | {"ok":false,"data":{"text":"quorum lost"}} | info
write | ok_if = "reply.ok" | {"ok":false,"errno":7} | info
write | ok_if = "reply.ok" | {"ok":false,"gave_up":true} | info
write | ok_if = "reply.ok" | {"ok":false,"more":{"text":"late"}} | info
write | ok_if = "reply.ok" | {"ok":false,"error":"n2 is not the leader, try n3"} | fail
write | ok_if = "reply.ok" | {"ok":false,"error":"not leader anymore"} | info
write | ok_if = "reply.ok", definite = ["later"] | {"ok":false,"error":"later"} | fail
write | | {"error":"stored on one node only"} | info
cas | ok_if = "reply.ok" | {"ok":false,"value":"3","node":"n1","key":"register"} | fail
cas | ok_if = "reply.ok" | {"ok":false,"error":"the value differs"} | fail
cas | ok_if = "reply.ok" | {"ok":false,"error":"term mismatch"} | info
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
    for (status, message, entry) in [
        (503, "not leader, try n2", Some("\"not leader\"")),
        (
            200,
            "ERR NOT_LEADER 127.0.0.1:7",
            Some("\"ERR NOT_LEADER\""),
        ),
        (421, "", Some("421")),
        (503, "timed out", None),
    ] {
        let detail = Detail {
            status: Some(status),
            message: message.to_owned(),
            ..Detail::default()
        };
        assert_eq!(
            detail.definite().map(|it| it.to_string()).as_deref(),
            entry,
            "{message}"
        );
    }
}

#[test]
fn a_status_of_success_can_be_listed() {
    let file = file("http", "write", "indeterminate = [202]");
    for (status, expected) in [(201, "ok"), (202, "info")] {
        let (_, outcome) = exchange(&file, WRITE, format!("HTTP/1.1 {status} -\r\n\r\n{{}}"));
        assert!(outcome.starts_with(expected), "{outcome}");
    }
}

/// Returns the answer for a register that performs some of its failed writes, and explains each with random words.
fn answer_with_random_errors(seed: u64, has_stale_read: bool) -> Answer {
    const WRITES: i64 = 12;

    let mut random = Random::new(seed);
    let file = file("http", "write", "ok_if = 'reply.done'");
    let (mut events, mut value) = (Vec::new(), 0);
    let mut record = |kind, function, value: i64| {
        let process = Process::Client(events.len() as u32);
        events.extend(
            [Kind::Invoke, kind]
                .map(|it| EventRecord::new(process, it, function, Value::Nil, value.into())),
        );
    };

    for number in 1..=WRITES {
        let is_done = number <= 2 || random.index(2) == 0;
        if is_done || random.index(2) == 0 {
            value = number;
        }

        let status = if is_done {
            200
        } else {
            [200, 409, 500][random.index(3)]
        };
        let mut word = || {
            String::from_iter(
                (0..3 + random.index(6)).map(|_| char::from(b'a' + random.index(26) as u8)),
            )
        };
        let body = json!({"done": is_done, word(): format!("{} {}", word(), word())});
        let (_, outcome) = exchange(&file, WRITE, format!("HTTP/1.1 {status} -\r\n\r\n{body}"));
        record(
            Kind::from_name(outcome.split(' ').next().unwrap()).unwrap(),
            "write",
            number,
        );
        record(
            Kind::Ok,
            "read",
            if has_stale_read && number == WRITES {
                1
            } else {
                value
            },
        );
    }

    let verdict = check_history(&history_of(events), &CheckRequest::new("register"), &|| {
        false
    });
    verdict.unwrap().answer()
}

#[test]
fn the_texts_of_errors_decide_no_verdict() {
    for seed in 0..20 {
        assert_eq!(
            answer_with_random_errors(seed, false),
            Answer::Valid,
            "seed {seed}"
        );
        assert_eq!(
            answer_with_random_errors(seed, true),
            Answer::Invalid,
            "seed {seed}"
        );
    }
}
