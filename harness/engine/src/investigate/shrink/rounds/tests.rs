//! Tests of the shrinking of rotations.

use std::collections::BTreeMap;
use std::sync::Mutex;

use tribunal_histories::{History, NodeId, NodeSet};

use super::*;
use crate::investigate::shrink::tests::{failing_run, write};
use crate::investigate::shrink::{Budget, shrink};
use crate::judge::evidence::Evidence;
use crate::judge::{RunResult, holds};
use crate::plan::affinity::Affinity;
use crate::plan::nemesis::{Fault, Grudge, RotationRound};
use crate::subject::shrinking::Shrinking;
use crate::subject::{Attempt, Observed, Scripted};

const ROUND_US: u64 = 10_000;
const WORK_PER_RUN: u64 = 10;

/// A cluster that fails if n2 is cut off right after n1. A timed script must have the exact times of a rotation.
struct Brittle {
    jobs: usize,
    attempts: Mutex<BTreeMap<usize, RoundScript>>,
}

fn cut(node: usize) -> Fault {
    let (away, others) = NodeId::all(3).partition(|it| it.index() == node);
    Fault::Partition(Grudge::complete(&[away, others]))
}

fn original() -> RoundScript {
    let round = |number: usize| RotationRound {
        away: NodeSet::of(NodeId::from_index(number % 3)),
        faults: vec![(0, cut(number % 3))],
        updates: 9,
        ..RotationRound::default()
    };
    RoundScript {
        scale_us: ROUND_US,
        rounds: (0..24).map(round).collect(),
        ..RoundScript::default()
    }
}

/// Returns the script of a rotation. The time of its last operation tells whether anything was removed.
fn timed(rounds: &RoundScript) -> Script {
    let updates: u64 = rounds.rounds.iter().map(|it| it.updates).sum();
    let mut script = Script {
        operations: (0..updates.cast_signed()).map(write).collect(),
        ..Script::default()
    };
    for (round, number) in rounds.rounds.iter().zip(0..) {
        script.faults.extend(
            round
                .faults
                .iter()
                .map(|it| (number * ROUND_US, it.1.clone())),
        );
    }
    script
        .operations
        .push(write(seal(script.parts().len() + 1)));
    script
}

fn seal(parts: usize) -> i64 {
    1_000 + parts as i64
}

impl Scripted for Brittle {
    fn script(&self, _: &RunResult) -> Option<Script> {
        Some(timed(&original()))
    }

    fn run_script(
        &self,
        _: &RunResult,
        script: &Script,
        attempt: Attempt,
        _: &dyn Fn() -> bool,
    ) -> Option<Observed> {
        self.attempts
            .lock()
            .unwrap()
            .extend(script.rounds.clone().map(|it| (attempt.number, it)));
        let script = script.rounds.as_ref().map_or(script.clone(), timed);

        let is_whole = script.operations.last() == Some(&write(seal(script.parts().len())));
        let has_cause = script
            .faults
            .windows(2)
            .any(|it| it[0].1 == cut(0) && it[1].1 == cut(1));
        let outcomes = if is_whole && has_cause {
            failing_run()
        } else {
            RunResult::new(7, History::default(), holds("stale", "", 1))
        };
        let mut run = Observed::new(outcomes, Evidence::default());
        run.feedback.work = WORK_PER_RUN;
        Some(run)
    }

    fn script_of(&self, seed: u64, attempt: Attempt) -> Option<Script> {
        self.rounds(seed, Some(attempt)).as_ref().map(timed)
    }

    fn rounds(&self, _: u64, attempt: Option<Attempt>) -> Option<RoundScript> {
        let mut rounds = match attempt {
            Some(it) => self.attempts.lock().unwrap().get(&it.number)?.clone(),
            None => original(),
        };
        rounds.times_us = (0..rounds.rounds.len() as u64)
            .map(|it| it * ROUND_US)
            .collect();
        Some(rounds)
    }

    fn jobs(&self) -> usize {
        self.jobs
    }

    fn cluster(&self) -> Option<Affinity> {
        Some(Affinity {
            clients: 6,
            nodes: 3,
        })
    }
}

fn shrunk(jobs: usize, work_max: u64) -> Shrinking {
    let subject = Brittle {
        jobs,
        attempts: Mutex::default(),
    };
    let budget = Budget {
        work_max,
        ..Budget::until(&|| false)
    };
    shrink(&subject, &failing_run(), None, budget, &|_| {})
        .smaller
        .unwrap()
        .1
}

#[test]
fn rounds_shrink_a_run_whose_timed_script_is_brittle() {
    let shrinking = shrunk(1, u64::MAX);

    let (before, after) = shrinking.run.unwrap().faults;
    assert_eq!((shrinking.from, before), (217, 24));
    assert!(shrinking.to <= 30 && after <= 3);
}

#[test]
fn a_limit_on_work_gives_the_same_result_on_any_number_of_cores() {
    let alone = shrunk(1, 31 * WORK_PER_RUN);

    assert_eq!((alone.tried, alone.minimal), (31, false));
    assert_eq!(shrunk(5, 31 * WORK_PER_RUN), alone);
}

#[test]
fn a_simpler_rotation_keeps_no_node_away_for_longer() {
    let (script, draw) = (original(), &mut Stream::SHORT_ROTATION.of(0));
    for _ in 0..100 {
        let changed = simpler(&script, 3, &[], draw).unwrap();

        assert!(cost(&changed) < cost(&script));
        assert!(changed.rounds.windows(2).all(|it| it[0].away != it[1].away));
        for round in changed.rounds {
            assert_eq!(
                round.faults[0].1.absent(3, NodeSet::EMPTY),
                round.away.iter().collect()
            );
        }
    }
}
