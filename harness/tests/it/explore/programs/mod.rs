//! `explore maelstrom` on small programs. `ci/tests/explore-programs.py` searches whole implementations.

mod branches;
mod invariants;
mod timed;

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::{Ended, Place};

const REGISTER: &str = "-w lin-kv --timeouts 0 --client 'write x 1; read x'";

fn place() -> Place {
    Place::with("node.py", include_str!("node.py"))
}

fn explore(place: &Place, flags: &str, mode: &str) -> Ended {
    place.run(&format!(
        "explore maelstrom {flags} -- python3 -S node.py {mode}"
    ))
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_crash_keeps_only_files_and_its_counterexample_replays() {
    let (place, flags) = (place(), format!("{REGISTER} --nodes 1 --crashes 1"));
    explore(&place, &flags, "durable")
        .with(0)
        .says("12 states")
        .says("one schedule of threads");

    let ended = explore(&place, &flags, "volatile")
        .with(1)
        .says("crashes and restarts");
    assert!(!ended.out.contains("depends on clocks"));
    place.run("replay").with(1).says("identical: 9 steps");
    place.run("shrink").with(0).says("no step can be removed");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn every_node_must_answer_also_after_a_restart() {
    let place = place();
    for (flags, mode, code, text) in [
        ("--nodes 2", "standby", 0, "n1 only refused"),
        ("--nodes 2", "deaf-follower", 2, "no client of n1"),
        (
            "--nodes 1 --crashes 1",
            "deaf-later",
            2,
            "after that node's restart",
        ),
        (
            "--nodes 1 --crashes 1",
            "read-only-later",
            2,
            "no write succeeded",
        ),
    ] {
        explore(
            &place,
            &format!("{REGISTER} {flags}"),
            &format!("durable {mode}"),
        )
        .with(code)
        .says(text);
    }
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_program_that_stores_must_survive_restarts_without_being_asked_to() {
    let (place, flags) = (place(), format!("{REGISTER} --nodes 1 --deep-states 1"));
    for (mode, code, text) in [
        ("", 0, "nodes crash between inputs"),
        ("read-only-later", 2, "no write succeeded after a restart"),
        ("empties-file", 1, "a random run"),
    ] {
        explore(&place, &flags, &format!("durable one-key {mode}"))
            .with(code)
            .says(text);
    }
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn the_default_clients_need_every_operation_and_a_second_key() {
    let (place, flags) = (place(), "-w lin-kv --nodes 1 --timeouts 0 --budget 10m");
    explore(&place, flags, "volatile").with(1);
    explore(&place, flags, "volatile one-key")
        .with(2)
        .says("`cas x 1 3` never succeeded")
        .says("no success");
    explore(&place, flags, "volatile one-key write-once")
        .with(2)
        .says("`write x 100` never succeeded");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_restart_does_not_turn_the_clock_back() {
    let (place, flags) = (
        place(),
        "-w unique-ids --nodes 1 --crashes 1 --timeouts 0 --client 'generate; generate'",
    );
    explore(&place, flags, "clock").with(0);
    explore(&place, flags, "counter")
        .with(1)
        .says("generated twice");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn services_give_every_answer_that_they_may_and_have_no_faults() {
    let (place, flags) = (place(), format!("{REGISTER} --nodes 2 --duplicates 1"));
    explore(&place, &flags, "lin-kv")
        .with(2)
        .says("19 states")
        .says("no path had a duplicate");
    explore(&place, &flags, "seq-kv").with(1).says("stale read");
    explore(&place, &flags, "lww-kv").with(1).says("stale read");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn nodes_must_converge_after_a_lost_message() {
    let (place, flags) = (place(), "-w g-set --nodes 2 --timeouts 0 --client 'add 1'");
    explore(&place, flags, "gossips-always")
        .with(0)
        .says("convergence holds");
    explore(&place, flags, "gossips-once").with(1);
    place.run("replay -v").with(1).says("lose n");
}

#[needs(python3, ptrace)]
#[test]
fn an_expired_lease_depends_on_clocks() {
    let flags =
        "-w lin-kv --nodes 2 --begin 'invoke n0 write x 1' --client 'write x 2; read x' --timeouts";
    explore(&place(), &format!("{flags} 0"), "lease")
        .with(2)
        .says("`write x 2` never succeeded");

    let place = place();
    explore(&place, &format!("{flags} 1"), "lease")
        .with(2)
        .says("depends on clocks");
    place
        .run("replay target/tribunal/latest/explore.jsonl")
        .with(2);
}

#[needs(python3, ptrace)]
#[test]
fn an_incomplete_state_is_not_used_and_is_shown_by_two_histories() {
    let flags = format!("{REGISTER} --nodes 1 --client 'write x 2' -v");
    let ended = explore(&place(), &flags, "hides-value")
        .with(0)
        .says("state of n0 is incomplete")
        .says("by their inputs");
    assert_eq!(ended.out.matches("inputs of n0").count(), 2);
}

#[needs(python3, ptrace)]
#[test]
fn a_protocol_and_a_program_have_the_same_json() {
    let place = place();
    let fields =
        |ended: Ended| Vec::from_iter(ended.with(0).json()[0].as_object().unwrap().keys().cloned());
    let program = explore(
        &place,
        &format!("{REGISTER} --nodes 1 --message-format json"),
        "durable",
    );
    let protocol =
        place.run("explore raft --nodes 1 --timeouts 1 --client 'write x 1' --message-format json");
    assert_eq!(fields(program), fields(protocol));
}

#[needs(python3, ptrace)]
#[test]
fn the_next_command_keeps_the_clients_that_the_program_serves() {
    let place = place();
    let passed = explore(&place, &format!("{REGISTER} --nodes 1"), "volatile one-key").with(0);
    let (_, next) = passed.out.split_once("next       tribunal ").unwrap();
    place.run(next.trim()).with(0);

    let refused = explore(
        &place,
        "-w lin-kv --nodes 1 --timeouts 0",
        "volatile one-key",
    );
    assert!(!refused.with(2).out.contains("--budget"));
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn nodes_without_events_prevent_a_pass_and_prove_no_missing_quorum() {
    let (place, flags) = (place(), format!("{REGISTER} --nodes 3 --actors 1"));
    for (mode, code, text) in [
        ("one-reports-terms", 2, "only 1 of 3 nodes printed events"),
        ("one-reports", 2, "election-quorum cannot be judged"),
        ("all-report", 1, "without a majority"),
    ] {
        explore(&place, &flags, mode).with(code).says(text);
    }
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_broken_program_gets_a_clear_message() {
    let (place, flags) = (place(), format!("{REGISTER} --nodes 1"));
    for (mode, code, text) in [
        ("exits", 1, "no reads today"),
        ("floods", 1, "flooded its output"),
        ("bad-reply", 1, "must be read_ok or error"),
        ("hangs", 2, "n0 hangs"),
        ("", 69, "exited before it answered init"),
    ] {
        explore(&place, &flags, mode).with(code).says(text);
    }
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn open_bounds_are_raised_until_a_limit() {
    let (place, flags) = (place(), "-w unique-ids --nodes 1 --budget 10m");
    explore(&place, flags, "counter")
        .with(0)
        .says("--timeouts wait=1,1")
        .says("--client 'generate; generate'");
    explore(&place, &format!("{flags} --max-states 10"), "counter")
        .with(0)
        .says("--client generate --client generate");
    explore(&place, &format!("{flags} --max-states 2"), "counter").with(2);
}

#[needs(python3, ptrace)]
#[test]
fn no_option_is_ignored() {
    let place = place();
    for (flags, code, text) in [
        ("--checkpoint night", 64, "--checkpoint does not apply"),
        ("--grain rounds", 64, "use `--grain packets`"),
        ("--level causal", 64, "--level does not apply"),
        ("--client 'add 1'", 64, "no operation `add 1`"),
        ("--begin 'fire n7'", 64, "not a step for --begin"),
        ("--begin 'break 1'", 64, "must be followed by"),
        ("--timeouts election=1", 2, "no node had a timer `election`"),
        ("--timeouts 0 --terms 1", 2, "--terms needs protocol events"),
    ] {
        let flags = format!("-w lin-kv --nodes 1 --client 'read x' {flags}");
        explore(&place, &flags, "durable").with(code).says(text);
    }
    place.run_all(
        "64 explore maelstrom => name a workload and a program
         64 explore raft -- ./raft.py => need `tribunal explore maelstrom`",
    );
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn random_runs_restart_a_node_after_each_kind_of_update() {
    let (place, flags) = (
        place(),
        format!("{REGISTER} --nodes 1 --crashes 1 --deep-states 1"),
    );
    explore(&place, &flags, "durable one-key volatile-cas")
        .with(1)
        .says("a random run");
    place.run("replay").with(1).says("identical");
}
