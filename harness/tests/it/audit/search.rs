//! Audits find the bugs that need a deep state or the faults of real operations, and tell hangs from slow recoveries.

use tribunal_test_needs::{needs, slow};

use crate::audit::maelstrom::{audit as audit_program, rust};
use crate::investigate::regressions::store_with;
use crate::support::invocation::{Ended, Place};
use crate::support::schedule;

const SUBJECT: &str = r#"
nodes = 1
parameters.bug = "none"
node.command = ["python3", "-IS", "{here}/store.py", "{listen}", "{bug}"]
node.upgrade.command = ["python3", "-IS", "{here}/store.py", "{listen}", "{bug}", "v2"]
client = { redis = "{host}:{port}", workloads = ["kv"] }
operation.read.request = ["GET", "{key}"]
operation.write.request = ["SET", "{key}", "{value}"]
"#;

const ONE_RUN: &str = "--time-limit 1.5";
const SEARCH: &str = "--faults kill --time-limit 2 --runs 200 --expect invalid";

const FIRST_WARM_SEED: u64 = 3 << 62;

/// The first run after a warm-up of full depth.
const DEEP_SEED: u64 = FIRST_WARM_SEED + 2_048;

/// The first warm run of a single node that has the profile `timers`.
const FIRST_TIMERS_SEED: u64 = FIRST_WARM_SEED + 8;

/// Returns a folder with the store, whose subject file has these further lines.
pub(crate) fn store(lines: &str) -> Place {
    let place = Place::with("subject.toml", format!("{SUBJECT}{lines}"));
    place.write("store.py", include_str!("search/store.py"));
    place
}

/// Returns the store with a schedule that restarts it once.
fn restarted_store(lines: &str) -> Place {
    store(&(lines.to_owned() + &schedule("kill", "", &[700], 100)))
}

