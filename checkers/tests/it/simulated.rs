//! Histories as long as simulated runs, with crashed operations, are decided with few states.

use tribunal_checkers::{Answer, CheckRequest, check_history};
use tribunal_histories::{Invalid, Synthesis, SyntheticModel};

/// Judges a synthetic history, and returns how many states that took.
fn states(synthesis: Synthesis) -> u64 {
    let request = CheckRequest::new(synthesis.model.name);
    let verdict = check_history(&synthesis.history(), &request, &|| false).unwrap();
    let expected = match synthesis.invalid {
        None => Answer::Valid,
        Some(_) => Answer::Invalid,
    };
    assert_eq!(verdict.answer(), expected, "{synthesis:?}");
    verdict.statistics.states
}

#[test]
fn a_thousand_operations_with_crashes_take_few_states() {
    let late = Some(Invalid::Late);
    for (model, unique, keys) in [
        ("cas-register", false, 1),
        ("cas-register", false, 5),
        ("register", true, 1),
        ("kv", true, 4),
        ("list-append", true, 1),
        ("list-append", true, 5),
    ] {
        for (crashed, invalid) in [(0, None), (10, None), (40, None), (0, late), (40, late)] {
            for seed in 0..2 {
                let synthesis = Synthesis {
                    keys,
                    unique,
                    crashed,
                    invalid,
                    seed,
                    ..Synthesis::new(SyntheticModel::named(model).unwrap(), 1000)
                };
                let states = states(synthesis);
                assert!(states < 300_000, "{synthesis:?}: {states} states");
            }
        }
    }
}
