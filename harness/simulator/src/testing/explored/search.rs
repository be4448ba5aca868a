//! Runs the searches of an actor. Their turns are measured in states, so a test searches the same on every machine.

use std::any::Any;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use tribunal_engine::conclude::Doubt;
use tribunal_engine::util::deadline::Deadline;
use tribunal_engine::util::machine::resident_bytes;
use tribunal_engine::util::quantity::size;
use tribunal_exploration::{Atomicity, Budget, Cut, Goal, Limits, SearchOptions, Strategy};
use tribunal_protocols::any::Implementation;
use tribunal_protocols::cluster::SyncMode;

use super::Visited;
use crate::claim::{Subject, Witness};
use crate::explore::deep::DeepSearch;
use crate::explore::plan::{
    Attempt, Deepening, OpenBounds, Opening, Results, Stop, Target, Timers,
};
use crate::explore::{ExploreRequest, explore_protocol_with};
use crate::testing::seeds::budget_of_environment;
use crate::testing::{Failure, Topic, watchdog};

/// The default time limit of all searches.
const TIME_MAX: Duration = Duration::from_secs(300);

/// How long after its time limit a search may still be reporting its result. After that, a step counts as endless.
const GRACE: Duration = Duration::from_secs(10);

/// The time between two checks of the limits. A search that ends wakes the checking thread.
const TICK: Duration = Duration::from_millis(10);

/// The default state limit of each search with open bounds.
const STATES_MAX: usize = 200_000;

/// In the rounds before the last, that limit is divided by these numbers. So small counterexamples come first.
const EARLY_ROUNDS: [usize; 2] = [200, 20];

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
        let searched = watchdog::unless_stuck(patience, move |_| {
            self.search(&open, Deadline::in_time(time))
        });
        searched.unwrap_or_else(|| {
            Err(Failure::unknown(format!(
                "the search did not stop at its time limit of {time:?}: a step of {name} may never return"
            )))
        })
    }

    fn search(&self, open: &OpenBounds, deadline: Deadline) -> Result<Visited, Failure> {
        let cost = open
            .request
            .budget
            .finally
            .as_ref()
            .map_or(1, |_| FINALLY_COST);
        let states_max = open.request.limits.states.unwrap_or(STATES_MAX / cost);
        let mut target = Searcher {
            protocol: self.protocol,
            limits: open.request.limits,
            deadline,
            states_max: open.are_any().then_some(states_max),
            allowance: None,
            is_turn_over: false,
        };

        let opening = open.are_any().then(|| target.opening(open));
        let opening = opening.transpose().map_err(refused)?;
        let results = Deepening::run(&mut target, open, opening.as_ref()).map_err(refused)?;

        let conditions = self.sometimes.iter().filter(|_| results.failed().is_none());
        let witnesses = conditions.map(|it| target.witness(it, open, &results));
        let visited = self.conclude(open, &results, witnesses.collect::<Result<_, _>>()?)?;
        if self.deep_states == 0 {
            return Ok(visited);
        }

        let mut deep = DeepSearch::of_actor(self.protocol, &open.request).map_err(refused)?;
        let end = deep.round(self.deep_states, &mut |_| target.reached_limit());
        visited.with_deep_states(
            self,
            open.request.nodes,
            &deep.coverage,
            end.map_err(refused)?,
        )
    }
}

fn refused(error: anyhow::Error) -> Failure {
    Failure::refused(error.to_string())
}

struct Searcher {
    protocol: &'static dyn Implementation,
    limits: Limits,
    deadline: Deadline,
    /// The state limit in the last round, if the bounds are open.
    states_max: Option<usize>,
    /// The same in this round.
    allowance: Option<usize>,
    is_turn_over: bool,
}

impl Searcher {
    /// Describes the limit of time or memory that the searches have reached, if any.
    fn reached_limit(&self) -> Option<String> {
        if self.deadline.is_over() {
            let time = self.limits.time.unwrap_or(TIME_MAX);
            return Some(format!(
                "the time limit of {time:?} was reached; raise it with `.time(…)`"
            ));
        }

        // If the operating system does not report memory, it is not limited.
        let used = resident_bytes()?;
        (used > self.limits.memory_bytes?).then(|| {
            let used = size(used as u64);
            format!("the memory limit was reached at {used}; raise it with `.memory(…)`")
        })
    }

