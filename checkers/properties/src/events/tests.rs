//! Runs the cases in `sequences/events/`, and tests the reader and the use of memory.

use std::collections::{BTreeSet, VecDeque};

use tribunal_histories::Digest;
use tribunal_histories::protocol_events::Protocol;

use super::context::RETAINED_ENTRIES;
use super::*;
use crate::Monitor;

const OPTIONAL: [&str; 2] = ["commit-monotonic", "next-above-match"];

/// Expands `append 2 1 b #7` into a line of JSON. `#7` is its `seq`.
fn line(protocol: Protocol, short: &str) -> String {
    let (short, seq) = short.split_once(" #").unwrap_or((short, "null"));
    let mut words = short.split(' ');
    let event = words.next().unwrap();
    let names = match (protocol, event) {
        (_, "start") => "wiped",
        (_, "configuration") => "voters quorum",
        (_, "term" | "vote") => "term candidate",
        (_, "role") => "term role",
        (_, "epoch") => "epoch role",
        (_, "promise") => "ballot slot",
        (_, "accept") => "slot ballot value",
        (Protocol::Raft, "progress") => "term follower match_index next_index",
        (Protocol::Raft, "commit-index") => "term index",
        (_, "progress") => "epoch counter follower",
        (Protocol::Raft, "apply") => "index value",
        (Protocol::Raft, _) => "index term value",
        (Protocol::Paxos, _) => "slot value",
        _ => "epoch counter value",
    };

    let field = |(name, word): (&str, &str)| {
        let quote = if word.starts_with('[') || word == "null" {
            ""
        } else {
            "\""
        };
        format!(",\"{name}\":{quote}{word}{quote}")
    };
    let fields: String = names.split(' ').zip(words).map(field).collect();
    format!("{{\"tribunal\":\"{protocol}/1\",\"event\":\"{event}\",\"seq\":{seq}{fields}}}\n")
}

fn reader(checker: EventChecker, nodes: usize) -> EventReader {
    let mut reader = EventReader::new(checker);
    for node in 1..=nodes {
        reader.add_source(format!("n{node}.log"), format!("n{node}"));
    }
    reader
}

fn result(monitor: &Monitor) -> &'static str {
    match (monitor.violation(), monitor.events().unwrap().error()) {
        (Some(violation), _) => violation.name,
        (None, Some(_)) => "error",
        (None, None) => "valid",
    }
}

fn interleave(protocol: Protocol, nodes: &[&str], has_clock: bool, seed: u64) -> Monitor {
    let checker = if has_clock {
        EventChecker::of_cluster(3).requiring(&OPTIONAL)
    } else {
        EventChecker::default().requiring(&OPTIONAL)
    };
    let mut reader = reader(checker, nodes.len());
    let mut left: Vec<VecDeque<_>> = nodes
        .iter()
        .map(|node| node.split(", ").collect())
        .collect();

    let mut draw = Digest(seed);
    while left.iter().any(|events| !events.is_empty()) {
        draw = draw.then(&1);
        let node = draw.0 as usize % nodes.len();
        let count = left[node].len().min(1 + seed as usize % 8);
        for event in left[node].drain(..count) {
            reader.read_line(node, 0, &line(protocol, event));
        }
    }
    reader.settle(0);
    reader.finish(|_, _| None)
}

#[test]
fn each_case_has_its_result_in_every_order() {
    for (protocol, text) in [
        (
            Protocol::Raft,
            include_str!("../../sequences/events/raft.txt"),
        ),
        (
            Protocol::Paxos,
            include_str!("../../sequences/events/paxos.txt"),
        ),
        (
            Protocol::Zab,
            include_str!("../../sequences/events/zab.txt"),
        ),
    ] {
        let mut untested =
            BTreeSet::from_iter(rules(protocol).iter().map(|rule| rule.property.name));
        for case in text.split("\n\n").skip(1) {
            let lines = Vec::from_iter(case.lines());
            let (heading, _) = lines[0].split_once(':').unwrap();
            let expected = heading.trim_end_matches(" clock");
            untested.remove(expected);

            for seed in 0..64 {
                let monitor = interleave(protocol, &lines[1..], expected != heading, seed);
                let error = monitor.events().unwrap().error();
                assert_eq!(
                    result(&monitor),
                    expected,
                    "{case}\n{:?} {error:?}",
                    monitor.violation()
                );
            }
        }
        assert_eq!(untested, BTreeSet::new());
    }
}

