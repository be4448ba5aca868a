//! Changes of members, limits on the nodes that are down, and the operator's restart.

use tribunal_test_needs::{needs, slow};

use super::compiled;
use crate::support::invocation::Place;

const SUBJECT: &str = include_str!("members.toml");
const AUDIT: &str = "audit members.toml --jobs 1 --rate 20 --time-limit 4 --virtual-time";

const REPLACE_N1: &str =
    "[[schedule]]\nat = '1s'\nfault = 'membership:replace'\nof = 'n1'\nfor = '1s'\n";
const BOOTSTRAP: &str =
    "[bootstrap]\ncommand = ['sh', '-c', 'touch n1/bootstrap n2/bootstrap n3/bootstrap']\n";

fn cluster() -> Place {
    compiled("members", include_str!("members.c"))
}

/// Audits a subject file. Each line has an exit code, further arguments, and after `=>` a part of the output.
#[track_caller]
fn audits(place: &Place, subject: &str, table: &str) {
    place.write("members.toml", subject);
    for line in table.lines() {
        let (code, rest) = line.trim().split_once(' ').unwrap();
        place.run_all(&format!("{code} {AUDIT} --shrink off {rest}"));
    }
}

/// Returns the file of three fixed members that need a majority to rejoin. It ends within `[faults]`.
fn without_membership() -> String {
    let (fixed, _) = SUBJECT.split_once("[membership]").unwrap();
    fixed
        .replace("nodes = 4", "nodes = 3")
        .replace("{members ", "{all ")
        .replace("works", "needs-majority")
}

