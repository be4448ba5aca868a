//! A new fault needs a column of the table, and a new kind of subject needs a row.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use regex_lite::Regex;
use tribunal_engine::plan::nemesis::FAMILIES;

use super::cell::faults_of;
use super::{FAULTS, WAYS};
use crate::support::invocation::Place;

const HARNESS: &str = env!("CARGO_MANIFEST_DIR");

/// The file of each implementation of `Subject`, and a row that runs it.
const SUBJECTS: &[(&str, &str)] = &[
    ("live/src/plan.rs", "live"),
    ("maelstrom/src/subject.rs", "maelstrom_stepped"),
    ("audit/src/server/subject.rs", "server_real"),
    ("audit/src/world/mod.rs", "server_virtual"),
    ("simulator/src/plan/subject.rs", "built_in"),
    (
        "simulator/src/testing/asynchronous/subject.rs",
        "asynchronous",
    ),
];

/// The implementations that only pass each run on or make none, and inject no faults themselves.
const WRAPPERS: &[&str] = &[
    "audit/src/server/real_time.rs",
    "simulator/src/exporting.rs",
    "engine/src/driver/subtotal/outline.rs",
    "engine/src/investigate/regression/excuse.rs",
    "simulator/src/explore/deep.rs",
];

/// Each subcommand of `tribunal audit`, and a row that runs it.
const AUDITS: &[(&str, &str)] = &[
    ("file", "server_virtual"),
    ("maelstrom", "maelstrom_stepped"),
];

/// Returns the first group of each match.
fn captures(pattern: &str, text: &str) -> Vec<String> {
    let pattern = Regex::new(pattern).unwrap();
    pattern
        .captures_iter(text)
        .map(|found| found[1].to_owned())
        .collect()
}

/// Returns the file of each implementation of `Subject` below a path, except in tests.
fn implementations(path: &Path) -> Vec<String> {
    if ["target", "tests", "tests.rs"]
        .iter()
        .any(|name| path.ends_with(name))
    {
        return Vec::new();
    }
    if path.is_dir() {
        let entries = fs::read_dir(path).unwrap();
        return entries
            .flat_map(|entry| implementations(&entry.unwrap().path()))
            .collect();
    }
    if path.extension().is_none_or(|extension| extension != "rs") {
        return Vec::new();
    }

    let code = fs::read_to_string(path).unwrap();
    let lines = code.lines().take_while(|line| *line != "mod tests {");
    let found =
        lines.filter(|line| line.contains(" Subject for ") || line.contains("::Subject for "));
    let file = path.strip_prefix(HARNESS).unwrap().display();
    found.map(|_| file.to_string()).collect()
}

#[track_caller]
fn assert_have_rows(mut found: Vec<String>, rows: &[(&str, &str)], exempt: &[&str]) {
    let mut listed = exempt.to_vec();
    for (name, way) in rows {
        assert!(WAYS.contains(way), "the table has no row `{way}`");
        listed.push(name);
    }

    found.sort_unstable();
    listed.sort_unstable();
    assert_eq!(found, listed, "add a row to matrix.rs, and list it here");
}

#[test]
fn every_fault_has_a_column() {
    // The error for an unknown claim lists all optional faults.
    let subject = format!(
        "{}survives = [\"?\"]",
        include_str!("programs/subject.toml")
    );
    let refusal = Place::with("subject.toml", subject)
        .run("audit subject.toml")
        .err;
    let claims = captures("expected one of: (.*)", &refusal).concat();

    let families = FAMILIES.iter().map(|family| family.name.to_owned());
    let faults: BTreeSet<_> = families.chain(captures("([a-z-]+)", &claims)).collect();
    let columns = FAULTS
        .iter()
        .flat_map(|it| faults_of(it))
        .map(str::to_owned)
        .collect();
    assert_eq!(faults, columns, "add a column to matrix.rs\n{refusal}");
}

#[test]
fn every_kind_of_subject_has_a_row() {
    assert_have_rows(implementations(Path::new(HARNESS)), SUBJECTS, WRAPPERS);
}

#[test]
fn every_kind_of_audit_has_a_row() {
    let help = Place::new().run("audit help").with(0).out;
    let commands = captures(r"(?s)Commands:(.*?)\n\n", &help).concat();
    assert_have_rows(captures(r"\n  (\S+)", &commands), AUDITS, &["help"]);
}
