//! Tests of the shrinking of scripts.

use std::cell::Cell;
use std::sync::atomic::Ordering;

use tribunal_checkers::{Counterexample, Judgement, Verdict};
use tribunal_histories::{History, NodeId, Value};

use super::*;
use crate::judge::evidence::Evidence;
use crate::judge::holds;
use crate::plan::nemesis::{DiskLoss, Fault, Grudge};
use crate::plan::script::{Hold, Script, ScriptedOperation, WarmUpEnd};
use crate::subject::Observed;

/// Forty writes and three partitions. A run fails if the function says so.
struct Fake(fn(&Script, u64) -> bool, Option<Affinity>);

pub(super) fn failing_run() -> RunResult {
    let counterexample = Counterexample::Cluster {
        step: 0,
        nodes: Vec::new(),
    };
    let verdict = Verdict::new("stale", Judgement::Invalid { counterexample }, Vec::new());
    RunResult {
        violated: "stale".to_owned(),
        simulated_us: 40_000,
        ..RunResult::new(7, History::default(), verdict)
    }
}

pub(super) fn write(number: i64) -> ScriptedOperation {
    ScriptedOperation {
        at_us: 1_000 * number as u64,
        thread: number as usize % 4,
        function: "write".to_owned(),
        key: Value::Nil,
        value: number.into(),
        is_last: false,
    }
}

fn partition(at_us: u64) -> [(u64, Fault); 2] {
    [
        (at_us, Fault::Partition(Grudge::default())),
        (at_us + 9_000, Fault::Heal),
    ]
}

impl Scripted for Fake {
    fn script(&self, _: &RunResult) -> Option<Script> {
        Some(Script {
            operations: (0..40).map(write).collect(),
            faults: [1_000, 11_000, 21_000]
                .into_iter()
                .flat_map(partition)
                .collect(),
            ..Script::default()
        })
    }

    fn run_script(
        &self,
        _: &RunResult,
        script: &Script,
        attempt: Attempt,
        _: &dyn Fn() -> bool,
    ) -> Option<Observed> {
        let outcomes = if self.0(script, attempt.variation) {
            failing_run()
        } else {
            RunResult::new(7, History::default(), holds("stale", "", 1))
        };
        Some(Observed::new(outcomes, Evidence::default()))
    }

    fn variations(&self) -> u64 {
        if self.1.is_some() { 1 } else { 3 }
    }

    fn cluster(&self) -> Option<Affinity> {
        self.1
    }
}

#[test]
fn only_the_needed_operations_and_faults_remain() {
    let subject = Fake(
        |script, variation| {
            let has = |number: i64| {
                script
                    .operations
                    .iter()
                    .any(|operation| operation.value == Value::Int(number))
            };
            let times: Vec<_> = script.faults.iter().map(|(at_us, _)| *at_us).collect();
            has(5)
                && has(17)
                && times.contains(&11_000)
                && times.contains(&20_000)
                && variation == 2
        },
        None,
    );

    let shrunk = shrink(
        &subject,
        &failing_run(),
        None,
        Budget::until(&|| false),
        &|_| {},
    );

    let (_, shrinking) = shrunk.smaller.unwrap();
    assert!(shrinking.minimal);
    assert_eq!((shrinking.from, shrinking.to), (40, 2));
    assert_eq!(shrinking.run.unwrap().faults, (3, 1));
}

#[test]
fn stopping_keeps_the_smallest_run_so_far() {
    let subject = Fake(|script, _| script.operations.len() >= 10, None);
    let left = Cell::new(40);

    let shrunk = shrink(
        &subject,
        &failing_run(),
        None,
        Budget::until(&|| left.get() < 40),
        &|progress| left.set(progress.operations),
    );

    let (_, shrinking) = shrunk.smaller.unwrap();
    assert!(
        !shrinking.minimal && (11..40).contains(&shrinking.to),
        "{shrinking:?}"
    );
}

