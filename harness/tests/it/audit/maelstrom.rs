//! `tribunal audit maelstrom`: correct programs pass in two languages. Broken programs fail with an explanation.
//! Programs that violate the protocol are reported. The same seed gives the same run.

use std::path::{Path, PathBuf};

use tribunal_test_needs::{needs, slow};
use tribunal_test_support::volume::scaled;

use crate::support::examples::example;
use crate::support::invocation::{Ended, Place};
use crate::support::says;

/// Returns the command for an example program in Rust.
pub(crate) fn rust(program: &str) -> String {
    format!("{} {program}", example("maelstrom"))
}

/// Returns the command for an example program in Python.
fn python(program: &str) -> String {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("examples/maelstrom/python");
    // The one on the path may be a version manager's shell script, which starts slowly.
    let mut system = ["/usr/bin/python3", "/usr/local/bin/python3"].into_iter();
    let interpreter = system.find(|path| Path::new(path).exists());
    let interpreter = interpreter.unwrap_or("python3");
    format!("{interpreter} -B {}", folder.join(program).display())
}

/// Audits a program, with the complete output.
pub(crate) fn audit(place: &Place, flags: &str, program: &str) -> Ended {
    place.run(&format!(
        "audit maelstrom --run-timeout 20m -v {flags} -- {program}"
    ))
}

/// Requires that a program passes under all faults of the swarm.
fn passes(workload: &str, program: &str, size: &str) {
    let flags = format!("--workload {workload} --faults swarm {size} --check-determinism 3");
    let ended = audit(&Place::new(), &flags, program).with(0);
    says(&ended.out, &["✓ VALID  ", "run twice: identical"]);
}

#[slow]
#[test]
fn correct_programs_in_rust_pass_for_every_workload() {
    let workloads = "echo unique-ids broadcast g-set g-counter pn-counter lin-kv kafka txn-list-append \
                     txn-rw-register";
    for workload in workloads.split(' ') {
        passes(
            workload,
            &rust(workload),
            &format!("--seeds 0..{}", scaled(4)),
        );
    }
}

#[needs(python3)]
#[slow]
#[test]
fn correct_programs_in_python_pass_for_every_workload() {
    for (workload, program) in [
        ("echo", "echo.py"),
        ("unique-ids", "unique_ids.py"),
        ("broadcast", "broadcast.py"),
        ("g-set", "g_set.py"),
        ("g-counter", "counter.py"),
        ("pn-counter", "counter.py"),
        ("lin-kv", "lin_kv.py"),
    ] {
        passes(
            workload,
            &python(program),
            "--seeds 0..1 --nodes 2 --ops 60 --accept-untested nodes",
        );
    }
}

/// Requires that a broken program fails with this explanation, and that the failure replays after a little
/// shrinking. The correct program must pass with the same seed.
fn fails(workload: &str, faults: &str, broken: &str, because: &str) {
    let flags =
        format!("--workload {workload} --faults {faults} --nodes 3 --ops 60 --check-determinism 0");
    let search = format!("{flags} --seeds 0..50 --jobs 1 --shrink-runs 3 --expect invalid");
    let place = Place::new();
    let found = audit(&place, &search, &rust(broken)).with(0);
    says(&found.out, &[" INVALID  ", because]);
    let finding = &place.json("verdict.json")["findings"][0];
    assert_eq!(finding["replays"], true, "{finding}");
    assert_eq!(finding["shrinking"]["tried"], 3, "{finding}");

    let command = finding["replay_command"].as_str().expect("it replays");
    let command = command.trim_start_matches("tribunal ");
    let replayed = place.run(&format!("{command} -v")).with(1);
    says(&replayed.out, &["identical: ", "  step  n0  n1 "]);

    let control = format!(
        "{flags} --accept-untested faults --seed {}",
        finding["seeds"][0]
    );
    audit(&place, &control, &rust(workload))
        .with(0)
        .says("✓ VALID  ");
}

