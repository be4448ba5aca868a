//! A breadth-first search that stores no states, for searches that are too wide for stateright.
//!
//! stateright keeps each state that it has not visited yet. In a wide search of Raft these are three of four states, at
//! 2 kB each. Here a state is only a [`Link`]: the number of its parent in the level above, and that of an action.
//!
//! ```text
//! level 0    start
//! level 1    a = (start, action 0)    b = (start, action 2)
//! level 2    c = (a, action 1)        d = (a, action 4)        e = (b, action 0)
//! ```
//!
//! To visit `c`, a thread takes the actions from the start again, and keeps the path `start a c`. For `d` it takes one
//! action from `a`, and for `e` two from the start. A level is sorted by parents, so most states cost one action.
//!
//! The states of a narrow level are kept, which saves that action.
//!
//! On one thread, states are found in the same order as by stateright.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::thread;

use rustc_hash::FxHashSet;

use super::Progress;
use super::bounds::Limits;
use super::found::{Cut, Found, found};
use super::runner::SearchAction;
use super::search::Search;
use super::state::SearchState;

/// The number of states of a level that a thread takes at a time.
const CHUNK: usize = 512;

/// The most states of a level whose children are kept: some tens of megabytes. Tests have levels of both kinds.
const NARROW_MAX: usize = if cfg!(test) { 64 } else { 4_096 };

/// The fingerprints are split, so that threads rarely wait for each other, and a table that grows is small.
const SHARDS: usize = 256;

/// The action by which a state was reached first.
#[derive(Clone, Copy, Debug, Default)]
struct Link {
    /// The index of the state before, in the level above.
    parent: u32,
    /// The index of the action, among the needed actions of that state.
    action: u32,
}

/// New states in the order in which they were found.
#[derive(Default)]
struct Children {
    links: Vec<Link>,
    /// The state of each link, if the level above is narrow. Otherwise none.
    #[expect(
        clippy::vec_box,
        reason = "a state is large, and the list grows and is moved"
    )]
    kept: Vec<Box<SearchState>>,
}

/// A path from the start to a state: each state, and the action that was taken there.
type Path = Vec<(SearchState, Option<SearchAction>)>;

/// The fingerprints, counts and result that the threads of a search share.
struct Shared<'a> {
    search: &'a Search,
    states_max: usize,
    start: SearchState,
    seen: Vec<Mutex<FxHashSet<u64>>>,
    distinct: AtomicUsize,
    generated: AtomicUsize,
    depth: AtomicUsize,
    counterexample: OnceLock<Path>,
}

