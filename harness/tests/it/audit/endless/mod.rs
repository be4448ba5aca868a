//! A run has a verdict on what it recorded, even if it is long or would never end.

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::Place;

const AUDIT: &str = "audit store.toml --faults none --rate 10 --clients 2 --shrink off";

fn store(habits: &str) -> Place {
    let place = Place::with("store.py", include_str!("store.py"));
    let file = format!(
        r#"nodes = 1
        node.command = ["python3", "-S", "{{here}}/store.py", "{{listen}}", "{habits}"]
        health.timeout_ms = 1000
        client = {{ tcp = "{{host}}:{{port}}", workloads = ["register"] }}
        operation.write.request = ["write", "{{value}}"]
        operation.read.request = ["read"]
        output.never.damage = "checksum mismatch""#
    );
    place.write("store.toml", file);
    place
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_violation_ends_a_long_run() {
    let place = store("forgets");
    place.run(&format!("{AUDIT} --time-limit 600")).with(1);

    let history = place.read("target/tribunal/latest/live/0/history.jsonl");
    assert!(history.lines().count() < 400, "{history}");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_flood_is_named_and_hides_no_violation() {
    let command = format!("{AUDIT} --time-limit 7 --run-timeout 10");

    let place = store("floods");
    place
        .run(&command)
        .with(2)
        .says("n1 kept calling `read`, `write`");
    place
        .run("logs target/tribunal/latest/nodes/0")
        .with(0)
        .says("write");

    store("floods,forgets").run(&command).with(1).says("stale");
    store("floods,complains")
        .run(&command)
        .with(1)
        .says("checksum mismatch");
}
