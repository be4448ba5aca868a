//! The result of a search: a path to a violation, or the reason why one may still exist.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::Progress;
use tribunal_checkers::properties::events::EventCoverage;
use tribunal_histories::Trace;
use tribunal_protocols::Step;

use super::bounds::{Limits, UNORDERED_WRITES_MAX};
use super::fair::FairCheck;
use super::options::{Engine, WorkerShare};
use super::reached::Reached;
use super::route::Route;
use super::runner::is_late_answer;
use super::search::{NOT_LIVE, Search};
use super::shard::ShardSummary;
use super::statistics::{TableSizes, UsedBounds};
use super::stepper::Stepper;

/// Why a search is not complete.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cut {
    /// Paths reached the limit of depth, in this number of states.
    Depth(u64),
    /// The search reached the limit of states.
    States,
    /// Nodes answered each other without end, in this number of actions.
    Endless(u64),
    /// The caller stopped it for this reason: time, memory, Ctrl-C.
    Stopped(String),
    /// Random walks are never complete.
    RandomWalks,
    /// Every state was visited, but none had anything to judge.
    Unjudged,
    /// Every state was visited, but in none was a client answered any of these operations.
    Unanswered(Vec<String>),
    /// The model could not judge a clients' history, for this reason.
    Misfit(String),
}

impl Cut {
    /// Returns the cut of a search that has too many states, even if it has ended before anybody looked.
    pub(super) fn of_states(progress: &Progress, limits: Limits) -> Option<Self> {
        let is_full = limits.states.is_some_and(|most| progress.distinct >= most);
        is_full.then_some(Self::States)
    }
}

