//! Virtual time: runs of programs that use timers can be repeated exactly.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use tribunal_test_needs::{needs, slow};

use crate::audit::file;
use crate::audit::maelstrom::{audit, rust};
use crate::support::invocation::{Ended, Place};
use crate::support::{says, schedule};

#[needs(ptrace)]
#[test]
fn a_program_with_a_timer_replays() {
    let place = Place::new();
    let flags = "--virtual-time --workload echo --nodes 2 --time-limit 2 --seeds 3..4 --check-determinism 3";
    let ended = audit(&place, flags, &rust("uses-a-timer")).with(0);
    says(
        &ended.out,
        &["✓ VALID  ", "virtual time", "1 seed run twice: identical"],
    );

    let again = place.run("replay target/tribunal/latest/nodes/3").with(0);
    says(&again.out, &["VALID  ", "identical: ", " system calls"]);
}

/// Returns a subject whose client replies `info` three times, and then crashes.
fn uncertain_client() -> Place {
    let subject = r#"
        nodes = 1
        parameters.reusable = "true"
        node.command = ["sleep", "infinity"]
        health.command = ["true"]
        faults = { recovery_ms = 1000, value_bytes_max = 0 }
        client = { command = ["sh", "{here}/client.sh", "{reusable}"], workloads = ["register"] }
    "#;
    let client = r#"
        for _ in 1 2 3; do read -r _; printf '{"type":"info","reusable":%s}\n' "$1"; done
        read -r _; echo fourth request >&2; kill -SEGV $$
    "#;
    let place = Place::with("subject.toml", subject);
    place.write("client.sh", client);
    place
}

const SHORT_AUDIT: &str = "audit subject.toml --virtual-time --faults none --clients 1 --time-limit 1 --rate 10 --shrink off";

#[needs(ptrace, shell)]
#[slow]
#[test]
fn a_reusable_client_keeps_its_process_and_its_log() {
    let place = uncertain_client();
    place
        .run(SHORT_AUDIT)
        .with(1)
        .says("client 2")
        .says("fourth request");
    place
        .run(&format!("{SHORT_AUDIT} --set reusable=false"))
        .with(2);
}

#[needs(ptrace, shell)]
#[slow]
#[test]
fn a_verbose_audit_says_where_the_cpu_went() {
    let out = uncertain_client().run(&format!("{SHORT_AUDIT} -v")).out;
    let line = out.lines().find(|line| line.starts_with("  CPU "));
    says(
        line.expect(&out),
        &["supervisor", "servers", "clients", "auditor", "judge"],
    );
}

#[needs(ptrace, shell)]
#[slow]
#[test]
fn a_counted_search_stops_at_its_first_failure() {
    let place = uncertain_client();
    let runs = || place.json("verdict.json")["conclusion"]["totals"]["runs"].clone();

    place
        .run(&format!("{SHORT_AUDIT} --without depth --runs 2 -j 2"))
        .with(1)
        .says("at the first failure, after 1 of 2 runs");
    assert_eq!(runs(), 1);

    place
        .run(&format!(
            "{SHORT_AUDIT} --without depth --runs 2 --budget 10m"
        ))
        .with(1);
    assert_eq!(runs(), 2);
}

#[needs(ptrace, etcd)]
#[slow]
#[test]
fn a_stale_read_of_etcd_is_found_and_replays() {
    let place = Place::new();
    // Which seed shows the error depends on the machine.
    let flags =
        "--seeds 0..20 -j 1 --expect invalid --faults partition --time-limit 8 --shrink off";
    let ended = place.run(&format!(
        "audit etcd/serializable -v --virtual-time {flags}"
    ));
    let ended = ended.with(0);
    says(&ended.out, &["not linearizable", "  partition "]);
    // The counterexample has either the write that the read missed, or an earlier read that saw it.
    let headlines = ["✗ INVALID  stale read", "✗ INVALID  contradictory reads"];
    let is_named = headlines
        .iter()
        .any(|headline| ended.out.starts_with(headline));
    assert!(is_named, "{}", ended.out);

    let page = place.file("index.html");
    says(
        &page,
        &["Key events", "MsgVote, term", "blocked by the partition"],
    );

    let seed = &place.json("verdict.json")["findings"][0]["seed"];
    let again = place.run(&format!("replay target/tribunal/latest/nodes/{seed}"));
    let told = ["not linearizable", "identical: "];
    says(&again.with(1).out, &told);
}

