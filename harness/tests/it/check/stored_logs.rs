//! `tribunal check` on logs as teams have them: with prefixes, patterns, several groups, or as etcd's trace.

use serde_json::{Value, json};
use tribunal_test_needs::slow;

use crate::support::invocation::Place;

/// Expands `role term=1 role=leader` into a line with a Raft event.
fn event(short: &str) -> String {
    let mut words = short.split(' ');
    let mut event = json!({"tribunal": "raft/1", "event": words.next()});
    for (name, value) in words.filter_map(|word| word.split_once('=')) {
        event[name] = serde_json::from_str(value).unwrap_or_else(|_| Value::from(value));
    }
    format!("{event}\n")
}

/// Expands events that are separated by commas, each after a prefix.
fn lines(prefix: &str, events: &str) -> String {
    events
        .split(", ")
        .map(|it| prefix.to_owned() + &event(it))
        .collect()
}

fn two_nodes(first: &str, second: &str) -> Place {
    let place = Place::with("n1.log", lines("", first));
    place.write("n2.log", lines("", second));
    place
}

const BOTH: &str = "check -m raft n1.log n2.log";
const LEADER: &str = "term term=1, role term=1 role=leader, term term=2";
const FOLLOWER: &str = "term term=1, role term=1 role=follower";

#[test]
fn a_prefix_names_the_node() {
    for (prefix, start) in [
        ("n#-1  | ", ""),
        (
            "\x1b[3#mshop_db_#    |\x1b[0m 2025-01-02T03:04:05.6Z INFO ",
            "",
        ),
        ("[pod/db-#/server] ", ""),
        ("03:04:0# etcd# | ", ""),
        ("db.#.x7k@host    | ", ""),
        ("==> n#.log <==\n", ""),
        ("worker-#  | ", "start, "),
        ("Jan 02 03:04:05 host# db[7#]: ", "start, "),
        ("[#] ", "start, "),
        ("#|db  | ", ""),
        ("INFO [node #] ", "start, "),
        ("10.0.0.#: ", "start, "),
        ("INFO db [n#] ", "start, "),
    ] {
        let log = |node, events| lines(&prefix.replace('#', node), &format!("{start}{events}"));
        let place = Place::with("good.log", &(log("1", LEADER) + &log("2", FOLLOWER)));
        place.write("bad.log", log("1", LEADER) + &log("2", LEADER));
        place.run_all(
            "0 check -m raft good.log => from 2 nodes
             1 check -m raft bad.log => were both leader in term 1",
        );
    }
}

#[test]
fn a_loggers_prefix_does_not_split_a_node() {
    for (one, other) in [
        ("INFO  | ", "DEBUG | "),
        ("03:04:05 | ", "03:04:06 | "),
        ("main | ", "election | "),
        ("Thread-1 | ", "Thread-2 | "),
        ("worker-1 | ", "worker-2 | "),
        ("I0102 raft.go:17] ", "W0102 raft.go:90] "),
    ] {
        let log = |term| lines(one, "start, term term=2") + &lines(other, term);
        let place = Place::with("n1.log", log("term term=1"));
        place.write("n2.log", log("term term=3"));
        place.run_all(
            "1 check -m raft n1.log => n1 went back from term 2
             1 check -m raft n1.log n2.log => n1 went back from term 2",
        );
    }
}

#[test]
fn the_user_decides_on_unclear_prefixes() {
    let place = Place::with(
        "all.log",
        &(lines("[alpha] ", LEADER) + &lines("[beta] ", FOLLOWER)),
    );
    place.run_all(
        "64 check -m raft all.log => (alpha, beta); add `--node-from prefix`
         0 check -m raft all.log --node-from prefix => from 2 nodes
         0 check -m raft all.log --node-from (alpha|beta) => from 2 nodes
         64 check -m raft all.log --node-from (alpha) => all.log:4: the line has an event, but names no node
         1 check -m raft all.log --node-from file => all lines were read as one node's
         1 replay => went back
         64 check -m kv all.log --node-from file => applies to protocol events",
    );
}

