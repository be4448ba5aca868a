//! Every command that reaches a verdict writes a run folder, which `replay` and `shrink` accept.

use std::fs;

use crate::check::command::{READ_2, WRITE};
use crate::support::invocation::Place;

#[test]
fn the_latest_failure_is_replayed_and_shrunk_and_stays_the_latest() {
    for command in [
        "simulate --bugs RD1 --seed 4 --shrink off",
        "explore raft --bugs RF5 --crashes 1 --terms 1 --timeouts 2 --set pre_vote=false",
    ] {
        let place = Place::new();
        place.run(command).with(1);
        let latest = fs::read_link(place.latest()).unwrap();
        place.run_all(
            "1 replay => identical
             0 shrink --search off => shrunk
             1 replay target/tribunal/latest",
        );
        assert_eq!(fs::read_link(place.latest()).unwrap(), latest);
    }
}

#[test]
fn a_shrunk_trace_does_not_turn_a_stale_read_into_a_lost_write() {
    Place::new().run_all(
        "1 simulate --bugs local-read --properties none --seed 4 => stale read
         1 replay => stale read",
    );
}

#[test]
fn a_check_is_replayed_and_shrunk_with_its_flags_and_without_its_file() {
    let place = Place::with("h.jsonl", [WRITE, READ_2].concat().replace("read", "get"));
    let checked = place
        .run("check h.jsonl -m register --rename get=read -q")
        .with(1);
    fs::remove_file(place.path().join("h.jsonl")).unwrap();

    assert_eq!(place.run("replay -q").with(1).out, checked.out);
    assert_eq!(place.run("shrink -q").with(0).out, checked.out);
    place.run("shrink -o small").with(64).says("has no trace");
}

#[test]
fn a_run_without_a_recording_says_what_to_do() {
    Place::new().run_all(
        "64 replay => there is no run in target/tribunal
         0 simulate --seeds 0..2
         64 replay => no recorded failure
         74 shrink gone => no such trace",
    );
}

#[test]
fn a_check_needs_no_folder_for_its_verdict() {
    let place = Place::with("h.jsonl", WRITE);
    place.write("target", "");
    let ended = place.run("check h.jsonl -m register --junit j.xml").with(0);
    assert!(
        ended.err.contains("--out-dir") && !ended.out.contains("index.html"),
        "{ended:?}"
    );
    assert!(place.read("j.xml").contains("h.jsonl"));
}

#[test]
fn a_file_name_cannot_control_the_terminal() {
    let name = "a\u{1b}]0;b\u{7}.jsonl";
    let place = Place::with(name, [WRITE, READ_2].concat());
    for files in [name.to_owned(), format!("{name} {name}.gone")] {
        let ended = place.run(&format!("check {files} -m register -v --color always"));
        assert!(
            !format!("{}{}", ended.out, ended.err).contains("\u{1b}]"),
            "{ended:?}"
        );
        ended.with(1).says("a\\u001b]0;b");
    }
}

#[test]
fn the_runs_of_tests_are_replayed_and_cleaned() {
    let place = Place::with("bad.jsonl", [WRITE, READ_2].concat());
    place.write("good.jsonl", WRITE);
    place.run_all(
        "1 check bad.jsonl -m register --out-dir target/tribunal/test_a
         0 check good.jsonl -m register --out-dir target/tribunal/test_b
         1 replay => test_a/latest
         0 simulate --seeds 0..2
         64 replay => no recorded failure
         0 clean --keep 0 => removed 4 runs",
    );
    assert!(!place.path().join("target/tribunal/test_a").exists());
}

#[test]
fn a_renamed_run_keeps_its_age() {
    let place = Place::with("h.jsonl", WRITE);
    let renamed = place.path().join("target/tribunal/bug-123");
    place.run("check h.jsonl -m register").with(0);
    fs::rename(place.latest().canonicalize().unwrap(), &renamed).unwrap();

    place.run_all(
        "0 check h.jsonl -m cas-register
         0 clean --keep 1 => removed 1 run",
    );
    assert!(place.latest().exists() && !renamed.exists());
}
