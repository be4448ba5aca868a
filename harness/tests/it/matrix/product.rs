//! No feature turns a failure into a pass.
//!
//! Each cell wraps one mistake of `programs/server.c` in one feature. For example, `accepted-line/kill` accepts a
//! forbidden line in the server's output, and then audits a server that prints this line and also forgets its tickets
//! in a kill. That audit must be invalid. The same audit of the correct twin, which only prints the line, must not be.
//!
//! A seed may miss a mistake, so a cell tries one batch of seeds after another. The verdict is not trusted to say that
//! a batch has missed it: the cell reads the histories and the logs itself.

mod features;
mod project;

use std::panic::{AssertUnwindSafe, catch_unwind};

use tribunal_test_needs::{needs, slow};

use self::Limit::{Impossible, MayBeUnknown, MayEndEarly, NeedsFuse, NeedsPytest};
use self::project::Project;
use super::FAULTS;
use super::cell::{Outcome, Verdict, batches, faults_of};

const DUPLICATE: &str = "was generated twice";

#[rustfmt::skip]
const MISTAKES: &[Mistake] = &[
    Mistake { name: "clock",          faults: "clock",      nodes: 1, symptom: DUPLICATE },
    Mistake { name: "corruption",     faults: "corruption", nodes: 1, symptom: DUPLICATE },
    Mistake { name: "disk",           faults: "disk",       nodes: 1, symptom: DUPLICATE },
    Mistake { name: "full-disk",      faults: "full-disk",  nodes: 1, symptom: DUPLICATE },
    Mistake { name: "kill",           faults: "kill",       nodes: 1, symptom: DUPLICATE },
    Mistake { name: "packet",         faults: "packet",     nodes: 3, symptom: DUPLICATE },
    Mistake { name: "partition",      faults: "partition",  nodes: 3, symptom: DUPLICATE },
    Mistake { name: "pause",          faults: "pause",      nodes: 1, symptom: DUPLICATE },
    Mistake { name: "sync-error",     faults: "sync-error", nodes: 1, symptom: DUPLICATE },
    Mistake { name: "wipe",           faults: "wipe",       nodes: 3, symptom: DUPLICATE },
    Mistake { name: "stuck",          faults: "kill",       nodes: 1, symptom: "liveness" },
    Mistake { name: "stop-crash",     faults: "stop",       nodes: 1, symptom: "SIGSEGV" },
    Mistake { name: "assertion",      faults: "none",       nodes: 1, symptom: "the mistake assertion" },
    Mistake { name: "last-assertion", faults: "none",       nodes: 1, symptom: "the mistake last-assertion" },
    Mistake { name: "line",           faults: "none",       nodes: 1, symptom: "the mistake line" },
    Mistake { name: "lost",           faults: "none",       nodes: 1, symptom: "never processed" },
    Mistake { name: "twice",          faults: "none",       nodes: 1, symptom: "processed twice" },
    Mistake { name: "overlap",        faults: "none",       nodes: 1, symptom: "two holders" },
    Mistake { name: "installation",   faults: "disk:lose",  nodes: 1, symptom: "the key is lost" },
    Mistake { name: "bit-flip",       faults: "corruption:bit-flip", nodes: 1, symptom: DUPLICATE },
    Mistake { name: "truncation",     faults: "corruption:truncate", nodes: 1, symptom: DUPLICATE },
    Mistake { name: "reset",          faults: "reset",      nodes: 3, symptom: DUPLICATE },
];

const ALL: &[&str] = &[];
const OUT_OF_TIME: Limit = MayEndEarly("the budget ends the audit");
const NOT_OVERDUE: Limit = MayBeUnknown("the run ends before the line is overdue");

