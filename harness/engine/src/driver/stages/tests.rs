//! Tests of the runs that a search makes, and of its end.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tribunal_histories::{EventRecord, Kind, Process, Value};

use super::*;
use crate::driver::{Kept, Listener, Requested, ShrinkLimits, Test};
use crate::investigate::Effort;
use crate::judge::evidence::{Effect, Evidence};
use crate::judge::{RunResult, history_of, holds};
use crate::plan::nemesis::Selection;
use crate::plan::workload::Entry;
use crate::run::coverage::Demands;
use crate::search::sweep::Options;
use crate::subject::{Observed, Repeat, Subject};

const WORK_PER_RUN: u64 = 100;

/// A store that promises to survive power failures, which only a focused run has.
#[derive(Default)]
struct Store {
    is_never_hit: bool,
    /// The only seed that reaches a required probe, if there is one.
    lucky_seed: Option<u64>,
}

fn families() -> Vec<&'static Family> {
    "disk,pause".parse::<Selection>().unwrap().families()
}

impl Subject for Store {
    fn describe(&self) -> Description {
        let mut obligations = vec![(Obligation::PowerFailure, Need::Promised)];
        obligations.extend(self.lucky_seed.map(|_| Obligation::required_probe("luck")));

        let workload = Entry::find("register").unwrap();
        Description {
            claim: Some("all assertions hold"),
            has_faults: false,
            sampling: Sampling::Search,
            drawn_faults: families(),
            obligations,
            ..Description::new("store", Demands::of_simulation(workload))
        }
    }

    fn repeat(&self) -> Repeat<'_> {
        Repeat::Seed
    }

    fn run(&self, seed: u64, _: bool, _: &dyn Fn() -> bool) -> RunResult {
        let read =
            |kind| EventRecord::new(Process::Client(0), kind, "read", Value::Nil, Value::Nil);
        let history = history_of(vec![read(Kind::Invoke), read(Kind::Ok)]);
        let mut run = RunResult::new(seed, history, holds("run", "it holds", 1));
        run.probes
            .insert("luck", u64::from(self.lucky_seed == Some(seed)));
        run
    }

    fn command(&self, _: u64) -> String {
        String::new()
    }

    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        let chosen = focus::families(seed, &families()).unwrap_or_default();
        let is_hit = !self.is_never_hit && chosen.iter().map(|it| it.name).eq(["disk"]);

        let mut run = Observed::new(self.run(seed, false, stop), Evidence::default());
        run.evidence.count(Effect::PowerFailures, is_hit.into());
        run.feedback.work = WORK_PER_RUN;
        run
    }
}

/// The seeds of the runs so far, with `f` for a focused one.
struct Seeds(Vec<String>);

impl Listener for Seeds {
    fn notify(&mut self, _: Phase<'_>) {}

    fn run_ended(&mut self, ended: &Ended, _: &Totals) -> ControlFlow<()> {
        self.0.push(match ended.run.seed {
            seed if focus::is_focused(seed) => "f".to_owned(),
            seed => seed.to_string(),
        });
        ControlFlow::Continue(())
    }
}

/// Searches with the work of five runs. Returns the runs, the seed from which to continue, and the verdict.
fn search(store: &Store, change: impl FnOnce(&mut Options)) -> (String, u64, Answer) {
    let mut options = Options {
        work: Some(5 * WORK_PER_RUN),
        ..Options::of(0..u64::MAX, Duration::MAX)
    };
    change(&mut options);
    let test = Test {
        options: &options,
        requested: Requested::default(),
        kept: &Kept::default(),
        shrink: ShrinkLimits {
            effort: Effort::Off,
            budget: None,
            runs: None,
            earlier: None,
        },
        first_failure_only: false,
        accept_untested: &[],
        interrupted: &AtomicBool::new(false),
    };

    let mut seeds = Seeds(Vec::new());
    let results = test.run(&[store], &mut seeds).unwrap();
    let next_seed = results.searched.unwrap().corpus.next_seed;
    (seeds.0.join(" "), next_seed, results.conclusion.answer())
}

#[test]
fn the_work_decides_the_runs_on_any_number_of_threads() {
    for jobs in [1, 2, 8] {
        let searched = search(&Store::default(), |it| it.jobs = jobs);
        assert_eq!(searched, ("0 f 1 2 3".to_owned(), 4, Answer::Valid));
    }
}

#[test]
fn a_fault_without_an_effect_is_tried_again_and_prevents_a_pass() {
    let store = Store {
        is_never_hit: true,
        ..Store::default()
    };
    let (runs, _, answer) = search(&store, |_| {});
    assert_eq!((&*runs, answer), ("0 f 1 2 3 f f", Answer::Unknown));
}

#[test]
fn an_open_obligation_extends_the_search_to_twice_its_work() {
    for (lucky_seed, expected) in [
        (5, ("0 f 1 2 3 4 5", Answer::Valid)),
        (9, ("0 f 1 2 3 4 5 6 7 8", Answer::Unknown)),
    ] {
        let store = Store {
            lucky_seed: Some(lucky_seed),
            ..Store::default()
        };
        let (runs, _, answer) = search(&store, |_| {});
        assert_eq!((&*runs, answer), expected);
    }
}

#[test]
fn only_the_first_run_begins_without_time_left() {
    let searched = search(&Store::default(), |it| it.budget = Some(Duration::ZERO));
    assert_eq!(searched, ("0".to_owned(), 1, Answer::Unknown));
}