#[test]
fn assumptions_are_listed_in_every_order() {
    let all = "snapshot 0, apply 1 a, apply 2 b, apply 3 c";
    let committed = "term 1, role 1 leader, append 1 1 a, commit 1";
    let cases = [
        (
            [all, "snapshot 0, apply 0 z, apply 1 a"],
            Some(SkippedCheck::SkippedEntryZero),
        ),
        (
            [all, "snapshot 0, apply 1 a, start, snapshot 1, apply 3 c"],
            Some(SkippedCheck::ResumedEntries),
        ),
        (
            [all, "snapshot 0, apply 1 a, start, apply 3 c"],
            Some(SkippedCheck::ResumedEntries),
        ),
        (
            [all, "snapshot 0, apply 1 a, start, snapshot 2, apply 3 c"],
            None,
        ),
        (
            [all, "snapshot 0, apply 1 a, apply 2 b, start, apply 3 c"],
            None,
        ),
        (
            [committed, "append 1 1 a, start, role 2 leader"],
            Some(SkippedCheck::UnreportedLeaderLogs),
        ),
        (
            [
                committed,
                "append 1 1 a, start, term 2, role 2 leader, append 2 2 b",
            ],
            None,
        ),
        (
            [committed, r#"configuration ["n1","n2"] 1"#],
            Some(SkippedCheck::OwnQuorums),
        ),
        ([committed, r#"configuration ["n1","n2"] 2"#], None),
        (
            ["progress 1 n2 4, progress 1 n2 0", "term 1"],
            Some(SkippedCheck::ResetProgress),
        ),
        (
            ["progress 1 b 4, progress 1 b 2", "term 1, start true"],
            Some(SkippedCheck::ResetProgress),
        ),
        (
            ["progress 1 n2 4, progress 1 n2 2", "term 1, start true"],
            None,
        ),
    ];

    for (nodes, expected) in cases {
        for seed in 0..64 {
            let monitor = interleave(Protocol::Raft, &nodes, false, seed);
            assert_eq!(result(&monitor), "valid", "{nodes:?}");
            let coverage = monitor.events().unwrap().coverage().unwrap();
            assert_eq!(
                Vec::from_iter(coverage.unchecked.into_keys()),
                Vec::from_iter(expected),
                "{nodes:?}"
            );
        }
    }
}

#[test]
fn doubtful_acceptances_are_listed() {
    for (events, expected) in [
        (
            "accept 1 2 a, accept 1 1 b",
            Some(SkippedCheck::LowerAcceptances),
        ),
        (
            "accept 1 1 a, accept 1 2 b, accept 1 1 a, accept 2 1 c",
            None,
        ),
        (
            r#"promise [1,"b"], accept 1 [1,"a"] a"#,
            Some(SkippedCheck::UnorderedBallots),
        ),
        (r#"promise [1,"b"], accept 1 [1,"b"] a"#, None),
        ("accept 1 1", Some(SkippedCheck::MissingValues)),
    ] {
        let monitor = interleave(Protocol::Paxos, &[events], false, 0);
        assert_eq!(result(&monitor), "valid", "{events}");
        let coverage = monitor.events().unwrap().coverage().unwrap();
        assert_eq!(coverage.unchecked.into_keys().next(), expected, "{events}");
    }
}

#[test]
fn an_unknown_field_that_may_separate_events_prevents_a_violation() {
    let with =
        |event, field: &str| line(Protocol::Raft, event).replace('}', &format!(",{field}}}"));
    for (fields, expected) in [
        ([r#""shard":1"#, r#""shard":2"#], "error"),
        ([r#""gid":1"#, r#""gid":2"#], "error"),
        ([r#""region":1"#, r#""region":2"#], "election-safety"),
        ([r#""shard":1"#, r#""shard":1"#], "election-safety"),
        ([r#""node_id":1"#, r#""node_id":2"#], "election-safety"),
    ] {
        let files = fields.map(|field| with("role 1 leader", field));
        assert_eq!(result(&check_files(&files)), expected, "{fields:?}");
    }

    let regions = with("term 2", r#""region":1"#) + &with("term 1", r#""region":2"#);
    assert_eq!(result(&check_files(&[regions])), "error");

    let merged = with("term 2", r#""nodeId":1"#) + &with("term 1", r#""nodeId":2"#);
    assert_eq!(result(&check_files(&[merged])), "error");
}

fn check_files(files: &[String]) -> Monitor {
    let mut reader = reader(EventChecker::default(), files.len());
    let mut inputs = Vec::from_iter(files.iter().map(String::as_bytes));
    reader.read_all(&mut inputs, &mut |_| true).unwrap();
    reader.finish(|_, _| None)
}

#[test]
fn only_a_stop_excuses_a_torn_line() {
    let [start, apply] = ["start", "apply 1 a"].map(|event| line(Protocol::Raft, event));
    for length in 20..apply.len() - 1 {
        let torn = &apply[..length];
        for (text, expected) in [
            (format!("{apply}{torn}"), "valid"),
            (format!("{start}{apply}{torn}{start}{apply}"), "valid"),
            (format!("{torn}booting\n{start}"), "valid"),
            (format!("{torn}\n{apply}"), "error"),
            (format!("{apply}{torn}\n"), "error"),
        ] {
            assert_eq!(
                result(&check_files(std::slice::from_ref(&text))),
                expected,
                "{text}"
            );
        }
    }
}

#[test]
fn memory_follows_the_live_logs() {
    let last = 2 * RETAINED_ENTRIES;
    let log = |has_snapshots: bool| -> String {
        let events = (1..=last).map(|index| {
            let snapshot = (has_snapshots && index % 100 == 0).then(|| format!("snapshot {index}"));
            [format!(
                "learn {index} {}",
                if index == 2 { "c" } else { "a" }
            )]
            .into_iter()
            .chain(snapshot)
        });
        let all = ["snapshot 0".to_owned()]
            .into_iter()
            .chain(events.flatten());
        all.map(|event| line(Protocol::Paxos, &event)).collect()
    };
    let (stopped, late) = (
        line(Protocol::Paxos, "learn 1 a"),
        line(Protocol::Paxos, "learn 1 b"),
    );

    let compacted = check_files(&[log(true), log(true) + &late, stopped]);
    let checker = compacted.events().unwrap();
    assert!(checker.entries_in_memory() < RETAINED_ENTRIES + 1_000);
    let coverage = checker.coverage().unwrap();
    // Agreement counts from the second value on.
    assert!((last as u64 - 2..=last as u64).contains(&coverage.checks["agreement"]));
    assert_eq!(coverage.unchecked[&SkippedCheck::ForgottenEntries], 1);

    assert_eq!(
        result(&check_files(&[log(true), log(false) + &late])),
        "agreement"
    );
}

#[test]
fn abstract_states_ignore_names_and_terms() {
    let states = |events: [(usize, &str); 2]| {
        let mut reader = reader(EventChecker::of_cluster(3), 3);
        for (node, event) in events {
            reader.read_line(node, 0, &line(Protocol::Raft, event));
        }
        reader.states().clone()
    };

    let one_leader = states([(0, "role 1 leader"), (1, "role 1 follower")]);
    assert_eq!(
        one_leader,
        states([(2, "role 7 leader"), (0, "role 7 follower")])
    );
    assert_ne!(
        one_leader,
        states([(0, "role 1 leader"), (1, "role 2 leader")])
    );
}

#[test]
fn only_a_snapshot_of_entries_that_a_node_lacks_is_installed() {
    let installed = |events: &[&str]| {
        let mut reader = reader(EventChecker::default(), 1);
        for (number, event) in (1..).zip(events) {
            reader.read_line(0, number, &line(Protocol::Raft, event));
        }
        let monitor = reader.finish(|_, _| None);
        monitor
            .events()
            .unwrap()
            .coverage()
            .unwrap()
            .installed_snapshots
    };

    assert_eq!(
        installed(&["apply 1 a", "snapshot 1 1", "start", "snapshot 1 1"]),
        0
    );
    assert_eq!(
        installed(&["apply 1 a", "snapshot 9 1", "start", "snapshot 9 1"]),
        1
    );
}
