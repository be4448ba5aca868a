//! Kept and accepted failures. `ci/tests/samples.py` runs the whole loop of `docs/guides/regressions.md`.

use tribunal_test_needs::{needs, slow};

use crate::audit::search::store;
use crate::support::invocation::Place;

const FILE: &str = "tribunal-regressions.txt";
const AUDIT: &str = "audit subject.toml --virtual-time --clients 2 --faults kill --time-limit 2 --rate 20 --shrink off";

/// Returns a store that runs this line whenever it is restarted.
pub(crate) fn store_with(line: &str) -> Place {
    let place = store("node.environment.SEED = '{seed}'");
    let start = format!("import os, sys\nif os.listdir(): {line}\n");
    place.write("store.py", start + &place.read("store.py"));
    place
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn different_exits_are_different_failures() {
    let place = store_with(
        "sys.exit('no index' if os.environ['SEED'] == '8' else 'bad term ' + os.environ['SEED'])",
    );
    let audit = format!("{AUDIT} --seeds 0,8,16");
    place
        .run(&audit)
        .with(1)
        .says("2 distinct failures in 3 of 3 runs");
    let id = place.json("verdict.json")["findings"][0]["fingerprint"].clone();

    assert!(
        place
            .run("keep --accept later")
            .with(64)
            .err
            .contains("name the one")
    );
    place
        .run(&format!("keep {id} --accept later"))
        .with(0)
        .says("bad term #");
    place
        .run(&audit)
        .with(1)
        .says("new · 1 of 3 runs")
        .says("seen in 2 runs; reason: later");
    assert!(!place.read(FILE).contains('/'));
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn violations_by_different_events_are_different_failures() {
    let place = store("node.environment.SEED = '{seed}'");
    let events = r#"
import json, os, sys
def emit(event, **fields):
    print(json.dumps(dict(tribunal="raft/1", event=event, index=1, **fields)), file=sys.stderr)
emit("append", term=1, value="a")
emit("commit")
emit("truncate") if os.environ["SEED"] == "8" else emit("append", term=2, value="b")
"#;
    place.write("store.py", events.to_owned() + &place.read("store.py"));
    place.write(FILE, "3 another.toml\n");

    let ended = place.run(&format!("{AUDIT} --seeds 0,8 --regressions {FILE}"));
    assert!(
        ended.err.contains("has entries for `another.toml`"),
        "{ended:?}"
    );
    ended.with(1).says("2 distinct failures");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow; ci/nightly.sh runs it"]
fn a_changed_program_is_not_nondeterministic() {
    let place = store_with("sys.exit('no index')");
    place.write("tribunal.toml", "profile.default.nearby-runs = 2");
    place.run(&format!("{AUDIT} --seed 0")).with(1);

    let program = place.read("store.py");
    for (new, code, answer) in [
        ("print(1); sys.exit", 1, "still fails"),
        ("os.abort(); print", 1, "fails in another way"),
        ("(", 2, "SyntaxError"),
        ("(", 2, "Last lines of n1.log"),
        ("print", 0, "no longer fails in 2 nearby runs"),
    ] {
        place.write("store.py", program.replacen("sys.exit", new, 1));
        place.run("replay").with(code).says(answer);
    }

    place.run("keep").with(0);
    place
        .run(&format!("{} --runs 0", AUDIT.replace("kill", "none")))
        .with(2)
        .says("skipped, because it needs");
    let trigger = r#"at 0 trigger {"node":0,"point":1,"within_us":[0,9],"is_after":false,"thread_us":1,"connection_us":0}"#;
    place.write(FILE, place.read(FILE) + trigger);
    place
        .run(&format!("replay {FILE}"))
        .with(2)
        .says("its trigger was never reached");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "slow; ci/nightly.sh runs it"]
fn a_fix_does_not_pass_if_a_node_answers_no_request() {
    let place = store("node.environment.NODE = '{node}'");
    let audit = format!("{AUDIT} --nodes 2 --nearby-runs 3");
    // The nodes do not replicate.
    place.run(&format!("{audit} --seed 0")).with(1);
    place.run("keep").with(0);

    let silence = "(b'' if os.environ['NODE'] == 'n2' else reply(*words))";
    place.write(
        "store.py",
        place.read("store.py").replace("reply(*words)", silence),
    );
    for entry in [place.read(FILE), "0 subject.toml\n".to_owned()] {
        place.write(FILE, entry);
        place
            .run(&format!("{audit} --runs 0"))
            .with(2)
            .says("no client of n2 succeeded after the faults");
        place
            .run(&format!("{audit} --runs 0 --accept-untested nodes"))
            .with(0)
            .says("n2 did not recover");
    }
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_fix_does_not_pass_if_it_moves_the_data_out_of_reach() {
    let place = store("node.environment.OUTSIDE = '{data}.outside'");
    let audit = AUDIT.replace("kill", "disk") + " --keys 20 --nearby-runs 3";
    // The store never syncs.
    place.run(&format!("{audit} --seed 0")).with(1);
    place.run("keep").with(0);

    let program = place.read("store.py");
    place.write(
        "store.py",
        program.replace(r#""log""#, "os.environ['OUTSIDE']"),
    );
    for entry in [place.read(FILE), "0 subject.toml\n".to_owned()] {
        place.write(FILE, entry);
        for (flags, code) in [("", 2), ("--accept-untested faults", 0)] {
            place
                .run(&format!("{audit} --runs 0 {flags}"))
                .with(code)
                .says("n1 keeps data in");
        }
    }
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_kept_failure_with_an_old_fingerprint_still_fails() {
    let place = store_with("sys.exit('no index')");
    place.run(&format!("{AUDIT} --seed 0")).with(1);
    place.run("keep").with(0);

    let kept = place.read(FILE);
    let id = kept.lines().find(|line| line.starts_with("  failure "));
    place.write(FILE, kept.replace(id.unwrap(), "  failure 000000"));
    let ended = place.run(&format!("{AUDIT} --runs 0")).with(1);
    ended.says("the kept failure 000000 still fails");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn an_unshrunk_failure_is_also_run_from_its_seed() {
    let place = store_with("sys.exit('no index')");
    place.write("tribunal.toml", "profile.default.nearby-runs = 2");
    place.run(&format!("{AUDIT} --seed 0")).with(1);
    place.run("keep").with(0);

    // Without its faults, the script passes.
    let kept = place.read(FILE);
    let is_harmless = |line: &&str| !line.contains(" fault ") && !line.contains(" trigger ");
    let entry = Vec::from_iter(kept.lines().filter(is_harmless)).join("\n");
    for (line, code, answer) in [
        ("", 1, "still fails"),
        ("needs restart", 0, "no longer fails"),
        (r#"at 0 call [7,"read","x",null]"#, 2, "needs 8 clients"),
        (r#"at 0 fault {"Pause":{"nodes":[3]}}"#, 2, "needs 4 nodes"),
    ] {
        place.write(FILE, format!("{entry}\n{line}"));
        place.run(&format!("replay {FILE}")).with(code).says(answer);
    }
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_refused_call_that_a_node_has_survived_does_not_excuse_its_crash() {
    // Call 425 is io_uring_setup.
    let probe = "import ctypes; ctypes.CDLL(None).syscall(425, 0, 0)";
    let audit = format!("{AUDIT} --seed 0");

    let place = store_with("sys.exit('no index')");
    place.write("store.py", format!("{probe}\n{}", place.read("store.py")));
    place.run(&audit).with(1).says("no index");
    let calm = place.run("audit subject.toml --virtual-time --faults none --time-limit 1 --seed 0");
    calm.with(0).says("asked for io_uring");

    let place = store_with(&format!("{probe}; sys.exit('no ring')"));
    place.run(&audit).with(2).says("io_uring_setup");
}

#[needs(python3, ptrace)]
#[test]
fn a_search_says_if_it_got_almost_nowhere() {
    store("")
        .run(&format!("{AUDIT} --budget 1ms -j 1 -q"))
        .with(0)
        .says("the budget allowed only 1 run");
}

#[test]
fn a_campaign_lists_its_known_failures() {
    let place = Place::new();
    let simulate =
        "simulate raft --bugs local-read --properties none -w register --seeds 0..40 --shrink off";
    let campaign = |name: &str| {
        place
            .run(&format!("campaign plan {name} --shards 2 -- {simulate}"))
            .with(0);
        place.run(&format!("campaign run {name}"))
    };

    campaign("first").with(1);
    place.run("keep --accept planted").with(0);
    campaign("second")
        .with(0)
        .says("apart from 1 known failure");
}

#[test]
fn a_number_of_runs_bounds_a_sweep() {
    let place = Place::new();
    place
        .run("simulate raft -w register --seeds 7.. --runs 12")
        .with(0);
    assert_eq!(
        place.json("verdict.json")["conclusion"]["totals"]["runs"],
        12
    );
}
