//! The number of parallel runs changes no result, and so neither does the order in which runs end.

use regex_lite::Regex;
use serde_json::Value;
use tribunal_test_needs::{needs, slow};

use crate::audit::{file, maelstrom};
use crate::support::invocation::{Ended, Place};
use crate::support::schedule;

/// Real times: the duration, the same in the copy of the report with its rates, and the name of the run's folder.
const TIMES: &str = r#"("elapsed_ms":)\d+|(seeds?|runs?) in [\d.]+ s|(  (speed|CPU)  )[^\\"]*|\d{4}-\d\d-\d\dT[\w-]+"#;

/// Returns the events that a command prints with this many jobs, and then its `verdict.json`. All real times are replaced by 0.
fn events(place: &Place, arguments: &str, jobs: usize) -> Vec<Value> {
    let mut command = place.command(arguments);
    command.env("TRIBUNAL_MESSAGE_FORMAT", "json");
    command.env("TRIBUNAL_JOBS", jobs.to_string());
    let mut ended = Ended::from(command.output().unwrap());

    ended.out += &place.json("verdict.json").to_string();
    let times = Regex::new(TIMES).unwrap();
    ended.out = times.replace_all(&ended.out, "${1}0").into_owned();
    ended.json()
}

/// Requires the same JSON with one job and with eight, and a shrunk failure in it. Returns the number of failing runs.
#[track_caller]
fn assert_same_json(place: &Place, arguments: &str) -> usize {
    let [one, eight] = [1, 8].map(|jobs| events(place, arguments, jobs));

    for (one, eight) in one.iter().zip(&eight) {
        assert!(one == eight, "{arguments}:\n{one}\n{eight}");
    }
    assert_eq!(one.len(), eight.len(), "{arguments}");
    assert!(one.last().unwrap()["findings"][0]["shrinking"].is_object());

    let is_failing = |event: &&Value| event["event"] == "run" && event["answer"] == "invalid";
    one.iter().filter(is_failing).count()
}

#[slow]
#[test]
fn a_simulation_gives_the_same_json() {
    let failing = |flags| {
        assert_same_json(
            &Place::new(),
            &format!("simulate raft --bugs local-read {flags}"),
        )
    };

    assert!(failing("--seeds 0..16") > 1);
    assert!(failing("--runs 40") > 1);
    assert_eq!(failing("--seeds 0..16 --expect invalid"), 1);
}

#[test]
fn only_the_runs_that_count_are_exported() {
    let place = Place::new();
    let flags = "--seeds 0..40 --expect invalid --shrink off -j 8 --export-events events";
    place
        .run(&format!("simulate raft --bugs local-read {flags}"))
        .with(0);

    let exported = place.path().join("events").read_dir().unwrap().count();
    assert_eq!(place.json("run.json")["runs"], exported);
}

#[slow]
#[test]
fn an_audit_of_a_maelstrom_program_gives_the_same_json() {
    let audit = format!(
        "audit maelstrom -w lin-kv --nodes 2 --ops 30 --faults none --seeds 0..4 -- {}",
        maelstrom::rust("kv-from-local-memory")
    );
    assert!(assert_same_json(&Place::new(), &audit) > 1);
}

#[needs(ptrace)]
#[slow]
#[test]
fn an_audit_of_a_server_gives_the_same_json() {
    let subject = file::file("forgets", "") + &schedule("kill", "", &[300, 600], 100);
    let place = Place::with("subject.toml", subject);
    let audit = "audit subject.toml --nodes 1 --clients 2 -w kv --keys 6 --time-limit 1 --seeds 0..3 --shrink-runs 4";
    let failing = |flags| assert_same_json(&place, &format!("{audit} {flags}"));

    assert!(failing("") > 1);
    assert_eq!(failing("--expect invalid"), 1);
    assert!(!place.latest().join("nodes/1").exists());
}
