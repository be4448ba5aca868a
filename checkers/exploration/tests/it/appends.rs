//! Clients that append: their reads are judged as lists, and a history that no model knows is not a pass.

use tribunal_exploration::{Budget, Cut, Exploration, WRONG_HISTORY};
use tribunal_protocols::zab::Zab;

use super::searched::{cluster, explored, only};

/// Explores one server whose client may send an operation twice.
fn asked(bug: Option<&str>, operations: [&str; 2]) -> Exploration {
    let budget = Budget {
        operations: vec![operations.map(str::to_owned).to_vec()],
        timeouts: only("decide", 1),
        resends: 1,
        term: Some(1),
        ..Budget::default()
    };
    explored(cluster::<Zab>(1, &[], bug), budget)
}

#[test]
fn an_element_that_is_appended_twice_is_seen() {
    let operations = ["append x 1", "read x"];
    let right = asked(None, operations);
    assert_eq!((right.cut, right.path.is_none()), (None, true));
    let wrong = asked(Some("ZB30"), operations).path;
    assert_eq!(wrong.expect("it is found").violated, WRONG_HISTORY);
}

#[test]
fn operations_of_two_models_are_refused() {
    let found = asked(None, ["write x 1", "append x 2"]);
    assert!(matches!(found.cut, Some(Cut::Misfit(_))), "{:?}", found.cut);
}

#[test]
fn a_local_read_passes_only_if_step_rules_judge_it() {
    let operations = ["write x 1", "local-read x"];

    let judged = asked(None, operations);
    assert_eq!((judged.cut, judged.path.is_none()), (None, true));

    // A planted bug turns the rules off. This one has no effect on a register.
    let unjudged = asked(Some("ZB30"), operations);
    assert!(
        matches!(unjudged.cut, Some(Cut::Misfit(_))),
        "{:?}",
        unjudged.cut
    );
}
