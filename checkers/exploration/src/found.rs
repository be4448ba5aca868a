//! The result of a search: a path to a violation, or the reason why one may still exist.

use std::sync::atomic::Ordering;

use crate::Progress;
use tribunal_protocols::Step;

use super::bounds::Limits;
use super::route::Route;
use super::runner::is_late_answer;
use super::search::{NOT_LIVE, Search};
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

/// The result of a search.
#[derive(Clone, Debug)]
pub struct Found {
    /// The figures at its end.
    pub progress: Progress,
    /// Why it is not complete; `None` if it is, or if it found a violation.
    pub cut: Option<Cut>,
    /// The path to the first violation that was found.
    pub counterexample: Option<SearchPath>,
    /// The number of ways to rename nodes that are alike. Symmetry makes a search smaller by this factor at most.
    pub renamings: usize,
    /// The kinds of steps that were taken, and how often.
    pub steps: Vec<(&'static str, u64)>,
    /// Probes that were hit.
    pub probes: Vec<&'static str>,
    /// Properties that were tested.
    pub tested: Vec<&'static str>,
    /// The number of histories of clients that were judged.
    pub histories: usize,
    /// The operations of clients that succeeded in no state.
    pub unanswered: Vec<String>,
    /// Those of them that were not even refused in any state.
    pub silent: Vec<String>,
    /// The number of healed clusters that were asked the final request ([`Budget::finally`](super::Budget::finally)).
    pub healed: usize,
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

impl Found {
    /// Returns whether any property, history or final request was tested.
    pub fn has_judged(&self) -> bool {
        !self.tested.is_empty() || self.histories > 0 || self.healed > 0
    }

    /// Returns the chance that two different states share a fingerprint of 64 bits, so that one was not visited: n² /
    /// 2⁶⁵ for n states. A million states make 3 · 10⁻⁸.
    pub fn collision_chance(&self) -> f64 {
        let distinct = self.progress.distinct as f64;
        distinct * distinct / 2_f64.powi(65)
    }
}

/// Puts together the result of a search from its progress, the reason why it ended early, and the path to a violation.
pub(super) fn found(
    search: &Search,
    progress: Progress,
    mut cut: Option<Cut>,
    route: Option<&Route>,
) -> Found {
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

    let counterexample = route.map(|route| search.with_stepper(|stepper| stepper.path(route)));

    let operations = &search.budget.operations;
    Found {
        progress,
        // A violation counts, however little was searched.
        cut: cut.filter(|_| counterexample.is_none()),
        counterexample,
        renamings: search.renamings.len(),
        steps: search.coverage.steps().collect(),
        probes: search.coverage.probes().collect(),
        tested: search.coverage.tested().collect(),
        histories: search.judged_histories(),
        unanswered: search.answered.missing(operations, false),
        silent: search.answered.missing(operations, true),
        healed: search.endings.count(),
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
