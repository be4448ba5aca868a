//! Dumps of crashed nodes, which show damage that is repaired before the end of a run.
//!
//! At its first start, n2 stores the log `early`. All other starts store the log `healthy`, as a leader's repair would.

use tribunal_test_needs::{needs, slow};

use crate::audit::file::audit;
use crate::audit::protocol_events::store_with;
use crate::support::invocation::{Ended, Place};

const START: &str = r#"
if [ "$2" = n2 ] && [ ! -e wal ] && [ ! -e replaced ]; then cat "$1/early"; else cat "$1/healthy"; fi > new
mv new wal
truncate -s 64M preallocated
sync
"#;

const HEALTHY: &str = "append 1 1 a, append 2 2 b, append 3 2 c, commit 3";
const DIVERGED: &str = "append 1 1 a, append 2 1 X, append 3 1 Y, commit 2";

const ONE_RUN: &str = "--seed 0 --time-limit 1 --rate 20 --shrink off";

/// Turns `append 2 1 b, commit 2` into lines of events.
fn events(protocol: &str, short: &str) -> String {
    let line = |event: &str| {
        let (name, values) = event.split_once(' ').unwrap();
        let keys: &[&str] = match name {
            "append" => &["index", "term", "value", "group"],
            "learn" => &["slot", "value"],
            "deliver" => &["epoch", "counter", "value"],
            "commit" => &["index", "group"],
            _ => &["index", "value"],
        };
        let mut json = serde_json::json!({"tribunal": format!("{protocol}/1"), "event": name});
        for (key, value) in keys.iter().zip(values.split(' ')) {
            json[key] = value.parse().unwrap_or_else(|_| value.into());
        }
        format!("{json}\n")
    };
    short.split(", ").map(line).collect()
}

fn logs(protocol: &str, healthy: &str, early: &str) -> Place {
    let place = Place::with("start.sh", START);
    place.write("healthy", events(protocol, healthy));
    place.write("early", events(protocol, early));
    place
}

/// Returns a subject file in which these faults hit n2, one after the other.
fn subject(protocol: &str, faults: &[&str]) -> String {
    let mut tables = format!(
        "survives = ['disk', 'wipe', 'corruption']\n[events]\nprotocol = '{protocol}'\ndump = ['cat', '{{data}}/wal']\n"
    );
    for (fault, at_ms) in faults.iter().zip((200..).step_by(200)) {
        tables += &format!(
            "[[schedule]]\nfault = '{fault}'\nof = 'n2'\nat = '{at_ms}ms'\nfor = '20ms'\n"
        );
    }
    store_with("sh {here}/start.sh {here} {node}", &tables)
}

fn run(place: &Place, subject: &str) -> Ended {
    audit(
        place,
        subject,
        &format!("{ONE_RUN} --virtual-time --accept-untested faults"),
    )
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn repaired_damage_is_found_shrunk_and_replayed() {
    let place = logs("raft", HEALTHY, DIVERGED);
    // The shutdown repairs n2 too, so that shrinking cannot remove the crash.
    let repairing = r#"trap 'cp {here}/healthy wal; exit 0' TERM; \"$@\" & wait"#;
    let file = subject("raft", &["kill", "pause", "kill"]).replace(r#"exec \"$@\""#, repairing);
    audit(
        &place,
        &file,
        "--seed 0 --time-limit 1 --rate 20 --virtual-time",
    )
    .with(1)
    .says("violates state-machine-safety")
    .says("n2.crash-1.events.jsonl:2, after the crash at 0.")
    .says("n1.events.jsonl:2, at the end of the run")
    .says("from 3 to 1 fault");
    place.run("replay").with(1).says("after the crash at");

    for fault in ["disk:lose", "wipe"] {
        run(&place, &subject("raft", &[fault]))
            .with(1)
            .says("after the crash at 0.2");
    }
    audit(
        &place,
        &subject("raft", &["kill"]),
        &format!("{ONE_RUN} --real-time"),
    )
    .with(1)
    .says("after the crash at");
}

#[needs(shell, ptrace)]
#[test]
#[ignore = "slow; ci/nightly.sh runs it"]
fn only_committed_entries_are_compared() {
    let applied = "apply 1 a, apply 2 b, apply 3 c";
    let learned = "learn 1 a, learn 2 b, learn 3 c";
    let delivered = "deliver 1 1 a, deliver 2 1 b";
    for (code, protocol, healthy, early) in [
        (
            0,
            "raft",
            HEALTHY,
            "append 1 1 a, append 2 1 X, append 3 1 Y, commit 1, commit 4",
        ),
        (
            0,
            "raft",
            HEALTHY,
            "append 1 1 X, snapshot 1, append 1 1 X, append 2 2 b, append 3 2 torn, commit 3",
        ),
        (
            0,
            "raft",
            HEALTHY,
            "append 1 1 X other, append 2 1 Y other, commit 2 other",
        ),
        (1, "raft", applied, "apply 1 a, apply 2 X, apply 3 c"),
        (1, "paxos", learned, "learn 1 a, learn 2 X, learn 3 c"),
        (
            0,
            "zab",
            delivered,
            "deliver 1 1 a, deliver 1 2 X, deliver 1 3 Y",
        ),
        (1, "zab", delivered, "deliver 1 1 X, deliver 2 1 b"),
    ] {
        let place = logs(protocol, healthy, early);
        run(&place, &subject(protocol, &["kill"]))
            .with(code)
            .says("1 dump checked after a crash");
        if code == 0 {
            let files = place.latest().join("nodes/0").read_dir().unwrap();
            assert!(
                !files
                    .flatten()
                    .any(|it| it.file_name().to_string_lossy().contains("crash"))
            );
        }
    }
}

#[needs(shell, ptrace)]
#[test]
#[ignore = "slow; ci/nightly.sh runs it"]
fn a_skipped_dump_is_reported_and_is_no_failure() {
    let place = logs("raft", HEALTHY, DIVERGED);
    let killed = subject("raft", &["kill"]);
    let failing = "'sh', '-c', 'cat $0 && ! grep -q X $0'";
    let before_start =
        |file: &str, command: &str| file.replace("; exec", &format!("; {command} exec"));
    let torn = before_start(
        &subject("raft", &["disk:torn", "pause", "pause", "kill"]),
        "(sleep 0.1; seq 999 > unsynced) &",
    );

    for (file, reason) in [
        (killed.replace("'cat'", failing), "it failed"),
        (
            killed.replace("{data}/wal", "{here}/healthy"),
            "only files in {data}",
        ),
        (
            before_start(&killed, "test {node} != n2 || touch $(seq 1024);"),
            "a run copies at most 32 MiB",
        ),
        (subject("raft", &["kill"; 4]), "a run keeps only its last 3"),
        (
            before_start(
                &subject("raft", &["kill", "disk:lose"]),
                "seq 9 > unsynced; sleep 0.3;",
            ),
            "a fault may have torn",
        ),
        (
            subject("raft", &["corruption:bit-flip", "kill"]),
            "a fault may have torn",
        ),
    ] {
        run(&place, &file)
            .with(0)
            .says(&format!("a dump after a crash was skipped: {reason}"));
    }

    // Once the node has served again, its files can be trusted.
    run(&place, &torn)
        .with(0)
        .says("1 dump checked after a crash, 1 dump skipped");
}
