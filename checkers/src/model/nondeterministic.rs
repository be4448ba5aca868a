//! Nondeterministic specifications, in which an operation can have several results or lead to several states.

use std::fmt::Debug;
use std::hash::Hash;

use tribunal_histories::Value;

use super::{Calls, CompactOp, Misfit, Model, ObjectKind, OpKind, Recorded, Semantics, Shape};

/// A nondeterministic sequential specification: after an operation, the object may be in one of several states, and it
/// is not known at once in which one. [`PowerSet`] makes a [`Model`] of it.
pub trait NondeterministicModel: Clone + Send + Sync {
    /// The name in the registry.
    const NAME: &'static str;
    /// Other names for it.
    const ALIASES: &'static [&'static str] = &[];
    /// A paragraph for `tribunal list models`.
    const ABOUT: &'static str;
    /// Its operations.
    const OPERATIONS: &'static [Shape];

    /// The state of the object.
    type State: Clone + Ord + Hash + Debug + Send;
    /// An operation with its arguments and, if known, its result. Equal operations are interchangeable.
    type Op: Clone + Eq + Hash + Debug + Send + Sync;

    /// Returns the specification of an object with this initial value. Nil means absent or empty.
    ///
    /// # Errors
    /// The expected shape of the initial value.
    fn new(initial: &Value, semantics: Semantics) -> Result<Self, &'static str>;

    /// Like [`Model::operation`].
    ///
    /// # Errors
    /// How it does not fit.
    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<Self::Op>, Misfit>;

    /// Like [`Model::failed`].
    ///
    /// # Errors
    /// How it does not fit.
    fn failed(&self, _recorded: &Recorded<'_>) -> Result<Option<Self::Op>, Misfit> {
        Ok(None)
    }

    /// Returns the possible initial states.
    fn initial(&self) -> Vec<Self::State>;

    /// Returns the possible states after an operation, or none if it is not possible in this state with its result. The
    /// iterator is not read further than necessary.
    fn steps(&self, state: &Self::State, op: &Self::Op) -> impl IntoIterator<Item = Self::State>;

    /// Like [`Model::part`].
    fn part<'a>(&self, _op: &'a Self::Op) -> Option<&'a Value> {
        None
    }

    /// Like [`Model::discipline`].
    fn discipline(&self) -> Option<ObjectKind> {
        None
    }

    /// Like [`Model::compact_op`].
    fn compact_op<'a>(&self, _op: &'a Self::Op) -> CompactOp<'a> {
        CompactOp::Other
    }

    /// Like [`Model::op_kind`].
    fn op_kind(&self, _function: &str) -> Option<OpKind> {
        None
    }

    /// Returns whether the operation never changes the state, if it is possible at all.
    fn observes_only(&self, op: &Self::Op) -> bool;

    /// Estimates the size of a state in bytes.
    fn bytes(&self, state: &Self::State) -> usize {
        size_of_val(state)
    }

    /// Like [`Model::reduce`].
    fn reduce(&self, _calls: &mut Calls<Self::Op>) -> Self {
        self.clone()
    }
}

/// The most states in a set, and the most bytes that they may take.
const STATES_MAX: usize = 1 << 12;
const STATES_BYTES_MAX: usize = 1 << 24;

/// The size that is reported for too many states, which exceeds every memory limit.
const TOO_MANY_BYTES: usize = 1 << 40;

/// The possible states of an object.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Possible<S> {
    /// One of these, which are sorted. There is at least one.
    Among(Vec<S>),
    /// There are too many to store. Then every further operation counts as possible. So a refutation is still correct,
    /// but an order that leads here proves nothing.
    TooMany,
}

/// Makes a nondeterministic specification deterministic: its states are sets of possible states (Rabin and Scott 1959;
/// Porcupine does the same).
///
/// After some operations, the set has all states to which they can lead. It is empty exactly if the operations are not
/// possible in this order.
#[derive(Clone, Debug)]
pub struct PowerSet<N>(N);

impl<N: NondeterministicModel> PowerSet<N> {
    /// Returns these states, unless there are too many.
    fn possible(&self, states: impl Iterator<Item = N::State>) -> Possible<N::State> {
        let (mut kept, mut bytes) = (Vec::new(), 0);
        for state in states {
            bytes += self.0.bytes(&state);
            kept.push(state);
            if kept.len() > STATES_MAX || bytes > STATES_BYTES_MAX {
                kept.sort();
                kept.dedup();
                bytes = kept.iter().map(|state| self.0.bytes(state)).sum();
                // Half of the space must be free, or the duplicates would have to be removed again soon.
                if kept.len() > STATES_MAX / 2 || bytes > STATES_BYTES_MAX / 2 {
                    return Possible::TooMany;
                }
            }
        }
        kept.sort();
        kept.dedup();
        Possible::Among(kept)
    }
}