#[rustfmt::skip]
const FEATURES: &[Feature] = &[
    Feature("plain",              features::plain,              &[]),
    Feature("accepted-line",      features::accepted_line,      &[]),
    Feature("accepted-assertion", features::accepted_assertion, &[
        (&["lost"], NOT_OVERDUE),
        (ALL, MayEndEarly("an assertion ends the run")),
    ]),
    Feature("accepted-duplicate", features::accepted_duplicate, &[
        (&["packet", "partition", "pause"], Impossible("the same symptom under a delay is the accepted failure")),
    ]),
    Feature("kept",               features::kept,               &[]),
    Feature("kept-after-edit",    features::kept_after_edit,    &[]),
    Feature("replay",             features::replay,             &[]),
    Feature("campaign",           features::campaign,           &[]),
    Feature("groups",             features::groups,             &[]),
    Feature("compose",            features::compose,            &[(&["installation"], Impossible("containers start synced"))]),
    Feature("real-time",          features::real_time,          &[
        (&["corruption", "disk", "full-disk", "sync-error", "installation", "bit-flip", "truncation"], NeedsFuse),
        (&["stuck"], MayBeUnknown("in real time, a hang may be a slow machine")),
    ]),
    Feature("upgrade",            features::upgrade,            &[]),
    Feature("budget",             features::budget,             &[(&["lost"], NOT_OVERDUE), (ALL, OUT_OF_TIME)]),
    Feature("campaign-budget",    features::campaign_budget,    &[(&["lost"], NOT_OVERDUE), (ALL, OUT_OF_TIME)]),
    Feature("pytest",             features::pytest,             &[(ALL, NeedsPytest)]),
    Feature("down-max",           features::down_max,           &[]),
    Feature("membership",         features::membership,         &[
        (&["corruption", "bit-flip", "truncation"], Impossible("one member has no minority to damage")),
    ]),
    Feature("bootstrap",          features::bootstrap,          &[]),
    Feature("restart-policy",     features::restart_policy,     &[]),
    Feature("accepted-loss",      features::accepted_loss,      &[
        (&["lost"], Impossible("it is the accepted failure")),
        (&["wipe"], Impossible("each new disk repeats the loss, which exceeds the accepted damage")),
    ]),
    Feature("tolerates",          features::tolerates,          &[]),
];

/// A way in which the server is broken.
#[derive(Debug)]
struct Mistake {
    name: &'static str,
    /// The faults that expose it.
    faults: &'static str,
    nodes: usize,
    /// A part of the report on it.
    symptom: &'static str,
}

