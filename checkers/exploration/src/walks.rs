//! Random walks, for clusters that are too large to exhaust.
//!
//! A walk takes one random action after another until there are none. Two rules make it reach further:
//!
//! - Two of three actions deliver a packet, if one is in flight. Otherwise timers would fire and nodes would crash
//!   before any election was over.
//! - Half of the walks go on from a rare state instead of the start. For example, the first walk that hits both probes
//!   "a leader steps down" and "a log is truncated" saves its state, and later walks start from it.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use rustc_hash::FxHashSet;
use tribunal_histories::fingerprint;
use tribunal_protocols::Step;

use super::Progress;
use super::found::{Cut, Exploration, found};
use super::route::Route;
use super::search::Search;
use super::state::SearchState;
use super::stepper::Stepper;

/// The most actions of a walk. Timers that may fire for ever lead nowhere new.
const ACTIONS_MAX: u32 = 400;

/// The most rare states that are kept.
const RARE_MAX: usize = 2_000;

/// One in this many actions is chosen among those that deliver nothing.
const OTHER_EVERY: u64 = 3;

/// One in this many actions may be an exchange that breaks off. Most variants do, and no election would ever end.
const BREAK_EVERY: u64 = 3;

/// A state on a walk, and the actions that lead to it.
#[derive(Clone)]
struct WalkPosition {
    state: SearchState,
    route: Route,
    /// The probes that were hit on the way, as bits.
    probes: u64,
}

/// What all walkers have found so far.
#[derive(Default)]
struct SharedProgress {
    states: AtomicUsize,
    longest: AtomicUsize,
    /// The actions that lead to a violation.
    counterexample: OnceLock<Route>,
}

struct RandomWalker<'a> {
    search: &'a Search,
    progress: &'a SharedProgress,
    seed: u64,
    /// The number of numbers that were drawn.
    drawn: u64,
    /// The sets of probes that some walk has hit.
    known_probes: FxHashSet<u64>,
    rare: Vec<WalkPosition>,
    /// How many states are left until it ends. This limit, unlike time, is the same on every machine, so a seed names
    /// the same walks everywhere.
    states_left: usize,
}

/// Walks until it finds a violation, reaches a limit, or `watch` returns a reason to end.
pub(super) fn walk(
    search: &Search,
    seed: u64,
    threads: usize,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> Exploration {
    let shared = SharedProgress::default();
    let threads = threads.max(1);
    let states_max = search.limits.states;
    let states_left = states_max.map_or(usize::MAX, |states| states.div_ceil(threads));
    let mut cut = Cut::RandomWalks;

    thread::scope(|scope| {
        let walkers = (0..threads as u64).map(|walker| {
            let walker = RandomWalker {
                search,
                progress: &shared,
                seed: fingerprint(&(seed, walker)),
                drawn: 0,
                known_probes: FxHashSet::default(),
                rare: Vec::new(),
                states_left,
            };
            scope.spawn(|| search.with_stepper(|stepper| walker.run(stepper)))
        });
        let walkers: Vec<_> = walkers.collect();

        while !walkers.iter().all(thread::ScopedJoinHandle::is_finished) {
            // `watch` sleeps for a moment, so this loop does not spin.
            if let Some(reason) = watch(&progress(search, &shared)) {
                cut = Cut::Stopped(reason);
                search.stopped.store(true, Ordering::Relaxed);
            }
        }
    });

    // A stopped search does not ask for recovery, but the end of this path still has to be judged.
    search.stopped.store(false, Ordering::Relaxed);
    let counterexample = shared.counterexample.get();
    found(search, progress(search, &shared), Some(cut), counterexample)
}

fn progress(search: &Search, shared: &SharedProgress) -> Progress {
    let states = shared.states.load(Ordering::Relaxed);
    Progress {
        distinct: states,
        generated: states,
        depth: shared.longest.load(Ordering::Relaxed),
        frontier: 0,
        cpu: search.cost.spent(),
    }
}

impl RandomWalker<'_> {
    fn run(mut self, stepper: &mut Stepper<'_>) {
        let start = WalkPosition {
            state: stepper.state_at([]),
            route: Route::default(),
            probes: 0,
        };
        while !self.is_over() {
            // The upper half of the numbers means the start.
            let drawn = self.draw(2 * self.rare.len() as u64) as usize;
            let mut from = self.rare.get(drawn).unwrap_or(&start).clone();
            stepper.make_room();
            if !stepper.knows(&from.state) {
                from.state = stepper.state_at(from.route.actions());
            }
            self.walk(stepper, from);
        }
    }

    fn is_over(&self) -> bool {
        self.states_left == 0 || self.search.stopped.load(Ordering::Relaxed)
    }

    /// Draws a number below a bound; 0 if the bound is 0.
    fn draw(&mut self, below: u64) -> u64 {
        self.drawn += 1;
        fingerprint(&(self.seed, self.drawn)) % below.max(1)
    }

    fn walk(&mut self, stepper: &mut Stepper<'_>, mut at: WalkPosition) {
        while at.state.depth < ACTIONS_MAX && !self.is_over() {
            let state = &at.state;
            if stepper.violation(state).is_some() {
                let counterexample = &self.progress.counterexample;
                counterexample.get_or_init(|| at.route.clone());
                self.search.stopped.store(true, Ordering::Relaxed);
                return;
            }

            let Some((action, state)) = self.next(stepper, state) else {
                return;
            };
            at.probes |= stepper.probes;
            at.state = state;
            at.route = at.route.then(action);

            self.states_left -= 1;
            self.progress.states.fetch_add(1, Ordering::Relaxed);
            self.progress
                .longest
                .fetch_max(at.state.depth as usize, Ordering::Relaxed);

            // The first to hit this set of probes.
            if self.known_probes.insert(at.probes) && self.rare.len() < RARE_MAX {
                self.rare.push(at.clone());
            }
        }
    }

    /// Takes a random action that is possible and changes something.
    fn next(
        &mut self,
        stepper: &mut Stepper<'_>,
        state: &SearchState,
    ) -> Option<(usize, SearchState)> {
        let mut actions = Vec::new();
        stepper.visit(state, &mut actions);

        let breaks = |number: usize| actions[number].breaks_after.is_some();
        let may_break = (0..actions.len()).any(breaks) && self.draw(BREAK_EVERY) == 0;
        let is_delivery = |number: &usize| {
            let action = &actions[*number];
            !action.loses
                && matches!(
                    stepper.tables.cluster.steps[action.step].step,
                    Step::Deliver(_)
                )
        };
        let numbers = (0..actions.len()).filter(|number| may_break || !breaks(*number));
        let (mut deliveries, mut others): (Vec<_>, Vec<_>) = numbers.partition(is_delivery);

        loop {
            // An action may change nothing or exceed a bound. Then another one is drawn.
            let wants_other = self.draw(OTHER_EVERY) == 0;
            let drawn_from = match deliveries.is_empty() || wants_other && !others.is_empty() {
                true => &mut others,
                false => &mut deliveries,
            };
            if drawn_from.is_empty() {
                return None;
            }

            let index = self.draw(drawn_from.len() as u64) as usize;
            let action = drawn_from.swap_remove(index);
            if let Some(next) = stepper.next_state(state, &actions[action]) {
                return Some((action, next.clone()));
            }
        }
    }
}
