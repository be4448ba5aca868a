//! Tests of the order of kept seeds, and of their effect on the verdict.

use std::ops::{ControlFlow, Range};
use std::sync::Mutex;
use std::time::Duration;

use tribunal_checkers::{CheckRequest, Verdict, check_history};
use tribunal_histories::{EventRecord, Kind, Process, Value};

use super::*;
use crate::investigate::Effort;
use crate::investigate::regression::Regression;
use crate::judge::evidence::Evidence;
use crate::judge::{RunResult, history_of};
use crate::plan::workload::Entry;
use crate::run::coverage::Demands;
use crate::search::totals::{Ended, Totals};
use crate::subject::{Description, Observed, Repeat};

const PASSING: u64 = 16;
const FAILING: u64 = 17;
const UNDECIDED: u64 = 18;

/// A register that records the seeds of its runs.
#[derive(Default)]
struct Register(Mutex<Vec<u64>>);

impl Subject for Register {
    fn describe(&self) -> Description {
        Description::new(
            "register",
            Demands::of_simulation(Entry::find("register").unwrap()),
        )
    }

    fn repeat(&self) -> Repeat<'_> {
        Repeat::Seed
    }

    fn run(&self, seed: u64, _: bool, stop: &dyn Fn() -> bool) -> RunResult {
        self.0.lock().unwrap().push(seed);
        let read =
            |kind, value| EventRecord::new(Process::Client(0), kind, "read", Value::Nil, value);
        let value = if seed == FAILING {
            7_i64.into()
        } else {
            Value::Nil
        };
        let history = history_of(vec![read(Kind::Invoke, Value::Nil), read(Kind::Ok, value)]);

        let verdict = if seed == UNDECIDED {
            Verdict::unknown("register", "out of time".to_owned(), Vec::new())
        } else {
            check_history(&history, &CheckRequest::new("register"), stop).unwrap()
        };
        RunResult::new(seed, history, Verdict::merge("run", vec![verdict]))
    }

    fn command(&self, _: u64) -> String {
        String::new()
    }

    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        Observed::new(self.run(seed, false, stop), Evidence::default())
    }
}

impl Listener for () {
    fn notify(&mut self, _: Phase<'_>) {}

    fn run_ended(&mut self, _: &Ended, _: &Totals) -> ControlFlow<()> {
        ControlFlow::Continue(())
    }
}

/// Returns the seeds that a test runs, and its verdict.
fn drive(kept: &[u64], seeds: Range<u64>) -> (Vec<u64>, Answer) {
    let entries = kept.iter().map(|&seed| Regression {
        seed,
        ..Regression::default()
    });
    let mut requested = Requested {
        is_one_seed: seeds.end == seeds.start + 1,
        ..Requested::default()
    };
    requested.quota.runs = seeds.is_empty().then_some(0);
    let test = Test {
        options: &Options {
            jobs: 1,
            until: Some(Answer::Invalid),
            ..Options::of(seeds, Duration::MAX)
        },
        requested,
        kept: &Kept {
            entries: entries.collect(),
            ..Kept::default()
        },
        shrink: ShrinkLimits {
            effort: Effort::Off,
            budget: None,
            runs: None,
            earlier: None,
        },
        first_failure_only: true,
        accept_untested: &[],
        interrupted: &AtomicBool::new(false),
    };

    let subject = Register::default();
    let results = test.run(&[&subject], &mut ()).unwrap();
    (subject.0.into_inner().unwrap(), results.conclusion.answer())
}

#[test]
fn kept_seeds_run_first_unless_one_seed_is_requested() {
    assert_eq!(drive(&[PASSING], 0..2).0, [PASSING, 0, 1]);
    assert_eq!(drive(&[FAILING], 0..1).0, [0]);
}

#[test]
fn a_kept_seed_that_fails_ends_the_test() {
    assert_eq!(
        drive(&[FAILING, PASSING], 0..2),
        (vec![FAILING], Answer::Invalid)
    );
}

#[test]
fn every_kept_seed_must_reach_a_verdict() {
    assert_eq!(drive(&[PASSING], 0..0).1, Answer::Valid);
    assert_eq!(drive(&[PASSING, UNDECIDED], 0..0).1, Answer::Unknown);
}
