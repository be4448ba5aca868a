//! A search follows values to the disk, and retries updates, of a store that has its folder at any path.

use tribunal_test_needs::{needs, slow};

use super::compiled;
use crate::support::invocation::Place;

const SUBJECT: &str = include_str!("journal.toml");
const SEARCH: &str = "audit journal.toml --faults kill --jobs 1 --runs 6";

fn journal(subject: &str) -> Place {
    let place = compiled("journal", include_str!("journal.c"));
    place.write("journal.toml", subject);
    place
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_crash_is_aimed_at_the_call_that_drops_a_value() {
    let place = journal(&SUBJECT.replace("retry = true", ""));
    let failed = place.run(&format!("{SEARCH} --set how=removes-first --shrink off"));
    failed
        .with(1)
        .says("lost write")
        .says("dropped it by removing journal");

    place.run_all(
        "1 replay => dropped it by removing journal
         0 keep
         1 replay tribunal-regressions.txt => still fails",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_retry_must_not_take_effect_again() {
    let place = journal(SUBJECT);
    place.run_all(&format!(
        "0 {SEARCH}
         1 {SEARCH} --set how=forgets-ids --shrink off => was sent again with the same ids
         0 audit journal.toml --self-test"
    ));
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_node_can_have_its_folder_at_a_fixed_path() {
    let fixed = r#""/var/lib/journal/data"]
        volumes = ["/var/lib/journal/data"]"#;
    let place = journal(&SUBJECT.replace(r#""."]"#, fixed));
    place.run_all(&format!(
        "0 audit journal.toml --faults kill,disk --seeds 0..2
         1 {SEARCH} --set how=removes-first --shrink off => removing journal
         64 audit journal.toml --real-time => only in virtual time"
    ));
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_restart_has_its_own_arguments() {
    let place = journal(&SUBJECT.replace(r#"["again"]"#, "[]"));
    place.run_all("1 audit journal.toml --faults kill --seed 0 --shrink off");
}
