//! Ordinary input is accepted, and means what its format says.

use std::fs;
use std::process::Command;

use tribunal_test_needs::{needs, slow};

use super::audits;
use crate::support::invocation::Place;

/// The name of its port has a digit.
const REGISTER: &str = r#"
nodes = 1
parameters.wrong = "0"
node = { command = ["{here}/root/inputs", "serve", "{listen}", "{wrong}"], ports = ["s3"] }
client.http = "{host}:{port.s3}"
client.workloads = ["register"]
operation.read.request = ["GET", "/"]
operation.write.request = ["PUT", "/{value}"]
"#;

const SHORT: &str = "--virtual-time --faults none --seed 0";

/// Returns a folder with the compiled program in `root`, and one more file.
fn program(name: &str, text: &str) -> Place {
    let place = Place::with("inputs.c", include_str!("inputs.c"));
    place.write(name, text);
    fs::create_dir(place.path().join("root")).unwrap();

    let arguments = ["-static", "-Wall", "-o", "root/inputs", "inputs.c"];
    let compiled = Command::new("cc")
        .args(arguments)
        .current_dir(place.path())
        .status();
    assert!(compiled.unwrap().success());
    place
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn every_group_is_dumped() {
    let subject = r#"
        group.front = { command = ["{here}/root/inputs", "serve", "{listen}", "0"], count = 1 }
        group.voter = { command = ["{here}/root/inputs", "serve", "{listen}", "0"], count = 2 }
        client.http = "{host}:{port}"
        client.workloads = ["register"]
        operation.read.request = ["GET", "/"]
        operation.write.request = ["PUT", "/{value}"]
        parameters.case = ""
        events = { protocol = "raft", dump = ["cat", "{here}/{case}-{node}.log"] }"#;
    let place = program("groups.toml", subject);
    for (case, terms) in [
        ("right", &[1, 2, 3][..]),
        ("wrong", &[1, 2, 2]),
        ("front", &[1]),
        ("one", &[1, 2]),
    ] {
        for (node, term) in (1..).zip(terms) {
            let event =
                format!(r#"{{"tribunal":"raft/1","event":"role","term":{term},"role":"leader"}}"#);
            place.write(&format!("{case}-n{node}.log"), event + "\n");
        }
    }

    audits(
        &place,
        &format!("groups.toml {SHORT}"),
        "0 --set case=right => 3 from 3 nodes
         1 --set case=wrong => n2 and n3 were both leader in term 2
         2 --set case=one => the dump of n3 failed",
    );
    let ended = place.run(&format!(
        "audit groups.toml {SHORT} --time-limit 1 --set case=front"
    ));
    ended.says("2 nodes without clients for which `dump` failed");
}

#[needs(cc, ptrace)]
#[test]
fn a_service_gets_its_signal_its_grace_period_and_its_subpath() {
    let file = r#"
services:
  prepare:
    image: ./root
    command: /inputs create /all/part/file
    volumes: ["data:/all"]
  app:
    image: ./root
    command: /inputs stop /part/file
    stop_signal: ${signal:-sigrtmin+3}
    volumes: [{type: volume, source: data, target: /part, volume: {subpath: part}}]
    depends_on: {prepare: {condition: service_completed_successfully}}
    x-tribunal: {job: false}
volumes: {data: }
x-tribunal:
  output: {never: {unclean: unclean stop}}
  schedule: [{at: 100ms, fault: stop, of: app, for: 100ms}]
"#;
    program("compose.yaml", file).run_all(
        "0 audit compose.yaml --seed 0 --time-limit 5 --shrink off
         1 audit compose.yaml --seed 0 --time-limit 5 --shrink off --set signal=term => unclean stop",
    );
}

#[test]
fn errors_are_reported_as_json() {
    let place = Place::with("typo.toml", "nodse = 1");
    place.write("json.toml", "profile.default.message-format = 'json'");

    for (command, cause) in [
        (
            "audit typo.toml --message-format json",
            "unknown field `nodse`",
        ),
        (
            "audit typo.toml --config json.toml",
            "unknown field `nodse`",
        ),
        (
            "simulate raft --message-format=json --no-such-flag",
            "unexpected argument",
        ),
    ] {
        let line: serde_json::Value =
            serde_json::from_str(&place.run(command).with(64).out).unwrap();
        assert!(line["event"] == "error" && line["exit"] == 64, "{line}");
        assert!(line["error"].as_str().unwrap().contains(cause), "{line}");
    }
    assert_eq!(place.run("audit typo.toml").with(64).out, "");
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_result_of_the_wrong_shape_is_the_servers_fault_once_it_has_returned_data() {
    audits(
        &program("register.toml", REGISTER),
        &format!("register.toml {SHORT}"),
        r#"1 --set wrong=20 => n1 answered `read` with "OK"
           2 --set wrong=1 => check `request`, `result` and `absent` in [operation.read]"#,
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_path_that_never_selects_anything_is_not_a_hang() {
    let file = format!("{REGISTER}operation.read.result = 'headers.typo'");
    audits(
        &program("register.toml", &file),
        &format!("register.toml {SHORT}"),
        "2 => no read has returned data",
    );
}

#[needs(cc, ptrace)]
#[test]
fn a_rate_may_be_a_fraction() {
    let place = program("register.toml", REGISTER);
    place.write("tribunal.toml", "profile.default.rate = 0.5");
    let ended = place
        .run(&format!(
            "audit register.toml {SHORT} --time-limit 60 --message-format json"
        ))
        .with(0);

    let mut lines = ended
        .out
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let run = lines.find(|line| line["event"] == "run").unwrap();
    let operations = run["operations"]["ok"].as_u64().unwrap();
    // 30 operations of the workload, and about 40 probes.
    assert!((20..90).contains(&operations), "{run}");
}
