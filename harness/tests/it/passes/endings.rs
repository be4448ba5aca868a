//! Every violation counts, and so does the way in which each process ends.

use std::fs;

use tribunal_test_needs::{needs, slow};

use super::audits;
use crate::support::invocation::{Ended, Place};
use crate::support::schedule;

const AUDIT: &str = "node.toml --virtual-time --rate 10";
const HARMLESS: &str = r#"harmless = ["stop-timed-out"]"#;

pub(super) fn place() -> Place {
    let place = Place::with("node.sh", include_str!("endings/node.sh"));
    place.write("node.toml", include_str!("endings/node.toml"));
    place
}

#[needs(ptrace)]
#[slow]
#[test]
fn an_idle_minute_takes_few_calls_of_the_auditor() {
    let calls = |settle_ms: u32| {
        let place = place();
        let settle = format!("settle_ms = {settle_ms}");
        let subject = place.read("node.toml").replace("settle_ms = 100", &settle);
        place.write("node.toml", format!("{HARMLESS}\n{subject}"));

        let options = "--faults none --seed 0 --time-limit 1 --set running=hang";
        let mut audit = place.command(&format!("audit {AUDIT} {options}"));
        let output = audit.env("TRIBUNAL_LOG", "supervisor=trace").output();
        let ended = Ended::from(output.unwrap()).with(0);
        ended.err.matches("thread 2 calls").count()
    };

    let extra = calls(61_000) - calls(1_000);
    assert!((300..700).contains(&extra), "{extra}");
}

#[needs(ptrace)]
#[slow]
#[test]
fn the_final_shutdown_is_judged() {
    audits(
        &place(),
        &format!("{AUDIT} --faults none"),
        "0 --set 'stopping=exit 3'
         1 --set stopping=segv => n1 crashed in the shutdown after the run
         1 --set stopping=segv --set shell=command => SIGSEGV
         1 --set stopping=panic => panic: lost my place
         1 --set stopping=overflow => heap-buffer-overflow
         1 --set 'stopping=fail flushed' => assertion failed: flushed
         1 --set 'stopping=printf first\\ mistake' => It appeared in the shutdown",
    );
}

