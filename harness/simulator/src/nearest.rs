//! Searches for the shortest trace that fails like a known one.
//!
//! For example, [`shrink`](crate::shrink) has left 26 steps, none of which can be left out alone:
//!
//! 1. Two steps that are not neighbours may be left out together, such as a crash and its restart. 24 steps are left.
//! 2. The same timers, crashes and requests fail sooner in another order. A breadth-first search of small clusters
//!    tries every order of at most 23 steps ([`TraceBounds`]), and finds one of 19.
//! 3. The first search allows only the messages that the trace delivers, and later ones allow [more](MessageScope).
//!    Each result limits the length of the next search. The last one finds 18 steps.
//!
//! There is no search for properties that only have to hold in the end, such as that all nodes agree. It would find a
//! cluster that just had no time to agree, and a correct one would fail there, too.

use std::time::Duration;

use tribunal_checkers::properties::{PropertyInfo, events};
use tribunal_checkers::{CheckerEntry, Limits};
use tribunal_engine::investigate::delta::DeltaDebugging;
use tribunal_engine::judge::judges_ends;
use tribunal_exploration::{
    Budget, Cut, Limits as Bounds, MessageScope, Progress, Reductions, SearchConfig, TraceBounds,
    WRONG_HISTORY, explore,
};
use tribunal_histories::Trace;
use tribunal_protocols::any::Implementation;

use crate::replay::ReplayError;
use crate::replay::enabled_properties;
use crate::shrink::{Shrinker, Shrunk, TakenSteps, shrink};

pub use crate::shrink::SearchReport;

/// The longest trace for which all pairs of steps are tried.
const PAIRS_MAX: usize = 64;

/// A callback that gets the progress of a search, and ends the search by returning a reason.
pub type Watch<'a> = &'a mut dyn FnMut(&Progress) -> Option<String>;

/// Returns the widest scope in which there is certainly no shorter failure, or `None` if not even the narrowest was
/// searched completely.
pub fn shortest_within(searches: &[SearchReport]) -> Option<MessageScope> {
    let complete = searches.iter().take_while(|search| search.cut.is_none());
    complete.last().map(|search| search.scope)
}

/// Shrinks a failing trace, searches for shorter ones around it, and shrinks the result. The search visits up to
/// `states` states in each scope.
pub fn shorten(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    limits: Limits,
    states: Option<usize>,
    stop: &dyn Fn() -> bool,
    watch: Watch<'_>,
) -> Result<Shrunk, ReplayError> {
    let shrunk = shrink(protocol, trace, limits, stop)?;
    search_shorter(protocol, shrunk, limits, states, watch)
}

/// Searches for shorter traces around a shrunk one, and shrinks the result.
pub(crate) fn search_shorter(
    protocol: &'static dyn Implementation,
    mut shrunk: Shrunk,
    limits: Limits,
    states: Option<usize>,
    watch: Watch<'_>,
) -> Result<Shrunk, ReplayError> {
    let never = || false;
    let (mut shrinker, steps) = Shrinker::of(protocol, &shrunk.trace, limits, &never)?;
    let Some(mut failing) = shrinker.fails(&steps) else {
        return Ok(shrunk);
    };
    if failing.steps.len() <= PAIRS_MAX {
        shrinker.without_pairs(&mut failing);
    }

    if !judges_ends(&shrinker.violated) {
        shrunk.searches = search(&mut shrinker, &mut failing, states, watch);
    }
    if failing.steps.len() < shrunk.to {
        let nearest = shrinker.trace_of(failing, &shrunk.trace);
        // The trace is short by now, so shrinking it needs no time limit.
        let last = shrink(protocol, &nearest, limits, &never)?;
        shrunk.to = last.to;
        shrunk.tried += last.tried;
        shrunk.minimal = last.minimal;
        shrunk.trace = last.trace;
    }
    Ok(shrunk)
}

/// Searches around failing steps for fewer steps that violate the same property, and repeats that with the result.
fn search(
    shrinker: &mut Shrinker<'_>,
    best: &mut TakenSteps,
    states: Option<usize>,
    watch: Watch<'_>,
) -> Vec<SearchReport> {
    let known = best.steps.clone();
    let all = &enabled_properties(&shrinker.setup)[..];
    let is_violated = |info: &&'static PropertyInfo| info.id == shrinker.violated;
    let violated = Vec::from_iter(
        all.iter()
            .copied()
            .chain(events::properties())
            .find(is_violated),
    );
    let all = if shrinker.properties { all } else { &[] };
    let mut searches = Vec::new();

    for scope in MessageScope::ALL {
        let depth = best.steps.len().saturating_sub(1);
        let mut search = |properties: &[&'static PropertyInfo]| {
            let limits = Bounds {
                depth: Some(depth),
                states,
                ..Bounds::default()
            };
            let name = violated.first().map_or(WRONG_HISTORY, |info| info.id);
            let config = search_config(
                shrinker,
                TraceBounds::of(&known, name, scope),
                properties,
                limits,
            );
            let found =
                explore(config, watch).expect("a neighbourhood has no operations of its own");
            let path = found.path.as_ref();
            let failing = path.map(|path| shrinker.fails(&path.steps));
            (found, failing)
        };

        let (mut found, mut failing) = search(&violated);
        if let Some(None) = failing {
            // The path violates another property first. If all properties are judged, the search ends the path there.
            (found, failing) = search(all);
        }

        let shorter = failing.flatten().map(|failing| *best = failing);
        // Paths at the limit of depth would not be shorter than the known trace.
        let cut = found.cut.filter(|cut| !matches!(cut, Cut::Depth(_)));
        let is_cut = cut.is_some();
        searches.push(SearchReport {
            scope,
            depth,
            found: shorter.map(|()| best.steps.len()),
            progress: found.progress,
            cut,
        });
        // A wider scope has more states, so it would not be finished either.
        if is_cut {
            break;
        }
    }
    searches
}

/// Sets up the search around a trace.
fn search_config(
    shrinker: &Shrinker<'_>,
    trace_bounds: TraceBounds,
    properties: &[&'static PropertyInfo],
    limits: Bounds,
) -> SearchConfig {
    let checker = CheckerEntry::named(&shrinker.model);
    SearchConfig {
        trace_bounds: Some(trace_bounds),
        reductions: Reductions {
            moot: true,
            // A plain checker may look at more than the real-time order of operations.
            history: checker.is_some_and(|checker| checker.is_linearizability),
            ..Reductions::NONE
        },
        properties: properties.to_vec(),
        limits,
        model: shrinker.model.clone(),
        ..SearchConfig::of(shrinker.setup.clone(), Budget::default())
    }
}

/// How often [`until`] asks whether the search should stop.
const TICK: Duration = Duration::from_millis(10);

/// How many states are visited in each scope by default.
pub const STATES_MAX: usize = 1_000_000;

/// Returns a callback that ends a search when `stop` returns true.
pub fn until(stop: &dyn Fn() -> bool) -> impl FnMut(&Progress) -> Option<String> + '_ {
    move |_| {
        #[expect(
            clippy::disallowed_methods,
            reason = "the search has threads of its own; this one only waits for them"
        )]
        std::thread::sleep(TICK);
        stop().then(|| "the time limit was reached".to_owned())
    }
}
