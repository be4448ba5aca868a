//! Lets stateright search the model, breadth-first or depth-first.
//!
//! stateright is asked about one property, [`NOTHING_WRONG`]. Ours are judged when a state is made.

use std::sync::atomic::Ordering;

use stateright::{Checker, HasDiscoveries, Model, Path, Property};

use super::bounds::{Limits, Strategy};
use super::config::{SearchConfig, search_of};
use super::found::{Cut, Found, found};
use super::options::{SearchDetails, SearchError, SearchOptions};
use super::runner::SearchAction;
use super::search::Search;
use super::state::SearchState;
use super::{Progress, levels};

/// The most states that may wait in stateright's queue: about 150 MB, which take less than a second to find.
const WAITING_MAX: usize = 60_000;

/// With less memory than this, stateright's queue does not fit.
pub(super) const MEMORY_MIN: usize = 512 << 20;

/// The one property that stateright checks.
const NOTHING_WRONG: &str = "nothing wrong";

impl Model for Search {
    type State = SearchState;
    type Action = SearchAction;

    fn init_states(&self) -> Vec<SearchState> {
        vec![self.start()]
    }

    fn actions(&self, state: &SearchState, actions: &mut Vec<SearchAction>) {
        Self::actions(self, state, actions);
    }

    fn next_state(&self, state: &SearchState, action: SearchAction) -> Option<SearchState> {
        Self::next_state(self, state, &action)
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
    let mut search = search_of(question.clone(), options)?;
    if strategy == Strategy::BreadthFirst {
        search.waiting_max = WAITING_MAX;
    }

    let builder = search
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
    checker: impl Checker<Search>,
    limits: Limits,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> (Found, SearchDetails, bool) {
    let mut cut = None;
    while cut.is_none() && !checker.is_done() {
        let progress = measure(&checker);
        cut = Cut::of_states(&progress, limits).or_else(|| watch(&progress).map(Cut::Stopped));
    }
    if cut.is_some() {
        checker.model().stopped.store(true, Ordering::Relaxed);
    }

    let checker = checker.join();
    let search = checker.model();
    // A stopped search does not ask for recovery, but the end of this path still has to be judged.
    search.stopped.store(false, Ordering::Relaxed);
    let path = checker.discovery(NOTHING_WRONG).map(Path::into_vec);

    if path.is_none() {
        cut = cut.or_else(|| Cut::of_states(&measure(&checker), limits));
    }

    let is_too_wide = search.is_too_wide.load(Ordering::Relaxed) && cut.is_none() && path.is_none();
    let found = found(search, measure(&checker), cut, path);
    (found, search.details(), is_too_wide)
}

fn measure(checker: &impl Checker<Search>) -> Progress {
    let (distinct, generated) = (checker.unique_state_count(), checker.state_count());
    let search = checker.model();
    search.progress(distinct, generated, checker.max_depth())
}