#[test]
fn the_odds_of_a_failure_jump_at_the_fault_that_it_needs() {
    let cluster = Some(Affinity {
        clients: 4,
        nodes: 2,
    });
    let subject = Fake(
        |script, _| script.faults.iter().any(|it| it.0 == 11_000),
        cluster,
    );

    let shrunk = shrink(
        &subject,
        &failing_run(),
        None,
        Budget::until(&|| false),
        &|_| {},
    );

    assert_eq!(shrunk.smaller.unwrap().1.run.unwrap().faults, (3, 1));
    let jump = Odds::jump(&shrunk.odds).unwrap();
    let jump = jump.map(|odds| (odds.at_us, odds.failing, odds.runs));
    assert_eq!(jump, [(11_000, 0, 8), (11_001, 8, 8)]);
}

/// Real programs with 500 writes and ten aimed partitions, whose runs wait for half an hour after the faults.
struct Slow {
    fails: fn(&Script) -> bool,
    /// Changes the script of the original run.
    edit: fn(&mut Script),
    /// The runs that have waited that long, and passed.
    wasted: AtomicUsize,
}

impl Slow {
    const WAIT_US: u64 = 1_800_000_000;

    fn new(fails: fn(&Script) -> bool) -> Self {
        Self {
            fails,
            edit: |_| {},
            wasted: AtomicUsize::new(0),
        }
    }

    fn shrunk(&self, earlier: Option<&Script>, attempts_max: usize) -> Script {
        let original = RunResult {
            simulated_us: Self::WAIT_US,
            ..failing_run()
        };
        let budget = Budget {
            attempts_max,
            ..Budget::until(&|| false)
        };
        shrink(self, &original, earlier, budget, &|_| {})
            .script
            .unwrap()
    }
}

impl Scripted for Slow {
    fn script(&self, _: &RunResult) -> Option<Script> {
        let mut script = Script {
            operations: (0..500).map(write).collect(),
            healed_us: 1_000_000,
            ..Script::default()
        };
        for point in 0..10 {
            let at_us = 400_000 + 10_000 * point;
            script.faults.extend(partition(at_us));
            script.holds.push(Hold {
                node: NodeId(0),
                point,
                at_us,
                strikes_us: Some(at_us),
                within_us: (at_us, at_us),
                is_after: false,
                thread_us: 0,
                connection_us: 0,
            });
        }
        (self.edit)(&mut script);
        Some(script)
    }

    fn run_script(
        &self,
        _: &RunResult,
        script: &Script,
        _: Attempt,
        _: &dyn Fn() -> bool,
    ) -> Option<Observed> {
        let mut outcomes = if (self.fails)(script) {
            failing_run()
        } else {
            self.wasted
                .fetch_add(script.wait_us.is_none().into(), Ordering::Relaxed);
            RunResult::new(7, History::default(), holds("stale", "", 1))
        };
        outcomes.simulated_us = script.wait_us.unwrap_or(Self::WAIT_US);
        Some(Observed::new(outcomes, Evidence::default()))
    }

    fn has_real_programs(&self) -> bool {
        true
    }
}

fn writes_seven(script: &Script) -> bool {
    script.operations.iter().any(|it| it.value == Value::Int(7))
}

#[test]
fn candidates_that_pass_wait_only_as_long_as_the_failure_needs() {
    let subject = Slow::new(|it| writes_seven(it) && it.wait_us.is_none_or(|us| us > 40_000_000));

    assert_eq!(subject.shrunk(None, usize::MAX).operations.len(), 1);
    assert_eq!(subject.wasted.into_inner(), 0);
}

#[test]
fn a_candidate_that_is_only_slow_is_rejected() {
    let script = Slow::new(|it| writes_seven(it) || it.wait_us.is_some()).shrunk(None, usize::MAX);

    assert!(writes_seven(&script));
    assert_eq!((script.operations.len(), script.wait_us), (1, None));
}

#[test]
fn an_earlier_result_is_kept_only_if_it_still_fails() {
    for (number, left) in [(7, 1), (8, 500)] {
        let earlier = Script {
            operations: vec![write(number)],
            ..Script::default()
        };
        let script = Slow::new(writes_seven).shrunk(Some(&earlier), 0);
        assert_eq!(script.operations.len(), left);
    }
}

