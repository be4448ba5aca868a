//! Runs the conformance suite in `tests/conformance`, and holds it against the table of calls and the manual.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

use syscalls::Sysno;
use tribunal_test_needs::needs;

use super::table;
use crate::arch::{FSTATAT, superseded};
use crate::{Ending, Outcome, World};

const CRATE: &str = env!("CARGO_MANIFEST_DIR");
const MANUAL: &str = "docs/reference/system-calls.md";

/// Seed 2 also pre-empts threads.
const SEEDS: [u64; 3] = [1, 2, 2];

struct Runs {
    native: String,
    worlds: [Outcome; SEEDS.len()],
}

static RUNS: LazyLock<Runs> = LazyLock::new(|| {
    let folder = tempfile::tempdir().unwrap();
    let suite = folder.path().join("conformance");
    let source = Path::new(CRATE).join("tests/conformance/main.c");
    output_of(
        Command::new("cc")
            .args(["-w", "-o"])
            .args([&suite, &source]),
    );

    Runs {
        native: output_of(Command::new(&suite).arg("native")),
        worlds: SEEDS.map(|seed| World::new(&suite).args(["world"]).seed(seed).run().unwrap()),
    }
});

fn output_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{command:?}");
    assert!(output.status.success(), "{command:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[needs(ptrace, cc)]
#[test]
fn a_world_answers_as_linux_does() {
    for outcome in &RUNS.worlds {
        let world = String::from_utf8_lossy(&outcome.stdout);
        let mut differences = String::from_utf8_lossy(&outcome.stderr).into_owned();
        for (native, world) in RUNS.native.split("# ").zip(world.split("# ")) {
            let case = native.lines().next().unwrap_or_default();
            for (expected, found) in native.lines().zip(world.lines()).filter(|it| it.0 != it.1) {
                differences += &format!("{case}:\n  expected {expected}\n  found    {found}\n");
            }
        }

        assert!(differences.is_empty(), "\n{differences}");
        assert_eq!(outcome.ending, Ending::Exited { code: 0, signal: 0 });
        assert_eq!(world, RUNS.native);
    }
}

#[needs(ptrace, cc)]
#[test]
fn the_suite_replays() {
    let [_, first, second] = &RUNS.worlds;
    assert_eq!(first.digest, second.digest);
}

#[needs(ptrace, cc)]
#[test]
fn every_row_has_a_case() {
    let called = BTreeSet::from_iter(
        RUNS.native
            .lines()
            .filter_map(|line| line.split('(').next()),
    );
    let has_row = |call: &Sysno| {
        let (canonical, _) = superseded::canonical(call.id().into(), [0; 6]);
        table::rows().any(|(row, _)| row == call || i64::from(row.id()) == canonical)
    };

    // C has one name for this call on both architectures.
    let name = |call: Sysno| {
        if call == FSTATAT {
            "newfstatat"
        } else {
            call.name()
        }
    };
    let missing = Vec::from_iter(
        Sysno::iter()
            .filter(has_row)
            .map(name)
            .filter(|it| !called.contains(it)),
    );
    assert!(
        missing.is_empty(),
        "tests/conformance has no case for {missing:?}"
    );
}

#[needs(ptrace, cc)]
#[test]
fn the_manual_lists_exactly_the_intended_differences() {
    let manual = std::fs::read_to_string(Path::new(CRATE).join("../..").join(MANUAL)).unwrap();
    let listed = manual
        .lines()
        .filter_map(|line| line.strip_prefix("| `")?.split('`').next());
    let intended = RUNS
        .native
        .lines()
        .filter_map(|line| line.split_once(" @")?.1.split(' ').next());
    assert_eq!(
        BTreeSet::from_iter(listed),
        BTreeSet::from_iter(intended),
        "{MANUAL}"
    );
}