/// Searches until a violation is found, every state is visited, a limit is reached, or `watch` returns a reason.
pub(super) fn search(
    search: &Search,
    threads: usize,
    limits: Limits,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> Found {
    let shared = Shared::new(search, limits);
    let (mut cut, is_finished) = (None, AtomicBool::new(false));
    thread::scope(|scope| {
        let (shared, is_finished, watching) = (&shared, &is_finished, thread::current());
        let searching = scope.spawn(move || {
            shared.visit_all(threads.max(1));
            is_finished.store(true, Ordering::Release);
            watching.unpark();
        });
        // A thread that has panicked is finished without saying so.
        while cut.is_none() && !is_finished.load(Ordering::Acquire) && !searching.is_finished() {
            cut = Cut::reached(&shared.progress(), limits, watch);
        }
        search.stopped.store(true, Ordering::Relaxed);
    });

    // A stopped search does not ask for recovery, but the end of this path still has to be judged.
    search.stopped.store(false, Ordering::Relaxed);
    let progress = shared.progress();
    let path = shared.counterexample.into_inner();
    if path.is_none() {
        cut = cut.or_else(|| Cut::of_states(&progress, limits));
    }
    found(search, progress, cut, path)
}

impl<'a> Shared<'a> {
    fn new(search: &'a Search, limits: Limits) -> Self {
        let shared = Self {
            search,
            states_max: limits.states.unwrap_or(usize::MAX),
            start: search.start(),
            seen: (0..SHARDS).map(|_| Mutex::default()).collect(),
            distinct: AtomicUsize::new(0),
            generated: AtomicUsize::new(0),
            depth: AtomicUsize::new(0),
            counterexample: OnceLock::new(),
        };
        shared.insert(&shared.start);
        shared
    }

    fn progress(&self) -> Progress {
        let [distinct, generated, depth] = [&self.distinct, &self.generated, &self.depth]
            .map(|count| count.load(Ordering::Relaxed));
        self.search.progress(distinct, generated, depth)
    }

    /// Counts a state, and returns whether it is new.
    fn insert(&self, state: &SearchState) -> bool {
        let fingerprint = state.fingerprint();
        // A fingerprint is the least of those under all renamings, so only its low bits are spread evenly.
        let shard = &self.seen[fingerprint as usize % SHARDS];
        let mut shard = shard.lock().unwrap_or_else(PoisonError::into_inner);
        let is_new = shard.insert(fingerprint);

        self.generated.fetch_add(1, Ordering::Relaxed);
        self.distinct.fetch_add(is_new.into(), Ordering::Relaxed);
        is_new
    }

    fn is_over(&self) -> bool {
        let is_stopped = self.search.stopped.load(Ordering::Relaxed);
        is_stopped || self.is_full() || self.counterexample.get().is_some()
    }

    fn is_full(&self) -> bool {
        self.distinct.load(Ordering::Relaxed) >= self.states_max
    }

    fn visit_all(&self, threads: usize) {
        if !self.search.is_nothing_wrong(&self.start) {
            self.counterexample
                .get_or_init(|| vec![(self.start.clone(), None)]);
        }

        let mut levels = Vec::new();
        let mut level = Children {
            links: vec![Link::default()],
            kept: Vec::new(),
        };
        while !level.links.is_empty() && !self.is_over() {
            levels.push(level.links);
            self.depth.store(levels.len(), Ordering::Relaxed);
            level = self.next_level(&levels, &level.kept, threads);
        }
    }

    /// Visits the states of the last level. Returns the new states that they lead to, sorted by parents.
    fn next_level(
        &self,
        levels: &[Vec<Link>],
        kept: &[Box<SearchState>],
        threads: usize,
    ) -> Children {
        let states = levels.last().map_or(0, Vec::len);
        let chunks = (0..states.div_ceil(CHUNK)).map(|_| OnceLock::new());
        let chunks: Vec<OnceLock<Children>> = chunks.collect();
        let taken = AtomicUsize::new(0);

        let work = || {
            let mut visitor = Visitor::new(self, levels);
            loop {
                let chunk = taken.fetch_add(1, Ordering::Relaxed);
                if chunk >= chunks.len() || self.is_over() {
                    return;
                }
                let mut children = Children::default();
                for index in chunk * CHUNK..states.min((chunk + 1) * CHUNK) {
                    match kept.get(index) {
                        Some(state) => visitor.visit(index, state, &mut children),
                        None => {
                            let state = visitor.rebuild(levels.len() - 1, index);
                            visitor.visit(index, &state, &mut children);
                        }
                    }
                }
                chunks[chunk].get_or_init(|| children);
            }
        };
        thread::scope(|scope| {
            (1..threads.min(chunks.len())).for_each(|_| drop(scope.spawn(work)));
            work();
        });

        let mut level = Children::default();
        for chunk in chunks.into_iter().filter_map(OnceLock::into_inner) {
            level.links.extend(chunk.links);
            level.kept.extend(chunk.kept);
        }
        level
    }
}

/// A state on the path that a thread keeps.
struct Ancestor {
    /// Its index in its level.
    index: usize,
    state: SearchState,
    actions: Vec<SearchAction>,
}

/// A thread that visits states of the last level.
struct Visitor<'a> {
    shared: &'a Shared<'a>,
    levels: &'a [Vec<Link>],
    /// For each level above the last, the ancestor of the state that was visited last.
    path: Vec<Ancestor>,
    /// Empty between two visits.
    actions: Vec<SearchAction>,
}

impl<'a> Visitor<'a> {
    fn new(shared: &'a Shared<'a>, levels: &'a [Vec<Link>]) -> Self {
        Self {
            shared,
            levels,
            path: Vec::new(),
            actions: Vec::new(),
        }
    }