    /// Waits a moment, unless a limit is reached.
    fn watch(&self) -> Option<String> {
        let limit = self.reached_limit();
        if limit.is_none() {
            thread::park_timeout(TICK);
        }
        limit
    }

    /// Finds out whether the actor saves anything. Its searches are fast enough to begin without a leader.
    fn opening(&self, open: &OpenBounds) -> anyhow::Result<Opening> {
        let mut request = open.request.clone();
        request.sync = SyncMode::Explicit;
        request.limits.states = Some(OPENING_STATES);
        request.budget = Budget {
            operations: request.budget.operations,
            grain: Atomicity::Exchanges,
            turns: true,
            ..Budget::default()
        };
        let options = SearchOptions::default();

        let explored =
            explore_protocol_with(self.protocol, &request, &options, &mut |_| self.watch())?;
        Ok(Opening {
            stores: explored.steps.iter().any(|(kind, _)| *kind == "sync"),
            ..Opening::default()
        })
    }

    /// Looks for a condition within the bounds of each search, the finest first.
    fn witness(
        &self,
        Condition { name, goal, panic }: &Condition,
        open: &OpenBounds,
        results: &Results<()>,
    ) -> Result<Result<Witness, Doubt>, Failure> {
        let mut found = Err(Witness::never_held(name));
        for attempt in &results.searches {
            let options = open.options.clone();
            let mut request = attempt.request.clone();
            request.limits.states = self.limits.states;

            let goal = (name.as_str(), goal.clone());
            let searched =
                Witness::find(self.protocol, request, options, goal, &mut |_| self.watch());
            if let Some(panicked) = panic.get() {
                return Err(Failure::refused(format!(
                    "the condition “{name}” {panicked}"
                )));
            }

            found = searched.map_err(refused)?;
            if found.is_ok() {
                break;
            }
        }
        Ok(found)
    }
}

impl Target for Searcher {
    type Notes = ();

    fn wants_round(&self, round: u64, series: usize) -> bool {
        series > 0 && round as usize <= EARLY_ROUNDS.len() + 1
    }

    fn begin_turn(&mut self, round: u64, _weight: u32, _series: usize, _label: String) {
        let divisor = EARLY_ROUNDS.get(round as usize - 1).unwrap_or(&1);
        self.allowance = self.states_max.map(|states| states.div_ceil(*divisor));
        self.is_turn_over = false;
    }

    fn must_stop(&mut self) -> Option<Stop> {
        let limit = self.reached_limit().map(|_| Stop::Limit);
        limit.or(self.is_turn_over.then_some(Stop::Turn))
    }

    fn search(
        &mut self,
        mut request: ExploreRequest,
        options: &SearchOptions,
    ) -> anyhow::Result<(Attempt<()>, Stop)> {
        request.limits.states = self.allowance.or(request.limits.states);
        if matches!(request.strategy, Strategy::RandomWalks { .. }) && request.budget.breaks == 0 {
            request.budget.breaks = Budget::ANY_BREAKS;
        }

        let mut limit = None;
        let mut explored = explore_protocol_with(self.protocol, &request, options, &mut |_| {
            limit = self.watch();
            limit.clone()
        })?;

        // In a test, each operation must succeed in some state. A refusal is not enough.
        let has_ended = matches!(
            explored.cut,
            None | Some(Cut::Unanswered(_) | Cut::Unjudged)
        );
        if has_ended && explored.counterexample.is_none() && !explored.unanswered.is_empty() {
            explored.cut = Some(Cut::Unanswered(explored.unanswered.clone()));
        }

        self.is_turn_over = self.allowance.is_some() && explored.cut == Some(Cut::States);
        let stop = match &explored.cut {
            _ if self.is_turn_over => Stop::Turn,
            Some(Cut::Stopped(why)) if limit.as_ref() == Some(why) => Stop::Limit,
            _ => Stop::Failure,
        };
        let attempt = Attempt {
            subject: Subject::Actor(self.protocol.name()),
            request,
            explored,
            has_excused: false,
            notes: (),
        };
        Ok((attempt, stop))
    }

    fn timers(&self, latest: &Attempt<()>) -> Timers {
        if latest.explored.used.timers.is_empty() {
            Timers::None
        } else {
            Timers::Visible
        }
    }
}
