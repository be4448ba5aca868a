//! Histories in the forms that people have. Every kind of log gets the verdict of a clean one, or a message that names
//! the cause.

use crate::support::invocation::{Ended, Place};

/// Judges a text.
fn check(content: impl AsRef<[u8]>, flags: &str) -> Ended {
    Place::with("history", content).run(&format!("check history --model {flags}"))
}

/// Returns clients' events as lines of JSON, each with its process, time, type, operation and value.
fn lines(events: &[(u32, u64, &str, &str, &str)]) -> String {
    let line = |(process, time, kind, f, value): &(u32, u64, &str, &str, &str)| {
        format!(
            "{{\"process\":{process},\"time\":{time},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}}}\n"
        )
    };
    events.iter().map(line).collect()
}

#[test]
fn logs_of_several_clients_may_stand_one_after_the_other() {
    let first = [
        (0, 10, "invoke", "write", "1"),
        (0, 20, "ok", "write", "1"),
        (0, 70, "invoke", "write", "2"),
        (0, 80, "ok", "write", "2"),
    ];
    let second = |read| {
        [
            (1, 30, "invoke", "read", "null"),
            (1, 40, "ok", "read", read),
        ]
    };
    let text = |read| lines(&[&first[..], &second(read)].concat());
    let message = "sorted 2 events with an earlier time than a previous line (line 5 is earlier than line 4) (--sort time)";
    check(text("1"), "register").with(0).says(message);
    check(text("2"), "register -v").with(1).says("lines  time");
    check(text("1"), "register --sort file").with(1);
    check(text("2"), "register --sort file").with(0);
    // The newest line comes first.
    let forwards = lines(&[&first[..2], &second("1"), &first[2..]].concat());
    let backwards: Vec<&str> = forwards.lines().rev().collect();
    let ended = check(backwards.join("\n") + "\n", "register").with(0);
    ended.says("(--sort time)");
}

#[test]
fn what_has_no_order_is_refused() {
    let text = lines(&[
        (0, 50, "invoke", "write", "1"),
        (0, 60, "ok", "write", "1"),
        (1, 10, "invoke", "read", "null"),
        (1, 20, "ok", "read", "1"),
    ]);
    let untimed = check(text.replace("\"time\":60,", ""), "register").with(64);
    untimed.says("line 2 has no time, and line 3 is earlier than line 1");
    let both_zero = text.replace("\"process\":1", "\"process\":0");
    let both_zero = check(both_zero.replace("\"time\":20", "\"time\":55"), "register");
    let why = "sorted by time, because line 3 is earlier than line 2";
    both_zero.with(64).says(why);
}

#[test]
fn numbers_are_exact_and_have_one_spelling() {
    let text = "\"7\" in line 4 is a string, not a number";
    let (large, larger) = ("123456789012345678901", "123456789012345678902");
    for (written, read, code, says) in [
        (large, large, 0, ""),
        (large, larger, 1, larger),
        ("0.1234567890123456789", "0.1234567890123456788", 1, ""),
        ("7", "7.0", 0, ""),
        ("1e2", "100", 0, ""),
        ("7", "\"7\"", 1, text),
        ("7", "\"8\"", 1, ""),
    ] {
        let history = lines(&[
            (0, 1, "invoke", "write", written),
            (0, 2, "ok", "write", written),
            (0, 3, "invoke", "read", "null"),
            (0, 4, "ok", "read", read),
        ]);
        let ended = check(history, "register").with(code).says(says);
        assert_eq!(ended.out.contains("is a string"), says == text, "{ended:?}");
    }
}

