//! Choices that depend on a remainder of the seed are made in one place, where their periods can be compared.

use std::path::PathBuf;

use regex_lite::Regex;

use super::{modules, workspace};

const ALLOWED: [&str; 3] = [
    "harness/engine/src/plan/choices.rs",
    // Unpacks the seeds of a warm-up and of branches from one number.
    "harness/engine/src/plan/lineage.rs",
    // The defaults of a crate that is also used without the engine.
    "harness/virtual-time/src/choices.rs",
];

/// Returns whether code divides or masks a value that is called `seed` or `…_seed`.
fn divides_a_seed(code: &str) -> bool {
    let seed = r"(\b|_)seed( \( \)| \)| as \w+| [-+^] \w+)*";
    let division = r"(%|/|& \w|\. (is_multiple_of|(checked_|wrapping_)?(rem|div)(_euclid)?) )";

    let mut tokens = modules::tokens(code);
    tokens.retain(|token| !token.contains('"'));
    code.contains("seed")
        && Regex::new(&format!("{seed} {division}"))
            .unwrap()
            .is_match(&tokens.join(" "))
}

#[test]
fn no_other_file_takes_a_remainder_of_a_seed() {
    let mut files: Vec<_> = modules::crates(workspace())
        .iter()
        .filter(|src| src.starts_with(workspace().join("harness")))
        .flat_map(|src| modules::sources(src))
        .filter(|(_, code)| divides_a_seed(code))
        .map(|(path, _)| path.strip_prefix(workspace()).unwrap().to_owned())
        .collect();
    files.sort();

    assert_eq!(
        files,
        ALLOWED.map(PathBuf::from),
        "add the choice to `SeedChoices`"
    );
}

#[test]
fn a_planted_remainder_is_found() {
    for code in [
        "self.seed % 2",
        "turn(seed) / count",
        "(seed + 1) as usize % 3",
        "timing_seed\n.is_multiple_of(4)",
        "run.seed() & 1",
    ] {
        assert!(divides_a_seed(code), "{code}");
    }
    for code in [
        "seed // % 2",
        "\"seed / 2\"",
        "a == seed && b",
        "seeds / 2",
        "seed(&self)",
    ] {
        assert!(!divides_a_seed(code), "{code}");
    }
}