#[test]
fn greps_line_numbers_do_not_split_a_node() {
    let log = lines("n1.log:1:", "term term=2") + &lines("n1.log:2:", "term term=1");
    Place::with("all.log", log)
        .run_all("1 check -m raft all.log --node-from prefix => n1.log went back");
}

#[test]
fn an_event_may_be_inside_a_string() {
    let leader = event("role term=1 role=leader");
    let logfmt = format!("level=info msg={}\n", json!(leader));
    let docker = |line: &str| format!("{}\n", json!({"log": line, "stream": "stderr"}));
    let noted = json!({"tribunal": "raft/1", "event": "term", "term": 1, "note": leader});

    let place = two_nodes(LEADER, FOLLOWER);
    for (line, code) in [
        (docker(&leader), 1),
        (docker(&logfmt), 1),
        (logfmt, 1),
        (noted.to_string(), 0),
    ] {
        place.write("n2.log", line);
        place.run(BOTH).with(code);
    }
}

#[test]
fn the_user_decides_on_a_field_that_may_name_the_node() {
    for prefix in [
        "INFO node{id=#}: ",
        "server=# ",
        r#"{"_HOSTNAME":"db#","fields":"#,
    ] {
        let log = |node, events| lines(&prefix.replace('#', node), events);
        let place = Place::with("all.log", log("1", LEADER) + &log("2", FOLLOWER));
        place.run_all("64 check -m raft all.log => different values in the unknown field");
    }

    for prefix in ["app=# ", "[peer #] ", "03:04:05 [#] "] {
        let log = |node, events| lines(&prefix.replace('#', node), events);
        let restarted = log("1", "start, term term=1") + &log("2", "start, term term=2");
        let place = Place::with("one.log", &restarted);
        place.write("two.log", restarted + &log("1", "term term=1"));
        place.run_all(
            "2 check -m raft one.log => from 1 node
             64 check -m raft two.log => different values in the unknown field",
        );
    }

    let log = |pod| lines(pod, "role term=1 role=leader node=machine");
    Place::with("all.log", log("[pod/db-0/db] ") + &log("[pod/db-1/db] ")).run_all(
        "64 check -m raft all.log => several pods in all.log report the `node` machine
         1 check -m raft all.log --node-from prefix => were both leader",
    );
}

