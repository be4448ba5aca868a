//! Caches transitions: in a search, the same node gets the same input in very many states.
//!
//! The key is the fingerprint of the node's state and that of the event. A collision is as unlikely as one between two
//! states of the search. The cached result includes the state after the event, so clusters share that state and its
//! fingerprints.

use std::fmt;
use std::sync::{Mutex, PoisonError};

use rustc_hash::FxHashMap;

use super::transition::Transitions;

/// The cache is split, so that threads rarely wait for each other.
const SHARDS: usize = 64;

/// The entries of one generation of a shard. An entry of Raft takes about 4 kB, and a larger cache is barely faster.
const GENERATION_MAX: usize = 48;

/// The fingerprints of the node's state and of the event.
pub(super) type Key = (u64, u64);

/// The cached transitions.
pub(super) struct TransitionCache {
    shards: Vec<Mutex<Shard>>,
}

/// Two generations of entries. An entry is dropped if it is not used for a whole generation.
#[derive(Default)]
struct Shard {
    recent: FxHashMap<Key, Transitions>,
    older: FxHashMap<Key, Transitions>,
}

impl Shard {
    fn get(&mut self, key: Key) -> Option<Transitions> {
        if let Some(transitions) = self.recent.get(&key) {
            return Some(transitions.clone());
        }
        let transitions = self.older.remove(&key)?;
        Some(self.insert(key, transitions))
    }

    fn insert(&mut self, key: Key, transitions: Transitions) -> Transitions {
        if self.recent.len() >= GENERATION_MAX {
            std::mem::swap(&mut self.recent, &mut self.older);
            self.recent.clear();
        }
        self.recent.entry(key).or_insert(transitions).clone()
    }
}

impl TransitionCache {
    pub(super) fn new() -> Self {
        Self {
            shards: (0..SHARDS).map(|_| Mutex::default()).collect(),
        }
    }

    /// Returns the transitions of a key from the cache, or computes them with `done`.
    pub(super) fn transitions(&self, key: Key, done: impl FnOnce() -> Transitions) -> Transitions {
        let place = usize::try_from((key.0 ^ key.1) >> 58).unwrap_or_default();
        let lock = || {
            self.shards[place]
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        if let Some(transitions) = lock().get(key) {
            return transitions;
        }
        let transitions = done();
        lock().insert(key, transitions)
    }
}

impl fmt::Debug for TransitionCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Known").finish_non_exhaustive()
    }
}
