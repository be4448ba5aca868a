//! A verdict must survive every plausible reading of a history or a log.

use serde_json::{Value, json};
use tribunal_histories::random::Random;
use tribunal_test_needs::slow;

use crate::support::invocation::Place;

/// Returns the events of operations that do not overlap: each has a client, a name, a value and further fields.
fn history(operations: impl IntoIterator<Item = (usize, &'static str, i64, [Value; 2])>) -> String {
    let mut text = String::new();
    for (process, f, value, fields) in operations {
        for (kind, mut event) in ["invoke", "ok"].into_iter().zip(fields) {
            let value = (f != "read" || kind == "ok").then_some(value);
            let usual = json!({"process": process, "type": kind, "f": f, "value": value});
            event
                .as_object_mut()
                .unwrap()
                .extend(usual.as_object().unwrap().clone());
            text += &format!("{event}\n");
        }
    }
    text
}

/// Returns a history of one register, whose events have a clock, a server, a request id and a latency under random names.
fn with_random_fields(seed: u64, has_stale_read: bool) -> String {
    const OPERATIONS: i64 = 60;

    let mut random = Random::new(seed);
    let mut word = || String::from_iter((0..7).map(|_| char::from(b'a' + random.index(26) as u8)));
    let ([clock, server, request, latency], servers) =
        ([(); 4].map(|()| word()), [(); 3].map(|()| word()));

    let mut value = 0;
    history((0..OPERATIONS).map(|number| {
        let is_last = number == OPERATIONS - 1;
        let is_write = number < 2 || !is_last && random.index(2) == 0;
        if is_write {
            value = number + 1;
        }

        let served_by = &servers[random.index(3)];
        let fields = [0, 5].map(|offset| json!({&clock: 10 * number + offset, &server: served_by, &request: number, &latency: random.index(50)}));
        let seen = if is_last && has_stale_read { 1 } else { value };
        (random.index(3), if is_write { "write" } else { "read" }, seen, fields)
    }))
}

#[slow]
#[test]
fn the_names_of_unused_fields_decide_no_verdict() {
    for seed in 0..20 {
        let place = Place::with("correct", with_random_fields(seed, false));
        place.write("stale", with_random_fields(seed, true));
        place.run_all(
            "0 check correct -m register
             1 check stale -m register => not linearizable",
        );
    }
}

#[test]
fn an_unused_field_may_be_the_time_or_the_key() {
    let place = Place::new();
    let operations = [
        (0, "write", 1, 10, "a"),
        (0, "write", 2, 50, "b"),
        (1, "read", 1, 30, "a"),
    ];
    let write = |name: &str, fields: &dyn Fn(i64, &str) -> Value| {
        let events = operations.map(|(client, f, value, at, object)| {
            (client, f, value, [at, at + 5].map(|it| fields(it, object)))
        });
        place.write(name, history(events));
    };
    write("timed", &|at, _| json!({"tick": at}));
    write("keyed", &|_, object| json!({"shelf": object}));
    write("parts", &|_, object| json!({"shelf": object, "key": "x"}));
    write("served", &|_, object| json!({"node": object}));

    place.run_all(
        "64 check timed -m register => `tick` is lower on line 5 than on line 4
         0 check timed -m register --column tick=time
         1 check timed -m register --column tick=ignore
         1 check timed -m register --sort file
         64 check keyed -m register => --column shelf=key
         0 check keyed -m register --column shelf=key
         1 check keyed -m register --column shelf=ignore
         64 check parts -m register => --column shelf=key,key=key
         0 check parts -m register --column shelf=key,key=key
         1 check served -m register",
    );
}

#[test]
fn counters_may_have_an_unused_key() {
    let operations = (0..16).map(|number| {
        let (f, value) = if number % 4 < 2 {
            ("add", 1)
        } else {
            ("read", number / 4 + 1)
        };
        (
            number as usize % 3,
            f,
            value,
            [(); 2].map(|()| json!({"shelf": number % 2})),
        )
    });
    Place::with("counters", history(operations)).run_all(
        "64 check counters -m counter => --column shelf=key
         0 check counters -m counter --column shelf=key",
    );
}

#[test]
fn odd_parts_of_a_history_get_an_option() {
    let operations = [(0, "read", 7), (0, "write", 1), (0, "read", 1)];
    let events =
        history(operations.map(|(client, f, value)| (client, f, value, [json!({}), json!({})])));
    let place = Place::with("marked", format!("{{\"phase\":\"load\"}}\n{events}"));
    place.write(
        "wrapped",
        format!(
            r#"{{"initial":7,"ops":[{}]}}"#,
            events.trim().replace('\n', ",")
        ),
    );
    place.write(
        "record",
        r#"{"op":"write","value":4,"invoke":1,"response":2}"#,
    );
    let steps = json!([{"t": "w", "k": 1, "v": 2}, {"t": "r", "k": 1, "v": 3}]);
    place.write(
        "steps",
        ["invoke", "ok"]
            .map(|it| {
                format!(
                    "{}\n",
                    json!({"process": 0, "type": it, "f": "txn", "value": steps})
                )
            })
            .concat(),
    );

    place.run_all(
        "64 check marked -m register --initial 7 => --skip-lines
         0 check marked -m register --initial 7 --skip-lines phase
         64 check wrapped -m register => --initial 7
         0 check wrapped -m register --initial 7
         1 check wrapped -m register --initial null
         64 check record -m register => --column NAME=end
         1 check steps -m txn-rw-register",
    );
}

#[test]
fn the_names_of_rotated_logs_may_contradict_their_dates() {
    let place = Place::new();
    let line = |date, node, role, term| {
        format!("{date} 10:00:0{term} {node} became {role} at term {term}\n")
    };
    for (file, node, role) in [("n1.log", "a", "leader"), ("n2.log", "b", "follower")] {
        place.write(
            &format!("{file}.1"),
            line("Dec 31", node, "candidate", 3) + &line("Dec 31", node, role, 4),
        );
        place.write(
            file,
            line("Jan  1", node, "candidate", 5) + &line("Jan  1", node, role, 6),
        );
    }

    let check = "check n1.log n1.log.1 n2.log n2.log.1 -m raft --patterns etcd";
    place.run_all(&format!(
        "64 {check} => `--sort file` if the names are right
         0 {check} --sort file
         1 {check} --sort time"
    ));
}

#[test]
fn patterns_use_named_leaders_and_loggers() {
    let place = Place::with(
        "a.log",
        "a became leader at term 6\na elected leader a at term 6\n",
    );
    place.write(
        "b.log",
        "b became follower at term 6\nb elected leader c at term 6\n",
    );
    let (follows, wins) = (
        "entering follower state\n",
        "election won: term=2 tally=2\n",
    );
    place.write(
        "consul.log",
        format!("[INFO] agent.server.raft: {follows}[INFO] agent.server.raft: {wins}"),
    );
    place.write(
        "follower.log",
        format!("[INFO] agent.server.raft: {follows}"),
    );
    place.write(
        "nomad.log",
        format!("[INFO] agent.server.raft: {follows}[INFO] nomad.raft: {wins}"),
    );
    place.write("second.log", place.read("consul.log"));
    place.write("journal", r#"{"MESSAGE":null}"#.to_owned() + "\n");

    place.run_all(
        "1 check a.log b.log -m raft --patterns etcd => a took a for the leader, and b took c
         0 check consul.log follower.log -m raft --patterns hashicorp-raft
         2 check consul.log nomad.log -m raft --patterns hashicorp-raft
         1 check consul.log second.log -m raft --patterns hashicorp-raft
         64 check a.log journal -m raft --patterns etcd => journalctl --all",
    );
}
