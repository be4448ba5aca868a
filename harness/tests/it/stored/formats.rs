//! A sample of each version of each stored format opens, and has its content.

use std::fs;
use std::net::TcpListener;

use serde_json::{Value as Json, json};
use tribunal_engine::investigate::regression::{Regression, file};
use tribunal_exploration::ShardSummary;
use tribunal_test_needs::{needs, slow};
use tribunal_test_support::on_two_threads;

use super::{place_with, sample};
use crate::support::says;

/// The exploration that has written the checkpoints.
const SEARCH: &str = "explore paxos --actors 2 --terms 1 --timeouts 0 --grain answers --client 'propose 1' --client 'propose 2'";

#[test]
fn a_history_and_the_folder_of_a_check_keep_their_violation() {
    place_with(&["histories", "check"]).run_all(
        "1 check histories/1.jsonl -m kv => read x returned nil after an earlier read had returned 1
         1 replay check => read x returned nil after an earlier read had returned 1",
    );
}

#[test]
fn protocol_events_are_all_judged() {
    let ended = place_with(&["events"]).run("check -m raft events").with(0);
    says(&ended.out, &["131 from 3 nodes", "state-machine-safety 24"]);
}

#[test]
fn traces_of_protocols_replay_identically() {
    place_with(&["traces"]).run_all(
        "1 replay traces/gossip.jsonl => identical: 17 steps, digest 3c71c0617e507047
         1 replay traces/lasso.jsonl => identical: 57 steps, digest e3b89355c2dd61e8
         1 replay traces/membership.jsonl => identical: 13 steps, digest d45d078cbf1aaf78
         1 replay traces/multi_paxos.jsonl => identical: 21 steps, digest 17474eed46535e62
         1 replay traces/paxos.jsonl => identical: 14 steps, digest 8cd29aae21f90db4
         1 replay traces/primary_backup.jsonl => identical: 3 steps, digest c7ba7a61a76fa188
         1 replay traces/raft.jsonl => identical: 41 steps, digest 7831e6cc7c5d03b4
         1 replay traces/two_phase_commit.jsonl => identical: 8 steps, digest 6f5806b9a83117d9
         1 replay traces/zab.jsonl => identical: 66 steps, digest 3ac71d2b29c68d19",
    );
}

#[needs(python3, ptrace)]
#[test]
fn traces_of_programs_replay_identically() {
    place_with(&["traces", "programs"]).run_all(
        "1 replay traces/explored.jsonl => identical: 8 steps, digest 48a74ed4cf6d8bb6
         1 replay traces/stepped.jsonl => identical: 29 steps, digest 964a0b5b58391557
         1 replay traces/third-edition.jsonl => identical: 8 steps, digest 72edbc43ff36cecd",
    );
}

