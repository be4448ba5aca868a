//! `tribunal spread`: statistics of gossip, for correct and for broken protocols.

use tribunal_test_needs::slow;

use crate::support::invocation::Place;

#[slow]
#[test]
fn correct_gossip_is_as_theory_has_it() {
    let ended = Place::new().run("spread -q --nodes 8,16 --trials 10");
    assert!(ended.with(0).out.starts_with("✓ VALID"));
}

#[slow]
#[test]
fn a_row_that_is_outside_says_why() {
    Place::new().run_all(
        "1 spread --what anti-entropy --nodes 64 --trials 50 --bugs GD4 => push took 63.00 rounds on average
         0 spread --what anti-entropy --nodes 64 --trials 50 --bugs GD3 --expect invalid -q",
    );
}

#[test]
fn rows_are_for_programs_and_for_eyes() {
    let place = Place::new();
    let small = "--what anti-entropy --nodes 8..16 --trials 60";
    let spread = format!("spread {small} --message-format json --plot spread.svg");
    let lines = place.run(&spread).json();
    assert_eq!(lines.len(), 7, "{lines:?}");
    assert_eq!(lines[0]["row"]["name"], "push");
    assert_eq!(lines[0]["row"]["measured"]["trials"], 60);
    assert_eq!(lines[6]["type"], "finished");
    assert_eq!(lines[6]["cases"], 6);
    let svg = place.read("spread.svg");
    let has_mode = svg.starts_with("<svg ") && svg.contains("push-pull");
    assert!(has_mode, "{svg}");
}

#[test]
fn sizes_that_are_none_are_a_mistake_of_usage() {
    Place::new().run_all(
        "64 spread --nodes 1
         64 spread --bugs RF1",
    );
}

#[test]
fn a_small_sample_proves_no_deviation() {
    for seed in 0..4 {
        Place::new().run_all(&format!(
            "0 spread --what anti-entropy --nodes 8 --trials 3 --seed {seed}"
        ));
    }
}
