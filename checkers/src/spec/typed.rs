//! Makes a model of a typed specification, and writes operations in its types.

use std::fmt;
use std::hash::Hash;
use std::sync::Arc;

use tribunal_histories::{History, Operation, Outcome, Value};

use super::table::Table;
use super::{Effect, Spec};
use crate::model::{CompactOp, Misfit, Model, ObjectKind, Recorded, Semantics, Shape};

/// The function name of all operations in a history.
pub(super) const CALL: &str = "call";

/// The first letters of the names of operations and of results.
pub(super) const OP: char = '#';
pub(super) const RET: char = '$';

/// All distinct operations and results of a history.
#[derive(Clone, Debug)]
pub(super) struct Tables<Op, Ret> {
    pub(super) ops: Table<Op>,
    pub(super) rets: Table<Ret>,
}

/// The tables for a specification.
pub(super) type TablesOf<S> = Tables<<S as Spec>::Op, <S as Spec>::Ret>;

impl<Op, Ret> Default for Tables<Op, Ret> {
    fn default() -> Self {
        Self {
            ops: Table::default(),
            rets: Table::default(),
        }
    }
}

impl<Op: Eq + Hash + fmt::Debug, Ret: Eq + Hash + fmt::Debug> Tables<Op, Ret> {
    /// Writes the operation or the result that a name stands for: `"#3"` becomes `Get(7)`.
    pub(super) fn text(&self, value: &Value) -> String {
        let text = value.as_name().and_then(|name| match name.chars().next()? {
            OP => self.ops.named(name).map(|op| format!("{op:?}")),
            RET => self.rets.named(name).map(|ret| format!("{ret:?}")),
            _ => None,
        });
        text.unwrap_or_else(|| value.to_string())
    }

    /// Writes an operation with its result, if it has one: `Get(7) → None`.
    pub(super) fn describe(&self, history: &History, operation: &Operation) -> String {
        let op = self.text(&history.value(operation.input));
        let ret = self.text(&history.value(operation.output));
        if operation.outcome != Outcome::Ok || ret == "()" {
            op
        } else {
            format!("{op} → {ret}")
        }
    }
}

/// The model for a history of typed operations.
pub(super) struct Typed<S: Spec>(pub(super) Arc<TablesOf<S>>);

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

/// An operation, with its result if that is known.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Call<Op, Ret> {
    op: Op,
    ret: Option<Ret>,
    effect: Effect,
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
        let name = |value: &Value| value.as_name().map(str::to_owned);
        let op = name(&recorded.input);
        let op = op.as_deref().and_then(|name| self.0.ops.named(name));
        let op = op.ok_or(Misfit::Input)?.clone();

        let ret = match &recorded.output {
            None => None,
            Some(output) => {
                let ret = name(output);
                let ret = ret.as_deref().and_then(|name| self.0.rets.named(name));
                Some(ret.ok_or(Misfit::Output)?.clone())
            }
        };

        let effect = S::effect(&op, ret.as_ref());
        Ok(Some(Call { op, ret, effect }))
    }

    fn initial(&self) -> State<S> {
        State(S::default())
    }

    fn step(&self, state: &State<S>, call: &Call<S::Op, S::Ret>) -> Option<State<S>> {
        let mut after = state.clone();
        let returned = after.0.apply(&call.op);
        let fits = call.ret.as_ref().is_none_or(|ret| *ret == returned);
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
