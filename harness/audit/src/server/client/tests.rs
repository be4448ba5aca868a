//! Tests the built-in client against scripted servers on loopback.

use std::io::Read;
use std::net::TcpListener;

use super::*;
use crate::config::reply;

const HTTP: &str = r#"
[node]
command = ["server"]
[client]
http = "{port}"
definite = ["not leader"]
[operation.read]
request = ["GET", "/keys/{key}"]
result = "reply.kvs?.0.value as base64"
absent = [404]
[operation.write]
request = ["PUT", "/keys"]
body = { "{key}" = ["{value}", "{value as text}", "{value as base64}", true, 0.5] }
definite = [409]
[operation.cas]
request = ["POST", "/cas?from={old}&to={new}"]
ok_if = "reply.swapped"
"#;

const REDIS: &str = r#"
[node]
command = ["server"]
[client]
redis = "{port}"
definite = ["READONLY"]
[operation.read]
request = ["GET", "{key}"]
[operation.write]
request = ["SET", "{key}", "{value}"]
"#;

const READ: &str = r#"{"f":"read","key":"a b"}"#;
const WRITE: &str = r#"{"f":"write","value":3}"#;
const CAS: &str = r#"{"f":"cas","value":[3,4]}"#;

fn parse(file: &str) -> Result<Settings, String> {
    let settings = Settings::parse("a.toml", file.to_owned())?;
    settings.check().map(|()| settings)
}

/// Performs an operation against a server that sends this reply. Returns the request and the outcome.
fn exchange(file: &str, call: &str, reply: &str) -> (String, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let connection = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let (mut server, _) = listener.accept().unwrap();
    server.write_all(reply.as_bytes()).unwrap();
    server.shutdown(std::net::Shutdown::Write).unwrap();

    let outcome = Client {
        was_unframed: false,
        tables: &parse(file).unwrap().tables,
        workload: "register",
        variables: &["port".to_owned(), "n1:80".to_owned()],
        connection: Some(connection),
        timeout: None,
    }
    .perform(&serde_json::from_str(call).unwrap());

    let mut request = String::new();
    server.read_to_string(&mut request).unwrap();
    let detail = outcome.get("error").unwrap_or(&outcome["value"]);
    (
        request,
        format!("{} {detail}", outcome["type"].as_str().unwrap()),
    )
}

#[test]
fn requests_have_their_placeholders_filled_in() {
    let request = |file, call| exchange(file, call, "").0;
    assert!(request(HTTP, READ).starts_with("GET /keys/a%20b HTTP/1.1\r\nHost: n1:80\r\n"));
    assert!(request(HTTP, CAS).starts_with("POST /cas?from=3&to=4 "));
    assert!(request(HTTP, WRITE).ends_with("36\r\n\r\n{\"register\":[3,\"3\",\"Mw==\",true,0.5]}"));
    assert_eq!(request(REDIS, READ), "*2\r\n$3\r\nGET\r\n$3\r\na b\r\n");
}

#[test]
fn errors_are_indeterminate_unless_they_are_listed() {
    let http = [
        (READ, "200 OK\r\n\r\n{\"kvs\":[{\"value\":\"Mw==\"}]}"),
        (
            READ,
            "200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n1\r\n}\r\n0\r\n\r\n",
        ),
        (READ, "404 Not Found\r\n\r\n"),
        (READ, "500 Error\r\n\r\noops"),
        (
            WRITE,
            "103 Early Hints\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n",
        ),
        (WRITE, "409 Conflict\r\n\r\n"),
        (WRITE, "503 Unavailable\r\n\r\nn2 is not leader"),
        (WRITE, "404 Not Found\r\n\r\n"),
        (WRITE, "200 OK\r\nContent-Length: 9\r\n\r\n{}"),
        (CAS, "200 OK\r\n\r\n{\"swapped\":false}"),
        (CAS, "200 OK\r\n\r\n{}"),
    ];
    let redis = [
        (READ, "$1\r\n3\r\n"),
        (READ, "$-1\r\n"),
        (READ, "*2\r\n$2\r\n07\r\n:4\r\n"),
        (WRITE, "-READONLY replica\r\n"),
        (WRITE, "-ERR disk\r\n"),
        (WRITE, ""),
        (CAS, ""),
    ];

    let http = http.map(|(call, reply)| exchange(HTTP, call, &format!("HTTP/1.1 {reply}")).1);
    let redis = redis.map(|(call, reply)| exchange(REDIS, call, reply).1);
    insta::assert_snapshot!(http.join("\n") + "\n" + &redis.join("\n"), @r#"
    ok 3
    ok null
    ok null
    fail "HTTP 500: oops"
    ok null
    fail "HTTP 409: "
    fail "HTTP 503: n2 is not leader"
    info "HTTP 404: "
    info "the connection ended before the reply was complete"
    fail "reply.swapped is false"
    info "the reply has no `swapped` (write `swapped?` if it may be missing): {}"
    ok 3
    ok null
    ok ["07",4]
    fail "READONLY replica"
    info "ERR disk"
    info "unexpected EOF"
    fail "the subject file has no [operation.cas]"
    "#);
}

#[test]
fn mistakes_in_operations_are_rejected() {
    for (file, part, replacement, error) in [
        (
            HTTP,
            "http = \"",
            "http = \"https://",
            "line 5: expected HOST:PORT",
        ),
        (HTTP, "http = \"{port}\"", "", "needs exactly one of"),
        (
            HTTP,
            "\"GET\", \"",
            "\"GET ",
            "line 8: expected a method and a path",
        ),
        (HTTP, "reply.swapped", "swapped", "cannot parse `swapped`"),
        (HTTP, "[404]", "[200]", "200 is not an error"),
        (
            HTTP,
            "{old}",
            "{olde}",
            "line 15: unknown placeholder {olde}",
        ),
        (HTTP, "as text", "as hex", "unknown encoding"),
        (
            HTTP,
            "[client]",
            "[leader]\nwhen = \"reply\"\n[client]",
            "[leader] needs either",
        ),
        (
            HTTP,
            "[client]",
            "[client]\ncommand = [\"a\"]\nbuilt_in = [\"set\"]",
            "`set` is not in client.workloads",
        ),
        (
            REDIS,
            "operation.read",
            "operation.get",
            "no workload has an operation `get`",
        ),
        (
            REDIS,
            "operation.write",
            "operation.add",
            "set client.workloads",
        ),
        (
            REDIS,
            "redis = \"{port}\"",
            "command = [\"a\"]",
            "cannot use [operation.NAME]",
        ),
    ] {
        let given = parse(&file.replace(part, replacement)).unwrap_err();
        assert!(given.contains(error), "{given}");
    }
}

#[test]
fn conditions_compare_parts_of_a_reply() {
    let reply = json!({"id": "7", "leader": 7, "role": "follower", "term": 2, "votes": false});
    let holds = |text| {
        reply::Condition::parse(text)
            .unwrap()
            .holds(&reply)
            .unwrap()
    };
    assert!(
        holds("reply.leader == reply.id")
            && holds("reply.role == follower")
            && holds("reply.term == 2")
    );
    assert!(
        !holds("reply.votes") && !holds("reply.role == leader") && !holds("reply.a? == reply.b?")
    );
}

#[test]
fn the_next_address_is_tried_if_one_refuses() {
    let [closed, open] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let addresses = format!(
        "{},{},",
        closed.local_addr().unwrap(),
        open.local_addr().unwrap()
    );
    drop(closed);
    assert_eq!(
        connect(&addresses, None).unwrap().peer_addr().unwrap(),
        open.local_addr().unwrap()
    );
}