#[slow]
#[test]
fn broken_programs_are_found_and_explained() {
    // The workload, the faults, the program, and a part of the explanation.
    let broken = "\
        lin-kv none kv-from-local-memory: not linearizable
        broadcast partition broadcast-that-forgets: lost element
        unique-ids kill ids-that-repeat: was generated twice
        pn-counter none counter-that-loses: not a possible sum of the additions
        g-set none set-that-duplicates: more than once
        kafka none kafka-of-its-own: violates kafka
        txn-list-append none transactions-that-lose: not strict-serializable";
    for line in broken.lines() {
        let (program, because) = line.split_once(": ").unwrap();
        let words: Vec<_> = program.split_whitespace().collect();
        fails(words[0], words[1], words[2], because);
    }
}

#[slow]
#[test]
fn a_node_that_stops_writing_after_its_restart_is_not_live() {
    fails(
        "lin-kv",
        "kill",
        "kv-that-stops-writing",
        "n0 completed no `",
    );
}

#[slow]
#[test]
fn a_failure_is_shrunk_to_a_few_steps() {
    let place = Place::new();
    let flags = "--workload kv --faults none --nodes 2 --ops 40 --seed 0";
    audit(&place, flags, &rust("kv-from-local-memory"))
        .with(1)
        .says("stale read");

    let shrinking = &place.json("verdict.json")["findings"][0]["shrinking"];
    let steps = |name: &str| shrinking[name].as_u64().expect("it was shrunk");
    assert!(steps("to") < steps("from") / 4, "{shrinking}");
}

