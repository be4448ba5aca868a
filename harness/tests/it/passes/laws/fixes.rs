//! A kept failure is fixed only if its property was checked.

use tribunal_test_needs::{needs, slow};

use super::draw;
use crate::passes::{SUBJECT, store};
use crate::support::invocation::Place;

const AUDIT: &str = "audit store.toml --virtual-time --faults none --time-limit 0.5 --clients 1 --shrink off --nearby-runs 1 --accept-untested operations";

const NEVER: &str = "[output]\nnever.sound = 'paid'";
const ONCE: &str = "[output]\neventually_ms = 100\nat_most_once.sound = 'paid (?<key>.)'";
const REJECTS: &str =
    "[checker.sound]\ncommand = ['echo', '{{\"valid\": false, \"why\": \"wrong\"}}']";
const ACCEPTS: &str = "[checker.sound]\ncommand = ['echo', '{{\"valid\": true}}']";

/// The node's output, and further tables of its subject file.
type Version = (&'static str, &'static str);

/// For each kind of property: a broken version, a fixed one, and those that do not check it.
const KINDS: [(Version, Version, &[Version]); 6] = [
    (("once", NEVER), ("nothing", NEVER), &[("once", "")]),
    (
        ("twice", ONCE),
        ("once", ONCE),
        &[("twice", ""), ("nothing", ONCE)],
    ),
    (
        ("nothing", REJECTS),
        ("nothing", ACCEPTS),
        &[("nothing", "")],
    ),
    (("fails", ""), ("holds", ""), &[("nothing", "")]),
    (("unreachable", ""), ("nothing", ""), &[]),
    (("backwards", ""), ("forwards", ""), &[("nothing", "")]),
];

fn install(place: &Place, (report, tables): Version) {
    let command = format!("command = ['sh', '{{here}}/node.sh', '{report}', ");
    place.write(
        "store.toml",
        SUBJECT.replace("command = [", &command) + tables,
    );
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_kept_failure_passes_only_with_its_property() {
    let place = store("");
    place.write("node.sh", include_str!("node.sh"));
    for (case, (broken, fixed, unchecked)) in (0..).zip(KINDS) {
        install(&place, broken);
        let seed = draw(case).below(1_000);
        place.run(&format!("{AUDIT} --seed {seed}")).with(1);
        place.write(
            "tribunal-regressions.txt",
            place.file(&format!("nodes/{seed}/regression.txt")),
        );

        install(&place, fixed);
        place.run_all(&format!("0 {AUDIT} --runs 0 => no longer fails"));
        for version in unchecked {
            install(&place, *version);
            place.run_all(&format!("2 {AUDIT} --runs 0 => needs a check of"));
        }
    }
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_weaker_level_does_not_fix_a_kept_failure() {
    let place = store("");
    let (nodes, _) = SUBJECT.split_once("[operation.read]").unwrap();
    let client = r#"[client]
command = ["sed", "-u", 's/"f":"txn"/"type":"ok"/; /"r"/s/"ok"/"fail"/']"#;
    place.write("store.toml", format!("{nodes}{client}"));
    place.write(
        "tribunal-regressions.txt",
        r#"0 store.toml
        failure a1
        violates txn-rw-register
        symptom not serializable
        needs no fault
        at 0.1 call [0,"txn",null,[["w",1,1]]]"#,
    );

    let audit = format!("{AUDIT} --runs 0 --workload txn-rw-register --level");
    place.run_all(&format!(
        "0 {audit} strict-serializable => no longer fails
         2 {audit} snapshot-isolation => --level serializable"
    ));
}
