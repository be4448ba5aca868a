//! The commands around an audit accept what a user would try, and name the real cause if they cannot help.

use tribunal_test_needs::{needs, slow};

use super::store;
use crate::support::invocation::Place;

const AUDIT: &str =
    "audit store.toml --virtual-time --time-limit 1 --clients 2 --keys 8 --shrink off";

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_failure_of_a_replay_with_other_parameters_is_kept() {
    let place = store("");
    place.run_all(&format!(
        "0 {AUDIT} --faults kill
         1 replay --set how=cache"
    ));

    let kept = place.run("keep --message-format json").with(0).json();
    assert_eq!(kept[0]["trial"]["state"], "fails");
    assert!(place.read("tribunal-regressions.txt").contains("how=cache"));

    place.run("shrink --jobs 1 --shrink-runs 2").with(0);
    assert_eq!(
        place.json("verdict.json")["findings"][0]["shrinking"]["tried"],
        2
    );

    // Now the replayed run is a shrunk one.
    place.run_all(
        "1 replay target/tribunal/latest --set how=none --out-dir again
         0 keep again/latest --regressions other.txt",
    );
    assert!(place.read("other.txt").contains("how=none"));
}

#[test]
fn a_trace_is_not_shrunk_by_runs() {
    Place::new().run_all("64 shrink S-R6 --shrink-runs 2 => need an audit in virtual time");
}

#[test]
fn two_nodes_have_no_minority() {
    Place::new().run_all(
        "2 simulate raft --nodes 2 --seed 0 --faults kill:minority => a minority of 2 is empty
         2 simulate raft --nodes 2 --seed 0 --faults kill:minority,pause => a minority of 2 is empty",
    );
}

#[needs(cc, ptrace)]
#[test]
fn only_the_selected_workload_needs_its_operations() {
    let place = store("");
    place.write(
        "store.toml",
        place
            .read("store.toml")
            .replace("operation.write", "operation.add"),
    );

    place.run(AUDIT).with(64).says("needs [operation.write]");
    let ended = place.run(&format!("{AUDIT} --workload counter --faults all,reset -v"));
    ended.says("workload counter, faults all,reset");
}