/// Programs that violate the protocol, and parts of the reports about them.
const MISBEHAVING: &str = r#"
    writes-no-json: wrote a line that is not a message: Thank you for your message! … expected value
    ends: exited unexpectedly (exit status: 7) … panic: I cannot go on … please echo
    floods: flooded its output with … and again
    is-an-impostor: sent a message as "n9"
    answers-something-else: answered {"echo":"please echo … the reply to echo must be echo_ok or error"#;

fn breaks_the_protocol(flags: &str, program: &str, parts: &[&str]) {
    let flags = format!("--workload echo --faults none --nodes 2 --seed 0 --shrink off {flags}");
    let ended = audit(&Place::new(), &flags, &rust(program)).with(1);
    says(&ended.out, parts);
    says(&ended.out, &["violates maelstrom-protocol"]);
}

#[slow]
#[test]
fn programs_that_break_the_protocol_are_told_so() {
    for line in MISBEHAVING.trim().lines() {
        let (program, parts) = line.trim().split_once(": ").unwrap();
        let parts: Vec<_> = parts.split(" … ").collect();
        breaks_the_protocol("", program, &parts);
        breaks_the_protocol("--real-time --time-limit 2", program, &parts);
    }
    let parts = ["stopped reading: it is blocked on something other than its input"];
    breaks_the_protocol("", "stops-reading", &parts);
    let flags = "--real-time --time-limit 4 --clients 4n --rate 100";
    let parts = [
        "stopped reading, with ",
        "bytes unread on its standard input",
    ];
    breaks_the_protocol(flags, "stops-reading", &parts);
}

fn does_not_answer_init(flags: &str) {
    let parts = ["did not answer init with init_ok", "Does the program flush"];
    breaks_the_protocol(flags, "does-not-answer-init", &parts);
}

#[test]
fn a_program_that_does_not_answer_init_is_told_to_flush() {
    does_not_answer_init("");
}

#[test]
#[ignore = "waits for 20 s; ci/nightly.sh runs it"]
fn a_program_that_does_not_answer_init_in_real_time_is_told_to_flush() {
    does_not_answer_init("--real-time --time-limit 2");
}

#[needs(shell)]
#[slow]
#[test]
fn a_node_that_asks_a_stranger_again_and_again_floods() {
    let program = r#"
        read init
        echo '{"src":"n0","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}'
        while read line; do echo '{"src":"n0","dest":"n9","body":{"type":"ask","msg_id":1}}'; done"#;
    let place = Place::with("asks.sh", program);
    let flags = "--workload echo --faults none --nodes 1 --seed 0 --shrink off";
    let ended = audit(&place, flags, "sh asks.sh").with(1);
    says(
        &ended.out,
        &[" flooded its output with 1001 lines", r#""dest":"n9""#],
    );
}

#[needs(shell)]
#[slow]
#[test]
fn a_program_that_cannot_be_started_is_unavailable() {
    let place = Place::new();
    let missing = audit(&place, "--workload echo", "no-such-program").with(69);
    says(&missing.err, &["`no-such-program` is not on PATH"]);
    let ends = audit(&place, "--workload echo --seed 0", "sh -c false").with(69);
    says(
        &ends.err,
        &["exited before it answered init (exit status: 1)"],
    );
    audit(&place, "--workload txn", "true").with(64);
    audit(&place, "--workload echo --faults clock", "true").with(64);
}

#[test]
fn a_program_that_is_not_deterministic_is_told_where_it_parts() {
    let place = Place::new();
    let flags =
        "--workload unique-ids --faults none --nodes 2 --seeds 0..2 --ops 20 --check-determinism 1";
    let ended = audit(&place, flags, &rust("is-not-deterministic")).with(3);
    let parts = [
        "NONDETERMINISTIC  two runs of the same seed differ",
        "seed 0, line ",
    ];
    says(&ended.out, &parts);
    let parting = place.json("parting.json");
    assert_ne!(parting["lines"][0], parting["lines"][1], "{parting}");
}

#[test]
fn real_time_has_the_same_faults() {
    let flags =
        "--workload lin-kv --faults all --fault-interval 0.3 --real-time --time-limit 4 --rate 40";
    let correct = format!("audit maelstrom -v {flags} -- {}", rust("lin-kv"));
    let ended = Place::new().run_until_decided(&correct).with(0);
    let faults = [" kill", " packet fault", " partition", " pause"];
    says(&ended.out, &faults);
    says(&ended.out, &["runs in real time cannot be repeated"]);

    let flags = "--workload lin-kv --faults none --real-time --time-limit 1 --rate 40 --runs 50 --expect invalid";
    let found = audit(&Place::new(), flags, &rust("kv-from-local-memory"));
    says(
        &found.with(0).out,
        &["not linearizable", "This run used real time"],
    );
}

#[test]
fn standard_error_and_histories_are_kept() {
    let place = Place::new();
    let flags = "--workload echo --faults none --nodes 2 --seed 7 --shrink off";
    audit(&place, flags, &rust("ends")).with(1);
    let nodes = ["nodes/7/n0.stderr", "nodes/7/n1.stderr"].map(|name| place.latest().join(name));
    let kept = nodes.map(|path| std::fs::read_to_string(path).unwrap_or_default());
    says(&kept.concat(), &["panic: I cannot go on"]);
    says(&place.file("verdict.json"), &["maelstrom-protocol"]);
    says(&place.file("history.jsonl"), &["please echo"]);
    says(&place.file("trace.jsonl"), &["start n1"]);
}

#[slow]
#[test]
fn availability_is_judged_where_it_is_asked_for() {
    let place = Place::new();
    let flags = "--faults packet --seeds 0..3 --time-limit 4 --shrink off --availability";

    // These nodes need each other to answer.
    let total = format!("--workload lin-kv {flags} total");
    let ended = audit(&place, &total, &rust("lin-kv")).with(1);
    says(&ended.out, &["operations succeeded"]);
    let a_tenth = format!("--workload lin-kv {flags} 0.1");
    audit(&place, &a_tenth, &rust("lin-kv")).with(0);

    // These answer every request by themselves.
    let total = format!("--workload echo {flags} total");
    audit(&place, &total, &rust("echo")).with(0);
}
