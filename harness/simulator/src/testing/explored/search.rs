//! Makes the plan of an actor, and runs it.

use std::any::Any;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tribunal_exploration::{Atomicity, Budget, Goal, SearchOptions};
use tribunal_protocols::any::Implementation;
use tribunal_protocols::cluster::SyncMode;

use super::Visited;
use crate::claim::Subject;
use crate::explore::deep::DeepSearch;
use crate::explore::plan::{OpenBounds, Plan};
use crate::explore::{ExploreRequest, InProcess, Watcher, explore_protocol_with};
use crate::testing::seeds::budget_of_environment;
use crate::testing::{Failure, Topic, watchdog};

/// The default time limit of all searches.
const TIME_MAX: Duration = Duration::from_secs(300);

/// How long after its time limit a search may still be reporting its result. After that, a step counts as endless.
const GRACE: Duration = Duration::from_secs(10);

/// The default state limit of each search with open bounds.
const STATES_MAX: usize = 200_000;

/// In each round, that limit is divided by one of these numbers. So small counterexamples come first.
const ROUNDS: [usize; 3] = [200, 20, 1];

/// A state counts this many times if a cluster is simulated from it.
const FINALLY_COST: usize = 10;

/// The state limit of the search that finds out whether an actor saves anything.
const OPENING_STATES: usize = 500;

/// A condition that some state must meet.
#[derive(Clone, Debug)]
pub(super) struct Condition {
    pub(super) name: String,
    pub(super) goal: Goal,
    /// The first panic of the user's closure, which ends the search.
    pub(super) panic: Arc<OnceLock<String>>,
}

/// An actor, and all that a test asks of it apart from the bounds.
#[derive(Clone, Debug)]
pub(super) struct Test {
    pub(super) protocol: &'static dyn Implementation,
    /// Returns the `Debug` text of an actor.
    pub(super) describe: fn(&dyn Any) -> Option<String>,
    pub(super) deep_states: usize,
    pub(super) accepted: Vec<Topic>,
    pub(super) sometimes: Vec<Condition>,
    pub(super) trace_dir: Option<PathBuf>,
}

impl Test {
    pub(super) fn run(self, mut open: OpenBounds) -> Result<Visited, Failure> {
        let time = budget_of_environment()?.or(open.request.limits.time);
        let time = time.unwrap_or(TIME_MAX);
        open.request.limits.time = Some(time);

        let name = self.protocol.name();
        let patience = time.saturating_add(time / 10 + GRACE);
        let searched = watchdog::unless_stuck(patience, move |_| self.search(open, time));
        searched.unwrap_or_else(|| {
            Err(Failure::unknown(format!(
                "the search did not stop at its time limit of {time:?}: a step of {name} may never return"
            )))
        })
    }

    fn search(&self, open: OpenBounds, time: Duration) -> Result<Visited, Failure> {
        let memory = open.request.limits.memory_bytes.unwrap_or(usize::MAX);
        let mut watcher = Watcher::of_test(time, memory);
        let mut plan = Plan::of(open);
        plan.conditions = Vec::from_iter(self.sometimes.iter().map(|it| it.name.clone()));
        if let Some(last) = plan.deep_states.last_mut() {
            *last = self.deep_states;
        }

        let mut target = self.target(&plan, &mut watcher).map_err(refused)?;
        let results = plan.run(&mut target, &mut watcher).map_err(refused)?;
        for Condition { name, panic, .. } in &self.sometimes {
            if let Some(panicked) = panic.get() {
                return Err(Failure::refused(format!(
                    "the condition “{name}” {panicked}"
                )));
            }
        }
        self.conclude(&plan, &results)
    }

    fn target(&self, plan: &Plan, watcher: &mut Watcher) -> anyhow::Result<InProcess> {
        let deep =
            (self.deep_states > 0).then(|| DeepSearch::of_actor(self.protocol, &plan.request));
        Ok(InProcess {
            deep: deep.transpose()?,
            goals: Vec::from_iter(
                self.sometimes
                    .iter()
                    .map(|it| (it.name.clone(), it.goal.clone())),
            ),
            stores: plan.open.is_some() && self.saves(plan.request.clone(), watcher)?,
            ..InProcess::new(self.protocol, Subject::Actor(self.protocol.name()))
        })
    }

    /// Finds out by a small search whether the actor saves anything.
    fn saves(&self, mut request: ExploreRequest, watcher: &mut Watcher) -> anyhow::Result<bool> {
        request.sync = SyncMode::Explicit;
        request.limits.states = Some(OPENING_STATES);
        request.budget = Budget {
            operations: request.budget.operations,
            grain: Atomicity::Exchanges,
            turns: true,
            ..Budget::default()
        };

        let options = SearchOptions::default();
        let explored = explore_protocol_with(self.protocol, &request, &options, &mut |it| {
            watcher.look(it)
        })?;
        Ok(explored.steps.iter().any(|(kind, _)| *kind == "sync"))
    }
}

/// Returns the state limit of a search with open bounds in each round.
pub(super) fn allowances(request: &ExploreRequest) -> Vec<usize> {
    let cost = request.budget.finally.as_ref().map_or(1, |_| FINALLY_COST);
    let states = request.limits.states.unwrap_or(STATES_MAX / cost);
    ROUNDS.map(|divisor| states.div_ceil(divisor)).into()
}

fn refused(error: anyhow::Error) -> Failure {
    Failure::refused(error.to_string())
}