/// The result of a search. Only its main figures are serialized.
#[derive(Clone, Debug, Default, serde::Serialize)]
pub struct Exploration {
    /// The figures at its end.
    pub progress: Progress,
    /// Why it is not complete; `None` if it is, or if it found a violation.
    pub cut: Option<Cut>,
    /// The chance that two different states share a fingerprint of 64 bits, so that one was not visited: n² / 2⁶⁵ for n
    /// states. A million states make 3 · 10⁻⁸.
    pub collision_chance: f64,
    /// The kinds of steps that were taken, and how often.
    pub steps: Vec<(&'static str, u64)>,
    /// Probes that were hit.
    pub probes: Vec<&'static str>,
    /// Properties that were tested.
    pub tested: Vec<&'static str>,
    /// The number of healed clusters that were asked the final request ([`Budget::finally`](super::Budget::finally)).
    pub healed: usize,
    /// The number of ways to rename nodes that are alike. Symmetry makes a search smaller by this factor at most.
    pub renamings: usize,

    /// The path to the first violation that was found, or to the [goal](super::SearchOptions::goal).
    #[serde(skip)]
    pub path: Option<SearchPath>,
    /// The fingerprint of the state in which that path ends.
    #[serde(skip)]
    pub violating_state: Option<u64>,

    // A search records no traces. Its caller replays the path, and sets these.
    /// The property that the replay violates.
    pub violated: Option<String>,
    /// Why it is violated, in sentences.
    pub because: Vec<String>,
    /// How many actions of the search the trace has; `None` if it was shrunk.
    #[serde(rename = "moves")]
    pub actions: Option<usize>,
    /// The trace to the violation.
    #[serde(skip)]
    pub counterexample: Option<Trace>,
    /// The trace to the goal.
    #[serde(skip)]
    pub witness: Option<Trace>,

    /// The operations of clients that succeeded in no state.
    #[serde(skip)]
    pub unanswered: Vec<String>,
    /// Those of them that were not even refused in any state.
    #[serde(skip)]
    pub silent: Vec<String>,
    /// The number of clients' histories that were judged.
    #[serde(skip)]
    pub histories: usize,
    /// The model that judged the clients' histories, if any of them had a verdict.
    #[serde(skip)]
    pub history_model: Option<String>,
    /// True if clients' histories were checked, but none had a verdict.
    #[serde(skip)]
    pub are_histories_undecided: bool,
    /// For each property, by its id, the number of transitions that tested it.
    #[serde(skip)]
    pub applied: Vec<(&'static str, u64)>,
    /// What protocol events have checked, if the nodes emit any. A checkpoint does not keep this.
    #[serde(skip)]
    pub events: Option<EventCoverage>,
    /// The number of states without faults in which no fair cycle was found.
    #[serde(skip)]
    pub fair_states: usize,
    /// The number of unsynced writes that were reordered, if a crash met more of them.
    #[serde(skip)]
    pub reordered_writes: Option<usize>,
    /// The furthest that its paths got.
    #[serde(skip)]
    pub reached: Reached,
    /// The bounds that paths have used.
    #[serde(skip)]
    pub used: UsedBounds,
    /// The number of values of each part of a state.
    #[serde(skip)]
    pub sizes: TableSizes,

    /// The engine.
    #[serde(skip)]
    pub engine: Engine,
    /// The number of states in the checkpoint from which it continued.
    #[serde(skip)]
    pub resumed_from: Option<usize>,
    /// The part that a shard contributes to the verdict.
    #[serde(skip)]
    pub shard: Option<ShardSummary>,
    /// The share of each worker, if there were workers.
    #[serde(skip)]
    pub workers: Vec<WorkerShare>,
}

/// The path to a violation.
#[derive(Clone, Debug)]
pub struct SearchPath {
    /// The steps, as a trace has them.
    pub steps: Vec<Step>,
    /// The number of actions of the search. In a search of whole exchanges, an action may be many steps.
    pub actions: usize,
    /// The violated property.
    pub violated: String,
    /// The index of each action in the list of those that were possible, from the start on. [`serve`](super::serve)
    /// shows the state at `/#/steps/0/3/1`.
    pub places: Vec<usize>,
}

impl Exploration {
    /// Returns whether any property, history or final request was tested.
    pub fn has_judged(&self) -> bool {
        !self.tested.is_empty() || self.histories > 0 || self.healed > 0
    }
}

/// Puts together the result of a search from its progress, the reason why it ended early, and the path to a violation.
pub(super) fn found(
    search: &Search,
    progress: Progress,
    mut cut: Option<Cut>,
    route: Option<&Route>,
) -> Exploration {
    let beyond_depth = search.beyond_depth.load(Ordering::Relaxed);
    if beyond_depth > 0 {
        cut = cut.or(Some(Cut::Depth(beyond_depth)));
    }
    let endless = search.endless.load(Ordering::Relaxed);
    if endless > 0 {
        cut = cut.or(Some(Cut::Endless(endless)));
    }
    if let Some(why) = search.fair.as_ref().and_then(|fair| fair.undecided.get()) {
        cut = Some(Cut::Stopped(why.clone()));
    }
    if let Some(why) = search.coverage.events.error() {
        cut = Some(Cut::Stopped(why.to_owned()));
    }
    if let Some(why) = search.misfit.get() {
        cut = Some(Cut::Misfit(why.clone()));
    }

    let path = route.map(|route| search.with_stepper(|stepper| stepper.path(route)));

    let (budget, coverage) = (&search.budget, &search.coverage);
    let is_set = |flag: &AtomicU64| flag.load(Ordering::Relaxed) > 0;
    let has_checked_histories = search.verdicts.count() > 0 || search.checks_convergence();
    let nodes = search.setup.config.nodes();

    Exploration {
        progress,
        // A violation counts, however little was searched.
        cut: cut.filter(|_| path.is_none()),
        collision_chance: (progress.distinct as f64).powi(2) / 2_f64.powi(65),
        steps: coverage.steps().collect(),
        probes: coverage.probes().collect(),
        tested: coverage.tested().collect(),
        healed: search.endings.count(),
        renamings: search.renamings.len(),

        path,
        violating_state: search.violating_state.get().copied(),

        unanswered: search.answered.missing(&budget.operations, false),
        silent: search.answered.missing(&budget.operations, true),
        histories: search.judged_histories(),
        history_model: is_set(&search.decided).then(|| search.model.clone()),
        are_histories_undecided: has_checked_histories && !is_set(&search.decided),
        applied: coverage.applied().collect(),
        events: coverage.events.coverage(),
        fair_states: search.fair.as_ref().map_or(0, FairCheck::states),
        reordered_writes: is_set(&search.partly_reordered).then_some(UNORDERED_WRITES_MAX),
        reached: coverage.reached(),
        used: search
            .peaks
            .used(&budget.timeouts, search.workspaces.timers()),
        sizes: search.workspaces.sizes(nodes, &search.properties),
        ..Exploration::default()
    }
}

impl Stepper<'_> {
    /// Returns the path to a state that violates a property.
    fn path(&mut self, route: &Route) -> SearchPath {
        let search = self.search;
        let last = self.state_at(route.actions());
        search.violating_state.get_or_init(|| last.fingerprint);
        let violated = self.violation(&last).unwrap_or(NOT_LIVE);

        let mut steps = self.steps_of(route);
        if let Some(request) = search.finally.as_ref().filter(|_| last.violation.is_none()) {
            let last = self.snapshot(&last);
            let lasso = search
                .fair
                .as_ref()
                .and_then(|fair| fair.lasso(search, &last.cluster, request));
            steps.extend(
                lasso
                    .or_else(|| search.divergence(&last))
                    .unwrap_or_default(),
            );
        }

        SearchPath {
            steps,
            actions: route.actions().count(),
            violated: violated.to_owned(),
            places: [0].into_iter().chain(route.actions()).collect(),
        }
    }

    /// Returns the steps of a route, from the start of the cluster on.
    ///
    /// The search may have left out counters that make no difference ([`Reductions::inert`](super::Reductions::inert)).
    /// They can be part of messages, and a trace names its steps by the text of messages. So the actions are carried out
    /// again on a real cluster, with the counters.
    pub(super) fn steps_of(&mut self, route: &Route) -> Vec<Step> {
        let search = self.search;
        let mut steps = search.initial.steps.clone();
        let mut cluster = search.initial.cluster.clone();
        self.state_at(route.actions());

        for ancestor in &self.tables.ancestors {
            let action = &ancestor.actions[ancestor.taken];
            // The packet that the action names may have other counters in it this time.
            let action =
                action.with_step(cluster.like(&self.tables.cluster.steps[action.step].step));
            search
                .runner
                .run_on(&mut cluster, &action, &mut |step| steps.push(step.clone()))
                .expect("the search took the same actions");

            if search.reductions.moot {
                let calls = cluster.clone();
                cluster.retain_packets(|packet| !is_late_answer(packet, &calls));
            }
        }
        steps
    }
}
