//! The declaration of one operation.

use tribunal_histories::Value;

/// What an operation does to the data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Effect {
    /// Not declared, so it may change anything.
    Unknown,
    Read,
    /// Reads a log from the client's offsets.
    Poll,
    /// Sets the client's offsets, and changes no data. A client needs it before reads and updates alike.
    Subscribe,
    Update,
    /// Takes `[old, new]`, and writes only if it finds the old value.
    CompareAndSet,
    /// Removes elements and returns them.
    Take,
    /// Takes steps such as `[["r", 1, nil], ["append", 2, 3]]`, and is a read if all its steps are.
    Transaction,
}

/// The shape of an operation's result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Returns {
    /// Not declared: any result, or none.
    Unknown,
    Nothing,
    Any,
    Number,
    NumberOrNull,
    List,
    Map,
    Numbers,
    NumbersOrNull,
    /// One element of a queue, none, or a list of them.
    Elements,
    Identifier,
    Balances,
    /// The steps of the transaction, with the lists that it read.
    ListSteps,
    /// The steps of the transaction, with the numbers that it read.
    RegisterSteps,
    /// Offsets in logs, with or without their messages.
    Offsets,
}

/// The properties of all calls with one name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Operation {
    pub name: &'static str,
    pub effect: Effect,
    pub returns: Returns,
    /// Whether a healthy system may answer `fail`, if that is declared.
    pub refusable: Option<bool>,
    /// Whether a call may be made again with the same arguments, if that is declared.
    pub repeatable: Option<bool>,
    /// True for a read of one node's own state, which may lag.
    pub is_local: bool,
    /// True if the checker may rely on each call writing a new value.
    pub has_unique_value: bool,
    /// True if it is probed after the faults even if it has never succeeded. A system that lacks it must refuse it.
    pub is_always_probed: bool,
}

impl Operation {
    /// Declares an operation without a result.
    pub const fn new(name: &'static str, effect: Effect) -> Self {
        Self {
            name,
            effect,
            returns: Returns::Nothing,
            refusable: None,
            repeatable: None,
            is_local: false,
            has_unique_value: false,
            is_always_probed: false,
        }
    }

    #[must_use]
    pub const fn returning(self, returns: Returns) -> Self {
        Self { returns, ..self }
    }

    /// Returns whether a call with this argument is a read.
    pub fn is_read(self, value: &Value) -> bool {
        matches!(self.effect, Effect::Read | Effect::Poll)
            || self
                .steps(value)
                .is_some_and(|steps| steps.iter().all(is_read_step))
    }

    /// Returns whether a call with this argument may change data.
    pub fn is_update(self, value: &Value) -> bool {
        !self.never_updates() && !self.is_read(value)
    }

    /// Returns whether no argument makes it change data. Then a call without a reply counts as failed.
    pub fn never_updates(self) -> bool {
        matches!(self.effect, Effect::Read | Effect::Poll | Effect::Subscribe)
    }

    /// Returns whether its result can contain stored data.
    pub fn returns_data(self) -> bool {
        self.never_updates() || matches!(self.effect, Effect::Take | Effect::Transaction)
    }

    /// Returns whether `fail` is known to be a proper answer.
    pub fn may_be_refused(self) -> bool {
        self.refusable == Some(true)
    }

    /// Returns whether a system that keeps refusing it as a final operation is broken. If neither this nor
    /// [`may_be_refused`](Self::may_be_refused) holds, such a run is unknown.
    pub fn must_succeed(self) -> bool {
        self.refusable.map_or(self.returns_data(), |it| !it)
    }

    /// Returns whether a final call with this argument may be made again.
    pub fn may_be_repeated(self, value: &Value) -> bool {
        self.repeatable
            .unwrap_or(self.returns_data() || value.is_nil())
    }

    /// Returns the steps in an argument or a result, if this is a transaction.
    pub fn steps(self, value: &Value) -> Option<&[Value]> {
        value
            .as_items()
            .filter(|_| self.effect == Effect::Transaction)
    }

    pub fn is_writing_transaction(self, value: &Value) -> bool {
        self.steps(value).is_some() && !self.is_read(value)
    }
}

/// Returns whether a step of a transaction reads, as `["r", 1, nil]` does.
pub fn is_read_step(step: &Value) -> bool {
    matches!(step.as_items(), Some([function, ..]) if function.as_name() == Some("r"))
}
