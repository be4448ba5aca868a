//! An audit judges the system that it began with, whatever happens to its files meanwhile.

use tribunal_test_needs::{needs, slow};

use crate::audit::file::file;
use crate::support::invocation::Place;

/// A checker that passes, and runs a line of the shell in the subject's folder. So that happens after the first run.
fn editing(line: &str) -> String {
    let script = format!(r#"cat >/dev/null; cd {{here}}; {line}; echo '{{{{"valid": true}}}}'"#);
    format!("[checker.edit]\ncommand = ['sh', '-c', {script:?}]\n")
}

/// Returns a store whose nodes take their fault from a template, and run `start.sh` before.
fn store(fault: &str, edit: &str) -> Place {
    let node = r#"[node]
files.fault = { template = "fault.in" }
command = ["sh", "-c", 'sh {here}/start.sh && exec "$@" $(cat fault)', "sh", "#;
    let subject = file("", "")
        .replace("[node]\ncommand = [", node)
        .replace(", \"\"]\nothers", "]\nothers");

    let place = Place::with(
        "subject.toml",
        subject.replace(", \"\"]\n\n[health]", "]\n\n[health]") + &editing(edit),
    );
    place.write("fault.in", fault);
    place.write("start.sh", ". ${0%/*}/library");
    place.write("library", "true");
    place
}

const AUDIT: &str = "audit subject.toml --faults none --time-limit 1 --shrink off -j1 --seeds 0..2";

#[needs(shell, ptrace)]
#[slow]
#[test]
fn an_edit_of_the_subject_or_a_template_changes_no_verdict() {
    for time in ["", "--real-time"] {
        let place = store(
            "none",
            "echo answers-itself >fault.in; echo broken >subject.toml",
        );
        let subject = place.read("subject.toml");
        let ended = place.run(&format!("{AUDIT} {time}"));
        assert!(
            ended.code == Some(0) || !time.is_empty() && ended.code == Some(2),
            "{ended:?}"
        );

        place.write("subject.toml", subject);
        place.run_until_decided(&format!("{AUDIT} {time}")).with(1);
    }
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_replay_sees_the_edit() {
    let place = store("answers-itself", "echo none >fault.in");
    place.run(AUDIT).with(1).says("2 of 2 runs");

    let ended = place.run("replay --nearby-runs 2").with(0);
    assert!(ended.err.contains("fault.in"), "{}", ended.err);
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_program_that_changes_leaves_no_verdict() {
    for (name, time) in [
        ("start.sh", ""),
        ("library", ""),
        ("start.sh", "--real-time"),
    ] {
        let place = store("none", &format!("echo >>{name}"));
        let ended = place.run(&format!("{AUDIT} {time}")).with(2);
        ended.says(&format!("{name} has changed during the audit"));
    }
}