#[needs(ptrace)]
#[test]
fn a_program_that_cannot_start_has_no_answer() {
    let place = Place::with("late.sh", "exit 1");
    let ended = audit(
        &place,
        "--virtual-time --workload echo --seeds 0..1",
        "sh late.sh",
    );
    assert!(ended.code.is_some_and(|code| code >= 2), "{ended:?}");
}

/// Audits the example store, whose first node is hit twice by a fault.
fn store_under(place: &Place, mistake: &str, fault: &str) -> Ended {
    let subject = file::file(mistake, "") + &schedule(fault, "of = 'n1'", &[300, 700], 100);
    file::audit(place, &subject, "--time-limit 1.2 -w kv --keys 6")
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_server_that_forgets_is_found_and_replays() {
    let place = Place::new();
    let ended = store_under(&place, "forgets", "kill").with(1);
    let told = [
        "✗ INVALID  lost write",
        " to 1 fault; ",
        "  kill n1",
        "shrunk     tribunal replay ",
    ];
    says(&ended.out, &told);
    says(&place.file("summary.md"), &[" s  fault ", "  kill n1"]);
    says(&place.file("failure.svg"), &["<title>kill n1"]);
    says(&ended.out, &["it went wrong ", "-smaller --debug n"]);

    let logs = |flags: &str| place.run(&format!("logs {flags}")).with(0).out;
    let all = logs("");
    says(&all, &["kill n1", "restart n1", "✗ ", "client "]);
    assert!(logs("--original").len() > all.len());
    let killed = logs("--grep ^kill");
    let step = killed.split_whitespace().next().unwrap();
    assert_eq!(
        logs(&format!("--around {step} -C 0"))
            .split_whitespace()
            .collect::<Vec<_>>(),
        killed.split_whitespace().collect::<Vec<_>>()
    );
    let lines = place.run("logs --grep ^kill --message-format json").json();
    assert_eq!(lines[0]["step"].to_string(), step);
    assert_eq!(lines[0]["kind"], "fault");
    let messages = logs("--node n2 --kind message --heartbeats --original");
    assert!(
        !messages.is_empty() && messages.lines().all(|line| line.contains("n2")),
        "{messages}"
    );
    place
        .run("logs --node n9")
        .with(64)
        .says("its nodes are n1, n2, n3");

    for run in ["0", "0-smaller"] {
        let again = place.run(&format!("replay target/tribunal/latest/nodes/{run}"));
        says(&again.with(1).out, &["not linearizable", "identical: "]);
    }
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_pass_names_the_kinds_of_faults_that_no_run_had() {
    let place = Place::with("subject.toml", file::file("", ""));
    let ended = place.run("audit subject.toml --time-limit 0.7 --seed 1");
    let out = ended.with(0).out;
    let line = |label| out.lines().find(|it| it.trim_start().starts_with(label));

    let (injected, untried) = (line("faults").unwrap(), line("not tried").unwrap());
    for kind in ["kill", "partition", "pause", "packet fault"] {
        assert_ne!(injected.contains(kind), untried.contains(kind), "{out}");
    }
}

#[needs(ptrace)]
#[slow]
#[test]
fn runs_that_are_too_short_for_their_faults_lead_to_longer_ones() {
    let place = Place::with("subject.toml", file::file("", ""));
    let audit = "audit subject.toml --faults kill,pause,partition,packet";
    place.run_all(&format!(
        "2 {audit} --time-limit 0.05 --seed 0 => --time-limit 0.2 --seeds 0..20"
    ));
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_power_failure_takes_back_what_was_not_synced() {
    let place = Place::new();
    let sound = store_under(&place, "syncs", "disk:lose").with(0);
    says(&sound.out, &["more; test them with --faults all"]);
    says(
        &sound.out,
        &[
            "✓ VALID  linearizable",
            "virtual time",
            "(a node lost power ",
        ],
    );

    let ended = store_under(&place, "", "disk:lose").with(1);
    says(
        &ended.out,
        &["not linearizable", " to 1 fault; ", " not synced"],
    );
    for run in ["0", "0-smaller"] {
        let again = place.run(&format!("replay target/tribunal/latest/nodes/{run}"));
        says(&again.with(1).out, &["not linearizable", "identical: "]);
    }
}

#[needs(ptrace)]
#[slow]
#[test]
fn nodes_with_addresses_of_their_own_replay() {
    let place = Place::new();
    let subject = file::apart() + &schedule("partition", "of = 'n2'", &[300], 300);
    let flags = "--virtual-time --network namespaces --time-limit 1";
    let ended = file::audit(&place, &subject, flags).with(0);
    ended
        .says("3 nodes in network namespaces")
        .injected("partition");
    let again = place.run("replay target/tribunal/latest/nodes/0").with(0);
    says(&again.out, &["VALID  ", "identical: "]);
}

/// Returns the number of processes whose working directory is this one.
fn processes_in(place: &Place) -> usize {
    let processes = fs::read_dir("/proc").unwrap().flatten();
    let directories =
        processes.filter_map(|process| fs::read_link(process.path().join("cwd")).ok());
    directories
        .filter(|directory| directory == place.path())
        .count()
}

/// Waits for up to a minute until the number of processes in a directory is right.
#[expect(clippy::disallowed_methods, reason = "they are not our children")]
fn has_processes(place: &Place, is_enough: impl Fn(usize) -> bool) -> bool {
    (0..600).any(|_| {
        std::thread::sleep(Duration::from_millis(100));
        is_enough(processes_in(place))
    })
}

#[needs(ptrace)]
#[test]
fn nothing_is_left_of_an_audit_that_was_killed() {
    let place = Place::new();
    place.write("subject.toml", file::file("syncs", ""));
    let flags = "--virtual-time --faults disk --time-limit 600";
    let mut audit = place.command(&format!("audit file subject.toml {flags}"));
    let quiet = audit.stdout(Stdio::null()).stderr(Stdio::null());
    let mut audit = quiet.spawn().unwrap();
    // These are the audit, the process of the world, its supervisor, and the audit in the world.
    let began = has_processes(&place, |count| count >= 4);
    audit.kill().unwrap();
    audit.wait().unwrap();
    assert!(began, "a world begins");
    assert!(has_processes(&place, |count| count == 0), "all of them end");
}

#[needs(ptrace)]
#[slow]
#[test]
fn nobody_goes_past_a_cut() {
    let place = Place::new();
    let ended = store_under(&place, "goes-past", "partition").with(0);
    ended.says("virtual time").injected("partition");
}

#[needs(ptrace)]
#[test]
#[ignore = "slow; ci/nightly.sh runs it"]
fn an_audit_stays_in_virtual_time_after_a_run_that_stalls() {
    let place = Place::new();
    let stalling = r#"command = ["sh", "-c", "while test {seed} = 0; do n=$((n+1)); done; exec \"$@\"", "sh", "#;
    let file = file::file("", "").replacen("command = [", stalling, 1);
    let ended = file::audit(&place, &file, "--faults none --time-limit 1 --seeds 0..2");
    let told = ["without a system call", "2 seeds", "none, virtual time"];
    says(&ended.with(2).out, &told);
}
