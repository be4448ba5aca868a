//! Makes the choices of a learner the same on any number of threads.
//!
//! Runs end in any order, but the learner hears of them in the order in which they began, and always equally late. For
//! example, run 200 is chosen when it has heard of the runs up to 135 and of no later one, even if run 190 has ended.
//! If run 135 has not, the thread waits.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use tribunal_histories::SortedMap;

use super::Situations;
use super::learner::{Choice, Learner};

/// The fewest and the most runs of which the learner has not heard yet. No more than these can run at a time.
const LAG: (u64, u64) = (8, 64);

/// A learner that the threads of a sweep share.
pub(crate) struct Guide {
    state: Mutex<State>,
    /// Signals that a run has ended.
    ended: Condvar,
}

struct State {
    learner: Learner,
    /// How many runs were chosen, and of how many the learner has heard.
    chosen: u64,
    heard: u64,
    /// The runs that have ended since, by their numbers: what each has reached, in how many events.
    unheard: SortedMap<u64, (Choice, Situations, u64)>,
}

/// A run that was chosen. Other threads wait until it is [finished](Guide::finish).
pub(crate) struct Turn {
    number: u64,
    pub(crate) choice: Choice,
}

impl Guide {
    /// Returns a guide that chooses among so many plans.
    pub(crate) fn new(seed: u64, plans: usize) -> Self {
        let state = Mutex::new(State {
            learner: Learner::new(seed, plans),
            chosen: 0,
            heard: 0,
            unheard: SortedMap::new(),
        });
        let ended = Condvar::new();
        Self { state, ended }
    }

    /// Chooses the next run.
    pub(crate) fn begin(&self) -> Turn {
        let mut state = self.lock();
        while state.heard + (state.chosen / 2).clamp(LAG.0, LAG.1) < state.chosen {
            let next = state.heard;
            match state.unheard.remove(&next) {
                Some((choice, reached, events)) => {
                    state.learner.learn(choice, reached, events);
                    state.heard += 1;
                }
                None => {
                    state = self
                        .ended
                        .wait(state)
                        .unwrap_or_else(PoisonError::into_inner)
                }
            }
        }

        let (number, choice) = (state.chosen, state.learner.choose());
        state.chosen += 1;
        Turn { number, choice }
    }

    /// Records what a run of so many events has reached.
    pub(crate) fn finish(&self, turn: Turn, reached: Situations, events: u64) {
        let Turn { number, choice } = turn;
        self.lock()
            .unheard
            .insert(number, (choice, reached, events));
        self.ended.notify_all();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
