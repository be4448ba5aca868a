//! Real processes on this machine. They are killed, paused and cut off, and must not lose what they acknowledged.

use std::process::Stdio;

use rustix::process::Signal;
use serde_json::Value as Json;
use tempfile::TempDir;
use tribunal_engine::run::system::{Kill, SystemUnderTest};
use tribunal_histories::NodeId;
use tribunal_live::{ClusterOptions, LiveCluster};
use tribunal_protocols::registry::implementation_of;
use tribunal_test_needs::{needs, slow};

use crate::support::invocation::{Place, send_signal};
use crate::support::says;

/// Runs three nodes for three seconds with these flags, and requires the exit code 0. Returns the totals.
fn live(flags: &str) -> Json {
    let place = Place::new();
    let flags = format!("--nodes 3 --rate 200 --time-limit 3s {flags}");
    place
        .run_until_decided(&format!("simulate --runtime live {flags}"))
        .with(0);
    place.json("verdict.json")["conclusion"]["totals"].take()
}

#[test]
fn killed_and_restarted_processes_keep_what_they_acknowledged() {
    let totals = live("--workload register --faults kill --seed 1");
    assert!(totals["faults"]["kill"].as_u64() > Some(0), "{totals}");
    assert!(totals["operations"]["ok"].as_u64() > Some(0), "{totals}");
    assert_eq!(totals["notes"]["a leader was elected"], 1, "{totals}");
}

#[test]
fn paused_and_cut_off_processes_stay_linearizable() {
    let totals =
        live("--workload append --faults pause,partition --seed 2 --accept-untested faults");
    assert!(totals["packets_lost"].as_u64() > Some(0), "{totals}");
    assert!(totals["operations"]["ok"].as_u64() > Some(0), "{totals}");
}

#[slow]
#[test]
fn an_answer_before_commit_is_caught() {
    // Real processes do not run deterministically, so runs are made until one shows the bug.
    live("--workload append --faults partition --runs 100 --jobs 1 --bugs CL5 --expect invalid");
}

#[test]
fn a_run_that_is_told_to_stop_keeps_what_was_found() {
    let place = Place::new();
    let mut run = place.command("simulate --runtime live --time-limit 1h --faults none --quiet");
    let mut run = run.stdout(Stdio::null()).spawn().unwrap();
    // A log of some length shows that clients were answered, so there is something to keep.
    let log = place.latest().join("live/0/n1/wal");
    while !log.metadata().is_ok_and(|log| log.len() > 4_000) {
        std::thread::yield_now();
    }
    send_signal(run.id(), Signal::INT);
    assert_eq!(run.wait().unwrap().code(), Some(130));
    says(&place.file("verdict.json"), &["the run was stopped early"]);
    says(&place.file("live/0/history.jsonl"), &["\"ok\""]);
}

/// Returns three processes of this program.
fn cluster(directory: &TempDir, program: &str) -> anyhow::Result<LiveCluster> {
    let protocol = implementation_of("raft").unwrap();
    let (config, directory) = (protocol.config(3), directory.path().to_owned());
    let mut options = ClusterOptions::of(protocol, &config, 1, directory)?;
    options.program = program.into();
    LiveCluster::start(options)
}

#[needs(shell)]
#[test]
fn a_program_that_is_no_node_is_reported() {
    let error = cluster(&TempDir::new().unwrap(), "true").unwrap_err();
    assert!(
        error.to_string().contains("before it started listening"),
        "{error}"
    );
}

#[test]
fn a_node_that_nobody_killed_is_found_and_can_be_restarted() {
    let directory = TempDir::new().unwrap();
    let mut cluster = cluster(&directory, env!("CARGO_BIN_EXE_tribunal")).unwrap();
    let node = NodeId(1);
    send_signal(cluster.process_id(node).unwrap(), Signal::KILL);
    while cluster.exited().is_empty() {
        cluster.look_after();
        std::thread::yield_now();
    }
    assert_eq!(cluster.exited()[0].0, node);
    assert!(!cluster.up().contains(&node));
    cluster.restart(node);
    assert_eq!(cluster.up().len(), 3);
}