    /// Takes each action of a state of the last level, and adds the states that are new.
    fn visit(&mut self, index: usize, state: &SearchState, children: &mut Children) {
        let search = self.shared.search;
        let is_narrow = self.levels[self.levels.len() - 1].len() <= NARROW_MAX;
        let mut actions = std::mem::take(&mut self.actions);
        search.actions(state, &mut actions);

        let parent = u32::try_from(index).expect("a level has fewer than 2^32 states");
        for (number, action) in (0..).zip(actions.drain(..)) {
            let next = search.next_state(state, &action);
            let Some(next) = next.filter(|next| self.shared.insert(next)) else {
                continue;
            };
            if !search.is_nothing_wrong(&next) {
                // A state that was kept has no ancestors on the path yet.
                let state = self.rebuild(self.levels.len() - 1, index);
                let mut path = self.path_to(index);
                path.extend([(state, Some(action)), (next, None)]);
                self.shared.counterexample.get_or_init(|| path);
                return;
            }

            children.links.push(Link {
                parent,
                action: number,
            });
            children.kept.extend(is_narrow.then(|| Box::new(next)));
        }
        self.actions = actions;
    }

    /// Makes a state again, from the nearest of its ancestors that is on the path.
    fn rebuild(&mut self, level: usize, index: usize) -> SearchState {
        let search = self.shared.search;
        let Some(above) = level.checked_sub(1) else {
            return self.shared.start.clone();
        };
        let link = self.levels[level][index];

        let parent = link.parent as usize;
        if self.path.get(above).is_none_or(|kept| kept.index != parent) {
            let state = self.rebuild(above, parent);
            let mut actions = Vec::new();
            search.add_needed_actions(&state, &mut actions);
            self.path.truncate(above);
            self.path.push(Ancestor {
                index: parent,
                state,
                actions,
            });
        }

        let Ancestor { state, actions, .. } = &self.path[above];
        search.take_again(state, &actions[link.action as usize])
    }

    /// Returns the path to the state that is being visited, without that state.
    fn path_to(&self, index: usize) -> Path {
        let indices = self.path.iter().skip(1).map(|kept| kept.index);
        let links = indices.chain([index]).zip(&self.levels[1..]);
        let steps = self.path.iter().zip(links).map(|(kept, (index, level))| {
            let action = &kept.actions[level[index].action as usize];
            (kept.state.clone(), Some(action.clone()))
        });
        steps.collect()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocols::cluster::{Setup, SyncMode};
    use tribunal_protocols::contract::Configuration;
    use tribunal_protocols::raft::{Config, Raft};
    use tribunal_protocols::registry::Protocol;

    use super::*;
    use crate::{Atomicity, Budget, SearchConfig, Timeouts, explore, search_of};

    /// Searches two terms of Raft with stateright, and by levels on so many threads.
    fn both(bug: Option<&str>, threads: usize) -> [Found; 2] {
        let config = Config {
            pre_vote: false,
            ..Config::of(3)
        };
        let bugs = Protocol::named("raft").unwrap().bugs_named(bug).unwrap();
        let setup = Setup::of::<Raft>(config.with_bugs(bugs), SyncMode::Immediate);
        let budget = Budget {
            operations: vec![vec!["write x 1".to_owned()], vec!["read x".to_owned()]],
            crashes: 1,
            timeouts: Timeouts::of(2),
            grain: Atomicity::Exchanges,
            ..Budget::default()
        };
        let question = SearchConfig::of(setup, budget);
        let watch = &mut |_: &Progress| {
            thread::yield_now();
            None
        };

        let by_levels = search_of(question.clone()).unwrap();
        let by_levels = search(&by_levels, threads, Limits::default(), watch);
        [explore(question, watch).unwrap(), by_levels]
    }

    #[test]
    fn it_visits_the_states_that_stateright_visits() {
        let [theirs, ours] = both(None, 1);
        let counts = |found: &Found| {
            let progress = found.progress;
            (progress.distinct, progress.generated, progress.depth)
        };
        assert!(theirs.progress.distinct > 2 * CHUNK, "{theirs:?}");
        assert_eq!((counts(&ours), &ours.cut), (counts(&theirs), &None));
        assert_eq!(ours.steps, theirs.steps);

        let [_, parallel] = both(None, 3);
        assert_eq!(parallel.progress.distinct, theirs.progress.distinct);
    }

    #[test]
    fn it_finds_the_counterexample_that_stateright_finds() {
        let [theirs, ours] = both(Some("RF1"), 1).map(|found| found.counterexample.unwrap());
        assert_eq!((ours.violated, ours.steps), (theirs.violated, theirs.steps));
        assert_eq!(ours.places, theirs.places);
    }
}
