//! The commands that are printed about a failure work: every planted bug here is found, replayed and shrunk.

use std::process::Command;

use serde_json::Value as Json;
use tribunal_test_needs::{needs, slow};
use tribunal_test_support::on_two_threads;

use crate::support::invocation::Place;
use crate::support::says;

/// Returns the command on the line with this label.
fn printed(text: &str, label: &str) -> String {
    let mut lines = text.lines().map(str::trim_start);
    let line = lines.find_map(|line| line.strip_prefix(label));
    let line = line.unwrap_or_else(|| panic!("no `{label}` in\n{text}"));
    let command = line.trim().strip_prefix("tribunal ");
    command.expect("a command of ours").to_owned()
}

/// Finds a bug, and runs every command that the report suggests.
fn found_replayed_and_small(bug: &str, violated: &[&str]) {
    let place = Place::new();
    let command =
        format!("simulate --runtime plain --bugs {bug} --seeds 0..40 --expect invalid -v");
    let text = &place.run(&command).with(0).out;
    assert!(text.starts_with("✗ INVALID  "), "{text}");
    says(text, &["planted bug ", &format!("({bug})")]);
    let finding = &place.json("verdict.json")["findings"][0];
    let property = finding["violated"].as_str().unwrap();
    assert!(violated.contains(&property), "{finding}");
    assert_eq!(finding["replays"], true, "{finding}");
    let steps = finding["shrinking"]["to"].as_u64().expect("it was shrunk");
    assert!(steps < 100, "{bug}: {steps} steps are too many for people");

    let replay = printed(text, "replay ") + " -v --until 0";
    let replayed = place.run(&replay).with(1).out;
    assert!(replayed.starts_with("✗ INVALID  "), "{replayed}");
    says(&replayed, &["identical: "]);
    let again = printed(text, "all flags ") + " --message-format json --shrink off";
    let digest = format!("\"digest\":{}", finding["digest"]);
    says(&place.run(&again).with(1).out, &[&digest]);
}

#[slow]
#[test]
fn planted_bugs_are_found_replayed_and_made_small() {
    let bugs: [(&str, &[&str]); 4] = [
        // A stale read of a deposed leader.
        ("RD1", &["RI17"]),
        // An entry of an old term is committed by counting.
        ("RF4", &["RI8", "RI5"]),
        // A write is acknowledged before its commit.
        ("CL5", &["linearizability"]),
        // A vote without a look at the log.
        ("RF1", &["RI5"]),
    ];
    on_two_threads(&bugs, |(bug, violated)| {
        found_replayed_and_small(bug, violated)
    });
}

/// Returns the folder of a failure and its text, after checking that these files exist. The script in the folder must
/// reproduce the failure.
pub(crate) fn kept(place: &Place, finding: &Json, files: &str) -> (String, String) {
    let fingerprint = finding["fingerprint"].as_str().unwrap();
    let folder = format!("failures/{fingerprint}");
    for name in files.split(' ') {
        let file = place.file(&format!("{folder}/{name}"));
        assert!(!file.is_empty(), "{name}");
    }
    let script = place.latest().join(&folder).join("replay.sh");
    let mut shell = Command::new("/bin/sh");
    shell.env("TRIBUNAL", env!("CARGO_BIN_EXE_tribunal"));
    assert_eq!(shell.arg(script).output().unwrap().status.code(), Some(1));
    let text = place.file(&format!("{folder}/README.txt"));
    (folder, text)
}

#[needs(shell)]
#[test]
fn a_failure_is_told_in_the_same_words_everywhere() {
    let place = Place::new();
    let found = place.run("simulate --runtime plain --bugs RF1 --seeds 0..20 --nodes 3 -v");
    let finding = &place.json("verdict.json")["findings"][0];
    let files = "trace.jsonl trace.full.jsonl history.jsonl history.edn counterexample.json";
    let (folder, text) = kept(&place, finding, files);
    let text = text.trim_end();
    // The terminal has the statistics before the last lines.
    let (evidence, _) = text.rsplit_once("\n\n").unwrap();
    says(&found.with(1).out, &[evidence]);
    says(&place.file("summary.md"), &[text.lines().next().unwrap()]);
    says(&place.file("index.html"), &["<article id="]);
    let in_json = serde_json::to_string(text).unwrap();
    says(&place.file("events.jsonl"), &[&in_json]);
    let first = text.lines().next().unwrap();
    says(&place.file("junit.xml"), &[first.trim()]);
    let seeds = place.file(&format!("{folder}/seeds.txt"));
    let count = finding["seeds"].as_array().unwrap().len();
    assert_eq!(seeds.lines().count(), count);
}