fn audit(place: &Place, bug: &str, flags: &str) -> Ended {
    place.run(&format!(
        "audit subject.toml --virtual-time --shrink off --clients 2 -j 1 --set bug={bug} {flags}"
    ))
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn stops_and_upgrades_find_what_kills_do_not() {
    let under = |fault, bug| {
        let place = store(&schedule(fault, "", &[700], 100));
        audit(&place, bug, &format!("{ONE_RUN} --keys 20"))
    };

    for (bug, fault) in [("shutdown", "stop"), ("new-format", "upgrade")] {
        under(fault, bug).with(1).says(&format!("{fault} n1"));
        under("kill", bug).with(0);
        under(fault, "none").with(0);
    }
}

#[needs(ptrace)]
#[test]
fn a_node_that_cannot_start_is_reported_once_with_its_log() {
    let command = r#"["sh", "-c", "echo no such option; exit 3","#;
    let subject = SUBJECT.replace(r#"["python3", "-IS","#, command);
    let place = Place::with("subject.toml", subject);
    let out = audit(&place, "none", "--runs 50").with(2).out;
    assert_eq!(out.matches("no such option").count(), 1, "{out}");
    assert!(
        out.contains("runs, first: seed 0") && !out.contains("--runs 500"),
        "{out}"
    );

    // The folder of a warm run is renamed when it has ended.
    let seed = "13835058055286284288";
    let ended = audit(&place, "none", &format!("--seed {seed}")).with(2);
    ended.says(&format!("/nodes/{seed}/n1.log"));
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn clocks_jump_by_hours_unless_the_file_limits_that() {
    let flags = "--faults clock:bump --time-limit 60 --rate 5 --seed 0";
    audit(&store(""), "expiry", flags).with(1);
    audit(&store("faults.jump_max_ms = 1000"), "expiry", flags).with(0);
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_hang_is_a_finding_and_a_slow_recovery_is_not() {
    let place = restarted_store("");
    audit(&place, "hang", ONE_RUN)
        .with(1)
        .says("the cluster answered nothing for 150 s after all faults had ended\n")
        .says("n1: 1 thread waiting on a pipe, in read");
    place.run("replay").with(1).says("identical");

    audit(&place, "slow-start", ONE_RUN).with(0);
    let impatient = restarted_store("faults.recovery_ms = 20_000");
    audit(&impatient, "slow-start", ONE_RUN).with(1);
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn only_the_named_faults_may_need_an_operator() {
    let needing = |fault| {
        let place = restarted_store(&format!("faults.needs_operator = ['{fault}']"));
        audit(&place, "hang", ONE_RUN)
    };

    needing("kill").with(0).says("which needs an operator");
    needing("wipe").with(1);
    assert!(needing("kil").with(64).err.contains("unknown fault `kil`"));
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "tests the power of the search; ci/nightly.sh runs it"]
fn a_long_warm_up_finds_a_bug_that_needs_a_long_log() {
    let place = store("faults.value_bytes_max = 0");
    audit(&place, "long-log", SEARCH).with(0);
    let verdict = place.json("verdict.json");
    assert!(verdict["search"]["warm_ups"][1]["updates"].as_u64() > Some(1_000));

    place.run("replay").with(1).says("identical");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_failure_after_a_warm_up_repeats_by_its_seed() {
    let place = store_with("sys.exit('no index')");
    let flags = "--faults kill --time-limit 2 --without depth";
    audit(&place, "none", &format!("{flags} --runs 3 --budget 10m")).with(1);
    let verdict = place.json("verdict.json");
    let seeds = verdict["findings"][0]["seeds"].as_array().unwrap();
    let warm = seeds
        .iter()
        .find(|seed| seed.as_u64() >= Some(FIRST_WARM_SEED));
    let warm = warm.expect("a warm run fails");

    // The search has continued from a snapshot, and a replay takes none.
    let replay = format!("replay target/tribunal/latest/nodes/{warm}");
    place.run(&replay).with(1).says("identical");
    audit(&place, "none", &format!("{flags} --seed {warm}")).with(1);
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn hints_name_the_whole_seed_of_a_warm_run() {
    let (place, seed) = (
        store_with("print('ERROR: no index', file=sys.stderr)"),
        FIRST_WARM_SEED,
    );
    audit(
        &place,
        "none",
        &format!("--faults kill --time-limit 2 --seed {seed}"),
    )
    .says(&format!("first in seed {seed})"));
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "tests the power of the search; ci/nightly.sh runs it"]
fn large_values_find_a_bug_that_needs_them() {
    let flags = format!("{SEARCH} --keys 30 --without depth");
    audit(&store(""), "long-line", &flags).with(0);
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn large_values_go_only_to_a_server_that_takes_them() {
    let flags = "--faults none --time-limit 1 --runs 6 --without depth -v";
    audit(&store(""), "none", flags).says("values up to");
    // With this key, a pass needs a large value that was written and read back.
    audit(&store("faults.value_bytes_max = 600"), "none", flags).with(0);
    audit(&store(""), "numbers-only", flags)
        .with(0)
        .says("no large values");
}

#[needs(python3, ptrace)]
#[test]
#[ignore = "tests the power of the search; ci/nightly.sh runs it"]
fn outages_outlast_a_timer_that_the_server_sets() {
    // The store forgets its data if it was down for 100 s.
    let place = store("faults.value_bytes_max = 0");
    let seeds = (0..6).map(|turn| (FIRST_TIMERS_SEED + 16 * turn).to_string());
    let flags = format!(
        "--faults kill --keys 20 --rate 10 --without depth --seeds {}",
        Vec::from_iter(seeds).join(",")
    );

    audit(&place, "lease-100", &flags).with(1);
    place.run("replay").with(1).says("identical");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_stated_timer_is_outlasted_or_reported() {
    let place = store("faults.timers_ms = [150_000]");
    let flags = "--faults kill:one --keys 20 --rate 10 --without depth --runs 3";

    audit(&place, "lease-150", flags).with(1);
    audit(&place, "lease-150", &format!("{flags} --time-limit 3"))
        .says("no fault outlasted the timer of 150 s");
}

#[needs(python3, ptrace)]
#[slow]
#[test]
fn a_search_names_what_it_has_not_tried() {
    let place = store("");
    audit(
        &place,
        "lease-100",
        "--faults kill --time-limit 3 --runs 1 -v",
    )
    .with(0)
    .says("a crash of n1 longer than a node's 100 s timeout; short runs");
    assert_eq!(
        place.json("verdict.json")["search"]["untried_faults"],
        serde_json::json!([])
    );
}

#[needs(ptrace)]
#[test]
fn a_maelstrom_program_has_warm_runs() {
    let flags = format!(
        "--virtual-time --workload echo --nodes 2 --time-limit 2 --faults none --seed {DEEP_SEED}"
    );
    let place = Place::new();
    audit_program(&place, &flags, &rust("uses-a-timer")).with(0);

    // At its usual rate, the run would have about 40 operations.
    let totals = &place.json("verdict.json")["conclusion"]["totals"];
    assert!(totals["operations"]["ok"].as_u64() > Some(70));
}
