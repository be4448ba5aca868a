//! `TRIBUNAL_LOG` shows decisions, and changes no run.

use std::process::Command;

use tribunal_test_needs::{needs, slow};

use crate::support::invocation::{Ended, Place};

fn logged(mut command: Command, filter: &str) -> Ended {
    command.env("TRIBUNAL_LOG", filter).output().unwrap().into()
}

/// Requires these texts in the log, and a seed in each of its lines.
#[track_caller]
fn assert_logs(ended: &Ended, texts: &[&str]) {
    for text in texts {
        assert!(ended.err.contains(text), "no `{text}` in\n{}", ended.err);
    }
    for line in ended.err.lines().filter(|it| it.contains(" tribunal::")) {
        assert!(line.contains("seed="), "{line}");
    }
}

/// Runs a command with the full log and then without, and requires equal runs. Returns the former's output.
#[track_caller]
fn compare(place: &Place, arguments: &str) -> Ended {
    let digests = |ended: &Ended| -> Vec<_> {
        let runs = ended.json().into_iter().filter(|it| it["event"] == "run");
        runs.map(|run| run["digest"].to_string()).collect()
    };

    let arguments = format!("{arguments} -j 1 --message-format json");
    let with = logged(place.command(&arguments), "trace");
    let without = place.run(&arguments);
    assert!(!without.err.contains("tribunal::"), "{}", without.err);
    assert!(!digests(&without).is_empty(), "{without:?}");
    assert_eq!(digests(&with), digests(&without));
    with
}

#[test]
fn a_simulation_logs_the_selected_components() {
    let place = Place::new();
    let simulate = "simulate raft -w register --seeds 0..1 --ops 30 --guided on";
    let inject = "tribunal::nemesis: inject: ";
    assert_logs(&compare(&place, simulate), &[inject, "guide: new seed"]);

    for filter in ["guide, shrinker", "debug,nemesis=off"] {
        let ended = logged(place.command(simulate), filter);
        assert_logs(&ended, &["guide: new seed"]);
        assert!(!ended.err.contains(inject), "{filter}");
    }
}

#[test]
fn the_shrinker_logs_its_progress() {
    let place = Place::new();
    let ended = logged(place.command("simulate --bugs RD1 --seed 4"), "shrinker");
    assert_logs(&ended.with(1), &["run{seed=4}: tribunal::shrinker: accept"]);
}

#[test]
fn a_misspelt_filter_is_a_usage_error() {
    let place = Place::new();
    for filter in ["nemesys", "guide=loud", "debug=guide", "1"] {
        let ended = logged(place.command("simulate --seed 0"), filter);
        ended.with(64).says(&format!("`{filter}` in TRIBUNAL_LOG"));
    }
}

#[cfg(target_os = "linux")]
#[needs(cc, ptrace)]
#[slow]
#[test]
fn the_log_changes_neither_cold_nor_warm_runs_nor_their_replays() {
    let place = crate::passes::store("");
    let audit =
        "audit store.toml --virtual-time --faults kill --time-limit 2 --ops 100 --clients 2";
    for (seed, event) in [
        (1_u64, "the test begins"),
        (13835058055286284288, "restore a snapshot"),
    ] {
        let inject = format!("run{{seed={seed}}}: tribunal::nemesis: inject: kill");
        let ended = compare(&place, &format!("{audit} --seed {seed}"));
        assert_logs(&ended, &[&inject, event, "RunProfile", "switch from"]);

        let replay = place.command(&format!("replay target/tribunal/latest/nodes/{seed}"));
        let ended = logged(replay, "nemesis").says("identical");
        assert_logs(&ended, &[&inject]);
        assert!(!ended.err.contains("tribunal::supervisor"));
    }
}

#[cfg(madsim)]
#[slow]
#[test]
fn a_rust_test_reads_the_variable() {
    let mut test = Command::new(std::env::current_exe().unwrap());
    test.args(["--exact", "matrix::asynchronous::kill::on_push"]);
    let ended = logged(test, "debug").with(0);
    assert_logs(&ended, &["nemesis: inject: kill", "shrinker: accept"]);
}
