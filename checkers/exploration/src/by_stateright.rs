//! Lets stateright search the model, breadth-first or depth-first.
//!
//! stateright is asked about one property, [`NOTHING_WRONG`]. Ours are judged when a state is made.

use std::borrow::Cow;
use std::hash::{Hash, Hasher};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use stateright::{Checker, HasDiscoveries, Model, Property};

use super::bounds::{Limits, Strategy};
use super::config::{SearchConfig, search_of};
use super::found::{Cut, Found, found};
use super::options::{SearchDetails, SearchError, SearchOptions};
use super::route::Route;
use super::search::Search;
use super::state::SearchState;
use super::stepper::Stepper;
use super::{Progress, levels};

/// The most states that may wait in stateright's queue: about 100 MB.
const WAITING_MAX: usize = 250_000;

/// With less memory than this, stateright's queue does not fit.
pub(super) const MEMORY_MIN: usize = 512 << 20;

/// The one property that stateright checks.
const NOTHING_WRONG: &str = "nothing wrong";

/// A search as stateright's model.
struct Checked {
    search: Search,
    waiting_max: usize,
    /// stateright does not get all repeated states, so it cannot count them.
    generated: AtomicU64,
    /// True if the search was stopped because too many states waited.
    is_too_wide: AtomicBool,
    counterexample: OnceLock<Route>,
}

/// A state with its route, because stateright may hand it to a thread with other tables.
#[derive(Clone)]
struct Queued {
    state: SearchState,
    /// The route to its parent, and the number of the action from there.
    origin: Option<(Arc<Route>, usize)>,
    /// Shared by all states, so its count of references says how many are in memory.
    alive: Arc<()>,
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
            alive: Arc::default(),
        }]
    }

    fn actions(&self, queued: &Queued, successors: &mut Vec<Queued>) {
        let search = &self.search;
        if Arc::strong_count(&queued.alive) > self.waiting_max {
            self.is_too_wide.store(true, Ordering::Relaxed);
            search.stopped.store(true, Ordering::Relaxed);
        }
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
                    alive: Arc::clone(&queued.alive),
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

/// Searches with stateright. If too many states wait in its queue, the search goes on [by levels](levels).
pub(super) fn search(
    question: SearchConfig,
    options: &SearchOptions,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> Result<(Found, SearchDetails), SearchError> {
    let (limits, strategy, threads) = (question.limits, question.strategy, question.threads);
    let model = Checked {
        search: search_of(question.clone(), options)?,
        waiting_max: if strategy == Strategy::BreadthFirst {
            WAITING_MAX
        } else {
            usize::MAX
        },
        generated: AtomicU64::new(1),
        is_too_wide: AtomicBool::new(false),
        counterexample: OnceLock::new(),
    };

    let builder = model
        .checker()
        .threads(threads.max(1))
        .finish_when(HasDiscoveries::AnyFailures);
    let (narrow, details, is_too_wide) = match strategy {
        Strategy::DepthFirst => finish(builder.spawn_dfs(), limits, watch),
        _ => finish(builder.spawn_bfs(), limits, watch),
    };
    if !is_too_wide {
        return Ok((narrow, details));
    }

    // stateright cannot hand its states over, so the search begins again.
    let furthest = |progress: &Progress| Progress {
        cpu: narrow.progress.cpu + progress.cpu,
        frontier: progress.frontier,
        ..std::cmp::max_by_key(narrow.progress, *progress, |progress| progress.distinct)
    };
    let watch = &mut |progress: &Progress| watch(&furthest(progress));
    let (mut wide, details) =
        levels::search(&search_of(question, options)?, threads, options, watch)?;
    wide.progress = furthest(&wide.progress);
    Ok((wide, details))
}

/// Watches a search until it ends. Also returns whether it ended only because it is too wide.
fn finish(
    checker: impl Checker<Checked>,
    limits: Limits,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> (Found, SearchDetails, bool) {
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

    let is_too_wide =
        checker.model().is_too_wide.load(Ordering::Relaxed) && cut.is_none() && path.is_none();
    let found = found(search, measure(&checker), cut, path);
    (found, search.details(), is_too_wide)
}

fn measure(checker: &impl Checker<Checked>) -> Progress {
    let (distinct, generated) = (
        checker.unique_state_count(),
        checker.model().generated.load(Ordering::Relaxed) as usize,
    );
    let search = &checker.model().search;
    search.progress(distinct, generated, checker.max_depth())
}