#[test]
fn containers_count_as_the_acceptors_that_they_are_named_after() {
    let log = |node, accepts| {
        let events = format!(r#"configuration voters=["a","b","c"], accept slot=0 {accepts}"#);
        lines(&format!("shop-{node}-1 | "), &events).replace("raft/1", "paxos/1")
    };
    let all = log("a", "ballot=1 value=x")
        + &log("b", "ballot=1 value=x")
        + &log("c", "ballot=2 value=y");
    Place::with("all.log", &all).run_all("1 check -m paxos all.log => violates shows-safe-at");
}

#[slow]
#[test]
fn a_node_is_compared_with_a_long_log_before_it() {
    let apply = lines("n1-1 | ", "apply index=# value=a");
    let long = String::from_iter((1..22_000).map(|index| apply.replace('#', &index.to_string())));
    let place = Place::with(
        "all.log",
        &(long + &lines("n2-1 | ", "apply index=1 value=b")),
    );
    place.run_all("1 check -m raft all.log => violates state-machine-safety");
}

#[test]
fn compressed_logs_are_named_and_quoted() {
    let place = two_nodes(LEADER, LEADER);
    // A Zstandard frame with one raw block.
    let text = event("role term=1 role=leader");
    let block = (u32::try_from(text.len()).unwrap() << 3 | 1).to_le_bytes();
    let frame = [b"\x28\xb5\x2f\xfd\0\0", &block[..3], text.as_bytes()].concat();
    place.write("n3.log.zst", &frame);
    place.write("n1.log.1.zst", &frame);
    place.run_all(
        "1 check -m raft n1.log n3.log.zst => n1 and n3 were both leader
         1 replay => n3.log.zst:1: {
         64 check -m raft n1.log n1.log.1.zst => seems to be an older part of n1.log",
    );
}

#[test]
fn an_instrumentation_error_is_in_the_junit_file() {
    let place = two_nodes(LEADER, "term term=x");
    place.run(&format!("{BOTH} --junit out.xml")).with(64);
    let junit = place.read("out.xml");
    assert!(
        junit.contains("<error") && junit.contains("n2.log:1"),
        "{junit}"
    );
}

#[test]
fn patterns_apply_to_stored_logs() {
    let patterns = r"
        [events]
        protocol = 'raft'
        pattern = [
            { match = '^(?<group>\w+): won$', after = '^(?<group>\w+): term (?<term>\d+)', event = 'role', role = 'leader' },
            { match = '^(?<group>\w+): term (?<term>\d+)', event = 'term' },
            { match = 'booting', event = 'start' },
        ]";
    let place = Place::with("p.toml", patterns);
    place.write(
        "require.toml",
        format!("{patterns}\nrequire = ['vote-once']"),
    );
    let log = "n1-1 | a: term 1\r\nn1-1 | b: term 2\nn2-1 | a: term 1\nn2-1 | b: term 3\nn1-1 | a: won\r\nn2-1 | b: won\n";
    place.write("good.log", log);
    place.write(
        "bad.log",
        format!("{log}n2-1 | 2025-01-02T03:04:05Z a: won"),
    );
    place.write("late.log", format!("n2-1 | a: won\n{log}"));
    place.write("cr.log", log.replace('\n', "\r"));
    place.run_all(
        "0 check -m raft good.log --patterns p.toml => no line matched the pattern 'booting'
         1 check -m raft bad.log --patterns p.toml => group a: n1 and n2 were both leader in term 1
         1 replay => n1-1 | a: won
         0 check -m raft late.log --patterns p.toml => 1 line left out
         2 check -m raft good.log --patterns require.toml => “vote-once” never had anything to check
         74 check -m raft cr.log --patterns p.toml => a carriage return alone
         64 check -m zab good.log --patterns p.toml => use --model raft
         64 check -m raft good.log --patterns redis => one of ceph, etcd, nats
         64 check -m raft good.log --patterns etcd => no line matched the patterns of etcd
         64 check -m raft good.log --patterns nats => no line matched
         64 check -m raft good.log --patterns ovsdb => no line matched
         64 check -m zab good.log --patterns zookeeper => no line matched",
    );
}

#[test]
fn each_group_is_checked_by_itself() {
    let both = "term term=1 group=a, term term=1 group=a, role term=1 role=leader group=7";
    let voted = "term term=1 group=7, vote term=2 candidate=x group=a";
    for (rest, code, text) in [
        ("role term=1 role=leader group=a", 0, "in 2 groups"),
        (
            r#"role term=1 role=leader group="7""#,
            1,
            "group 7: n1 and n2 were both leader",
        ),
        ("start, term term=0 group=7", 0, "in 2 groups"),
        (
            "start group=a, term term=0 group=7",
            1,
            "group 7: n2 went back",
        ),
        (
            "start, vote term=2 candidate=y group=a",
            1,
            "voted for both x and y",
        ),
        (
            "start, start wiped=true, vote term=2 candidate=y group=a",
            0,
            "in 2 groups",
        ),
        (
            "role term=1 role=leader group=c",
            2,
            "group c: the events of one node",
        ),
        (
            "role term=1 role=leader",
            2,
            "group (none): the events of one node",
        ),
    ] {
        two_nodes(both, &format!("{voted}, {rest}"))
            .run(BOTH)
            .with(code)
            .says(text);
    }

    let accepting = format!("{BOTH} --accept-untested-groups");
    two_nodes(both, "term term=1 group=a")
        .run(&accepting)
        .with(0)
        .says("group 7:");
    two_nodes(both, "term term=1 group=c")
        .run(&accepting)
        .with(2)
        .says("3 groups lack evidence");
}

#[test]
fn groups_have_their_own_members() {
    let vote = |node: u32| {
        event(&format!(
            "vote term=1 node={node} candidate={} group={}",
            node | 1,
            node / 2
        ))
    };
    let place = Place::with("all.log", String::from_iter((0..400).map(vote)));
    place.run_all("0 check -m raft all.log => from 400 nodes in 200 groups");
}

#[test]
fn seq_counts_for_a_node_or_for_each_group() {
    for [first, second] in [[2, 3], [1, 2]] {
        let events = format!(
            "term term=1 group=a seq=1, term term=1 group=a, term term=1 group=b seq={first}, \
             term term=3 group=b seq={}, term term=2 group=b seq={second}",
            second + 1
        );
        let ended = two_nodes(&events, &events).run(BOTH).with(0);
        // The one line lists the properties that need other events.
        assert_eq!(ended.out.matches("untested").count(), 1, "{}", ended.out);
    }
}

/// Expands lines of `node name role term vote commit log`, with an optional message, into etcd's trace.
fn trace(steps: &str) -> String {
    let line = |step: &str| {
        let words = Vec::from_iter(step.split_whitespace());
        let value = |index: usize| words.get(index).map(|it| it.parse::<Value>().unwrap());
        let state = json!({"term": value(3), "vote": words[4], "commit": value(5)});
        let role = format!("State{}", words[2]);
        let event = json!({"nid": words[0], "name": words[1], "role": role, "state": state, "log": value(6), "msg": value(7)});
        format!("{}\n", json!({"msg": "trace", "event": event}))
    };
    steps.lines().map(line).collect()
}

#[test]
fn etcds_trace_is_checked() {
    let beginning = r#"1 BecomeCandidate Candidate 2 1 3 3
        2 Ready Follower 2 1 3 3
        3 Ready Follower 2 1 3 3
        1 ReceiveRequestVoteResponse Candidate 2 1 3 3 {"term":2,"from":"2"}
        1 BecomeLeader Leader 2 1 3 3
        1 Commit Leader 2 1 4 5"#;
    let restart = |node, state| {
        format!(
            "{node} InitState Follower 0 0 0 3\n{node} ApplyConfChange Follower 0 0 0 3\n{node} BecomeFollower Follower {state} 3 3"
        )
    };
    let election = |term| {
        format!(
            "2 SendRequestVoteRequest Candidate 3 2 3 4 {{\"term\":3,\"index\":4,\"logTerm\":{term}}}\n2 BecomeLeader Leader 3 2 3 4"
        )
    };

    for (end, code, text) in [
        (
            &*election(2),
            0,
            "log-matching, state-machine-safety, total-order, term-bounds, match-monotonic, next-above-match, commit-monotonic, commit-matched: not shown by this trace",
        ),
        (&election(1), 1, "violates leader-completeness"),
        (&restart(2, "2 1"), 0, "from 3 nodes"),
        (&restart(2, "1 0"), 1, "violates monotonic"),
        (&restart(3, "1 0"), 0, "1 vote lost in a restart"),
        (
            "1 Ready Follower 3 0 4 4\n1 Ready Follower 3 0 9 9",
            0,
            "from 3 nodes",
        ),
        ("1 Ready Leader 2 1 4 4", 1, "violates leader-append-only"),
        (
            "2 Ready Follower 2 1 2 2",
            1,
            "violates state-machine-safety",
        ),
        ("2 Ready Follower 2 3 3 3", 1, "violates vote-once"),
        (
            "4 BecomeLeader Leader 2 4 3 3",
            1,
            "1 and 4 were both leader in term 2",
        ),
        (
            "2 Ready Follower null 1 3 3",
            64,
            "trace.ndjson:7: this is not a TracingEvent",
        ),
    ] {
        let place = Place::with("trace.ndjson", trace(&format!("{beginning}\n{end}")));
        place
            .run("check -m raft trace.ndjson -v")
            .with(code)
            .says(text);
    }
}
