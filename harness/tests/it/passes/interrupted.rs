//! A run that is stopped keeps and checks its history, and never passes.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::Signal;
use tribunal_test_needs::needs;

use super::store;
use crate::support::invocation::{Ended, Place, send_signal};

const POLL: Duration = Duration::from_millis(20);

/// The restarts after which a store without a disk has certainly lost a write.
const RESTARTS: usize = 6;

/// Interrupts an endless run once its debug log has shown enough faults.
fn interrupted(place: &Place, flags: &str) -> Ended {
    let audit = format!(
        "audit store.toml --faults kill --time-limit 1h --clients 2 --keys 8 --seed 0 {flags}"
    );
    let log = fs::File::create(place.path().join("log")).unwrap();
    let mut command = place.command(&audit);
    command.env("TRIBUNAL_LOG", "nemesis=debug");
    let mut child = command.stdout(Stdio::piped()).stderr(log).spawn().unwrap();

    while place.read("log").matches("restart n1").count() < RESTARTS {
        assert_eq!(child.try_wait().unwrap(), None, "{}", place.read("log"));
        std::thread::park_timeout(POLL);
    }
    send_signal(child.id(), Signal::INT);
    Ended::from(child.wait_with_output().unwrap()).with(130)
}

#[needs(cc, ptrace)]
#[test]
fn an_interrupted_world_shows_its_violation() {
    // Without `--virtual-time`, the first run is made before the sweep.
    interrupted(&store(""), "--set how=cache").says("INVALID");
}

#[needs(cc, ptrace)]
#[test]
fn an_interrupted_world_is_not_blamed_for_missing_final_reads() {
    let place = store(
        "[checker.complete]\ncommand = ['echo', '{{\"valid\": false, \"why\": \"never read\"}}']",
    );

    interrupted(&place, "--virtual-time").says("UNKNOWN");

    assert!(place.file("nodes/0/history.jsonl").contains("write"));
}

#[needs(cc)]
#[test]
fn an_interrupted_run_in_real_time_shows_its_violation() {
    interrupted(&store(""), "--real-time --network loopback --set how=cache").says("INVALID");
}