impl<N: NondeterministicModel> Model for PowerSet<N> {
    const NAME: &'static str = N::NAME;
    const ALIASES: &'static [&'static str] = N::ALIASES;
    const ABOUT: &'static str = N::ABOUT;
    const OPERATIONS: &'static [Shape] = N::OPERATIONS;

    type State = Possible<N::State>;
    type Op = N::Op;

    fn new(initial: &Value, semantics: Semantics) -> Result<Self, &'static str> {
        N::new(initial, semantics).map(Self)
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<N::Op>, Misfit> {
        self.0.operation(recorded)
    }

    fn failed(&self, recorded: &Recorded<'_>) -> Result<Option<N::Op>, Misfit> {
        self.0.failed(recorded)
    }

    fn initial(&self) -> Self::State {
        self.possible(self.0.initial().into_iter())
    }

    fn step(&self, states: &Self::State, op: &N::Op) -> Option<Self::State> {
        let Possible::Among(states) = states else {
            return Some(Possible::TooMany);
        };
        let after = states.iter().flat_map(|state| self.0.steps(state, op));
        let after = self.possible(after);
        (after != Possible::Among(Vec::new())).then_some(after)
    }

    /// Returns false if there are too many states before or after the operation, because this method verifies
    /// linearizations.
    fn advance(&self, states: &mut Self::State, op: &N::Op) -> bool {
        let after = self.step(states, op);
        let happens = after
            .as_ref()
            .is_some_and(|after| *after != Possible::TooMany);
        *states = after.unwrap_or(Possible::TooMany);
        happens
    }

    fn part<'a>(&self, op: &'a N::Op) -> Option<&'a Value> {
        self.0.part(op)
    }

    fn discipline(&self) -> Option<ObjectKind> {
        self.0.discipline()
    }

    fn compact_op<'a>(&self, op: &'a N::Op) -> CompactOp<'a> {
        self.0.compact_op(op)
    }

    fn op_kind(&self, function: &str) -> Option<OpKind> {
        self.0.op_kind(function)
    }

    /// Returns false: even an operation that never changes the state excludes the states in which it is not possible.
    fn observes_only(&self, _op: &N::Op) -> bool {
        false
    }

    fn bytes(&self, states: &Self::State) -> usize {
        match states {
            Possible::Among(among) => {
                let each = among.iter().map(|state| self.0.bytes(state));
                size_of_val(states) + each.sum::<usize>()
            }
            Possible::TooMany => TOO_MANY_BYTES,
        }
    }

    /// Also drops optional calls that only exclude states, because there are fewer states without them.
    fn reduce(&self, calls: &mut Calls<N::Op>) -> Self {
        calls.retain(|op, call| call.required || !self.0.observes_only(op));
        Self(self.0.reduce(calls))
    }
}

#[cfg(test)]
mod tests {
    use super::super::{ContainerOp, NilRead, UnorderedQueue};
    use super::*;
    use crate::model::FailedCas;

    /// Returns a pool with this many distinct elements.
    fn pool(elements: i64) -> PowerSet<UnorderedQueue> {
        let semantics = Semantics {
            nil_read: NilRead::Absent,
            failed_cas: FailedCas::DidNotHappen,
            negative_balances: false,
        };
        PowerSet::new(&Value::list((0..elements).map(Value::Int)), semantics).unwrap()
    }

    #[test]
    fn a_set_has_every_state_once() {
        let model = pool(4);
        let some = |states| model.step(&states, &ContainerOp::TakeSome).unwrap();
        let Possible::Among(states) = some(some(model.initial())) else {
            panic!("there are few")
        };
        assert_eq!(states.len(), 6);
        assert!(states.iter().all(|pool| pool.len() == 2));
    }

    #[test]
    fn too_many_states_allow_everything_and_certify_nothing() {
        let model = pool(100);
        let mut states = model.initial();
        assert!(model.advance(&mut states, &ContainerOp::TakeSome));
        assert!(model.bytes(&states) < TOO_MANY_BYTES);
        let after = model.step(&states, &ContainerOp::TakeSome).unwrap();
        assert_eq!(after, Possible::TooMany);
        assert_eq!(model.bytes(&after), TOO_MANY_BYTES);
        let impossible = ContainerOp::Take(Value::Int(-1));
        assert_eq!(model.step(&states, &impossible), None);
        assert_eq!(model.step(&after, &impossible), Some(Possible::TooMany));
        assert!(!model.advance(&mut states, &ContainerOp::TakeSome));
    }
}
