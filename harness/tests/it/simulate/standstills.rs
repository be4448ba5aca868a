//! Runs that are not live. The report says which node waits for which, since when, and in few of the thousands of
//! steps.

use std::fs;
use std::path::Path;

use tribunal_test_needs::slow;
use tribunal_test_support::on_two_threads;

use crate::support::invocation::Place;

/// Planted bugs that block a cluster, each with a run that shows it.
const RUNS: [&str; 11] = [
    "raft --bugs RF22 --seed 0",
    "raft --bugs RF31 --seed 0",
    "raft --bugs MC10 --nodes 3 --workload membership --seed 3",
    "raft --bugs PV2 --nodes 3 --seed 12",
    "paxos --bugs BP2 --seed 33",
    "paxos --bugs BP9 --properties none --seed 11",
    "paxos --bugs BP19 --seed 0",
    "paxos --bugs BP20 --set round_min_us=20000 --set round_max_us=20000 --seed 0",
    "zab --bugs ZB6 --nodes 3 --properties none --seed 3",
    "zab --bugs ZB7 --nodes 3 --seed 0",
    "zab --bugs ZB28 --nodes 3 --seed 242",
];

/// The explanation of a wrong answer names what it depends on.
#[test]
fn a_story_has_the_lost_disk_the_lagging_node_and_the_transfer() {
    let runs = [
        (
            "multi-paxos --bugs MP11 --seed 165",
            "crashes and loses its disk",
        ),
        (
            "zab --bugs ZB35 --seed 11 --shrink off",
            "because n2 lags behind",
        ),
        (
            "two-phase-commit --bugs TP6 --seed 1",
            "client 4  transfer 36",
        ),
    ];
    for (run, text) in runs {
        let ended = Place::new().run(&format!("simulate {run} --properties none"));
        ended.with(1).says(text);
    }
}

#[slow]
#[test]
fn a_standstill_is_told_by_who_waits_for_whom() {
    let told = on_two_threads(&RUNS, |run| {
        let answer = Place::new().run(&format!("simulate {run} --shrink off"));
        let answer = answer.with(1).out;
        let headline = answer.lines().next().unwrap_or_default();
        let headline = headline.strip_prefix("✗ INVALID  ").expect(headline);
        let steps = answer
            .lines()
            .find_map(|line| line.split_once("; -v shows more"));
        let (steps, _) = steps.expect(&answer);
        // The table and the sentence below it are about the same client.
        let words: Vec<_> = answer.split_whitespace().collect();
        let client = words
            .windows(5)
            .find(|it| it[0] == "client" && it[2..] == ["got", "no", "response."]);
        let row = answer.lines().find(|line| line.ends_with("never answered"));
        if let Some((client, row)) = client.zip(row) {
            assert!(row.contains(&format!("client {} ", client[1])), "{answer}");
        }
        format!("{run}\n{steps}\n  {headline}\n")
    });
    let told = told.join("\n");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/terminal/standstills.txt");
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, &told).unwrap();
    }
    let expected = fs::read_to_string(&path).unwrap_or_default();
    assert_eq!(told, expected, "UPDATE_GOLDEN=1 writes it anew");
}
