//! A fault has something at stake, and the run looks for the damage before it heals.

use tribunal_test_needs::{needs, slow};

use super::compiled;
use crate::support::invocation::Place;
use crate::support::schedule;

const SUBJECT: &str = r#"
nodes = 1
parameters.how = "none"
faults.value_bytes_max = 0

[node]
command = ["{here}/stakes", "{listen}", "{how}"]

[client]
tcp = "{host}:{port}"
definite = ["ERR"]

[operation]
read.request = ["0 0 GET {key}"]
write.request = ["{client} {call} SET {key} {value}"]
delete = { request = ["{client} {call} DEL {key}"], ok_if = "reply == OK" }
"#;

/// Returns a folder with the store, whose subject file has these replacements and further lines.
fn store(replacements: &[(&str, &str)], more: &str) -> Place {
    let place = compiled("stakes", include_str!("stakes.c"));
    let replace = |text: String, (old, new): &(&str, &str)| text.replace(old, new);
    let subject = replacements.iter().fold(SUBJECT.to_owned(), replace);
    place.write("stakes.toml", subject + more);
    place
}

/// Runs audits. Each line has an exit code, the store's habits with further flags, and after `=>` a part of the output.
#[track_caller]
fn audits(place: &Place, flags: &str, table: &str) {
    for line in table.lines() {
        let (code, rest) = line.trim().split_once(' ').unwrap();
        place.run_all(&format!(
            "{code} audit stakes.toml --virtual-time --clients 2 --shrink off {flags} --set how={rest}"
        ));
    }
}

#[needs(cc, ptrace)]
#[test]
fn kills_wait_for_a_node_that_is_slow_to_lead() {
    audits(
        &store(&[], ""),
        "--faults kill --rate 20 --seed 1",
        "1 slow-to-lead,forgets-all
         0 slow-to-lead",
    );
}

#[needs(cc, ptrace)]
#[test]
fn a_recovery_must_bring_back_old_keys() {
    audits(
        &store(&[], &schedule("kill", "", &[1_900], 50)),
        "--time-limit 2 --rate 100",
        "1 reads-only-tail => lost write: read w
         0 none",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn the_self_test_loses_old_keys() {
    let place = store(&[], "");
    let ended = place.run("audit stakes.toml --self-test --time-limit 2 --rate 100 --clients 2");
    let row = ended.out.lines().find(|it| it.contains("old keys lost"));
    assert!(row.is_some_and(|it| it.contains("caught")), "{ended:?}");
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_restarted_node_must_go_on_serving() {
    audits(
        &store(&[], &schedule("kill", "", &[500], 50)),
        "--rate 10 --seed 2",
        "1 lease-ends => no lease
         2 leaks => pool exhausted
         2 rare-error => kept failing now and then at n1",
    );
}

#[needs(cc, ptrace)]
#[test]
fn a_restart_policy_hides_no_crash_that_recurs() {
    audits(
        &store(&[("[client]", "restart = 'always'\n[client]")], ""),
        "--faults none --time-limit 2",
        "2 exits => harmless = [\"exit-unexplained\"]",
    );
}

#[needs(cc, ptrace)]
#[test]
fn a_symptom_names_the_value_that_its_run_took_from_a_list() {
    let replacements = [
        ("[client]", "restart = 'always'\n[client]"),
        ("\"none\"", "['none', 'exits']"),
    ];
    store(&replacements, "").run_all(
        "2 audit stakes.toml --virtual-time --faults none --time-limit 2 --seed 1 => with how=exits, n1 exited again",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn each_retry_is_decided_and_takes_effect_once() {
    audits(
        &store(&[("[operation]", "retry = true\n[operation]")], ""),
        "--faults none --time-limit 3 --rate 150",
        "1 drops-retries => left a retry undecided
         1 repeats-deletes => was sent again with the same ids
         0 none
         0 declines-deletes",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_failure_keeps_the_value_that_its_run_took_from_a_list() {
    let kill = schedule("kill", "", &[950], 50);
    let place = store(&[("\"none\"", "['none', 'forgets-all']")], &kill);

    let ended = place.run("audit stakes.toml --time-limit 1 --clients 2 --seeds 0..2 --shrink off");
    let ended = ended.with(1).says("1 of 2 runs");
    ended.says("--set how=forgets-all --seed 1");
    place.run("keep").with(0);

    let edited = place
        .read("stakes.toml")
        .replace("'none', ", "'none', 'other', ");
    place.write("stakes.toml", edited);
    place.run_all(
        "1 audit stakes.toml --time-limit 1 --clients 2 --seeds 0..1 --shrink off => still fails
         0 audit stakes.toml --time-limit 1 --clients 2 --seed 0 => no run had how=",
    );
}
