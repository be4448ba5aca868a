//! `tribunal campaign`: the shards together are equal to one long run, even if some are missing or run twice.

use std::fs;

use serde_json::Value;
use tribunal_test_needs::slow;

use crate::support::invocation::Place;

#[slow]
#[test]
fn shards_add_up_to_one_long_run() {
    let place = Place::new();
    let settings = "simulate raft --seeds 0..60 --bugs RD1";
    let plan = format!("campaign plan plan --shards 4 -- {settings}");
    place.run(&plan).with(0);
    place.run_all(
        "0 campaign run-shard plan 0
         0 campaign run-shard plan 2
         0 campaign run-shard plan 2
         0 campaign status plan => 2 of 4 shards
         0 campaign status plan => tribunal campaign run plan --shards 1,3
         1 campaign run plan --shards 1,3
         1 campaign merge plan",
    );
    let effects = || place.json("verdict.json")["conclusion"]["effects"].take();
    let summed = effects();
    place.run(&format!("{settings} --quiet")).with(1);
    assert!(summed["power_failures"].as_u64() > Some(0), "{summed}");
    assert_eq!(summed, effects());

    let merged: Value = serde_json::from_str(&place.read("plan/merged.json")).unwrap();
    let verdict = place.json("verdict.json");
    let totals = &verdict["conclusion"]["totals"];
    for count in ["runs", "operations", "packets", "faults", "notes"] {
        assert_eq!(merged["totals"][count], totals[count], "{count}");
    }
    for finding in verdict["findings"].as_array().unwrap() {
        let fingerprint = finding["fingerprint"].as_str().unwrap();
        let failing = &merged["failures"][fingerprint];
        assert_eq!(failing["seeds"], finding["seeds"].as_array().unwrap().len());
        assert_eq!(failing["first"], finding["seed"]);
        let replay = format!("replay plan/failures/{fingerprint}/trace.jsonl");
        place.run(&replay).with(1);
    }
    // A file of another plan is rejected.
    let other = format!("campaign plan other --shards 5 -- {settings}");
    place.run(&other).with(0);
    fs::create_dir(place.path().join("other/shards")).unwrap();
    place.write("other/shards/0.json", place.read("plan/shards/0.json"));
    place.run("campaign merge other").with(64);
}

#[test]
fn the_verdicts_of_parts_count_and_not_their_exit_codes() {
    let command = "simulate raft --nodes 1 --faults partition --seeds 0..2";
    Place::new().run_all(&format!(
        "0 campaign plan lenient --shards 1 -- {command} --fail-on invalid
         2 campaign run lenient
         0 campaign plan expected --shards 1 --grid expect=unknown,valid -- {command}
         2 campaign run expected
         0 campaign plan accepted --shards 1 -- {command} --accept-untested faults
         0 campaign run accepted => untested
         0 campaign plan partly --shards 1 --grid accept-untested=faults,nodes -- {command}
         2 campaign run partly"
    ));
}

#[test]
fn a_plan_without_work_does_not_pass() {
    Place::new().run_all(
        "0 campaign plan first --shards 1 -- explore paxos
         0 campaign next first second
         2 campaign run second => nothing to run",
    );
}

#[test]
fn a_shard_of_an_earlier_release_is_merged_with_a_remark() {
    let place = Place::new();
    place.run_all(
        "0 campaign plan plan --shards 1 -- simulate raft --faults none --seeds 0..2
         0 campaign run-shard plan 0",
    );

    let mut shard: Value = serde_json::from_str(&place.read("plan/shards/0.json")).unwrap();
    shard.as_object_mut().unwrap().remove("build").unwrap();
    let part = shard["parts"][0].as_object_mut().unwrap();
    part.remove("subtotal").unwrap();
    place.write("plan/shards/0.json", shard.to_string());
    place.run_all("0 campaign merge plan => an earlier build");
}

#[test]
fn a_campaign_spares_the_files_of_others() {
    let place = Place::with("slurm.sh", "mine");
    fs::create_dir_all(place.path().join("plan/shards")).unwrap();
    place.write("plan/shards/0.json", "mine");

    place.run_all(
        "64 campaign plan . --shards 1 -- simulate raft --seeds 0..2 => slurm.sh
         0 campaign plan plan --shards 1 -- simulate raft --seeds 0..2
         64 campaign run-shard plan 0 => 0.json",
    );
    assert_eq!(place.read("plan/shards/0.json"), "mine");
}

#[test]
fn the_plan_of_another_version_is_read_but_not_run() {
    let place = Place::new();
    place.run_all("0 campaign plan plan --shards 2 -- simulate raft --seeds 0..2");
    let plan = place.read("plan/plan.json");
    place.write(
        "plan/plan.json",
        plan.replace(env!("CARGO_PKG_VERSION"), "0.0.1"),
    );

    place.run_all(
        "0 campaign status plan => 0 of 2 shards
         2 campaign merge plan => 0 of 2 shards
         64 campaign run plan => made by tribunal 0.0.1
         64 campaign run-shard plan 0 => made by tribunal 0.0.1",
    );
}

#[cfg(target_os = "linux")]
#[tribunal_test_needs::needs(shell, ptrace)]
#[slow]
#[test]
fn a_changed_program_is_tested_again() {
    // Only the run shows that the program reads this file.
    let shell = r#"command = ["sh", "-c", 'read bug < {here}/$0.txt; exec "$@" $bug', "bug", "#;
    let subject = crate::audit::file::file("", "").replace(", \"\"]\nothers", "]\nothers");
    let subject = subject.replace(", \"\"]\n\n[health]", "]\n\n[health]");
    let place = Place::with("subject.toml", subject.replacen("command = [", shell, 1));
    place.write("bug.txt", "none\n");
    place.run_all(
        "0 campaign plan plan --shards 1 -- audit subject.toml --faults none --time-limit 1 --seeds 0..1 --shrink off
         0 campaign run plan",
    );

    place.write("bug.txt", "answers-itself\n");
    place.run_all(
        "2 campaign merge plan => bug.txt has changed
         1 campaign run plan",
    );

    place.write("bug.txt", "none\n");
    place.run_all(
        "1 campaign merge plan
         0 campaign run plan",
    );
}
