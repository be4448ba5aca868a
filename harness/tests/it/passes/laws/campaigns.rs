//! A campaign has the verdict of one test with the same seeds, whatever the defaults of its machines are.

use std::fs;

use tribunal_test_needs::{needs, slow};

use super::draw;
use crate::passes::store;
use crate::support::invocation::{Ended, Place};

const CASES: u64 = 8;

/// The defaults of the machine that runs the shards. Each would change some verdict.
const OTHER_PROFILE: &str = "[profile.default]\nfaults = 'none'\nnodes = 2";
const OTHER_VARIABLES: [(&str, &str); 2] = [
    ("TRIBUNAL_ACCEPT_UNTESTED", "faults,operations"),
    ("TRIBUNAL_FAULTS", "none"),
];

fn run_with(place: &Place, variables: &[(&str, &str)], arguments: &str) -> Ended {
    let mut command = place.command(arguments);
    command
        .envs(variables.iter().copied())
        .output()
        .unwrap()
        .into()
}

/// Requires the same conclusion of a command and of its campaign. Returns their exit code.
fn compare(
    place: &Place,
    (profile, variables): (&str, &[(&str, &str)]),
    command: &str,
    shards: u64,
) -> Option<i32> {
    let conclusion = || {
        let all = place.json("verdict.json")["conclusion"].take();
        ["answer", "reasons", "accepted", "effects"].map(|it| all[it].clone())
    };
    place.write(
        "tribunal.toml",
        format!("[profile.default]\nshrink = 'off'\n{profile}"),
    );
    let whole = run_with(place, variables, command);
    let expected = (whole.code, conclusion());

    run_with(
        place,
        variables,
        &format!("campaign plan plan --shards {shards} -- {command}"),
    )
    .with(0);
    place.write("tribunal.toml", OTHER_PROFILE);
    let merged = run_with(place, &OTHER_VARIABLES, "campaign run plan");

    assert_eq!(
        (merged.code, conclusion()),
        expected,
        "{command} with {profile} and {variables:?}: {merged:?}"
    );
    whole.code
}

#[slow]
#[test]
fn a_campaign_of_simulations_concludes_as_one_simulation() {
    for case in 0..CASES {
        let mut draw = draw(case);
        // Such short runs leave different obligations open.
        let operations = draw.between(1, 12).to_string();
        let faults = draw.pick(&["kill", "partition,pause", "disk,kill", "all"]);
        let more = draw.pick(&[
            "",
            "nodes = 1",
            "accept-untested = 'faults'",
            "require-coverage = true",
        ]);
        let (first, seeds) = (draw.below(1_000), draw.between(3, 6));

        compare(
            &Place::new(),
            (
                &format!("faults = '{faults}'\n{more}"),
                &[("TRIBUNAL_OPS", &operations)],
            ),
            &format!("simulate raft --seeds {first}..+{seeds}"),
            draw.between(2, 3),
        );
    }
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn shards_of_an_audit_meet_its_obligations_together() {
    let place =
        store("[output]\nsometimes.even = 'seed .*[02468]$'\nsometimes.odd = 'seed .*[13579]$'");
    let printing = r#"["sh", "-c", 'echo seed {seed}; exec "$@"', "sh", "{here}/store""#;
    let subject = place.read("store.toml");
    place.write(
        "store.toml",
        subject.replace(r#"["{here}/store""#, printing),
    );

    let defaults = (
        "faults = 'none'\nworkload = 'kv,register'",
        &[("TRIBUNAL_TIME_LIMIT", "0.5")][..],
    );
    let first = draw(0).below(1_000);
    let audit = format!(
        "audit store.toml --virtual-time --clients 1 --keys 1 --accept-untested operations --seeds {first}..+2"
    );
    assert_eq!(compare(&place, defaults, &audit, 2), Some(0));

    fs::remove_file(place.path().join("store.toml")).unwrap();
    place.run_all("0 campaign merge plan => 4 runs");
}
