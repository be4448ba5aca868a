//! Makes the choices of a learner the same on any number of threads.
//!
//! Runs end in any order, but the learner hears of them in the order in which they began, and always equally late. For
//! example, run 200 is chosen when it has heard of the runs up to 135 and of no later one, even if run 190 has ended.
//! If run 135 has not, the thread waits.

use std::ops::Range;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use tribunal_histories::SortedMap;

use super::corpus::{Brancher, add_sorted};
use super::learner::{Choice, Learner};
use super::{Corpus, Searched, Situations};

/// The fewest and the most runs of which the learner has not heard yet. No more than these can run at a time.
const LAG: (u64, u64) = (8, 64);

/// A learner that the threads of a sweep share.
pub(crate) struct Guide {
    state: Mutex<State>,
    /// Signals that a run has ended.
    ended: Condvar,
}

/// How runs are varied.
enum Variation {
    Recipes(Learner),
    Branches(Brancher),
}

struct State {
    variation: Variation,
    /// How many runs were chosen, and of how many the learner has heard.
    chosen: u64,
    heard: u64,
    /// The runs that have ended since, by their numbers: what each has reached, in how many events.
    unheard: SortedMap<u64, (Choice, Situations, u64)>,
    /// The basic blocks of all runs that have ended.
    blocks: Arc<Vec<u64>>,
}

/// A run that was chosen. Other threads wait until it is [finished](Guide::finish).
pub(crate) struct Turn {
    pub(crate) number: u64,
    pub(crate) choice: Choice,
    /// Basic blocks that the run need not report. Earlier runs have executed them, so the learner will know them when it
    /// hears of this one.
    pub(crate) known_blocks: Arc<Vec<u64>>,
}

impl State {
    /// Returns the number of runs of which the learner need not have heard. A chain of goals waits this long at each.
    fn lag(&self) -> u64 {
        let has_goals = matches!(&self.variation, Variation::Branches(it) if it.has_goals());
        (self.chosen / if has_goals { 8 } else { 2 }).clamp(LAG.0, LAG.1)
    }

    /// Tells the learner of the next run. Returns false if that has not ended.
    fn hear(&mut self) -> bool {
        let Some((choice, reached, events)) = self.unheard.remove(&self.heard) else {
            return false;
        };
        match &mut self.variation {
            Variation::Recipes(learner) => learner.learn(choice, reached, events),
            Variation::Branches(brancher) => brancher.learn(choice, reached),
        }
        self.heard += 1;
        true
    }
}

impl Guide {
    /// Returns a guide that chooses recipes among so many plans.
    pub(crate) fn new(seed: u64, plans: usize) -> Self {
        Self::of(Variation::Recipes(Learner::new(seed, plans)), Vec::new())
    }

    /// Returns a guide that chooses these seeds in turn, and branches between them.
    pub(crate) fn branching(corpus: Corpus, seeds: Range<u64>, plans: usize) -> Self {
        let blocks = corpus.blocks().to_vec();
        Self::of(
            Variation::Branches(Brancher::new(corpus, seeds, plans)),
            blocks,
        )
    }

    fn of(variation: Variation, blocks: Vec<u64>) -> Self {
        let state = Mutex::new(State {
            variation,
            chosen: 0,
            heard: 0,
            unheard: SortedMap::new(),
            blocks: Arc::new(blocks),
        });
        let ended = Condvar::new();
        Self { state, ended }
    }

    /// Chooses the next run, if there is one.
    pub(crate) fn begin(&self) -> Option<Turn> {
        let mut state = self.lock();
        while state.heard + state.lag() < state.chosen {
            if !state.hear() {
                let woken = self.ended.wait(state);
                state = woken.unwrap_or_else(PoisonError::into_inner);
            }
        }

        let choice = match &mut state.variation {
            Variation::Recipes(learner) => learner.choose(),
            Variation::Branches(brancher) => brancher.choose()?,
        };
        state.chosen += 1;
        Some(Turn {
            number: state.chosen - 1,
            choice,
            known_blocks: Arc::clone(&state.blocks),
        })
    }

    /// Records what a run of so many events has reached.
    pub(crate) fn finish(&self, turn: Turn, reached: Situations, events: u64) {
        let mut state = self.lock();
        let blocks = &reached.timeline.blocks;
        if !blocks.is_empty() {
            add_sorted(
                Arc::make_mut(&mut state.blocks),
                blocks.iter().map(|it| it.0),
            );
        }
        state
            .unheard
            .insert(turn.number, (turn.choice, reached, events));
        self.ended.notify_all();
    }

    /// Returns what a search has learned from its first runs.
    pub(crate) fn searched(&self, runs: u64) -> Option<Searched> {
        let mut state = self.lock();
        while state.heard < runs && state.hear() {}
        match &mut state.variation {
            Variation::Recipes(_) => None,
            Variation::Branches(brancher) => Some(std::mem::take(&mut brancher.searched)),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
