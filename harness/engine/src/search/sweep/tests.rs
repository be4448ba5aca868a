//! Tests that the order in which runs end has no effect.

use std::sync::Condvar;

use tribunal_checkers::{CheckRequest, Verdict, check_history};
use tribunal_histories::{EventRecord, Kind, Process, Value};

use super::*;
use crate::judge::evidence::Evidence;
use crate::judge::history_of;
use crate::plan::workload::Entry;
use crate::run::coverage::Demands;
use crate::subject::Observed;

/// A register whose seed 0 ends only after some other runs have ended.
struct SlowStart {
    failing: &'static [u64],
    /// The number of runs that seed 0 waits for.
    overtaken_by: usize,
    ended: Mutex<Vec<u64>>,
    changed: Condvar,
}

impl SlowStart {
    fn new(failing: &'static [u64], overtaken_by: usize) -> Self {
        Self {
            failing,
            overtaken_by,
            ended: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    /// Sweeps on two threads until a run fails, or the watch has seen `last`. Returns the seeds that have counted.
    fn counted(&self, seeds: Range<u64>, last: Option<u64>) -> Vec<u64> {
        let options = Options {
            jobs: 2,
            until: Some(Answer::Invalid),
            ..Options::of(seeds, Duration::MAX)
        };

        let mut counted = Vec::new();
        let swept = sweep(&[self], &options, &false.into(), &mut |ended, _| {
            counted.push(ended.run.seed);
            if last == Some(ended.run.seed) {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });

        assert_eq!(swept.totals.runs, counted.len() as u64);
        counted
    }
}

impl Subject for SlowStart {
    fn describe(&self) -> Description {
        let workload = Entry::find("register").unwrap();
        Description::new("register", Demands::of_simulation(workload))
    }

    fn repeat(&self) -> Repeat<'_> {
        Repeat::Seed
    }

    fn run(&self, seed: u64, _: bool, stop: &dyn Fn() -> bool) -> RunResult {
        let must_wait = |ended: &mut Vec<u64>| seed == 0 && ended.len() < self.overtaken_by;
        let ended = self.ended.lock().unwrap();
        self.changed
            .wait_while(ended, must_wait)
            .unwrap()
            .push(seed);
        self.changed.notify_all();

        let value = if self.failing.contains(&seed) {
            7_i64.into()
        } else {
            Value::Nil
        };
        let read =
            |kind, value| EventRecord::new(Process::Client(0), kind, "read", Value::Nil, value);
        let history = history_of(vec![read(Kind::Invoke, Value::Nil), read(Kind::Ok, value)]);
        let verdict = check_history(&history, &CheckRequest::new("register"), stop).unwrap();
        RunResult::new(seed, history, Verdict::merge("run", vec![verdict]))
    }

    fn command(&self, _: u64) -> String {
        String::new()
    }

    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        Observed::new(self.run(seed, false, stop), Evidence::default())
    }
}

#[test]
fn runs_count_in_the_order_in_which_they_began() {
    assert_eq!(SlowStart::new(&[], 3).counted(0..5, None), [0, 1, 2, 3, 4]);
}

#[test]
fn no_run_counts_after_the_first_failure() {
    assert_eq!(SlowStart::new(&[0, 2], 2).counted(0..9, None), [0]);
    assert_eq!(SlowStart::new(&[2], 2).counted(0..9, None), [0, 1, 2]);
}

#[test]
fn workers_wait_for_a_slow_run_and_end_with_the_sweep() {
    let lead = 2 * LEAD_PER_JOB;
    let subject = SlowStart::new(&[], lead - 1);

    assert_eq!(subject.counted(0..u64::MAX, Some(0)), [0]);

    // Counting seed 0 may have let one more run begin.
    let ended = subject.ended.into_inner().unwrap();
    assert!(ended.len() <= lead + 1, "{} runs", ended.len());
}
