//! A recorded world carries the plan of its audit, which later commands receive.

use std::fs;

use serde_json::{Value, json};
use tribunal_test_needs::{needs, slow};

use crate::audit::file;
use crate::support::invocation::Place;

/// A branch of seed 8 at 0.5 s. Its world is started with seed 8.
const BRANCH: u64 = 1 << 63 | (4 << 5 | 1) << 23 | 8;

const PROFILE: &str = "[profile.default]\nfaults = 'kill:all'\ntime-limit = 2\nrate = 30\nkeys = 4\nshrink-runs = 1\n";

/// Records a failure of two workloads, and leaves it unshrunk.
fn recorded() -> Place {
    let place = Place::with("tribunal.toml", PROFILE);
    let flags = format!("--virtual-time -w register,kv -j1 --shrink off --seed {BRANCH}");
    file::audit(&place, &file::file("forgets", ""), &flags).with(1);
    place
}

fn assert_shrinks_the_recorded_run(place: &Place) {
    place
        .run("shrink")
        .with(0)
        .says(&format!("--seed {BRANCH}"));
    let verdict = place.json("verdict.json");
    assert_eq!(verdict["findings"][0]["seed"], BRANCH);
    assert_eq!(verdict["conclusion"]["totals"]["runs"], 1);
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_run_outlives_its_folder_and_its_profile() {
    let ci = recorded();
    let laptop = Place::with("tribunal.toml", PROFILE.replace("kill:all", "none"));
    for name in ["subject.toml", "target"] {
        fs::rename(ci.path().join(name), laptop.path().join(name)).unwrap();
    }
    drop(ci);

    laptop.run("replay").with(1).says("identical: ");
    assert_shrinks_the_recorded_run(&laptop);
}

#[needs(ptrace)]
#[slow]
#[test]
fn shrinking_continues_from_the_shrunk_run() {
    let place = recorded();
    let shrink = |command| {
        place.run(command).with(0);
        place.json("verdict.json")["findings"][0]["shrinking"]["to"].as_u64()
    };

    let variables = || place.json(&format!("nodes/{BRANCH}/world.json"))["variables"].take();
    let recorded = variables();

    let left = shrink("shrink --shrink-runs 4");
    assert!(left.is_some());
    assert_eq!(variables(), recorded);
    assert_eq!(shrink("shrink --budget 1ms"), left);
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_world_with_a_command_line_still_replays_and_shrinks() {
    let place = recorded();
    let name = format!("nodes/{BRANCH}/world.json");
    let mut world = place.json(&name);
    world["version"] = json!(5);
    world["arguments"] = json!(["audit", "subject.toml", "-w", "register,kv", "--runs=9"]);
    world["run"] = json!("0:8");
    world["full_seed"] = Value::Null;
    world["outcome"] = Value::Null;
    fs::write(place.latest().join(name), world.to_string()).unwrap();

    place
        .run("replay --out-dir again target/tribunal/latest")
        .with(1)
        .says("system calls");
    assert_shrinks_the_recorded_run(&place);
}

#[needs(ptrace)]
#[slow]
#[test]
fn each_workload_keeps_its_own_run_of_a_seed() {
    let place = recorded();
    for (plan, folder) in ["nodes", "nodes/kv"].into_iter().enumerate() {
        assert_eq!(
            place.json(&format!("{folder}/{BRANCH}/world.json"))["run"]["plan"],
            plan
        );
    }

    place
        .run(&format!("shrink target/tribunal/latest/nodes/kv/{BRANCH}"))
        .with(0);
    assert_eq!(place.json("verdict.json")["findings"][0]["workload"], "kv");
}

#[test]
fn a_kept_violation_is_not_called_fixed_while_its_property_is_off() {
    let place = Place::new();
    let simulate = "simulate raft -w register --bugs local-read --shrink off";
    place.run(&format!("{simulate} --seed 4")).with(1);
    place.run("keep").with(0).says(" (RI17))");

    let flags = "--regressions tribunal-regressions.txt --properties none --runs 0";
    place
        .run(&format!("{simulate} {flags}"))
        .with(2)
        .says("skipped, because it needs the property ");
}

#[needs(ptrace)]
#[slow]
#[test]
fn the_original_run_can_be_read_after_a_fix() {
    let place = Place::new();
    let flags = "--faults none --time-limit 1 --seed 0 --shrink-runs 12";
    file::audit(&place, &file::file("answers-itself", ""), flags).with(1);
    place.write("subject.toml", file::file("", ""));

    let operations = |run| {
        place
            .run(&format!("logs {run} --kind operation"))
            .with(0)
            .out
    };
    assert!(operations("--original").lines().count() > operations("").lines().count());
}