/// A name, a function, and the limits of some mistakes or of [`ALL`]. The function returns `None` if the seeds have not
/// brought the feature into effect.
struct Feature(
    &'static str,
    fn(&Project) -> Option<Outcome>,
    &'static [(&'static [&'static str], Limit)],
);

/// How a cell differs from the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Limit {
    /// The broken server need not be invalid, for this reason. It still must not be valid.
    MayBeUnknown(&'static str),
    /// The same, but only if the test has ended before the mistake was made.
    MayEndEarly(&'static str),
    /// The cell does not exist, for this reason.
    Impossible(&'static str),
    NeedsFuse,
    NeedsPytest,
}

/// A sample has one feature in this many.
const SAMPLE_STRIDE: usize = 5;

#[derive(Clone, Copy)]
struct Cell {
    feature: &'static Feature,
    mistake: &'static Mistake,
}

impl Cell {
    /// Returns the cells of a feature that can exist.
    fn of(feature: &'static Feature) -> impl Iterator<Item = Self> {
        let cells = MISTAKES
            .iter()
            .map(move |mistake| Self { feature, mistake });
        cells.filter(|cell| !matches!(cell.limit(), Some(Impossible(_))))
    }

    fn all() -> impl Iterator<Item = Self> {
        FEATURES.iter().flat_map(Self::of)
    }

    fn name(self) -> String {
        format!("{}/{}", self.feature.0, self.mistake.name)
    }

    fn limit(self) -> Option<Limit> {
        let Feature(_, _, limits) = self.feature;
        let applies = |names: &[&str]| names == ALL || names.contains(&self.mistake.name);
        limits.iter().find(|it| applies(it.0)).map(|it| it.1)
    }

    /// Requires that the broken server fails. Returns the batch in which it does.
    fn assert_fails(self) -> u64 {
        let Feature(_, run, _) = self.feature;
        let mut last = "the feature was never in effect".to_owned();

        for batch in batches() {
            let project = Project::new(self.mistake, true, batch);
            let Some(Outcome { verdict, text }) = run(&project) else {
                continue;
            };
            if verdict == Verdict::Invalid {
                let report = project.findings() + &text;
                assert!(
                    report.contains(self.mistake.symptom),
                    "it fails in another way:\n{text}"
                );
                return batch;
            }

            let may_be_unknown = match self.limit() {
                Some(MayBeUnknown(_)) => true,
                Some(MayEndEarly(_)) => !project.shows_mistake(),
                _ => false,
            };
            if verdict == Verdict::Unknown && may_be_unknown {
                return batch;
            }

            assert!(
                !project.shows_mistake(),
                "the mistake was made, but the verdict is {verdict:?}:\n{text}"
            );
            last = text;
        }
        panic!("the broken server was never invalid:\n{last}");
    }

    fn assert_holds(self) {
        let Feature(_, run, _) = self.feature;
        let failing = self.assert_fails();

        let mut twins = (failing..batches().end).map(|it| Project::new(self.mistake, false, it));
        let twin = twins.find_map(|project| run(&project));
        let Outcome { verdict, text } = twin.expect("the feature is in effect for the twin");
        assert_ne!(verdict, Verdict::Invalid, "the correct twin fails:\n{text}");
    }
}

/// Runs all cells, even if some fail.
#[expect(clippy::print_stdout, reason = "a failing test shows all its cells")]
fn assert_all_hold(cells: impl Iterator<Item = Cell>) {
    let (mut count, mut failed) = (0, Vec::new());
    for cell in cells {
        println!("== {}", cell.name());
        count += 1;
        if catch_unwind(AssertUnwindSafe(|| cell.assert_holds())).is_err() {
            failed.push(cell.name());
        }
    }

    assert!(count > 0, "no cell has that name");
    assert!(
        failed.is_empty(),
        "to repeat one of these cells, set MATRIX_CELLS for `slow_test_sample`: {failed:?}"
    );
}

/// Runs every fifth cell on a diagonal of the table. `MATRIX_CELLS` is the number of another diagonal, or
/// `FEATURE/MISTAKE`, where an empty name stands for all.
#[needs(cc, ptrace)]
#[slow]
#[test]
fn sample() {
    let choice = std::env::var("MATRIX_CELLS").unwrap_or("0".to_owned());
    if let Some((feature, mistake)) = choice.split_once('/') {
        return assert_all_hold(Cell::all().filter(|cell| {
            ["", cell.feature.0].contains(&feature) && ["", cell.mistake.name].contains(&mistake)
        }));
    }

    let seed: usize = choice
        .parse()
        .expect("MATRIX_CELLS is a number or FEATURE/MISTAKE");
    let diagonal = FEATURES.iter().zip(seed..);
    let sample = diagonal.filter(|(_, column)| column.is_multiple_of(SAMPLE_STRIDE));
    assert_all_hold(sample.filter_map(|(feature, column)| {
        let cells =
            Cell::of(feature).filter(|it| !matches!(it.limit(), Some(NeedsFuse | NeedsPytest)));
        let cells: Vec<_> = cells.collect();
        Some(cells[column.checked_rem(cells.len())?])
    }));
}

#[needs(cc, python3, ptrace)]
#[test]
#[ignore = "slow, and needs `ci/install.sh linters`; ci/nightly.sh runs it"]
fn nightly() {
    assert_all_hold(Cell::all().filter(|cell| cell.limit() != Some(NeedsFuse)));
}

#[needs(cc, fuse, namespaces)]
#[test]
#[ignore = "in real time; ci/nightly.sh runs it"]
fn with_fuse() {
    assert_all_hold(Cell::all().filter(|cell| cell.limit() == Some(NeedsFuse)));
}

#[test]
fn every_fault_of_servers_has_a_mistake_and_every_limit_a_cell() {
    let is_mistake = |name: &str| MISTAKES.iter().any(|it| it.name == name);
    // Only the simulator can deliver a packet late.
    for fault in FAULTS.iter().flat_map(|it| faults_of(it)) {
        assert!(is_mistake(fault) || fault == "late", "{fault}");
    }
    for (names, limit) in FEATURES.iter().flat_map(|feature| feature.2) {
        assert!(names.iter().all(|name| is_mistake(name)), "{limit:?}");
    }
}