#[test]
fn a_timeline_has_its_operations_faults_and_log_lines() {
    let ended = place_with(&["worlds/3"]).run("logs 3").with(0);
    says(&ended.out, &["write y 3", "kill n1", "stored y 3"]);
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn old_worlds_fail_until_their_program_is_fixed() {
    on_two_threads(&["3", "4", "5", "7", "8", "9", "10"], |version| {
        let place = place_with(&[&format!("worlds/{version}"), "store"]);
        let replay = format!("replay {version} --nearby-runs 2");
        place.run(&replay).with(1).says("not linearizable");

        let server = place.read("store/server.py");
        place.write(
            "store/server.py",
            server.replace("keep == \"yes\" and ", ""),
        );
        place.run(&replay).with(0);
    });
}

#[cfg(target_os = "linux")]
#[test]
fn the_faults_of_a_run_keep_their_times_and_targets() {
    let faults = |folder| {
        json!(
            tribunal_audit::server::EarlierFaults::of(
                &sample(folder),
                tribunal_audit::server::server_faults()
            )
            .unwrap()
            .faults
        )
    };

    assert_eq!(
        faults("faults/1"),
        json!([
            [1_000_000, {"Pause": {"nodes": [0]}}],
            [1_500_000, {"Resume": {"nodes": [0]}}],
            [2_000_000, {"Own": {"fault": "reload", "nodes": [0]}}],
            [2_100_000, {"OwnOver": {"fault": "reload"}}],
        ])
    );
    assert_eq!(
        faults("faults/2"),
        json!([
            [221_418, {"Kill": {"nodes": [0], "loss": "Nothing"}}],
            [221_419, {"Restart": {"nodes": [0]}}],
        ])
    );
}

fn entry(name: &str) -> Regression {
    let mut entries = file::read(&sample(&format!("regressions/{name}.txt"))).unwrap();
    assert_eq!(entries.len(), 1, "{name}");
    entries.remove(0)
}

#[test]
fn regression_files_keep_their_seeds_symptoms_and_scripts() {
    for (name, seed, property, operations_and_faults) in [
        ("1", 5, "", None),
        ("2", 0, "linearizability", Some((3, 2))),
        ("2-exploration", 0, "linearizability", None),
        (
            "2-simulation",
            14_248_842_501_088_182_120,
            "linearizability",
            None,
        ),
        ("3", 0, "set-full", Some((2, 2))),
        ("4", 0, "assertion: the books balance", Some((2, 0))),
        ("5", 13_835_058_055_286_284_289, "set-full", Some((41, 7))),
    ] {
        let entry = entry(name);
        let script = entry
            .script
            .map(|it| (it.operations.len(), it.faults.len()));
        assert_eq!(
            (entry.seed, &*entry.symptom.property, script),
            (seed, property, operations_and_faults),
            "{name}"
        );
    }
}

#[test]
fn regression_files_keep_what_each_version_has_added() {
    assert_eq!(entry("1").test, "subject.toml");
    assert_eq!(entry("2").setup, "--workload kv --nodes 1 --clients 2");

    let third = entry("3");
    assert_eq!(third.accepted.as_deref(), Some("it has backup power"));
    assert_eq!(third.damage, Some(2));
    assert!(third.script.unwrap().starts_synced);

    assert!(entry("4").must_reach);

    let fifth = entry("5").script.unwrap();
    assert!(fifth.has_tcp_timers && fifth.warm_up.is_some());
    assert_eq!(fifth.lasts_us, Some(1_540_011));

    assert_eq!(entry("6").date, "2028-02-29T23:59:00Z".parse().ok());
}

#[test]
fn campaigns_keep_their_counts() {
    // A shard that names another build cannot pass.
    place_with(&["campaigns"]).run_all(
        "0 campaign merge campaigns/without-counts => 20 runs, 1,250 successful operations
         2 campaign merge campaigns/simulations => 2 runs, 105 successful operations
         2 campaign merge campaigns/exploration => about 9 distinct states; the shards visited 18",
    );
}

#[test]
fn the_counts_of_a_shard_are_read_as_a_subtotal() {
    let text = fs::read_to_string(sample("campaigns/simulations/shards/0.json")).unwrap();
    let shard: Json = serde_json::from_str(&text).unwrap();
    let stored = shard["parts"][0]["subtotal"].to_string();

    let subtotal = serde_json::from_str(stored.leak()).unwrap();
    let conclusion =
        tribunal_engine::driver::Subtotal::conclude(vec![subtotal], Default::default());
    assert_eq!(conclusion.totals.runs, 2);
}

#[test]
fn the_shard_of_an_exploration_keeps_its_states() {
    let text = fs::read_to_string(sample("shard.json")).unwrap();
    let shard: ShardSummary = serde_json::from_str(&text).unwrap();

    assert_eq!((shard.states, shard.distinct()), (9, 9));
    assert_eq!(shard.tested.unwrap().len(), 8);
}

#[test]
fn the_checkpoint_of_another_build_says_how_far_it_got() {
    let place = place_with(&["checkpoints/search"]);
    let before = place.read("search/checkpoint");

    let ended = place.run(&format!("{SEARCH} --checkpoint search --resume"));

    ended.with(64).says("reached 49 states at depth 3");
    assert_eq!(place.read("search/checkpoint"), before);
}

#[test]
fn the_checkpoints_of_workers_say_how_far_they_got() {
    let place = place_with(&["checkpoints/workers"]);
    let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let peers = listeners
        .map(|it| it.local_addr().unwrap().to_string())
        .join(",");

    on_two_threads(&[(0, 6), (1, 7)], |(worker, states)| {
        let flags = format!("--checkpoint workers --resume --peers {peers} --worker {worker}");
        let ended = place.run(&format!("{SEARCH} {flags} --out-dir out{worker}"));
        ended
            .with(64)
            .says(&format!("reached {states} states at depth 3"));
    });
}
