//! Each kind of answer, as it appears on a terminal with 80 columns and 24 lines.

use std::fs;
use std::path::Path;

use tribunal_test_needs::slow;

use crate::support::invocation::{Ended, Place};

/// The kinds of answers, each with a command that produces it. Shrinking always reaches its end here, so the texts do
/// not depend on the time.
const KINDS: [(&str, i32, &str); 10] = [
    ("valid", 0, "simulate --seeds 0..10"),
    ("unknown", 2, "simulate --seeds 0..2 --max-events 100"),
    (
        "stale-read",
        1,
        "simulate --bugs RD1 --properties none --seeds 0..9",
    ),
    ("property", 1, "simulate --bugs RF1 --seeds 0..5 --nodes 3"),
    (
        "transaction",
        1,
        "simulate --bugs TX9 --workload txn-list-append --seeds 0..9 --shrink off",
    ),
    (
        "bank",
        1,
        "simulate two-phase-commit --bugs TP12 --properties none --seeds 0..5 --shrink off --ops 20 --faults none --clients 3",
    ),
    (
        "convergence",
        1,
        "simulate gossip --bugs GD1 --properties none --seeds 0..9",
    ),
    (
        "liveness",
        1,
        "simulate zab --bugs ZB7 --nodes 3 --seeds 0..1 --max-events 5000 --shrink off",
    ),
    ("explored", 1, "explore raft --bugs RF1"),
    ("replayed", 1, "replay S-R5-3-RF4"),
];

/// Returns the answer. The time that the command took varies, so it is replaced by `… s`.
fn told(place: &Place, command: &str, code: i32) -> String {
    let mut command = place.command(command);
    let output = command.env("COLUMNS", "80").output().unwrap();
    let answer = Ended::from(output).with(code).out;
    let lines = answer.lines().map(|line| match line.split_once(" in ") {
        Some((before, after))
            if after.contains(" s") && (line.contains("ran ") || line.contains("covered ")) =>
        {
            let (_, rest) = after.split_once(" s").unwrap();
            format!("{before} in … s{rest}\n")
        }
        // The name of a run folder begins with the time.
        _ => match (
            line.split_once("target/tribunal/2"),
            line.find("/failures/"),
        ) {
            (Some((before, _)), Some(end)) => {
                format!("{before}target/tribunal/…{}\n", &line[end..])
            }
            _ => format!("{line}\n"),
        },
    });
    lines.collect()
}

#[slow]
#[test]
fn an_answer_fits_a_terminal() {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/terminal");
    let is_to_write = std::env::var_os("UPDATE_GOLDEN").is_some();
    for (kind, code, command) in KINDS {
        let place = Place::new();
        let answer = format!("$ tribunal {command}\n{}", told(&place, command, code));
        // The nodes' logs take a line for each node, and may scroll.
        let parts = answer
            .split("\n\n")
            .filter(|part| !part.starts_with("  index "));
        let lines = Vec::from_iter(parts).join("\n\n").lines().count();
        assert!(lines <= 24, "{answer}");
        for line in answer.lines().skip(1) {
            // Commands and paths are not wrapped, so that people can copy them.
            let is_copied = ["  reproduce ", "  next ", "  report "]
                .iter()
                .any(|label| line.starts_with(label));
            assert!(is_copied || line.chars().count() <= 80, "{line}");
        }
        let path = golden.join(format!("{kind}.txt"));
        if is_to_write {
            fs::create_dir_all(&golden).unwrap();
            fs::write(&path, &answer).unwrap();
        }
        let expected = fs::read_to_string(&path).unwrap_or_default();
        assert_eq!(answer, expected, "{kind}: UPDATE_GOLDEN=1 writes it anew");
    }
}
