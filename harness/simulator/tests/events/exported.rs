//! The exported events of correct protocols are valid, and those of planted bugs are not.
//!
//! `EXPORTED_SEEDS` sets the number of runs of each correct protocol.

use std::collections::BTreeSet;

use tribunal_checkers::properties::Monitor;
use tribunal_checkers::properties::events::{EventChecker, rules};
use tribunal_engine::subject::Subject;
use tribunal_simulator::plan::Plan;
use tribunal_simulator::protocol_events::Protocol;

/// Judges only the events of a run, with the common clock.
fn judge(plan: &Plan, seed: u64) -> Monitor {
    let plan = Plan {
        properties: false,
        ..plan.clone()
    };
    let (_, export) = plan.export(seed, &|| false).unwrap();

    let checker =
        EventChecker::of_cluster(plan.nodes).requiring(&["commit-monotonic", "next-above-match"]);
    let mut monitor = Monitor::default().with_events(checker);
    for (origin, event) in &export.events {
        monitor.settle_events(origin.time - 1);
        monitor.observe_event(*origin, event);
    }
    monitor.settle_events(u64::MAX);
    monitor
}

fn plan(protocol: &str) -> Plan {
    Plan::named(
        protocol,
        if protocol == "paxos" {
            "consensus"
        } else {
            "register"
        },
    )
}

#[test]
fn correct_protocols_are_valid_and_exercise_every_property() {
    let seeds = std::env::var("EXPORTED_SEEDS").map_or(40, |count| count.parse().unwrap());
    let mut alarms = Vec::new();

    for (family, protocols) in [
        (Protocol::Raft, &["raft"][..]),
        (Protocol::Paxos, &["paxos", "multi_paxos"]),
        (Protocol::Zab, &["zab"]),
    ] {
        let mut exercised = BTreeSet::new();
        for protocol in protocols {
            let plans = plan(protocol).drawn(&[1, 2, 3, 5]);
            for seed in 0..seeds {
                let plan = &plans[seed * plans.len() / seeds];
                let plan = if seed % 2 == 0 {
                    plan.clone()
                } else {
                    plan.guided()
                };

                let monitor = judge(&plan, seed as u64);
                let error = monitor.events().unwrap().error().map(|error| &error.why);
                if let Some(why) = monitor.violation().map(|it| &it.sentence).or(error) {
                    alarms.push(format!("{}\n{why}", Subject::command(&plan, seed as u64)));
                }
                exercised.extend(monitor.exercised().map(|tested| tested.property));
            }
        }
        assert_eq!(
            exercised,
            rules(family).iter().map(|rule| rule.property.id).collect()
        );
    }
    assert!(alarms.is_empty(), "{}", alarms.join("\n"));
}

#[test]
fn planted_bugs_are_found_from_events_alone() {
    for (protocol, bug, property) in [
        ("raft", "previous-term-ignored", "log-matching"),
        ("raft", "vote-without-log-check", "leader-completeness"),
        ("raft", "truncates-always", "state-machine-safety"),
        ("raft", "leader-overwrites", "leader-append-only"),
        ("raft", "term-reset", "monotonic"),
        ("raft", "stale-vote-counted", "election-quorum"),
        (
            "raft",
            "old-term-committed-by-counting",
            "current-term-commit",
        ),
        ("raft", "match-index-decreases", "match-monotonic"),
        ("raft", "next-index-falls-back", "next-above-match"),
        ("raft", "refusal-counted", "match-bounded"),
        ("raft", "own-last-index-reported", "match-bounded"),
        ("paxos", "reports-ignored", "shows-safe-at"),
        ("paxos", "ballots-shared", "one-value-per-ballot"),
        ("paxos", "one-vote-is-enough", "learn-only-chosen"),
        ("multi_paxos", "ballot-not-checked", "promise-kept"),
        ("multi_paxos", "old-votes-taken-for-chosen", "agreement"),
        ("zab", "gap-accepted", "agreement"),
        ("zab", "delivers-newest-first", "integrity"),
        ("zab", "serves-before-quorum", "epoch-quorum"),
        ("zab", "own-history-kept", "primary-integrity"),
    ] {
        let mut plan = plan(protocol);
        (plan.nodes, plan.bugs) = (3, plan.protocol.bugs_named([bug]).unwrap());

        let violates = |seed| {
            judge(&plan, seed)
                .violation()
                .is_some_and(|it| it.name == property)
        };
        assert!(
            (0..300).any(violates),
            "{protocol} with {bug} keeps {property}"
        );
    }
}
