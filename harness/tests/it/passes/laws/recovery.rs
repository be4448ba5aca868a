//! More seeds and waivers never hide a part that has stopped, and a promise that was not exercised prevents a pass.

use tribunal_test_needs::{needs, slow};
use tribunal_test_support::volume;

use super::draw;
use crate::passes::progress::{AUDIT, restart, store};

const CASES: u64 = 4;

const WAIVERS: &str = "--accept-untested nodes,operations,faults,leaders";

/// The ways in which a part of the store stops after a restart.
const STOPS: [&str; 4] = [
    "node-refuses",
    "key-stops",
    "cas-stops",
    "events,copy-stops",
];

/// With a clock that may have jumped, a stall is only unknown.
const JUMP: &str = "[[schedule]]\nfault = 'clock:bump'\nof = 'n1'\nat = '1s'\nfor = '0.1s'\n";

#[needs(cc, ptrace)]
#[slow]
#[test]
fn neither_more_seeds_nor_waivers_hide_a_part_that_has_stopped() {
    let place = store("");
    let subject = place.read("parts.toml");
    for case in (0..CASES).step_by(volume::stride()) {
        let mut draw = draw(case);
        let (stop, node) = (STOPS[case as usize], draw.pick(&["n1", "n2", "n3"]));
        let (first, jump) = (draw.below(1_000), draw.pick(&["", JUMP]));
        let broken = first + draw.below(2);

        // Only one seed has the bug.
        let script = format!("[ {{seed}} = {broken} ] && exec $0 {stop} $2; exec $0 events $2");
        let subject = subject.replace(
            "node.command = [",
            &format!("node.command = ['sh', '-c', '{script}', "),
        );
        place.write("parts.toml", format!("{subject}{jump}{}", restart(node)));
        let code = |flags: &str| place.run(&format!("{AUDIT} --shrink off {flags}")).code;

        let (alone, seeds) = (
            code(&format!("--seed {broken}")),
            format!("--seeds {first}..{}", first + 2),
        );
        assert!(
            matches!(alone, Some(1 | 2)),
            "{stop} at {node} in seed {broken}"
        );
        assert_eq!(code(&seeds), alone, "{stop} at {node} with {seeds}");
        assert_eq!(
            code(&format!("{seeds} {WAIVERS}")),
            alone,
            "{stop} at {node} with {seeds} and waivers"
        );
    }
}

#[needs(cc, ptrace)]
#[slow]
#[test]
fn a_search_passes_only_if_it_has_exercised_each_promise() {
    let place = store("");
    let subject = place.read("parts.toml");
    for case in 0..CASES {
        let mut draw = draw(case);
        // The nodes have no connections to reset.
        let fault = ["reset", "clock"][case as usize % 2];
        let (behaviour, runs) = (
            ["works", "cas-never"][case as usize / 3],
            draw.between(1, 3),
        );
        place.write(
            "parts.toml",
            format!("{subject}survives = ['{fault}']\njump_max_ms = 100\n"),
        );
        let ended = place.run(&format!(
            "{AUDIT} --shrink off --set it={behaviour} --runs {runs}"
        ));

        let totals = place.json("verdict.json")["conclusion"]["totals"].take();
        let mut faults = totals["faults"].as_object().unwrap().iter();
        let is_exercised = faults.any(|(name, count)| name.contains(fault) && count != 0)
            && totals["coverage"]["kv"]["operations"]["cas"]["ok"] != 0;
        assert_eq!(
            ended.code,
            Some(if is_exercised { 0 } else { 2 }),
            "{fault}, {behaviour}: {ended:?}"
        );
    }
}
