//! Every part must recover in every run, and a slow or idle part is not stuck.
//!
//! Each test here has one real mechanism. The cases of the rule are in `harness/engine/src/recovery/tests/`.

use tribunal_test_needs::{needs, slow};

use super::compiled;
use crate::support::invocation::Place;

const SUBJECT: &str = include_str!("parts.toml");
pub(super) const AUDIT: &str =
    "audit parts.toml --virtual-time --jobs 1 --clients 3 --keys 2 --rate 20 --time-limit 3";

const DUMP: &str = "[events]\nprotocol = 'raft'\ndump = ['{here}/parts', 'dump', '{data}/copy']\n";

/// Two workers that take the orders from a folder. `{back}` runs when one starts again.
const WORKERS: &str = r#"
parameters.back = ":"
group.queue = { command = ["sleep", "1000"], ports = [] }
workload.orders.mix = [{ f = "order", numbered = true }]
faults.recovery_ms = 6000
output.eventually_ms = 3000
output.at_least_once.receipt = { operation = "order", match = 'done (?<key>\d+)' }

[group.worker]
count = 2
command = ["sh", "-c", """
mkdir started || {back}
cd {data.queue}; set -C; n=1
while sleep 0.3; do
    while [ -e $n.taken ]; do n=$((n + 1)); done
    [ ! -e $n ] || {{ true > $n.taken && echo done $n; }}
done"""]

[client]
command = ["sh", "-c", """while IFS=':}}' read -r _ _ n _; do : > {data.queue}/$n; echo '{{"type": "ok"}}'; done"""]
workloads = ["orders"]
"#;

/// Two nodes that pass a lock back and forth. `{back}` runs when one starts again.
const LOCK: &str = r#"
parameters.back = ":"
faults.recovery_ms = 4000
output.exclusive.turn = { begin = "enter", end = "leave" }

[group.holder]
count = 2
ports = []
command = ["sh", "-c", """
mkdir started || {back}
while sleep 0.1; do [ -e ../leaked ] || flock ../lock sh -c 'echo enter; sleep 0.2; echo leave'; done"""]
"#;

/// Returns a schedule that restarts a node shortly before the end of a run.
pub(super) fn restart(node: &str) -> String {
    format!("[[schedule]]\nfault = 'kill'\nof = '{node}'\nat = '1.8s'\nfor = '0.8s'\n")
}

/// Returns a folder with the store, and its subject file with some more lines.
pub(super) fn store(more: &str) -> Place {
    let place = compiled("parts", include_str!("parts.c"));
    place.write("parts.toml", format!("{SUBJECT}{more}"));
    place
}

/// Audits seed 0. Each line has an exit code, further arguments, and after `=>` a part of the output.
#[track_caller]
fn audits(place: &Place, table: &str) {
    for line in table.lines() {
        let (code, rest) = line.trim().split_once(' ').unwrap();
        place.run_all(&format!("{code} {AUDIT} --seed 0 --shrink off {rest}"));
    }
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn each_node_must_answer_its_final_reads() {
    audits(
        &store(&restart("n3")),
        "0 --set it=works => all 3 nodes accept writes; survives the loss of any one node (kill)
         1 --set it=node-refuses => n3 failed every final read for 4
         2 --set it=cas-never => no cas succeeded",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_store_may_serve_only_at_its_leader() {
    audits(
        &store(""),
        "0 --set it=only-leader --faults none => only refused requests",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_replica_has_time_while_it_makes_progress() {
    audits(
        &store(&restart("n3")),
        "0 --set it=events,slow
         1 --set it=events,copy-stops => cannot install the snapshot
         0 -w set --set read=COPY --set it=slow
         1 -w set --set read=COPY --set it=copy-stops => lost",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_silent_follower_shows_when_the_cluster_depends_on_it() {
    let place = store(&restart("n3"));
    audits(
        &place,
        "1 --set it=copy-stops => completed no update without n1",
    );
    place.run_all("0 replay --set it=needs-all");
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_promised_failover_is_tested() {
    audits(
        &store(&restart("n3")),
        "0 --set it=needs-n2 => no write within 4 s without n2",
    );
    audits(
        &store(&format!("tolerates = 'minority'\n{}", restart("n3"))),
        "1 --set it=needs-n2 => completed no update without n2
         0 --set it=needs-n2 --faults none => `tolerates` needs pauses",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_dump_shows_a_follower_that_no_quorum_needs() {
    audits(
        &store(&format!("{DUMP}{}", restart("n3"))),
        "0 --set it=needs-n2,slow
         1 --set it=needs-n2,copy-stops => n3 did not catch up",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_stuck_replica_is_shrunk_kept_and_accepted() {
    let audit = format!("{AUDIT} --seed 0 --nearby-runs 1 --shrink-runs 6");
    store(&restart("n3")).run_all(&format!(
        "1 {audit} --set it=events,copy-stops => nodes/0-smaller
         0 keep --accept known
         0 {audit} --set it=events,copy-stops => known
         1 {audit} --set it=events,copy-stops,key-stops --shrink off => key y"
    ));
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn an_accepted_stuck_node_excuses_no_stuck_cluster() {
    let place = store(&restart("n3"));
    audits(&place, "1 --set it=cas-stops,here");
    place.run("keep --accept known").with(0);
    audits(
        &place,
        "1 --set it=cas-stops => the cluster completed no `cas`",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn an_invalid_run_waits_only_if_failures_are_accepted() {
    let place = store(&format!(
        "[output]\nnever.complaint = 'cannot'\n{}",
        restart("n3")
    ));
    place.write(
        "parts.toml",
        place.read("parts.toml").replace("4000", "30000"),
    );
    let waited_s = || place.file("nodes/0/n3.log").matches("cannot").count();

    audits(&place, "1 --set it=events,copy-stops => complaint");
    assert!(waited_s() < 20, "{}", waited_s());

    place.run("keep --accept known").with(0);
    audits(
        &place,
        "1 --set it=events,copy-stops => did not catch up for 30 s",
    );
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn each_worker_must_take_jobs_again() {
    let audit = "audit jobs.toml --virtual-time --shrink off --time-limit 3 --rate 8 --clients 1";
    Place::with("jobs.toml", format!("{WORKERS}{}", restart("n3"))).run_all(&format!(
        "1 {audit} --set 'back=sleep 999' => finished no job for 6 s"
    ));
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_lock_must_be_taken_again() {
    let audit = "audit lock.toml --virtual-time --shrink off --time-limit 4";
    Place::with("lock.toml", format!("{LOCK}{}", restart("n2"))).run_all(&format!(
        "1 {audit} --set 'back=: > ../leaked' => did not take `turn` for 4 s"
    ));
}
