//! The planner on a target whose searches are only numbers.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::Result;
use tribunal_checkers::Answer;
use tribunal_engine::conclude::Doubt;
use tribunal_exploration::{Cut, Exploration, SearchOptions};

use super::*;
use crate::claim::{Subject, Witness};
use crate::explore::{Conclusion, Watcher};

/// A search with `n` timeouts has `4 ^ n` states, and each state costs one unit of work.
#[derive(Default)]
struct Counter {
    /// The number of searches after which it is seen to store something.
    stores_after: Option<usize>,
    /// The number of searches after which the time is over.
    time_ends_after: Option<usize>,
    searches: Vec<ExploreRequest>,
    work: usize,
    deep_states: Vec<usize>,
}

impl Target for Counter {
    fn search(
        &mut self,
        request: &ExploreRequest,
        options: &SearchOptions,
        allowance: Option<usize>,
        watcher: &mut Watcher,
    ) -> Result<Attempt> {
        let states = 4_usize.pow(request.budget.timeouts.others.unwrap_or(0).into());
        let spent = states.min(allowance.unwrap_or(usize::MAX));
        self.searches.push(request.clone());
        self.work += spent;
        if Some(self.searches.len()) == self.time_ends_after {
            *watcher = Watcher::of_test(Duration::ZERO, usize::MAX);
        }

        let mut explored = Exploration {
            cut: (spent < states).then_some(Cut::States),
            ..Exploration::default()
        };
        explored.progress.distinct = spent;
        Ok(Attempt {
            spent,
            ..Attempt::new(Subject::Program, request.clone(), options.clone(), explored)
        })
    }

    fn sample(
        &mut self,
        deep_states: usize,
        _: &mut Sample,
        watcher: &mut Watcher,
    ) -> Result<Option<SampleEnd>> {
        self.deep_states.push(deep_states);
        Ok(watcher.limit().map(SampleEnd::Stopped))
    }

    fn witness(
        &mut self,
        _: &str,
        _: &Attempt,
        _: ExploreRequest,
        _: &mut Watcher,
    ) -> Result<Option<Result<Witness, Doubt>>> {
        Ok(None)
    }

    fn timers(&self, _: &Attempt) -> Timers {
        Timers::Visible
    }

    fn stores(&self) -> bool {
        self.stores_after
            .is_some_and(|count| self.searches.len() >= count)
    }
}

/// Returns open bounds for three nodes that elect a leader.
fn open() -> OpenBounds {
    let clients = vec![vec![vec!["write x 1".to_owned()]]];
    OpenBounds {
        request: ExploreRequest::default(),
        options: SearchOptions::default(),
        clients_of_turns: clients.clone(),
        clients,
        breaks: None,
        timeouts: true,
        grain: true,
        crashes: true,
        waits: false,
        single: None,
        opening: Some(Opening {
            election: Some((tribunal_histories::NodeId(0), vec!["fire n0".to_owned()])),
            election_timeouts: 1,
            operation_timeouts: 0,
        }),
        allowances: vec![10, 100],
        is_weighted: true,
    }
}

fn run(plan: &Plan, target: &mut Counter) -> (Results, Answer) {
    let results = plan
        .run(target, &mut Watcher::of_test(Duration::MAX, usize::MAX))
        .unwrap();
    let Ok(conclusion) = Conclusion::of::<Infallible>(plan, &results, &[], |_| Ok(()));
    let answer = conclusion.decision.status.answer();
    (results, answer)
}

#[test]
fn open_bounds_end_with_their_allowances() {
    let mut target = Counter::default();
    let (results, answer) = run(&Plan::of(open()), &mut target);

    let allowed: usize = open().series().iter().flat_map(|it| &it.allowances).sum();
    assert_eq!(
        (target.work, answer, results.limit),
        (allowed, Answer::Valid, None)
    );
    assert!(results.searches.iter().all(Attempt::is_complete));
}

#[test]
fn code_that_stores_gets_a_crash_in_a_failover_however_late_it_does() {
    let crashing = |open, stores_after| {
        let mut target = Counter {
            stores_after,
            ..Counter::default()
        };
        run(&Plan::of(open), &mut target);
        target.searches.into_iter().find(|it| it.budget.crashes > 0)
    };

    for searches in [0, 2] {
        let budget = crashing(open(), Some(searches)).unwrap().budget;
        assert_eq!(
            (&budget.begin[..], budget.actors),
            (&["fire n0".to_owned()][..], Some(2))
        );
    }
    assert!(
        crashing(
            OpenBounds {
                opening: None,
                ..open()
            },
            Some(1)
        )
        .is_some()
    );
    assert!(crashing(open(), None).is_none());
    assert!(
        crashing(
            OpenBounds {
                crashes: false,
                ..open()
            },
            Some(0)
        )
        .is_none()
    );
}

#[test]
fn the_time_limit_is_reported_and_prevents_a_pass_only_if_required_work_is_missing() {
    let stopped = |plan: &Plan| {
        let (results, answer) = run(
            plan,
            &mut Counter {
                time_ends_after: Some(6),
                ..Counter::default()
            },
        );
        assert!(results.limit.unwrap().contains("time limit"));
        answer
    };

    let mut plan = Plan::of(open());
    assert_eq!(stopped(&plan), Answer::Valid);
    plan.require_deep_states(10);
    assert_eq!(stopped(&plan), Answer::Unknown);
}

#[test]
fn further_rounds_grow_until_the_bounds_end() {
    let mut target = Counter::default();
    let plan = Plan {
        growth: Some(8),
        deep_states: vec![1, 2],
        ..Plan::of(open())
    };
    let (results, _) = run(&plan, &mut target);

    assert_eq!(target.deep_states[..4], [1, 2, 16, 128]);
    assert!(
        results
            .searches
            .iter()
            .all(|it| it.budget().timeouts.others == Some(8))
    );
}
