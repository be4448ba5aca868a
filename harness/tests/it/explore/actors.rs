//! The default searches of an actor, on the small Raft among the examples.

#[path = "../../../examples/library/raft/src/node.rs"]
#[expect(unreachable_pub, reason = "the example is a crate of its own")]
mod node;

use node::{Mistake, Raft, Timer};
use tribunal::prelude::*;
use tribunal::testing::{Grain, Topic};
use tribunal_test_needs::slow;

#[slow]
#[test]
fn classic_mistakes_are_found_without_bounds() {
    for (mistake, parts) in [
        (
            Mistake::VotesByLength,
            ["violates leader-completeness", "disk.term = 3"],
        ),
        (
            Mistake::FollowersDoNotSave,
            [".crashes(1)", "disk.log = []"],
        ),
        (
            Mistake::CommitsOldTerms,
            ["violates current-term-commit", "Grain::Turns"],
        ),
    ] {
        let failure = explore::<Raft>().config(mistake).run().unwrap_err();
        assert!(parts.iter().all(|it| failure.contains(it)), "{failure}");
    }
}

#[slow]
#[test]
fn a_pass_needs_two_writers_and_a_second_leader() {
    let text = explore::<Raft>().states(12_000).run().unwrap().to_string();
    assert!(
        text.contains("write x 2") && text.contains("2 leaders in"),
        "{text}"
    );
    assert!(text.lines().count() <= 16, "{text}");

    let failure = explore::<Raft>().states(250).run().unwrap_err();
    assert_eq!(failure.reason, Reason::Unknown, "{failure}");
    let failure = explore::<Raft>()
        .actors(2)
        .contacts(0)
        .states(3_000)
        .run()
        .unwrap_err();
    assert_eq!(failure.reason, Reason::Unknown, "{failure}");
}

#[test]
fn a_property_is_checked_only_where_it_could_have_failed() {
    let line_of_property = |terms| {
        let search = explore::<Raft>()
            .client("write x 1")
            .grain(Grain::Turns)
            .contacts(1)
            .breaks(0);
        let text = search.timeouts(3).terms(terms).run().unwrap().to_string();
        let line = text
            .lines()
            .find(|line| line.contains("leader-completeness"));
        line.unwrap().to_owned()
    };
    assert!(line_of_property(1).contains("no step could have violated"));
    assert!(line_of_property(2).starts_with("  checked"));
}

#[test]
fn a_search_can_begin_with_a_leader() {
    let search = explore::<Raft>()
        .client("write x 1")
        .timeouts_of(Timer::Election, 0)
        .timeouts(0);
    assert!(
        search
            .clone()
            .run()
            .unwrap_err()
            .contains("never succeeded")
    );
    search.clone().begin("fire n1 Election").assert_valid();

    let without_exchanges = search.accept_untested(Topic::ALL).breaks(1).run();
    assert_eq!(without_exchanges.unwrap_err().reason, Reason::Refused);
}
