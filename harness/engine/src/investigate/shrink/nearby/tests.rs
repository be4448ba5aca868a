//! Tests of a kept failure on a program whose timers have changed.

use std::time::Duration;

use tribunal_histories::{EventRecord, Kind, Process, Value};

use super::*;
use crate::investigate::shrink::tests::{failing_run, write};
use crate::judge::{history_of, holds};
use crate::plan::affinity::Affinity;
use crate::plan::nemesis::Fault;

const SECOND_US: u64 = 1_000_000;
const LEADER: NodeId = NodeId(1);

/// Three nodes that forward to n2. With the bug, a run fails if a write succeeds and n2 is paused until a failover.
struct Store {
    start_s: u64,
    failover_s: u64,
    has_bug: bool,
}

impl Scripted for Store {
    fn script(&self, _: &RunResult) -> Option<Script> {
        None
    }

    fn run_script(
        &self,
        _: &RunResult,
        script: &Script,
        _: Attempt,
        _: &dyn Fn() -> bool,
    ) -> Option<Observed> {
        let mut of_leader = script
            .faults
            .iter()
            .filter(|it| it.1.nodes().is_some_and(|nodes| nodes.contains(&LEADER)));
        let paused_us = of_leader.next().map_or(u64::MAX, |it| it.0);
        let resumed_us = of_leader.next().map_or(u64::MAX, |it| it.0);
        let elected_us = paused_us.saturating_add(self.failover_s * SECOND_US);
        let serves = |at_us: u64| {
            at_us >= self.start_s * SECOND_US && !(paused_us..elected_us).contains(&at_us)
        };

        let events = script.operations.iter().flat_map(|it| {
            let end = if serves(it.at_us) {
                Kind::Ok
            } else {
                Kind::Fail
            };
            let client = Process::Client(it.thread as u32);
            [Kind::Invoke, end].map(|kind| {
                let mut event =
                    EventRecord::new(client, kind, "write", Value::Nil, it.value.clone());
                event.time_ns = Some(it.at_us * 1_000);
                event
            })
        });

        let has_written = script.operations.iter().any(|it| serves(it.at_us));
        let verdict = if has_written && self.has_bug && elected_us < resumed_us {
            failing_run().verdict
        } else if has_written || script.workload_until_us.is_some() {
            holds("stale", "", 1)
        } else {
            Verdict::unknown("stale", "no operation succeeded".to_owned(), Vec::new())
        };

        let mut run = RunResult::new(7, history_of(events.collect()), verdict);
        run.simulated_us = SECOND_US;
        Some(Observed::new(run, Evidence::default()))
    }

    fn has_real_programs(&self) -> bool {
        true
    }

    fn cluster(&self) -> Option<Affinity> {
        Some(Affinity {
            clients: 3,
            nodes: 3,
        })
    }
}

/// Searches near a write at 2 s, and a pause of n1 from 3 s to 5 s.
fn state((start_s, failover_s): (u64, u64), has_bug: bool, allowance: Allowance) -> State {
    let nodes = || BTreeSet::from([NodeId(0)]);
    let script = Script {
        operations: vec![write(2_000)],
        faults: vec![
            (3 * SECOND_US, Fault::Pause { nodes: nodes() }),
            (5 * SECOND_US, Fault::Resume { nodes: nodes() }),
        ],
        ..Script::default()
    };

    let store = Store {
        start_s,
        failover_s,
        has_bug,
    };
    let fails = |run: &RunResult| run.verdict.answer() == Answer::Invalid;
    search_near(&store, (7, &script), allowance, &fails, &|| false).state
}

/// Returns the runs of a pass that were made, and those that were left out.
fn runs_of_pass(state: State) -> (usize, usize) {
    match state {
        State::Passes {
            runs,
            left_out,
            undecided: 0,
            why: None,
            ..
        } => (runs, left_out),
        other => panic!("not a pass: {other:?}"),
    }
}

#[test]
fn slower_timers_change_no_verdict() {
    let allowance = Allowance::of(8);
    for timers in [(1, 1), (9, 1), (1, 9), (25, 25)] {
        assert_eq!(state(timers, true, allowance), State::Fails, "{timers:?}");
        assert_eq!(
            runs_of_pass(state(timers, false, allowance)),
            (8, 0),
            "{timers:?}"
        );
    }
}

#[test]
fn a_program_that_never_serves_does_not_pass() {
    let state = state((1_000, 1), false, Allowance::of(36));

    assert!(matches!(state, State::Undecided { .. }), "{state:?}");
}

#[test]
fn an_outage_stays_within_the_limit_of_the_subject() {
    let allowance = Allowance {
        outage_max_us: 5 * SECOND_US,
        ..Allowance::of(8)
    };

    let pass = State::Passes {
        runs: 8,
        undecided: 0,
        left_out: 0,
        outage_us: 5 * SECOND_US,
        why: None,
    };
    assert_eq!(state((1, 9), true, allowance), pass);
}

#[test]
fn a_small_share_shortens_a_pass_and_still_tries_each_leader() {
    let over = Some(Deadline::in_time(Duration::ZERO));
    for (share, deadline, runs) in [(0, None, 6), (10, None, 10), (99, None, 36), (99, over, 6)] {
        let allowance = Allowance {
            share,
            deadline,
            ..Allowance::of(36)
        };

        assert_eq!(
            runs_of_pass(state((1, 1), false, allowance)),
            (runs, 36 - runs)
        );
        assert_eq!(state((9, 9), true, allowance), State::Fails);
    }
}
