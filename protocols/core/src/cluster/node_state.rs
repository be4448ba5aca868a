//! The state of a node in a cluster: the node with its disk, and its timers.
//!
//! A cluster shares these states with its clones until one of them changes. Most steps change only one node.

use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use tribunal_histories::{Renamings, SortedMap};

use super::hashed::Hashed;
use crate::any::{AnyDatum, AnyNode};
use crate::contract::TimerRange;

/// A node with its disk, and its timers.
#[derive(Clone, Debug)]
pub struct NodeState {
    pub(super) node: Box<dyn AnyNode>,
    /// The armed timers.
    pub(super) timers: SortedMap<AnyDatum, TimerState>,
    /// See [`SharedState::as_variant`]. Any change resets it to 0.
    variant: usize,
}

/// How a timer is armed. Its duration does not matter here, because a cluster has no time, so states with different
/// durations are equal.
#[derive(Clone, Copy, Debug)]
pub(super) struct TimerState {
    pub(super) choices: u64,
    pub(super) after: TimerRange,
}

impl Hash for TimerState {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.choices.hash(state);
    }
}

impl PartialEq for TimerState {
    fn eq(&self, other: &Self) -> bool {
        self.choices == other.choices
    }
}

impl Hash for NodeState {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.node.hash(state);
        self.timers.hash(state);
        if self.variant > 0 {
            self.variant.hash(state);
        }
    }
}

impl PartialEq for NodeState {
    fn eq(&self, other: &Self) -> bool {
        *self.node == *other.node && self.timers == other.timers
    }
}

/// A state with its cached fingerprints, and the state that can replace it.
#[derive(Debug)]
struct HashedState {
    state: Hashed<NodeState>,
    /// The result of [`SharedState::settled`], for both values of `quiet`.
    settled: [OnceLock<Option<SharedState>>; 2],
}

impl HashedState {
    fn new(node_state: NodeState) -> Self {
        Self {
            state: Hashed::new(node_state),
            settled: Default::default(),
        }
    }
}

/// Starts without cached values, because states are cloned to be changed.
impl Clone for HashedState {
    fn clone(&self) -> Self {
        Self::new((*self.state).clone())
    }
}

/// A state that clusters share. It is cloned before it is changed.
#[derive(Clone, Debug)]
pub struct SharedState(Arc<HashedState>);

impl SharedState {
    /// Makes the state of a node that has not started.
    pub(super) fn new(node: Box<dyn AnyNode>) -> Self {
        let timers = SortedMap::new();
        Self(Arc::new(HashedState::new(NodeState {
            node,
            timers,
            variant: 0,
        })))
    }

    /// Returns the state for a change.
    pub(super) fn change(&mut self) -> &mut NodeState {
        let kept = Arc::make_mut(&mut self.0);
        kept.settled = Default::default();
        let state = kept.state.change();
        state.variant = 0;
        state
    }

    /// Returns a copy whose hash includes a number, which tells it apart from unequal states that had the same hash.
    #[must_use]
    pub fn as_variant(&self, variant: usize) -> Self {
        let mut copy = self.clone();
        copy.change().variant = variant;
        copy
    }

    /// Returns the fingerprint of the state under one of these renamings.
    pub(super) fn fingerprint(&self, renamings: &Renamings, which: usize) -> u64 {
        self.0.state.fingerprint(renamings, which)
    }

    /// Returns the fingerprint of the state without a renaming.
    pub fn plain_fingerprint(&self) -> u64 {
        self.0.state.plain_fingerprint()
    }

    /// Returns the state with a simpler node that behaves the same, if there is one.
    pub fn settled(&self, quiet: bool) -> Option<&Self> {
        let known = &self.0.settled[usize::from(quiet)];
        let known = known.get_or_init(|| {
            let node_state = NodeState {
                node: self.node.settled(quiet)?,
                timers: self.timers.clone(),
                variant: 0,
            };
            Some(Self(Arc::new(HashedState::new(node_state))))
        });
        known.as_ref()
    }
}

impl Deref for SharedState {
    type Target = NodeState;

    fn deref(&self) -> &NodeState {
        &self.0.state
    }
}

impl PartialEq for SharedState {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || **self == **other
    }
}
