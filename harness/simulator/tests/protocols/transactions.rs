//! Transactions on our own clusters have the promised isolation. Every planted bug breaks the level that the registry
//! names, and no weaker one.

use tribunal_checkers::transactions::level::Isolation;
use tribunal_checkers::{Answer, CheckRequest, check_history};
use tribunal_engine::judge::outcomes::{RunResult, broken_isolation};
use tribunal_engine::plan::nemesis::Selection;
use tribunal_simulator::plan::Plan;
use tribunal_test_support::on_two_threads;
use tribunal_test_support::volume::scaled;

use super::run;

/// A planted bug, the weakest level that it breaks, and the strongest level that must still hold. The names of bugs
/// begin with TX for Raft and with TP for two-phase commit.
const LADDER: [(&str, &str, &str); 12] = [
    ("TX1", "read-uncommitted", ""),
    ("TX2", "read-committed", "read-uncommitted"),
    ("TX3", "read-committed", "read-uncommitted"),
    ("TX4", "monotonic-atomic-view", "read-committed"),
    ("TX5", "read-atomic", "monotonic-atomic-view"),
    ("TX6", "causal", "read-atomic"),
    ("TX7", "prefix", "parallel-snapshot-isolation"),
    ("TX8", "parallel-snapshot-isolation", "prefix"),
    ("TX9", "serializable", "snapshot-isolation"),
    ("TX10", "strong-session-read-atomic", "serializable"),
    ("TP12", "read-committed", "read-uncommitted"),
    ("TP14", "monotonic-atomic-view", "read-committed"),
];

/// Each bug must be found within this many seeds.
const SEEDS_MAX: u64 = 200;

/// The number of runs in which the weaker level is checked.
const RUNS: u64 = 25;

fn level(name: &str) -> Isolation {
    name.parse().expect("it is a level")
}

fn has_level(outcomes: &RunResult, isolation: Isolation) -> bool {
    let request = CheckRequest {
        isolation: Some(isolation.into()),
        ..CheckRequest::new("txn-list-append")
    };
    let verdict = check_history(&outcomes.history, &request, &|| false);
    verdict.expect("it is a history of transactions").answer() == Answer::Valid
}

#[test]
fn each_planted_bug_breaks_its_level_and_no_weaker_one() {
    let wrong = on_two_threads(&LADDER, |(bug, breaks, holds)| {
        let protocol = match bug.starts_with("TX") {
            true => "raft",
            false => "two_phase_commit",
        };
        let mut plan = Plan::named(protocol, "txn-list-append");
        plan.bugs = plan.protocol.bugs_named([bug]).expect("the bug is planted");
        plan.nemesis = Selection::None;
        plan.properties = false;
        let mut is_found = false;
        for seed in 0..SEEDS_MAX {
            if is_found && seed >= scaled(RUNS) {
                break;
            }
            let outcomes = run(&plan, seed);
            is_found |= broken_isolation(&outcomes.verdict) == Some(level(breaks));
            if !holds.is_empty() && !has_level(&outcomes, level(holds)) {
                return Some(format!("{bug}: seed {seed} does not have {holds}"));
            }
        }
        (!is_found).then(|| format!("{bug}: {breaks} was not broken"))
    });
    let wrong: Vec<_> = wrong.into_iter().flatten().collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn correct_clusters_keep_what_they_promise() {
    let plans = [
        ("raft", false),
        ("raft", true),
        ("multi_paxos", false),
        ("multi_paxos", true),
        ("zab", false),
        ("zab", true),
        ("primary_backup", false),
        ("two_phase_commit", false),
    ];
    let wrong = on_two_threads(&plans, |(protocol, has_snapshots)| {
        let mut shows_write_skew = false;
        for workload in ["txn-list-append", "txn-rw-register"] {
            let mut plan = Plan::named(protocol, workload);
            if has_snapshots {
                plan.set = vec![("snapshot_isolation".to_owned(), "true".to_owned())];
            }
            for seed in 0..scaled(RUNS) {
                let outcomes = run(&plan, seed);
                if outcomes.verdict.answer() != Answer::Valid {
                    let why = &outcomes.verdict.sentences;
                    return Some(format!("{protocol}, {workload}, seed {seed}: {why:?}"));
                }
                shows_write_skew |=
                    workload == "txn-list-append" && !has_level(&outcomes, level("serializable"));
            }
        }
        let promised = if has_snapshots { "allows" } else { "forbids" };
        (shows_write_skew != has_snapshots)
            .then(|| format!("{protocol} {promised} write skew, and the runs say otherwise"))
    });
    let wrong: Vec<_> = wrong.into_iter().flatten().collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}
