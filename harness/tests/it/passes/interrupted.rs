//! A run that is stopped keeps and checks its history, and never passes.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::Signal;
use tribunal_test_needs::{needs, slow};

use super::store;
use crate::support::invocation::{Ended, Place, send_signal};

const POLL: Duration = Duration::from_millis(20);

/// The restarts after which a store without a disk has lost a write in virtual time.
const RESTARTS: usize = 6;

/// A subject whose only client reads a value that nobody has written. Its second request shows that the first reply is
/// in the history.
const WRONG_READS: &str = r#"
nodes = 1
node.command = ["sleep", "infinity"]
health.command = ["true"]
workload.reads = { mix = [{ f = "read", key = "x" }], model = "register" }
client.workloads = ["reads"]
client.command = ["sh", "-c", """
    while read -r _; do echo request >>{here}/log; echo '{{"type":"ok","value":7}}'; done"""]
"#;

/// Interrupts an endless run in virtual time after some restarts.
fn interrupted(place: &Place, flags: &str) -> Ended {
    let flags = format!("--faults kill --clients 2 --keys 8 {flags}");
    interrupted_after(place, &flags, "restart n1", RESTARTS)
}

/// Interrupts an endless run once a text is in the file `log` this often. The debug log goes there too.
fn interrupted_after(place: &Place, flags: &str, text: &str, count: usize) -> Ended {
    let audit = format!("audit store.toml --time-limit 1h --seed 0 {flags}");
    let mut options = fs::File::options();
    let log = options
        .create(true)
        .append(true)
        .open(place.path().join("log"))
        .unwrap();
    let mut command = place.command(&audit);
    command.env("TRIBUNAL_LOG", "nemesis=debug");
    let mut child = command.stdout(Stdio::piped()).stderr(log).spawn().unwrap();

    while place.read("log").matches(text).count() < count {
        assert_eq!(child.try_wait().unwrap(), None, "{}", place.read("log"));
        std::thread::park_timeout(POLL);
    }
    send_signal(child.id(), Signal::INT);
    Ended::from(child.wait_with_output().unwrap()).with(130)
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn an_interrupted_world_shows_its_violation() {
    // Without `--virtual-time`, the first run is made before the sweep.
    interrupted(&store(""), "--set how=cache").says("INVALID");
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn an_interrupted_world_is_not_blamed_for_missing_final_reads() {
    let place = store(
        "[checker.complete]\ncommand = ['echo', '{{\"valid\": false, \"why\": \"never read\"}}']",
    );

    interrupted(&place, "--virtual-time").says("UNKNOWN");

    assert!(place.file("nodes/0/history.jsonl").contains("write"));
}

#[needs(shell)]
#[test]
fn an_interrupted_run_in_real_time_shows_its_violation() {
    let place = Place::with(
        "store.toml",
        WRONG_READS.to_owned() + "client.timeout_ms = 600_000",
    );
    let flags = "--real-time --network loopback --faults none --clients 1";
    interrupted_after(&place, flags, "request\n", 2).says("INVALID");
}
