//! `tribunal audit maelstrom` with only a workload and a program. Programs that others wrote by the protocol's rules
//! are judged correctly, however unusual they are.

use std::process::Command;

use tribunal_test_needs::{needs, slow};

use crate::audit::maelstrom::{audit, rust};
use crate::support::invocation::{Ended, Place};
use crate::support::says;

/// What is printed if a program needs timers.
const HAS_TIMERS: &str = "so it runs in virtual time instead of being stepped";

fn judged(flags: &str, program: &str) -> Ended {
    audit(&Place::new(), flags, &rust(program))
}

#[slow]
#[test]
fn what_the_protocol_allows_is_valid() {
    for (workload, program) in [
        ("broadcast", "gossip-without-type"),
        ("echo", "errors-without-code"),
        ("echo", "asks-before-init-ok"),
        ("echo", "echo-by-a-pool"),
        ("echo", "echo-by-idle-threads"),
        ("echo", "echo-that-starts-slowly"),
        ("unique-ids", "long-ids"),
        ("unique-ids", "ids-from-n0"),
        ("unique-ids", "is-not-deterministic"),
    ] {
        let flags = format!("--workload {workload} --nodes 2 --seeds 0..1");
        let ended = judged(&flags, program).with(0);
        says(&ended.out, &["✓ VALID  "]);
        assert!(!ended.err.contains(HAS_TIMERS), "{program}: {}", ended.err);
        says(&ended.out, &["add them with --faults swarm"]);
    }
}

#[test]
fn a_read_that_fails_says_nothing_of_the_key() {
    let flags = "--workload lin-kv --nemesis none --seeds 0..2";
    let ended = judged(flags, "keys-that-are-elsewhere");
    assert!(!ended.out.contains("INVALID"), "{}", ended.out);
}

#[needs(ptrace)]
#[slow]
#[test]
fn programs_with_timers_run_in_virtual_time() {
    for (workload, program) in [
        ("echo", "uses-a-timer"),
        ("echo", "echo-that-polls"),
        ("broadcast", "broadcast-by-the-clock"),
        ("broadcast", "broadcast-by-a-slow-clock"),
    ] {
        let ended = judged(
            &format!("--workload {workload} --nodes 3 --time-limit 3 --seeds 0..1"),
            program,
        )
        .with(0);
        says(&ended.out, &["✓ VALID  ", "virtual time"]);
        says(&ended.err, &[HAS_TIMERS]);
    }
}

/// Messages of clients take no time. Otherwise, they would arrive after the copies that they should overtake.
#[slow]
#[test]
fn a_copy_that_is_on_its_way_is_missed() {
    let flags = "--workload lin-kv --nemesis none --latency 100 --latency-dist constant --seeds 0..4 --shrink off";
    let ended = judged(flags, "kv-with-late-copies").with(1);
    says(&ended.out, &["not linearizable"]);
}

#[needs(shell)]
#[test]
fn a_program_that_ends_while_it_starts_cannot_be_started() {
    let place = Place::with("late.sh", "sleep 1; echo no configuration >&2; exit 1");
    for flags in ["", "--real-time"] {
        let ended = audit(&place, &format!("--workload echo {flags}"), "sh late.sh");
        says(
            &ended.with(69).err,
            &["exited before it answered init", "no configuration"],
        );
    }
}

#[test]
fn the_flags_of_maelstrom_are_known() {
    let place = Place::new();
    let example = rust("echo");
    let (file, program) = example.split_once(' ').unwrap();
    let flags = "-w echo --nodes n1,n2 --test-count 2 --rate 12.5 --time-limit 1.5 --nemesis partition \
                 --nemesis-interval 0.2 --key-count 2";
    let command = format!("audit maelstrom --bin {file} {flags} -- {program}");
    let ended = place.run(&command);
    says(&ended.with(0).out, &["2 seeds", "2 nodes"]);
    let trace = "--workload echo --nodes n1,n2 --seed 0 --nemesis none --ops 3";
    audit(&place, trace, &example).with(0);
    says(&place.file("trace.jsonl"), &["start n2"]);
}

#[needs(namespaces)]
#[test]
fn where_programs_cannot_be_watched_that_is_said_at_once() {
    let hidden = |command: &str| {
        let script = format!("mount -t tmpfs none /proc && {command}");
        let mut shell = Command::new("unshare");
        shell.args(["--user", "--map-root-user", "--mount", "sh", "-c", &script]);
        shell.output()
    };

    let place = Place::new();
    let tribunal = env!("CARGO_BIN_EXE_tribunal");
    let folder = place.path().display();
    let run = |flags: &str| {
        let program = rust("echo");
        let flags = format!("--workload echo --nemesis none --out-dir {folder} {flags}");
        let output = hidden(&format!("{tribunal} audit maelstrom {flags} -- {program}"));
        Ended::from(output.expect("unshare starts"))
    };
    says(&run("").with(69).err, &["use `--real-time`"]);
    run("--real-time --time-limit 1 --fail-on invalid").with(0);
}

#[test]
fn a_stepped_run_has_the_size_that_was_asked_for() {
    // Each client also reads the one key at the end.
    for (size, least) in [("--ops 700", 701), ("--clients 50", 200)] {
        let place = Place::new();
        let flags = format!("--workload lin-kv --nodes 1 --keys 1 --faults none --seed 0 {size}");
        audit(&place, &flags, &rust("lin-kv")).with(0);

        let operations = place.file("history.jsonl").matches("\"invoke\"").count();
        assert!(operations >= least, "{size}: {operations}");
    }
}

#[needs(python3, ptrace)]
#[test]
fn a_run_that_is_too_slow_for_its_operations_says_so() {
    let place = Place::new();
    place.write(
        "slow.py",
        r#"import json, sys, time
for message in map(json.loads, sys.stdin):
    time.sleep(0.2)
    body = message["body"]
    body |= {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#,
    );

    let flags = "--virtual-time -w echo --nodes 1 --faults none --seed 0 --ops 400 --rate 1000";
    let ended = audit(&place, flags, "python3 slow.py").with(0);
    says(&ended.out, &["of 400 operations on average"]);
}

/// The node cannot be faster than this, however idle the machine is.
#[needs(python3)]
#[test]
fn the_time_of_the_first_run_is_reported() {
    let program = r#"import json, sys, time
while time.process_time() < 0.3:
    pass
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    body.update(type=body["type"] + "_ok", in_reply_to=body["msg_id"])
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"#;
    let place = Place::with("slow.py", program);
    let flags = "--workload echo --nodes 1 --ops 5 --faults none --seed 0 --node-timeout 10m";
    audit(&place, flags, "python3 slow.py").with(0);

    let elapsed_ms = place.json("verdict.json")["conclusion"]["elapsed_ms"].as_u64();
    assert!(elapsed_ms >= Some(250), "{elapsed_ms:?}");
}