/// Histories as people write them, each with the model that judges it and the expected exit code.
const FORMS: &str = r#"
== kv 0: whole operations, the second of a client that has another in flight
[{"ClientId":0,"Input":{"Op":"put","Key":"k","Value":"v"},"Call":5,"Output":{},"Return":9},
{"ClientId":0,"Input":{"Op":"get","Key":"k"},"Call":7,"Output":{"Value":"v"},"Return":8}]
== register 1: whole operations, a line each
{"op":"write","value":3,"start":1.5,"end":2.0}
{"op":"read","value":4,"start":3,"end":4.25}
== register 0: a table of operations
thread;method;arg;result;started_at;ended_at
A;write;3;;1;2
B;read;;3;3;4
== register 1: columns without names
a write 3 1 2
b read 4 3 5
== register 0: a table of events
process,type,f,value
0,invoke,write,3
0,ok,write,3
== register 1: processes with names
{"process":"n1/a","type":"invoke","f":"read"}
{"process":"n1/a","type":"ok","f":"read","value":5}
== register 0: processes with keywords for names
{:process :left, :type :invoke, :f :write, :value 1}
{:process :left, :type :ok, :f :write, :value 1}
== register 2: Jepsen's logs, by either logger, and the report that quotes them
x\tINFO\t[w] jepsen.print: 3\t:invoke\t:write\t1
x\tINFO\t[w] jepsen.print: 3\t:info\t:write\t1\ttimeout
FAIL
3\t:invoke\t:write\t1
== register 2: what Clojure prints
{:process 0, :time -1, :type :invoke, :f :write, :value 1}
{:process :nemesis, :type :info, :f :cut, :value #object[a.B$c 0xff "x"]}
== register 1: vectors of Knossos
[[2 :invoke :read nil] [2 :ok :read 9]]
== register 0: lists of JSON
[0,"invoke","write",1]
[0,"ok","write",1]
== set 0: an element that is added again after it was refused
0\t:invoke\t:add\t4
0\t:fail\t:add\t4
0\t:invoke\t:add\t4
0\t:ok\t:add\t4
0\t:invoke\t:read\tnil
0\t:ok\t:read\t[4]
"#;

#[test]
fn every_form_is_judged() {
    for form in FORMS.trim_end().split("\n== ").skip(1) {
        let (head, text) = form.split_once('\n').expect(form);
        let (judged, _) = head.split_once(": ").expect(head);
        let (model, code) = judged.split_once(' ').expect(head);
        let ended = check(text.replace("\\t", "\t") + "\n", model);
        assert_eq!(ended.code, code.parse().ok(), "{form}: {ended:?}");
    }
}

#[test]
fn windows_writes_utf_16() {
    let text = "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}\r\n{\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":\"é\"}\r\n";
    let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let marked = [b"\xff\xfe", &little[..]].concat();
    let latin: Vec<u8> = text
        .chars()
        .map(|letter| u8::try_from(letter).unwrap())
        .collect();
    check(&little, "register")
        .with(64)
        .says("UTF-16 without a byte-order mark");
    check(&marked, "register --follow --follow-idle 300ms").with(1);
    check(marked, "register")
        .with(1)
        .says("read returned \"é\"");
    let why = "line 2 is not valid UTF-8";
    check(latin, "register").with(64).says(why);
}

#[test]
fn tuples_of_independent_are_keys() {
    let text = "[[0 :invoke :write [\"a\" 1]] [0 :ok :write [\"a\" 1]] [1 :invoke :write [\"b\" 2]] [1 :ok :write [\"b\" 2]]\
                [0 :invoke :read [\"a\" nil]] [0 :ok :read [\"a\" 1]] [0 :invoke :cas [\"a\" 1 3]] [0 :ok :cas [\"a\" 1 3]]]";
    let message = "4 [key value] tuples: each key is a separate object (--partition-by tuple)";
    check(text, "cas-register").with(0).says(message);
    check(text, "cas-register --follow --follow-idle 300ms").with(0);
    let one = text.replace("cas [\"a\" 1 3]", "cas [\"a\" [1 3]]");
    let one = check(one, "cas-register --partition-by key --nil-read absent");
    assert_ne!(one.code, Some(0), "{one:?}");
}

#[test]
fn a_compare_and_set_shows_its_values() {
    let text = lines(&[
        (0, 1, "invoke", "write", "5"),
        (0, 2, "ok", "write", "5"),
        (0, 3, "invoke", "cas", "[6,7]"),
        (0, 4, "ok", "cas", "[6,7]"),
    ]);
    check(text, "cas-register").with(1).says("cas [6 7]\n");
}

#[test]
fn what_is_converted_means_what_it_meant() {
    let place = Place::new();
    let reads_nil = [
        (0, 1, "invoke", "write", "1"),
        (0, 2, "ok", "write", "1"),
        (0, 3, "invoke", "read", "null"),
        (0, 4, "ok", "read", "null"),
    ];
    place.write("n.jsonl", lines(&reads_nil));
    let knossos =
        "[0 :invoke :write 1]\n[0 :ok :write 1]\n[0 :invoke :read nil]\n[0 :ok :read nil]\n";
    place.write("h.edn", knossos);
    // Overlapping operations of a single client.
    place.write(
        "o.csv",
        "op,value,start,end\nwrite,1,1,9\nwrite,2,2,8\nread,1,10,11\n",
    );

    for (from, to, code) in [
        ("h.edn", "there.jsonl", 1),
        ("there.jsonl", "back.edn", 1),
        ("n.jsonl", "n.edn", 1),
        ("o.csv", "o.jsonl", 0),
    ] {
        place.run(&format!("convert {from} {to}")).with(0);
        for file in [from, to] {
            place
                .run(&format!("check {file} --model register -q"))
                .with(code);
        }
    }
}

#[test]
fn what_cannot_be_written_is_not() {
    let place = Place::with("h.edn", "[0 :invoke :write :x]\n[1 :invoke :write \"x\"]\n");
    for (name, says) in [
        ("h.json", "jepsen-json is a read-only format"),
        ("h.csv", "table is a read-only format"),
        ("h.log", "jepsen-log is a read-only format"),
        ("h.jsonl", "cannot tell :x from \"x\""),
    ] {
        place
            .run(&format!("convert h.edn {name}"))
            .with(64)
            .says(says);
        assert!(!place.path().join(name).exists(), "{name}");
    }
}