#[needs(cc, ptrace)]
#[test]
#[ignore = "slow; ci/nightly.sh runs it"]
fn only_real_changes_count() {
    audits(
        &cluster(),
        SUBJECT,
        "0 --faults membership,kill,pause --seeds 0..3 -v => members removed
         0 --faults membership --set it=loses-answers => member removal
         2 --faults membership,kill --set it=refuses => took effect
         2 --faults membership:remove --set it=refuses-additions => it kept refusing to add
         1 --faults membership:remove,kill --set it=ignores => but the cluster lists {n1 n2 n3}
         1 --faults membership --set it=changes-twice => it kept refusing to",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn another_run_does_not_make_up_for_refused_changes() {
    let script = "shift; [ {seed} = 1 ] && exec $0 refuses $@; exec $0 works $@";
    let subject = SUBJECT.replace(
        "command = [",
        &format!("command = ['sh', '-c', '{script}', "),
    );
    audits(
        &cluster(),
        &format!("{subject}{REPLACE_N1}"),
        "2 --seeds 0..2 --accept-untested nodes,faults => in seed 1, the cluster refused every change",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn an_accepted_violation_does_not_hide_a_stuck_change() {
    let (place, flags) = (
        cluster(),
        "--faults membership:remove --set it=ignores-and-repeats --seed 0 --ops 8 --rate 2",
    );
    place.write("members.toml", SUBJECT);
    let audit = format!("{} --shrink off {flags}", AUDIT.replace(" --rate 20", ""));
    place.run_all(&format!(
        "1 {audit} => generated twice
         0 keep --accept known
         1 {audit} => no change of members"
    ));
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn clients_and_final_checks_follow_the_members() {
    let place = cluster();
    audits(
        &place,
        &format!("{SUBJECT}{REPLACE_N1}"),
        "1 --set it=answers-after-removal => twice
         1 --set it=crashes-after-removal => SIGSEGV
         1 --set it=hangs-after-join => n4
         1 --set it=has-a-loner => n2 listed the wrong members
         0 --set it=exits-after-removal",
    );
    assert!(
        place
            .file("live/0/history.jsonl")
            .contains("n1 has left; the members are {n2 n3 n4}")
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_restart_must_not_undo_a_replacement() {
    let kill = "[[schedule]]\nat = '3s'\nfault = 'kill'\nof = 'n2'\nfor = '200ms'\n";
    audits(
        &cluster(),
        &format!("{SUBJECT}{REPLACE_N1}{kill}"),
        "1 --set it=forgets-members => lists {n1 n2 n3} again",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_scheduled_addition_needs_a_spare_that_works() {
    let (place, schedule) = (cluster(), REPLACE_N1.replace("replace", "add"));
    audits(
        &place,
        &format!("{SUBJECT}{schedule}"),
        "2 => member n1` was skipped",
    );
    audits(
        &place,
        &format!("{SUBJECT}{}", schedule.replace("n1", "n4")),
        "0 => 1 member addition
         1 --set it=cannot-join => n4 exited unexpectedly
         2 --set it=refuses-after-join => no added member was seen to work",
    );

    // The removal then waits until the faults have ended.
    audits(
        &place,
        &format!("{SUBJECT}overlap = false\n{REPLACE_N1}"),
        "1 --set it=refuses-after-join",
    );
    let log = place.file("nodes/0/membership.log");
    let (seconds, _) = log
        .lines()
        .find_map(|it| it.split_once(" remove n1"))
        .unwrap();
    assert!(seconds.parse::<f64>().unwrap() > 3.0, "{log}");
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_node_returns_with_the_data_that_the_file_allows() {
    let (place, flags) = (
        cluster(),
        "--faults membership:remove --set it=must-join-empty",
    );
    audits(&place, SUBJECT, &format!("1 {flags} => SIGABRT"));
    for start in ["before-add", "after-add", "always"] {
        audits(
            &place,
            &format!("{SUBJECT}data = ['none']\nstart = '{start}'"),
            &format!("0 {flags} => empty member addition"),
        );
    }
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_failure_shrinks_to_its_change_and_is_kept() {
    let place = cluster();
    place.write(
        "members.toml",
        SUBJECT.replace("works", "answers-after-removal"),
    );
    place.run_all(&format!(
        "1 {AUDIT} --faults membership:remove => remove member
         1 replay
         0 keep
         1 {AUDIT} --faults pause => twice"
    ));

    place.write("members.toml", place.read("members.toml") + "min = 3");
    place.run_all(&format!(
        "2 {AUDIT} --faults pause --nearby-runs 1 => was not possible"
    ));
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn mistakes_in_the_file_are_explained() {
    let place = cluster();
    for (old, new, line) in [
        (
            "{members ",
            "{all ",
            "2 => should show the first members {n1 n2 n3}, but it shows {n1 n2 n3 n4}",
        ),
        ("spares = 1", "spares = 4", "64 => fewer than the 4 nodes"),
        (
            "spares = 1",
            "min = 4",
            "64 => no member can be added or removed",
        ),
        ("REMOVE-{member.number}", "{member.id}", "64 => needs `ids`"),
        (
            "[faults]",
            "[faults]\ndown_max = 1",
            "64 --faults kill:all => down_max allows 1",
        ),
    ] {
        audits(
            &place,
            &format!("{}start = 'always'", SUBJECT.replace(old, new)),
            line,
        );
    }
    audits(
        &place,
        &without_membership(),
        "64 --faults membership => [membership]",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_rejoining_node_counts_as_down() {
    let (place, subject) = (cluster(), without_membership());
    audits(
        &place,
        &subject,
        "1 --faults kill:all => liveness
         0 --faults kill:minority --seeds 1..4 -v => reduced to keep nodes up",
    );
    audits(
        &place,
        &format!("{subject}down_max = 'minority'"),
        "0 --faults kill,stop,pause --seeds 1..7",
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn the_final_checks_follow_a_bootstrap() {
    let (place, subject) = (cluster(), without_membership() + BOOTSTRAP);
    for (subject, line) in [
        (
            subject.clone(),
            "0 --faults kill:one => [bootstrap] never ran",
        ),
        (
            subject.clone(),
            "0 --faults kill:majority -v => by the operator",
        ),
        (
            format!("{subject}offline = true"),
            "0 --faults kill --seeds 1..3 -v => by the operator",
        ),
        (
            subject.replace("touch", "rm numbers; touch"),
            "1 --faults kill:all => twice",
        ),
        (
            subject.replace("touch", "true"),
            "1 --faults kill:all => liveness",
        ),
        (
            subject.replace("touch", "false") + "timeout_ms = 2000",
            "2 --faults kill:all => [bootstrap] failed",
        ),
    ] {
        audits(&place, &subject, line);
    }
}

#[needs(cc, ptrace, shell)]
#[slow]
#[test]
fn a_killed_node_leaves_no_zombie() {
    let script =
        "if kill -0 $(cat pid); then exit 1; fi; setsid sleep 99 & echo $! >pid; exec $0 $@";
    let subject = without_membership().replace(
        "command = [",
        &format!("command = ['sh', '-c', '{script}', "),
    );
    audits(
        &cluster(),
        &format!("{subject}down_max = 1"),
        "0 --faults kill:one\n0 --faults stop",
    );
}