#[needs(shell)]
#[test]
fn a_crash_below_a_script_is_seen_in_real_time() {
    let place = place();
    let patient = place.read("node.toml").replace("= 300", "= 30_000");
    place.write("node.toml", patient);

    // The script must be gone before the crash. Otherwise it collects the status, and then dies of its own signal.
    audits(
        &place,
        "node.toml --real-time --faults none --set shell=command",
        "0 --set 'stopping=exit 3'
         1 --set 'stopping=sleep 1; segv' => SIGSEGV",
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_graceful_stop_must_not_crash() {
    audits(
        &place(),
        &format!("{AUDIT} --faults stop"),
        "0 --set 'stopping=exit 3'
         1 --set stopping=segv => n1 crashed in a graceful stop
         1 --set stopping=panic --set shell=command => n1 crashed in a graceful stop",
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_stop_that_ends_in_a_kill_is_not_graceful() {
    let place = place();
    let audit = format!("{AUDIT} --set stopping=hang");
    audits(&place, &audit, &format!("2 --faults none => {HARMLESS}"));
    place.write(
        "node.toml",
        format!("{HARMLESS}\n{}", place.read("node.toml")),
    );
    audits(
        &place,
        &audit,
        "0 --faults none => declared harmless: n1 had not exited",
    );
    place.write("node.toml", include_str!("endings/node.toml"));

    audits(
        &place,
        &audit,
        "2 --faults stop => n1 had not exited 300 ms after its stop signal
         1 --faults stop --set 'stopping=overflow; hang'",
    );
    place.run_all("0 logs => is killed, because it is still running");
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_full_disk_excuses_only_a_deliberate_exit() {
    let place = place();
    let full_disk = schedule("full-disk", "", &[1100], 500);
    place.write("node.toml", place.read("node.toml") + &full_disk);
    audits(
        &place,
        AUDIT,
        "0 --set 'running=until_full; kill -ABRT $$'
         0 --set 'running=until_full; panic'
         1 --set 'running=until_full; segv' => n1 crashed after a disk fault
         1 --set 'running=until_full; overflow' => heap-buffer-overflow",
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_restart_policy_excuses_only_a_deliberate_exit() {
    let place = place();
    place.write("restart.yaml", include_str!("endings/restart.yaml"));
    fs::create_dir(place.path().join("root")).unwrap();
    audits(
        &place,
        "restart.yaml --faults none",
        "0 --set 'running=exit 1' => was restarted by its policy
         1 --set running=segv => a shell's code for SIGSEGV",
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_client_may_exit_but_not_crash() {
    audits(
        &place(),
        &format!("{AUDIT} --faults none"),
        "0 --set 'client=[ $n != 5 ] || exit 1'
         1 --set 'client=[ $n != 5 ] || kill -SEGV $$' => crashed (signal: 11",
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_crash_during_the_setup_is_a_finding() {
    let place = place();
    let subject = place.read("node.toml") + "[setup]\ncommand = ['sleep', '2']\n";
    place.write("node.toml", subject);
    audits(
        &place,
        &format!("{AUDIT} --faults none"),
        "2 --set 'running=exit 1' => passed its health check and then exited
         1 --set running=segv => SIGSEGV",
    );
}

/// Accepts what a node does while it runs, and then lets it do more. Each case has what it then does while it runs and
/// when it stops, and a part of the report.
fn accepting_leaves_others(accepted: &str, more: &[(&str, &str, &str)]) {
    let place = place();
    let subject = place.read("node.toml");
    let audit = |running: &str, stopping: &str, says: &str| {
        let subject = subject
            .replace(r#"running = ":""#, &format!("running = '{running}'"))
            .replace(r#"stopping = ":""#, &format!("stopping = '{stopping}'"));
        place.write("node.toml", subject);
        let arguments = format!("{AUDIT} --faults none --runs 1 --nearby-runs 1");
        audits(&place, &arguments, &format!("1 => {says}"));
    };

    audit(accepted, ":", "INVALID");
    place.run("keep --accept known").with(0);
    for (running, stopping, says) in more {
        audit(&format!("{accepted}; {running}"), stopping, says);
    }
}

#[needs(ptrace)]
#[slow]
#[test]
fn an_accepted_line_hides_no_other_violation() {
    accepting_leaves_others(
        "echo first mistake",
        &[
            ("echo second mistake", ":", "violates second"),
            ("overflow", ":", "reported a defect"),
            (":", "segv", "crashed in the shutdown"),
        ],
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn an_accepted_assertion_hides_no_other() {
    accepting_leaves_others("fail one", &[("fail two", ":", "violates assertion: two")]);
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_parent_that_survives_a_crash_does_not_hide_it() {
    let place = place();
    let child = |signal| format!(r#"--set 'stopping=sh -c "kill -{signal} \$\$"; exit 0'"#);
    for time in ["--virtual-time", "--real-time"] {
        audits(
            &place,
            &format!("node.toml {time} --rate 10 --faults none"),
            &format!(
                "0 {}\n1 {} => a child process of n1 crashed",
                child("TERM"),
                child("SEGV")
            ),
        );
    }
}

#[needs(ptrace)]
#[slow]
#[test]
fn an_accepted_crash_excuses_only_its_group() {
    let place = place();
    let group = |name: &str| {
        format!(
            "[group.{name}]\ncommand = ['sh', '{{here}}/node.sh', ':', '[ {name} != {{running}} ] || segv']\n"
        )
    };
    let subject = place.read("node.toml");
    let (start, end) = (
        subject.find("[node]").unwrap(),
        subject.find("[health]").unwrap(),
    );
    let groups = group("api") + &group("worker");
    place.write(
        "node.toml",
        subject
            .replace(&subject[start..end], &groups)
            .replace("nodes = 1", ""),
    );

    let audit = format!("{AUDIT} --faults none --seed 0");
    audits(&place, &audit, "1 --set running=worker => n2 crashed");
    place.run("keep --accept known").with(0);
    audits(
        &place,
        &audit,
        "0 --set running=worker
         1 --set running=api => n1 crashed",
    );

    // Earlier releases recorded no group.
    let file = "tribunal-regressions.txt";
    place.write(file, place.read(file).replace("in worker group ", ""));
    audits(&place, &audit, "0 --set running=worker");
}

#[needs(ptrace)]
#[slow]
#[test]
fn an_accepted_crash_in_the_shutdown_hides_no_crash_of_a_child() {
    let place = place();
    let audit = format!("{AUDIT} --faults none --seed 0 --set stopping=segv");
    audits(
        &place,
        &audit,
        "1 --set running=: => crashed in the shutdown",
    );
    place.run("keep --accept known").with(0);
    audits(
        &place,
        &audit,
        r#"1 --set 'running=sh -c "kill -SEGV \$\$"' => a child process of n1 crashed"#,
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_script_does_not_hide_the_crash_of_a_client() {
    let place = place();
    let audit = format!("{AUDIT} --faults none");
    audits(
        &place,
        &audit,
        r#"0 --set 'client=[ $n != 3 ] || exit 1'
           1 --set 'client=[ $n != 3 ] || sh -c "kill -SEGV \$\$" || exit 1' => SIGSEGV"#,
    );
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_restart_policy_is_not_advised_after_a_panic() {
    for (line, is_advised) in [("no broker", true), ("12:00 PANIC: bad page", false)] {
        let flags = format!(
            "--faults none --time-limit 2 --shrink off --set 'running=echo {line}; exit 1'"
        );
        let ended = place().run(&format!("audit {AUDIT} {flags}")).with(1);
        assert_eq!(ended.out.contains("`restart`"), is_advised, "{ended:?}");
    }
}

#[needs(ptrace)]
#[test]
fn an_exit_under_a_policy_is_listed_after_a_fault() {
    let place = place();
    let subject = place
        .read("node.toml")
        .replace("[node]", "[node]\nrestart = 'always'");
    place.write(
        "node.toml",
        subject + "[[schedule]]\nat = '0.1s'\nfault = 'pause'\nfor = '0.1s'",
    );
    audits(
        &place,
        AUDIT,
        "0 --set 'running=exit 1' => was restarted by its policy",
    );
}
