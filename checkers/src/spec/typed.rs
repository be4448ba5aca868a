//! Makes a model of a typed specification.

use std::fmt;
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tribunal_histories::Value;

use super::table::Table;
use super::{Effect, Spec};
use crate::model::{CompactOp, Misfit, Model, ObjectKind, Recorded, Semantics, Shape};

/// The function name of all operations in a history.
pub(super) const CALL: &str = "call";

/// All distinct operations and results of a history.
#[derive(Debug)]
pub(super) struct Tables<Op, Ret> {
    pub(super) ops: Table<Op>,
    pub(super) rets: Table<Ret>,
}

/// The tables for a specification.
pub(super) type SharedTables<S> = Arc<Mutex<Tables<<S as Spec>::Op, <S as Spec>::Ret>>>;

impl<Op, Ret> Default for Tables<Op, Ret> {
    fn default() -> Self {
        Self {
            ops: Table::default(),
            rets: Table::default(),
        }
    }
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The model for a history of typed operations.
pub(super) struct Typed<S: Spec>(pub(super) SharedTables<S>);

impl<S: Spec> Clone for Typed<S> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

/// A state. Its type need not implement `Debug`.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct State<S>(S);

impl<S> fmt::Debug for State<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a state")
    }
}

/// An operation, with what is known of its result.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Call<Op, Ret> {
    op: Op,
    ret: Returned<Ret>,
    effect: Effect,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Returned<Ret> {
    Anything,
    Value(Ret),
    /// Only the `Debug` text is known, because another process got the result.
    Text(String),
}

impl<S: Spec> Model for Typed<S> {
    const NAME: &'static str = "specification";
    const ABOUT: &'static str = "A user-defined object.";
    const OPERATIONS: &'static [Shape] = &[Shape::new(&[CALL], "operation", "result")];

    type State = State<S>;
    type Op = Call<S::Op, S::Ret>;

    fn new(_initial: &Value, _semantics: Semantics) -> Result<Self, &'static str> {
        Err("made by its recorder")
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<Call<S::Op, S::Ret>>, Misfit> {
        let tables = lock(&self.0);
        let op = recorded.input.as_name();
        let op = op.and_then(|name| tables.ops.named(name));
        let op = op.ok_or(Misfit::Input)?.clone();

        let ret = match recorded.output.as_ref().and_then(|output| output.as_name()) {
            None => Returned::Anything,
            Some(name) => match tables.rets.named(name) {
                Some(ret) => Returned::Value(ret.clone()),
                None => Returned::Text(name.to_owned()),
            },
        };
        let effect = match (&ret, &recorded.output) {
            (Returned::Value(ret), _) => S::effect(&op, Some(ret)),
            (_, None) => S::effect(&op, None),
            (_, Some(_)) => Effect::Other,
        };
        Ok(Some(Call { op, ret, effect }))
    }

    fn initial(&self) -> State<S> {
        State(S::default())
    }

    fn step(&self, state: &State<S>, call: &Call<S::Op, S::Ret>) -> Option<State<S>> {
        let mut after = state.clone();
        let returned = after.0.apply(&call.op);
        let fits = match &call.ret {
            Returned::Anything => true,
            Returned::Value(ret) => *ret == returned,
            Returned::Text(text) => *text == format!("{returned:?}"),
        };
        fits.then_some(after)
    }

    fn discipline(&self) -> Option<ObjectKind> {
        S::kind()
    }

    fn compact_op<'a>(&self, call: &'a Call<S::Op, S::Ret>) -> CompactOp<'a> {
        call.effect.compact()
    }

    fn observes_only(&self, _call: &Call<S::Op, S::Ret>) -> bool {
        false
    }
}
