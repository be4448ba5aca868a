//! Makes the choices of a strategy the same on any number of threads.
//!
//! Runs end in any order, but the strategy hears of them in the order in which they began, and always equally late. For
//! example, run 200 is chosen when it has heard of the runs up to 135 and of no later one, even if run 190 has ended.
//! If run 135 has not, the thread waits. Threads also wait for the first run after a new warm-up: if that fails during the
//! warm-up, all others would be copies of it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use super::corpus::Brancher;
use super::mutator::{Choice, Mutator};
use super::{Corpus, Searched};
use crate::plan::recipe::Recipe;
use crate::run::feedback::Feedback;
use crate::search::totals::Run;

/// The fewest and the most runs of which the strategy has not heard yet. No more than these can run at a time.
const LAG: (u64, u64) = (8, 64);

/// A strategy that the threads of a sweep share.
pub(crate) struct Guide {
    state: Mutex<State>,
    /// Signals that a run has ended.
    ended: Condvar,
}

/// The way in which runs are derived from earlier ones.
enum Strategy {
    Mutate(Mutator),
    Branch(Box<Brancher>),
}

struct State {
    strategy: Strategy,
    /// How many runs were chosen, and of how many the strategy has heard.
    chosen: u64,
    heard: u64,
    /// The number of the first run with a new warm-up, until it has ended.
    trying_warm_up: Option<u64>,
    /// The runs that have ended since, by their numbers: what each has reached, in how many events.
    unheard: BTreeMap<u64, (Choice, Feedback, u64)>,
    /// The next run, if the caller has chosen it.
    next: Option<Choice>,
    /// For each run of a search, the [`Corpus::next_seed`] before it was chosen.
    next_seeds: Vec<u64>,
}

/// A run that was chosen. Other threads wait until it is [finished](Guide::finish).
pub(crate) struct Turn {
    number: u64,
    pub(crate) choice: Choice,
}

impl State {
    /// Returns the number of runs of which the strategy need not have heard. A chain of goals waits this long at each.
    fn lag(&self) -> u64 {
        let share = match &self.strategy {
            Strategy::Mutate(_) => 2,
            Strategy::Branch(brancher) if brancher.has_goals() => 8,
            Strategy::Branch(_) => 4,
        };
        (self.chosen / share).clamp(LAG.0, LAG.1)
    }

    /// Returns whether the strategy knows enough to choose the next run.
    fn catch_up(&mut self) -> bool {
        if let (Some(number), Strategy::Branch(brancher)) =
            (self.trying_warm_up, &mut self.strategy)
        {
            let Some((_, feedback, _)) = self.unheard.get(&number) else {
                return false;
            };
            brancher.check_warm_up(feedback);
            self.trying_warm_up = None;
        }

        while self.heard + self.lag() < self.chosen {
            if !self.hear() {
                return false;
            }
        }
        true
    }

    /// Tells the strategy of the next run. Returns false if that has not ended.
    fn hear(&mut self) -> bool {
        let Some((choice, feedback, events)) = self.unheard.remove(&self.heard) else {
            return false;
        };
        match &mut self.strategy {
            Strategy::Mutate(mutator) => mutator.learn(choice, feedback, events),
            Strategy::Branch(brancher) => brancher.learn(choice, feedback),
        }
        self.heard += 1;
        true
    }
}

impl Guide {
    /// Returns a guide that chooses recipes among so many plans.
    pub(crate) fn new(seed: u64, plans: usize) -> Self {
        Self::with_strategy(Strategy::Mutate(Mutator::new(seed, plans)))
    }

    /// Returns a guide that chooses these seeds in turn, and branches between them. `can_warm` has an entry for each plan.
    pub(crate) fn branching(corpus: Corpus, seeds: Range<u64>, can_warm: Vec<bool>) -> Self {
        Self::with_strategy(Strategy::Branch(Box::new(Brancher::new(
            corpus, seeds, can_warm,
        ))))
    }

    fn with_strategy(strategy: Strategy) -> Self {
        let state = Mutex::new(State {
            strategy,
            chosen: 0,
            heard: 0,
            trying_warm_up: None,
            unheard: BTreeMap::new(),
            next: None,
            next_seeds: Vec::new(),
        });
        let ended = Condvar::new();
        Self { state, ended }
    }

    /// Chooses the next run, if there is one.
    pub(crate) fn begin(&self) -> Option<Turn> {
        let mut state = self.lock();
        while !state.catch_up() {
            let woken = self.ended.wait(state);
            state = woken.unwrap_or_else(PoisonError::into_inner);
        }

        let state = &mut *state;
        let choice = match &mut state.strategy {
            Strategy::Mutate(mutator) => mutator.choose(),
            Strategy::Branch(brancher) => {
                let next_seed = brancher.searched.corpus.next_seed;
                let choice = state.next.take().or_else(|| brancher.choose())?;
                state.next_seeds.push(next_seed);
                if brancher.opens_batch(choice) {
                    state.trying_warm_up = Some(state.chosen);
                }
                choice
            }
        };
        state.chosen += 1;
        Some(Turn {
            number: state.chosen - 1,
            choice,
        })
    }

    /// Records what a run of so many events has reached.
    pub(crate) fn finish(&self, turn: Turn, feedback: Feedback, events: u64) {
        let mut state = self.lock();
        let is_running = (state.heard..state.chosen).contains(&turn.number);
        assert!(is_running, "run {} is not running", turn.number);
        state
            .unheard
            .insert(turn.number, (turn.choice, feedback, events));
        self.ended.notify_all();
    }

    /// Makes this run the next one of a search. The later ones stay as they would have been.
    pub(crate) fn choose_next(&self, run: Run) {
        self.lock().next = Some((run.plan, Recipe(run.seed)));
    }

    /// Forgets the runs from this number on, which have not counted. All must have finished.
    pub(crate) fn forget_from(&self, number: u64) {
        let state = &mut *self.lock();
        state.unheard.split_off(&number);
        state.trying_warm_up.take_if(|it| *it >= number);
        (state.chosen, state.heard) = (number, state.heard.min(number));

        if let Strategy::Branch(brancher) = &mut state.strategy
            && let Some(next_seed) = state.next_seeds.drain(number as usize..).next()
        {
            brancher.searched.corpus.next_seed = next_seed;
        }
    }

    /// Returns what a search has learned.
    pub(crate) fn searched(&self) -> Option<Searched> {
        let mut state = self.lock();
        while state.hear() {}
        match &mut state.strategy {
            Strategy::Mutate(_) => None,
            Strategy::Branch(brancher) => Some(std::mem::take(&mut brancher.searched)),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
