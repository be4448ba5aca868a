//! The self-test passes a sound test, and exposes a broken one.

use std::process::Command;

use serde_json::json;
use tribunal_test_needs::{needs, slow};

use super::{SUBJECT, audits, store};
use crate::support::invocation::Place;

const SELF_TEST: &str = "store.toml --self-test --virtual-time --seeds 0..2";

/// Returns the results of the controls in the latest run.
fn results(place: &Place) -> String {
    let verdict = place.json("verdict.json");
    let controls = verdict["conclusion"]["controls"].as_array().unwrap().iter();
    let results: Vec<_> = controls.map(|it| it["result"].as_str().unwrap()).collect();
    results.join(" ")
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_sound_test_catches_every_control_and_stores_no_failure() {
    let place = store("");
    audits(&place, SELF_TEST, "0 => caught 6 of 6");
    assert_eq!(place.json("verdict.json")["findings"], json!([]));
    let mut entries = place.latest().read_dir().unwrap();
    assert!(entries.all(|entry| entry.unwrap().path().is_file()));
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn durability_does_not_apply_to_a_cache() {
    let place = store("");
    audits(&place, SELF_TEST, "0 --set how=cache => caught 4 of 4");
    assert!(results(&place).starts_with("not-applicable not-applicable caught"));
}

#[needs(ptrace)]
#[test]
fn a_node_that_cannot_start_is_not_blamed_on_the_test() {
    let command = r#"["sh", "-c", "echo no such option; exit 3", "{listen}","#;
    let subject = SUBJECT.replace(r#"["{here}/store", "{listen}","#, command);
    let place = Place::with("store.toml", subject);
    let ended = place.run(&format!("audit {SELF_TEST}")).with(2);
    let ended = ended
        .says("the self-test could not run: n1 exited before its health check passed")
        .says("/unmodified/0/n1.log")
        .says("no such option");
    assert!(!ended.out.contains("did not catch"), "{}", ended.out);
    assert!(place.file("unmodified/0/n1.log").contains("no such option"));
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn data_outside_the_disk_is_exposed() {
    let place = store("");
    audits(
        &place,
        SELF_TEST,
        "2 --set path=/tmp/outside.db => keeps data in /tmp/outside.db",
    );
    assert_eq!(
        results(&place),
        "missed missed caught caught caught not-applicable caught"
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_checker_that_accepts_everything_is_exposed() {
    let place = store(
        r#"workloads = ["own"]
        [workload.own]
        mix = [{ f = "read", key = "x" }, { f = "write", key = "x", value = 1 }, { f = "write", key = "x", value = 2 }]
        [checker.lenient]
        command = ["sh", "{here}/checker.sh"]"#,
    );
    place.write("checker.sh", r#"cat > /dev/null; echo '{"valid": true}'"#);
    audits(&place, SELF_TEST, "2 => own checks passed every run");
    assert_eq!(results(&place), "missed missed missed missed missed caught");

    let all = "ignored syncs, restart from older data, dropped write, repeated write, stale read";
    assert!(place.file("summary.md").contains(all));
}

#[needs(cc, python3, ptrace)]
#[slow]
#[test]
fn a_client_that_reads_from_its_own_memory_is_exposed() {
    let place = store("");
    let (nodes, _) = SUBJECT.split_once("[operation").unwrap();
    let client = "[client]\ncommand = ['python3', '-IS', '{here}/client.py', '{port}']";
    place.write("store.toml", format!("{nodes}{client}"));
    place.write("client.py", include_str!("caching_client.py"));

    place.run_all(&format!(
        "2 audit {SELF_TEST} --clients 1 --time-limit 1 => from its own memory"
    ));
    assert_eq!(
        results(&place),
        "missed missed caught caught caught not-applicable missed"
    );
}

const OUTBOX: &str = "audit outbox.toml --self-test --virtual-time --seeds 0..1 --time-limit 1 --clients 2 --rate 20 --jobs 1";

/// Returns a folder with an application that has a worker.
fn outbox() -> Place {
    let place = Place::with("outbox.c", include_str!("outbox.c"));
    place.write("outbox.toml", include_str!("outbox.toml"));
    place.write("checker.py", include_str!("outbox_checker.py"));

    let letters = (1..100).map(|letter| format!("{}\n", json!({"f": "send", "value": letter})));
    let read = json!({"f": "read", "final": true});
    place.write(
        "letters.jsonl",
        format!("{read}\n{}", String::from_iter(letters)),
    );

    let compiled = Command::new("cc")
        .args(["-static", "-Wall", "-o", "outbox", "outbox.c"])
        .current_dir(place.path())
        .status();
    assert!(compiled.unwrap().success());
    place
}

#[needs(cc, python3, ptrace)]
#[slow]
#[test]
fn an_at_least_once_checker_need_not_catch_a_repeated_write() {
    let ended = outbox().run(OUTBOX).with(0);
    ended
        .says("they check at-least-once")
        .says("idle worker: by delivery")
        .says("idle spare: the test passes without this group, which may be a standby");
}

#[needs(cc, python3, ptrace)]
#[slow]
#[test]
fn a_read_that_hides_duplicates_from_an_exactly_once_checker_is_exposed() {
    outbox().run_all(&format!(
        "0 {OUTBOX} --set claim=exactly-once => repeated write: by delivery
         2 {OUTBOX} --set claim=exactly-once --set list=distinct => did not catch: repeated write"
    ));
}

#[needs(cc, python3, ptrace)]
#[slow]
#[test]
fn a_test_that_passes_without_its_worker_is_exposed() {
    let place = outbox();
    place.run_all(&format!(
        "2 {OUTBOX} --set list=accepted => did not catch: idle worker
         0 {OUTBOX} --set list=accepted --accept-untested nodes => idle worker"
    ));

    let control = &place.json("verdict.json")["conclusion"]["controls"][6];
    assert_eq!(control["control"], "idle-group");
    assert_eq!(control["group"], "worker");
}
