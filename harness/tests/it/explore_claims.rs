//! The claims of `tribunal explore` on built-in protocols: which property is violated, and what was reached.

use crate::invocation::Place;

#[test]
fn a_broken_rule_is_followed_to_its_harm_which_replays_and_shrinks() {
    Place::new().run_all(
        "1 explore raft --bugs RF4 => violates leader-completeness
         1 replay => violates leader-completeness
         0 shrink --search off => violates leader-completeness",
    );
}

#[test]
fn a_search_that_needs_the_step_rules_is_left_out_without_them() {
    let ended =
        Place::new().run("explore raft --properties log-matching --max-states 100 --deep-states 0");
    assert!(!ended.with(2).says("state limit").out.contains("local-read"));
}

#[test]
fn the_result_says_what_was_reached() {
    let place = Place::new();
    let search = "explore raft --grain exchanges --set pre_vote=false --client 'write x 1'";

    place.run_all(&format!(
        "0 {search} --timeouts election=2 --client 'read x' => 2 leaders, a completed write, and a read after it
         0 {search} --timeouts election=1 --client 'read y' => 1 leader, a completed write, but no read after it"
    ));
}
