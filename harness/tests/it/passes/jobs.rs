//! The promises of job queues and locks in `[output]`, and restart policies.

use tribunal_test_needs::{needs, slow};

use super::audits;
use crate::support::invocation::Place;

const JOBS: &str = include_str!("jobs.toml");
const AUDIT: &str = "jobs.toml --virtual-time --rate 4 --seed 0 --faults none";

/// Two nodes that each hold a lock once for `{hold}` seconds, at the times `{first}` and `{second}`.
const LOCK: &str = r#"
parameters = { first = "1", second = "1", hold = "0.01" }
group.first.command = ["sh", "-c", "mkdir once && sleep {first} && echo enter && sleep {hold} && echo leave; exec sleep 99"]
group.first.ports = []
group.second.command = ["sh", "-c", "sleep {second}; echo enter; sleep {hold}; echo leave; exec sleep 99"]
output.exclusive.lock = { begin = "enter", end = "leave" }
"#;

fn fault(kind: &str, group: &str, at: &str, length: &str) -> String {
    format!("[[schedule]]\nfault = '{kind}'\nof = '{group}'\nat = '{at}'\nfor = '{length}'\n")
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn each_order_is_processed_exactly_once() {
    audits(
        &Place::with("jobs.toml", JOBS),
        AUDIT,
        "0 --set 'job=[ $n != 2 ] || sleep 6'
         1 --set 'job=[ $n != 2 ] || continue' => order 2 was acknowledged, but never processed
         0 --set 'job=sleep 2'",
    );
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn one_accepted_loss_excuses_no_stuck_worker() {
    let audit = format!("audit {AUDIT} --time-limit 2 --clients 1 --shrink off --nearby-runs 1");
    Place::with("jobs.toml", JOBS).run_all(&format!(
        "1 {audit} --set 'job=[ $n != 2 ] || continue'
         0 keep --accept known
         0 {audit} --set 'job=[ $n != 2 ] || continue'
         1 {audit} --set 'job=[ $n != 2 ] || sleep 99' => exceeds the accepted"
    ));
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn the_self_test_knows_the_properties() {
    let place = Place::with("jobs.toml", JOBS);
    place.run("audit jobs.toml --self-test --rate 8 --time-limit 1 --clients 1 --seeds 0..1");

    let verdict = place.json("verdict.json");
    let controls = verdict["conclusion"]["controls"].as_array().unwrap();
    for name in ["dropped-write", "repeated-write", "idle-group"] {
        let is_caught = controls
            .iter()
            .any(|it| it["control"] == name && it["result"] == "caught");
        assert!(is_caught, "{name}: {controls:?}");
    }
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_hold_ends_with_a_kill_but_not_with_a_pause() {
    let place = Place::with("lock.toml", LOCK);
    audits(
        &place,
        "lock.toml --virtual-time --seed 0 --faults none",
        "0 --set second=1.015 => no violation of [output]
         1 --set second=1.005 => two holders at once",
    );

    for (kind, expected) in [
        ("kill", "0 --quiet"),
        ("pause", "1 -v => pause first (for 1.2 s)"),
    ] {
        place.write(
            "lock.toml",
            format!("{LOCK}{}", fault(kind, "first", "0.6s", "1.2s")),
        );
        audits(
            &place,
            "lock.toml --virtual-time --seed 0 --set hold=0.3 --set second=1.5",
            expected,
        );
    }
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_policy_restarts_a_worker_but_not_for_ever() {
    let subject = JOBS
        .replace("after =", "restart = 'always'\nafter =")
        .replace("at_most_once", "# ");
    audits(
        &Place::with("jobs.toml", subject),
        AUDIT,
        "0 --set 'job=mkdir once && exit 1' => was restarted by its policy
         1 --set 'job=mkdir once && kill -SEGV $$' => SIGSEGV
         1 --set 'start=trap \"exit 3\" USR1; (sleep 1.5; kill -USR1 $$) &' => limit of 30 in a row
         0 --set 'job=mkdir once && kill -KILL $$' => SIGKILL
         2 --set 'job=exit 0' => keeps exiting with code 0",
    );
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_limit_on_restarts_applies_during_the_workload() {
    let subject = JOBS
        .replace("after =", "restart = 'on-failure:1'\nafter =")
        .replace("at_most_once", "# ");
    audits(
        &Place::with("jobs.toml", subject),
        "jobs.toml --virtual-time --rate 20 --seed 2 --faults none",
        "1 --set 'job=(mkdir a || mkdir b) && exit 1' => limit of 1 in a row",
    );
}

#[needs(shell, ptrace)]
#[test]
fn a_scheduled_fault_that_misses_says_why() {
    for (round, row) in [
        (
            fault("pause", "leader", "0.1s", "0.1s"),
            "2 => no leader was known",
        ),
        (
            fault("partition", "n1", "0.1s", "0.1s").replace("'n1'", "['n1', 'n2']"),
            "2 => names every node",
        ),
    ] {
        let place = Place::with("lock.toml", format!("{LOCK}{round}"));
        audits(
            &place,
            "lock.toml --virtual-time --seed 0 --set second=1.2",
            row,
        );
    }
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn later_output_proves_an_overlap_except_in_a_graceful_stop() {
    let subject = r#"
        group.first.command = ["sh", "-c", "mkdir once || exec sleep 99; trap 'sleep 1; echo bye; exit' TERM; echo enter; sleep 1.6; echo busy"]
        group.first.ports = []
        group.first.restart = "always"
        group.second.command = ["sh", "-c", "sleep 1.5; echo enter; exec sleep 99"]
        output.exclusive.lock.begin = "enter"
    "#;
    let stop = fault("stop", "first", "0.5s", "1.2s");
    audits(
        &Place::with("lock.toml", format!("{subject}{stop}")),
        "lock.toml --virtual-time --seed 0",
        "1 --faults none => two holders at once
         0 --quiet",
    );
}
