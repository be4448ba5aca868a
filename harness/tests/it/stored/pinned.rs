//! Command lines keep their plans, and seeds their runs, because regression files and campaigns store both.
//!
//! Each line of a table in `tests/stored/pinned` has a `command`, which may begin with variables, and what is `expected`
//! of it.

use std::fs;

use serde_json::{Value as Json, json};
use tribunal_test_needs::{needs, slow};

use super::{place_with, sample};
use crate::support::invocation::{Ended, Place};

/// Runs a command, with a report in JSON.
fn run(place: &Place, line: &str) -> Ended {
    let words = shell_words::split(line).unwrap();
    let variables = Vec::from_iter(words.iter().map_while(|word| word.split_once('=')));

    let mut command = place.command(&shell_words::join(&words[variables.len()..]));
    command.envs(variables);
    command.env("TRIBUNAL_MESSAGE_FORMAT", "json");

    let ended = Ended::from(command.output().unwrap());
    assert!(matches!(ended.code, Some(0..=2)), "{line}: {ended:?}");
    ended
}

/// Compares what is observed of each command in a table with what is expected, and lists all differences.
fn assert_pinned(table: &str, observe: impl Fn(&Place, &[Json]) -> Json) {
    let table = fs::read_to_string(sample(table)).unwrap();
    let mut differences = Vec::new();
    for row in table.lines() {
        let row: Json = serde_json::from_str(row).unwrap();
        let (line, expected) = (row["command"].as_str().unwrap(), &row["expected"]);
        let place = place_with(&[
            "pinned/subject.toml",
            "pinned/tribunal.toml",
            "programs/register.py",
        ]);

        let observed = observe(&place, &run(&place, line).json());
        if observed != *expected {
            differences.push(format!("{line}\n  was {expected}\n  is  {observed}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

/// Removes the fields that are null, false or empty, so that a new flag changes no row.
fn remove_unset(json: &mut Json) {
    if let Json::Object(fields) = json {
        fields.retain(|_, value| ![Json::Null, json!(false), json!([])].contains(value));
        fields.values_mut().for_each(remove_unset);
    }
}

#[needs(python3)]
#[slow]
#[test]
fn seeds_keep_their_digests() {
    assert_pinned("pinned/seeds.jsonl", |_, events| {
        let runs = events.iter().filter(|it| it["event"] == "run");
        let runs = runs.map(|it| format!("{} {}", it["seed"], it["digest"].as_str().unwrap()));
        let mut runs = Vec::from_iter(runs);
        runs.sort();
        runs.into()
    });
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn audits_keep_their_plans() {
    assert_pinned("pinned/audits.jsonl", |place, _| {
        let mut plan = place.json("nodes/0/world.json")["run"]["audit"].take();
        remove_unset(&mut plan);
        plan
    });
}

#[needs(python3, ptrace)]
#[test]
fn explorations_keep_their_states() {
    assert_pinned("pinned/explorations.jsonl", |_, events| {
        let result = events.last().unwrap();
        let search = result.get("exploration").unwrap_or(&result["searches"][0]);
        let progress = &search["progress"];
        json!({"answer": result["answer"], "states": progress["distinct"], "depth": progress["depth"]})
    });
}
