//! Golden scenarios: running each text must reproduce it.
//!
//! `UPDATE_GOLDEN=1 cargo test -p tribunal-protocols scenarios` rewrites the texts. Read the difference before you
//! commit it: a scenario changes because a protocol does, and you must know why.

use std::fs;
use std::path::Path;

use tribunal_protocols::registry::implementation_of;
use tribunal_protocols::scenario::{Play, SCENARIOS, Scenario, ScenarioError, play};

/// Runs a scenario of one of our protocols.
fn played(scenario: &Scenario<'_>) -> Result<Play, ScenarioError> {
    let protocol = implementation_of(scenario.protocol);
    let protocol = protocol.unwrap_or_else(|| panic!("{}: no such protocol", scenario.id));
    play(protocol, scenario)
}

#[test]
fn every_scenario_goes_as_its_text_says() {
    let update = std::env::var_os("UPDATE_GOLDEN").is_some();
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios");
    let mut files = 0;
    for folder in fs::read_dir(&root).unwrap() {
        for file in fs::read_dir(folder.unwrap().path()).unwrap() {
            let path = file.unwrap().path();
            let text = fs::read_to_string(&path).unwrap();
            let scenario = Scenario::parse(&text)
                .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            let message = played(&scenario)
                .unwrap_or_else(|error| panic!("{}: {error}", path.display()))
                .text;
            assert_eq!(path.file_stem().unwrap().to_str(), Some(scenario.name));
            assert!(
                SCENARIOS.iter().any(|known| known.name == scenario.name),
                "{} is not in the list of scenarios",
                path.display()
            );
            if update && message != text {
                fs::write(&path, message).unwrap();
            } else {
                assert_eq!(
                    message,
                    text,
                    "{}: UPDATE_GOLDEN=1 rewrites it",
                    path.display()
                );
            }
            files += 1;
        }
    }
    assert_eq!(files, SCENARIOS.len());
}

/// Runs a scenario that is wrong. Returns the line of the mistake, and what is wrong.
fn wrong(cluster: &str, commands: &str) -> String {
    let text = format!("# S-1 test: a test\n# Verdict: valid\ncluster {cluster}\n{commands}\n");
    let scenario = Scenario::parse(&text).unwrap();
    play(implementation_of("raft").unwrap(), &scenario)
        .unwrap_err()
        .to_string()
}

#[test]
fn an_expectation_that_is_not_met_says_what_is() {
    assert_eq!(
        wrong("raft nodes=3", "expect n2 leader in term 1"),
        "line 4, `expect n2 leader in term 1`: expectation failed: n2 follower t0 log empty"
    );
    let text = wrong(
        "raft nodes=3",
        "elect n1\nsettle\ninvoke c0→n1 #1 write x 5\nsettle\nexpect value x = 6 at n1",
    );
    assert!(text.ends_with("expectation failed: x = 5 at n1"), "{text}");
    let text = wrong("raft nodes=3", "partition n1 | n2 n3\nelect n1");
    assert!(
        text.ends_with("expectation failed: n1 pre-candidate t0 log empty"),
        "{text}"
    );
    let text = wrong("raft nodes=3", "expect c0 ok");
    assert!(
        text.ends_with("expectation failed: c0 has done nothing"),
        "{text}"
    );
    let text = wrong("raft nodes=2", "disk n1 term 1 log 1\nexpect logs equal");
    assert!(
        text.ends_with("expectation failed: n1 follower t1 log 1; n2 follower t0 log empty"),
        "{text}"
    );
}

#[test]
fn a_line_that_cannot_be_done_says_why() {
    let plain = "raft nodes=3 pre_vote=false";
    for (commands, why) in [
        ("dance", "`dance` is not the name of a step"),
        ("restart n1", "the step is not enabled here"),
        ("crash n4", "`crash n4` is not the name of a step"),
        (
            "settle n7",
            "syntax error: expected `… n1 n2 n3, nodes of this cluster`",
        ),
        (
            "partition n1 n2",
            "syntax error: expected `partition n1 n2 | n3 n4 n5`",
        ),
        (
            "fire n1 election\ndeliver n1→n2 Append",
            "no such packet is in flight; this link has: n1→n2 RequestVote t1 log 0@0",
        ),
        (
            "fire n1 election\nfire n1 election\ndeliver n1→n2 RequestVote",
            "several packets match: n1→n2 RequestVote t1 log 0@0; n1→n2 RequestVote t2 log 0@0",
        ),
    ] {
        let text = wrong(plain, commands);
        assert!(text.ends_with(why), "{text}");
    }
}

#[test]
fn a_cluster_that_cannot_be_is_refused() {
    for (cluster, why) in [
        (
            "raft nodes=0",
            "invalid cluster: expected nodes=N, with N from 1 to 64",
        ),
        (
            "raft nodes=3 sync=never",
            "invalid cluster: sync must be immediate or explicit",
        ),
        (
            "raft nodes=3 bugs=RF999",
            "raft has no planted bug `RF999`; see `tribunal list bugs`",
        ),
        ("zab nodes=3", "invalid cluster: `zab` is not raft"),
    ] {
        let text = wrong(cluster, "");
        assert!(text.ends_with(why), "{text}");
    }
    assert!(wrong("raft nodes=3 prevote=true", "").contains("unknown field `prevote`"));

    for disk in [
        "n4 term 1 log 1",
        "n1 term 1 log 2",
        "n1 term 3 log 2 1",
        "n1 log 1",
    ] {
        let text = wrong("raft nodes=3", &format!("disk {disk}"));
        assert!(
            text.ends_with("invalid disk content for this cluster in raft"),
            "{text}"
        );
    }
}

#[test]
fn a_crash_loses_what_was_not_synced() {
    let text = "# S-1 test: a test\n# Verdict: valid\ncluster raft nodes=3 sync=explicit pre_vote=false\n\
                elect n1\nsettle\nexpect n1 leader\ninvoke c0→n1 #1 write x 5\ndeliver c0→n1\nshow\ncrash n1\nshow\n";
    let play = played(&Scenario::parse(text).unwrap()).unwrap();
    assert!(
        play.text
            .contains("n1 leader t1 vote n1 log 1 1 commit 1 unsynced 1"),
        "{}",
        play.text
    );
    assert!(
        play.text.contains("n1 down t1 vote n1 log 1\n"),
        "{}",
        play.text
    );
}
