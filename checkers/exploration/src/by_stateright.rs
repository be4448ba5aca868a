//! Lets stateright search the model depth-first. Its breadth-first search keeps every waiting state, so only tests use
//! that, to check the one [by levels](super::levels).
//!
//! stateright is asked about one property, [`NOTHING_WRONG`]. Ours are judged when a state is made.

use std::borrow::Cow;
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use stateright::{Checker, HasDiscoveries, Model, Property};

use super::Progress;
use super::bounds::{Limits, Strategy};
use super::config::{SearchConfig, search_of};
use super::found::{Cut, Exploration, found};
use super::options::{SearchError, SearchOptions};
use super::route::Route;
use super::search::Search;
use super::state::SearchState;
use super::stepper::Stepper;

/// The one property that stateright checks.
const NOTHING_WRONG: &str = "nothing wrong";

/// A search as stateright's model.
struct Checked {
    search: Search,
    /// stateright does not get all repeated states, so it cannot count them.
    generated: AtomicU64,
    counterexample: OnceLock<Route>,
}

/// A state with its route, because stateright may hand it to a thread with other tables.
#[derive(Clone)]
struct Queued {
    state: SearchState,
    /// The route to its parent, and the number of the action from there.
    origin: Option<(Arc<Route>, usize)>,
}

impl Queued {
    fn route(&self) -> Route {
        self.origin
            .as_ref()
            .map_or_else(Route::default, |(parent, action)| parent.then(*action))
    }

    fn known_to(&self, stepper: &mut Stepper<'_>) -> Cow<'_, SearchState> {
        if stepper.knows(&self.state) {
            Cow::Borrowed(&self.state)
        } else {
            Cow::Owned(stepper.state_at(self.route().actions()))
        }
    }
}

impl Hash for Queued {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.state.fingerprint);
    }
}

impl PartialEq for Queued {
    fn eq(&self, other: &Self) -> bool {
        self.state.fingerprint == other.state.fingerprint
    }
}

impl Checked {
    fn is_nothing_wrong(&self, queued: &Queued) -> bool {
        let may_be_wrong = queued.state.violation.is_some() || self.search.finally.is_some();
        let is_wrong = may_be_wrong
            && self.search.with_stepper(|stepper| {
                let state = queued.known_to(stepper);
                stepper.violation(&state).is_some()
            });

        if is_wrong {
            self.counterexample.get_or_init(|| queued.route());
        }
        !is_wrong
    }
}

impl Model for Checked {
    type State = Queued;
    /// The successor itself, so that a visit takes the tables only once.
    type Action = Queued;

    fn init_states(&self) -> Vec<Queued> {
        vec![Queued {
            state: self.search.start(),
            origin: None,
        }]
    }

    fn actions(&self, queued: &Queued, successors: &mut Vec<Queued>) {
        let search = &self.search;
        if search.stopped.load(Ordering::Relaxed) {
            search.visited.fetch_add(1, Ordering::Relaxed);
            return;
        }

        search.with_stepper_unreported(|stepper| {
            stepper.make_room();
            let (state, mut route) = (queued.known_to(stepper), None);
            let generated = stepper.expand(&state, |_, number, next| {
                let route = route.get_or_insert_with(|| Arc::new(queued.route()));
                successors.push(Queued {
                    state: next.clone(),
                    origin: Some((Arc::clone(route), number)),
                });
                true
            });
            self.generated.fetch_add(generated, Ordering::Relaxed);
        });
    }

    fn next_state(&self, _state: &Queued, successor: Queued) -> Option<Queued> {
        Some(successor)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always(NOTHING_WRONG, Self::is_nothing_wrong)]
    }
}

/// Searches with stateright.
pub(super) fn search(
    question: SearchConfig,
    options: &SearchOptions,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> Result<Exploration, SearchError> {
    let (limits, strategy, threads) = (question.limits, question.strategy, question.threads);
    let model = Checked {
        search: search_of(question, options)?,
        generated: AtomicU64::new(1),
        counterexample: OnceLock::new(),
    };

    let builder = model
        .checker()
        .threads(threads.max(1))
        .finish_when(HasDiscoveries::AnyFailures);
    Ok(match strategy {
        Strategy::DepthFirst => finish(builder.spawn_dfs(), limits, watch),
        _ => finish(builder.spawn_bfs(), limits, watch),
    })
}

/// Watches a search until it ends.
fn finish(
    checker: impl Checker<Checked>,
    limits: Limits,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> Exploration {
    let mut cut = None;
    while cut.is_none() && !checker.is_done() {
        let progress = measure(&checker);
        cut = Cut::of_states(&progress, limits).or_else(|| watch(&progress).map(Cut::Stopped));
    }
    if cut.is_some() {
        checker
            .model()
            .search
            .stopped
            .store(true, Ordering::Relaxed);
    }

    let checker = checker.join();
    let search = &checker.model().search;
    search.workspaces.report(&search.coverage);
    // A stopped search does not ask for recovery, but the end of this path still has to be judged.
    search.stopped.store(false, Ordering::Relaxed);
    let path = checker.model().counterexample.get();

    if path.is_none() {
        cut = cut.or_else(|| Cut::of_states(&measure(&checker), limits));
    }

    found(search, measure(&checker), cut, path)
}

fn measure(checker: &impl Checker<Checked>) -> Progress {
    let (distinct, generated) = (
        checker.unique_state_count(),
        checker.model().generated.load(Ordering::Relaxed) as usize,
    );
    let search = &checker.model().search;
    search.progress(distinct, generated, checker.max_depth())
}