#[test]
fn a_fault_moves_to_the_first_call_of_its_kind() {
    // The call follows every 70th write.
    let subject = Slow::new(|script| {
        let mut calls = script.operations.iter().step_by(70).skip(1);
        let hold = script.holds.iter().find(|it| it.point == 9);
        hold.is_some_and(|hold| calls.any(|it| it.at_us >= hold.within_us.0))
    });

    let script = subject.shrunk(None, 1);
    assert_eq!((script.operations.len(), script.holds.len()), (200, 1));
}

#[test]
fn an_excerpt_replaces_a_run_from_which_nothing_can_be_removed() {
    let subject =
        Slow::new(|it| matches!((it.operations.len(), it.holds.len()), (500, 10) | (24, 2)));

    assert_eq!(subject.shrunk(None, 40).operations.len(), 24);
}

const SECOND_US: u64 = 1_000_000;

#[test]
fn an_idle_minute_and_a_long_fault_become_as_short_as_the_failure_allows() {
    let mut subject = Slow::new(
        |script| matches!(script.faults[..], [(from_us, _), (to_us, _)] if to_us - from_us > 10 * SECOND_US),
    );
    subject.edit = |script| {
        script.holds.clear();
        script.faults = partition(61 * SECOND_US).to_vec();
        script.faults[1].0 = 121 * SECOND_US;
        script.warm_up = Some(WarmUpEnd {
            at_us: 61 * SECOND_US - 1,
            seed: 0,
        });
    };

    let script = subject.shrunk(None, 4);

    let (from_us, to_us) = (script.faults[0].0, script.faults[1].0);
    assert!(from_us < 2 * SECOND_US);
    assert_eq!(to_us - from_us, 16 * SECOND_US);
    assert_eq!(script.warm_up.unwrap().at_us, from_us - 1);
}

#[test]
fn a_node_keeps_its_time_to_recover_before_the_next_crash() {
    let mut subject = Slow::new(|script| script.faults.len() >= 4);
    subject.edit = |script| {
        let crash = |index: usize| {
            let at_us = (1 + 5 * index as u64) * SECOND_US;
            let nodes = || [NodeId::from_index(index)].into();
            let kill = Fault::Kill {
                nodes: nodes(),
                loss: DiskLoss::Disk,
            };
            [
                (at_us, kill),
                (at_us + 1, Fault::Restart { nodes: nodes() }),
            ]
        };
        script.holds.clear();
        script.faults = (0..2).flat_map(crash).collect();
    };

    let faults = subject.shrunk(None, usize::MAX).faults;

    assert_eq!(faults[2].0 - faults[0].0, 5 * SECOND_US);
}

#[test]
fn a_warm_up_that_is_needed_is_shortened() {
    let mut subject =
        Slow::new(|it| writes_seven(it) && it.operations.len() > 140 && it.holds.len() == 10);
    subject.edit = |script| {
        script.warm_up = Some(WarmUpEnd {
            at_us: 384_000,
            seed: 0,
        })
    };

    assert!(subject.shrunk(None, 25).operations.len() < 170);
}

#[test]
fn final_reads_reveal_damage_that_has_moved() {
    let mut subject = Slow::new(|script| {
        let is_whole = script.operations.len() >= 500 && script.holds.len() == 10;
        is_whole || script.operations.iter().any(|it| it.is_last)
    });
    subject.edit = |script| script.add_final(Some(&write(500)));

    let script = subject.shrunk(None, 20);

    assert_eq!((script.operations.len(), script.faults.len()), (1, 0));
}

#[test]
fn no_odds_are_measured_after_the_budget() {
    let subject = Fake(
        |_, _| true,
        Some(Affinity {
            clients: 4,
            nodes: 2,
        }),
    );
    let budget = Budget {
        is_spent: &|| true,
        ..Budget::until(&|| false)
    };

    assert!(
        shrink(&subject, &failing_run(), None, budget, &|_| {})
            .odds
            .is_empty()
    );
}
