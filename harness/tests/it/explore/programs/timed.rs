//! Programs with timers: waits, the horizon, forwarding loops, and a second leader.

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::{Ended, Place};

const REGISTER: &str = "-w lin-kv --client 'write x 1; read x'";

fn place() -> Place {
    Place::with("timed.py", include_str!("timed.py"))
}

fn explore(place: &Place, flags: &str, mode: &str) -> Ended {
    place.run(&format!(
        "explore maelstrom --budget 10m {flags} -- python3 -S timed.py {mode}"
    ))
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_long_timer_may_expire_before_a_short_one_that_was_set_later() {
    let place = place();
    let flags = format!("{REGISTER} --nodes 1 --timeouts 2");

    explore(&place, &flags, "staging prints")
        .with(0)
        .says("--timeouts wait=1,2");
    explore(&place, &format!("{flags},wait=0"), "staging broken")
        .with(0)
        .says("no time passes between timeouts");
    explore(&place, &flags, "staging broken").with(1);
    explore(&place, &flags, "staging broken prints").with(1);
    place
        .run("replay -v")
        .with(1)
        .says("wait n0 until just before deadline 1");
}

#[needs(python3, ptrace)]
#[test]
fn a_printed_state_does_not_hide_its_age() {
    explore(
        &place(),
        &format!("{REGISTER} --nodes 1 --timeouts 1"),
        "ageing prints",
    )
    .with(1);
}

#[needs(python3, ptrace)]
#[test]
fn convergence_beyond_the_horizon_is_unknown() {
    explore(
        &place(),
        "-w g-set --nodes 2 --client 'add 1' --timeouts 0",
        "slow prints",
    )
    .with(2)
    .says("need longer to converge");
}

#[needs(python3, ptrace)]
#[test]
fn a_forwarding_loop_is_not_followed() {
    explore(
        &place(),
        &format!("{REGISTER} --nodes 2 --timeouts 0 --max-states 100"),
        "circling",
    )
    .with(2)
    .says("never succeeded")
    .says("forwarded in a loop");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn open_bounds_reach_a_second_leader() {
    let place = place();
    let flags = format!("{REGISTER} --grain exchanges --max-states 250");

    explore(&place, &flags, "elected broken prints")
        .with(1)
        .says("stale read");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "exhausts the search that the previous test begins; ci/nightly.sh runs it"]
fn a_pass_with_open_bounds_names_its_second_leader() {
    let flags = format!("{REGISTER} --grain exchanges --max-states 250");
    explore(&place(), &flags, "elected prints")
        .with(0)
        .says("2 leaders, a completed write, and a read after it");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_program_that_elects_must_fail_over() {
    let flags = "-w lin-kv --client 'write x 1; read x' --grain exchanges --max-states 80";
    explore(&place(), flags, "elected no-failover prints")
        .with(2)
        .says("no second leader")
        .says("--accept-untested leaders");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_second_leader_in_a_random_run_must_serve_a_client() {
    let flags = "-w lin-kv --client 'write x 1' --timeouts 0 --begin 'fire n0' --grain exchanges --deep-states 1";
    explore(&place(), flags, "elected reports")
        .with(0)
        .says("8 random runs");
    explore(&place(), flags, "elected reports idle-successors")
        .with(2)
        .says("no operation succeeded after a change of leader");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn random_runs_go_beyond_the_bounds() {
    let flags = "-w lin-kv --client 'write x 1' --timeouts 0 --begin 'fire n0' --grain exchanges --deep-states";
    explore(
        &place(),
        &format!("{flags} 1"),
        "elected reports votes-twice",
    )
    .with(1)
    .says("election-safety");
    explore(&place(), &format!("{flags} 9"), "elected broken")
        .with(1)
        .says("a random run with faults");
}

#[needs(python3, ptrace)]
#[test]
fn a_timer_beyond_the_horizon_fires_after_a_wait() {
    explore(
        &place(),
        &format!("{REGISTER} --nodes 1 --timeouts 1"),
        "expiring",
    )
    .with(1);
}

#[needs(python3, ptrace)]
#[test]
fn frequent_pings_do_not_hide_a_rare_timer() {
    let flags = format!("{REGISTER} --nodes 2 --timeouts 1,wait=0");
    explore(&place(), &flags, "pinging")
        .with(1)
        .says("stale read");
}

#[needs(python3, ptrace)]
#[test]
fn a_delayed_vote_counts_and_a_lost_one_does_not() {
    for (verb, code) in [("delay", 0), ("break", 2)] {
        let flags = format!(
            "-w lin-kv --nodes 2 --actors 1 --client 'write x 1; read x' --timeouts 0 --begin '{verb} 1' --begin 'fire n0' --begin release"
        );
        explore(&place(), &flags, "elected").with(code);
    }
}

#[needs(python3, ptrace)]
#[test]
fn a_slow_start_is_no_election() {
    explore(
        &place(),
        "-w lin-kv --client 'write x 1; read x' --max-states 20",
        "warming prints",
    )
    .with(0);
}
