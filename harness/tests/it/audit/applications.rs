//! An ordinary application: an API, a background worker, and the user's own scripts.

use std::fs;
use std::process::Command;

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::{Ended, Place};

/// The worker finishes its job after `{delay}` seconds, and a read says whether it has.
const SUBJECT: &str = r#"
[parameters]
delay = "6"

[group.api]
command = ["sleep", "1000"]
ports = []

[group.worker]
command = ["sh", "-c", "sleep {delay}; touch done; exec sleep 1000"]

[client]
command = ["sh", "{here}/client.sh", "{data.worker}/done"]
workloads = ["own"]

[workload.own]
operations = ["sh", "{here}/operations.sh"]

[setup]
command = ["sh", "{here}/setup.sh"]

[checker.done]
command = ["sh", "{here}/checker.sh"]
eventually_ms = 10000
"#;

const CLIENT: &str = r#"
while read -r line; do
    if [ -e "$1" ]; then state=done; else state=pending; fi
    echo "{\"type\": \"ok\", \"value\": \"$state\"}"
done"#;

const OPERATIONS: &str = r#"
for n in 1 2 3; do echo '{"f": "order"}'; done
echo '{"f": "status", "final": true}'"#;

const CHECKER: &str = r#"
line=$(grep -n -m1 'status.*pending') || exec echo '{"valid": true}'
echo "{\"valid\": false, \"why\": \"still pending\", \"lines\": [${line%%:*}]}""#;

const AUDIT: &str = "audit subject.toml --faults none --time-limit 1 --clients 2";

fn application() -> Place {
    let place = Place::with("subject.toml", SUBJECT);
    place.write("client.sh", CLIENT);
    place.write("operations.sh", OPERATIONS);
    place.write("checker.sh", CHECKER);
    place.write("setup.sh", "");
    place
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_checker_has_its_time_in_whole_and_in_shrunk_runs() {
    application().run_all(&format!(
        "0 {AUDIT}
         1 {AUDIT} --set delay=15 => still pending
         1 replay => identical
         0 replay --set delay=9"
    ));
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_checker_must_still_hold_when_its_time_is_up() {
    let place = application();
    place.write(
        "subject.toml",
        SUBJECT.replace("touch done;", "touch done; sleep 8; rm done;"),
    );
    place.run_all(&format!(
        "1 {AUDIT} --set delay=0 --shrink off => still pending"
    ));
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_checker_must_stay_true_for_as_long_as_the_subject_says() {
    let place = application();
    let lapsing = SUBJECT.replace(
        "touch done;",
        "touch done; sleep 4; rm done; sleep 6; touch done;",
    );
    for (key, code, says) in [("", 1, "set `stable_ms`"), ("stable_ms = 1000", 0, "VALID")] {
        place.write("subject.toml", format!("{lapsing}{key}"));
        place
            .run(&format!("{AUDIT} --set delay=0 --shrink off"))
            .with(code)
            .says(says);
    }

    // The run does not wait for the deadline.
    place.write(
        "subject.toml",
        SUBJECT.replace("10000", "3600000\nstable_ms = 0"),
    );
    place
        .run_until_decided(&format!("{AUDIT} --set delay=0 --real-time"))
        .with(0);

    place.write(
        "subject.toml",
        SUBJECT.replace("eventually_ms", "stable_ms"),
    );
    place.run(AUDIT).with(64).says("needs `eventually_ms`");
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_late_result_can_be_accepted() {
    application().run_all(&format!(
        "1 {AUDIT} --set delay=15 --shrink-runs 5 => still pending
         0 keep --accept slow
         0 {AUDIT} --set delay=15 => slow"
    ));
}

#[needs(ptrace)]
#[test]
fn a_checker_does_not_hold_because_answers_stop() {
    let place = application();
    let failing = r#"echo '{"type": "info"}'; continue"#;
    place.write("client.sh", CLIENT.replace("state=done", failing));
    place.run_all(&format!("2 {AUDIT} => a final operation failed"));
}

#[needs(ptrace)]
#[slow]
#[test]
fn other_checkers_see_every_round() {
    let place = application();
    let always = "[checker.always]\ncommand = ['sh', '{here}/checker.sh']";
    place.write("subject.toml", format!("{SUBJECT}{always}"));
    place.run_all(&format!("1 {AUDIT} --shrink off -v => violates always"));
}

#[needs(ptrace)]
#[slow]
#[test]
fn a_failing_script_is_reported_in_virtual_time() {
    for (script, code) in [
        ("operations.sh", 2),
        ("client.sh", 2),
        ("checker.sh", 2),
        ("setup.sh", 69),
    ] {
        let place = application();
        place.write(script, "exit 7");

        let ended = place.run(AUDIT).with(code).says("exit status: 7");
        assert!(!format!("{ended:?}").contains("real time"), "{ended:?}");
    }
}

#[needs(ptrace)]
#[test]
fn virtual_time_works_with_a_mount_below_tmp() {
    let (place, mounted) = (application(), tempfile::tempdir_in("/tmp").unwrap());
    let path = mounted.path().display();
    place.write("setup.sh", format!("cp {path}/file {path}.copy"));

    let script =
        format!("mount -t tmpfs none {path} && touch {path}/file && \"$0\" {AUDIT} --virtual-time");
    let ended = Command::new("unshare")
        .args(["-Urm", "sh", "-c", &script])
        .arg(place.command(AUDIT).get_program())
        .current_dir(place.path())
        .output();
    Ended::from(ended.unwrap()).with(0);
    assert!(!fs::exists(format!("{path}.copy")).unwrap());
}
