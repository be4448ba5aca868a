//! Allowing or accepting stale reads excuses nothing else.

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::Place;

const STORE: &str = include_str!("levels/store.toml");
const PROFILE: &str = "[profile.default]
virtual-time = true
time-limit = '2s'
rate = 20
clients = 3
jobs = 1
shrink = 'off'
nearby-runs = 1";

fn store(first_line: &str) -> Place {
    let place = Place::with("tribunal.toml", PROFILE);
    place.write("store.py", include_str!("levels/store.py"));
    place.write("store.toml", format!("{first_line}\n{STORE}"));
    place
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn replicas_must_converge_if_reads_may_be_stale() {
    store("level = 'stale-reads'").run_all(
        "0 audit store.toml => (reads may be stale), durable and convergent
         1 audit store.toml --set bug=idles => divergence:
         1 audit store.toml --set bug=stops => divergence:
         1 replay --set bug=forgets => another failure
         64 audit store.toml -w append --level sequential => cannot check
         64 audit maelstrom -w echo --level causal -- true => cannot check",
    );
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn an_accepted_stale_read_hides_neither_a_loss_nor_a_hang() {
    store("").run_all(
        "1 audit store.toml --faults none => --level stale-reads
         0 keep --accept local => stale read
         1 audit store.toml --seed 0 --set bug=forgets => lost write:
         1 audit store.toml --seed 0 --set bug=hangs --faults none => after the workload had ended",
    );
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn refusing_all_updates_fixes_nothing() {
    store("").run_all(
        "1 audit store.toml --faults none --rate 60 => --level stale-reads
         0 keep => kept
         2 audit store.toml --runs 0 --set bug=refuses => no update succeeded",
    );
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn an_invalid_run_does_not_wait_for_a_node_that_hangs() {
    let place = store("");
    place.write("store.toml", STORE.replace("faults.recovery_ms", "#"));
    place.run_all("1 audit store.toml --set bug=hangs --faults none => stale read");

    let history = place.file("live/0/history.jsonl");
    let last: serde_json::Value = serde_json::from_str(history.lines().last().unwrap()).unwrap();
    assert!(last["time"].as_u64().unwrap() < 60_000_000_000, "{last}");
}
