//! `tribunal simulate`: its answers, exit codes, files and events.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use rustix::process::Signal;
use serde_json::json;
use tribunal_test_needs::slow;

use crate::support::invocation::{Place, send_signal};

#[slow]
#[test]
fn a_correct_cluster_is_valid_and_says_what_was_tested() {
    let place = Place::new();
    let simulate = "simulate --seeds 0..60 --runtime plain --workload register,kv -v";
    let mut ended = place.run(simulate).with(0);
    assert!(ended.out.starts_with("✓ VALID  linearizable and live"));
    for part in ["operations ", "faults ", "probes ", "(RI1) ", "report "] {
        ended = ended.says(part);
    }
    ended
        .says("120 runs of 60 seeds")
        .says("run twice")
        .says("identical");
    let record = place.json("run.json");
    assert_eq!(record["complete"], true);
    assert_eq!(record["runs"], 120);
    assert_eq!(record["config"]["seeds"]["origin"], "command line");
    assert_eq!(place.json("verdict.json")["conclusion"]["answer"], "valid");
    assert!(place.file("junit.xml").contains("linearizability"));
    assert!(place.file("summary.md").contains("VALID"));

    for entry in fs::read_dir(place.latest()).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        assert!(!name.ends_with(".part"), "half-written: {name}");
    }
}

#[test]
fn both_runtimes_give_the_same_digests() {
    let digests = |runtime| -> BTreeSet<String> {
        let flags = format!("simulate --seeds 0..6 --runtime {runtime} --message-format json");
        let events = Place::new().run(&flags).with(0).json();
        let runs = events.iter().filter(|event| event["event"] == "run");
        runs.map(|event| event["digest"].to_string()).collect()
    };
    let madsim = digests("madsim");
    assert_eq!(madsim.len(), 6);
    assert_eq!(madsim, digests("plain"));
}

#[test]
fn events_are_one_json_object_a_line_and_in_the_directory_too() {
    let place = Place::new();
    let ended = place.run("simulate --seeds 0..3 --runtime plain --message-format json");
    assert_eq!(ended.out, place.file("events.jsonl"));
    let events = ended.with(0).json();
    let kinds: Vec<_> = events.iter().map(|event| &event["event"]).collect();
    assert_eq!(kinds, ["started", "run", "run", "run", "finished"]);
}

#[test]
fn wrong_arguments_are_usage_errors_and_not_unknown() {
    Place::new().run_all(
        "64 simulate --nodes many => error:
         64 simulate --faults swarm,kill => error:
         64 simulate --protocol paxos9 => error:
         64 simulate --bugs RF999 => error:
         64 simulate --seeds 0.. => error:
         64 simulate --nodes 3 --nope => error:
         64 replay => error:
         64 --profile ci simulate => error:
         0 simulate --help => 64   usage",
    );
}

#[test]
fn a_profile_gives_defaults_that_flags_override() {
    let toml = "[profile.ci]\nseeds = \"0..2\"\nnodes = 3\nruntime = 'plain'\n";
    let place = Place::with("tribunal.toml", toml);
    place.run("simulate --profile ci --nodes 4 --quiet").with(0);
    let config = &place.json("run.json")["config"];
    for (flag, value, origin) in [
        ("seeds", "0..2", "profile ci"),
        ("nodes", "4", "command line"),
        ("ops", "150", "default"),
    ] {
        let expected = json!({ "value": value, "origin": origin });
        assert_eq!(config[flag], expected);
    }
    place.write("tribunal.toml", "[profile.default]\nnods = 3\n");
    let ended = place.run("simulate").with(64);
    ended.says("line 2: no command has a flag --nods");
    place.write("tribunal.toml", "[profile.default]\nfaults = 'kil'\n");
    let ended = place.run("simulate").with(64);
    ended.says("tribunal.toml, line 2: invalid value `kil` for `faults`");
}

#[test]
fn files_that_cannot_be_written_end_with_74() {
    let place = Place::with("file", "");
    let simulate = "simulate --seeds 0..1 --runtime plain --out-dir file/below";
    place.run(simulate).with(74);
}

#[cfg(unix)]
#[test]
fn an_interrupt_and_a_request_to_terminate_keep_what_was_found() {
    for signal in [Signal::INT, Signal::TERM] {
        let place = Place::new();
        let simulate = "simulate --seeds 0.. --budget 10m --runtime plain --message-format json";
        let mut command = place.command(simulate);
        let command = command.stdout(Stdio::piped()).stderr(Stdio::null());
        let mut child = command.spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let seen = lines.by_ref().take(5).map(Result::unwrap).count();
        assert_eq!(seen, 5);
        send_signal(child.id(), signal);
        let rest: Vec<String> = lines.map(Result::unwrap).collect();
        assert_eq!(child.wait().unwrap().code(), Some(130));
        assert!(rest.last().unwrap().contains("\"finish\":\"interrupted\""));
        let record = place.json("run.json");
        assert_eq!(record["complete"], false);
        assert_eq!(record["exit_code"], 130);
        assert!(record["runs"].as_u64().unwrap() >= 4);
        let written = place.file("events.jsonl").lines().count();
        assert_eq!(written, seen + rest.len());
    }
}

/// The other nodes answer every client, so only the idle cluster shows the follower that rejects its snapshot.
#[slow]
#[test]
fn a_follower_that_never_catches_up_violates_liveness() {
    let run =
        "simulate raft --workload register --nodes 5 --guided-seed 84907176649464121 --shrink off";
    Place::new().run_all(&format!(
        "0 {run}
         1 {run} --bugs SN8 => does not settle: n2 has applied"
    ));
}

#[test]
fn the_summary_names_the_best_known_property_and_fits_a_terminal() {
    for (protocol, property) in [
        ("raft", "log matching"),
        ("multi-paxos", "Paxos safety"),
        ("zab", "total order"),
    ] {
        let command = format!("simulate {protocol} --workload any --seeds 0..1");
        let out = Place::new().run(&command).with(0).out;

        let lines: Vec<_> = out.lines().take(2).collect();
        assert!(
            lines[0].contains(property) && lines[1].starts_with("  ran "),
            "{out}"
        );
        assert!(lines[1].len() <= 80, "{out}");
    }
}
