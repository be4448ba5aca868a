//! The `[workload.NAME.declare]` tables of a subject file, with lines such as `receipts = { effect = "read" }`.

use serde::Deserialize;
use tribunal_engine::plan::declarations::{Effect, Operation, Returns};

/// What an operation does.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct DeclarationTable {
    /// A `take` removes and returns elements. A read without a reply counts as failed. A transaction has steps such as
    /// `[["r", 1, null], ["w", 2, 3]]`, and reads if all of them are `"r"`.
    effect: DeclaredEffect,
    /// With `true`, `fail` is an answer to a final operation. With `false`, a system that only refuses it after the
    /// faults hangs, even if a copy without faults refuses it too. Default: `true` for a compare-and-set.
    refusable: Option<bool>,
    /// Whether a call may be made again with the same key and value: to retry a final operation, or to test the recovery
    /// after a program's list has ended.
    repeatable: Option<bool>,
    /// A reply of another shape ends the run and prevents a pass. A `number` is an integer. With `nothing`, the history
    /// repeats the argument. Default: not checked.
    returns: Option<DeclaredResult>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
enum DeclaredEffect {
    Read,
    Update,
    CompareAndSet,
    Take,
    Transaction,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
enum DeclaredResult {
    Nothing,
    Number,
    NumberOrNull,
    List,
    Map,
    Any,
}

impl DeclarationTable {
    pub(super) fn operation(&self, name: &'static str) -> Operation {
        let effect = match self.effect {
            DeclaredEffect::Read => Effect::Read,
            DeclaredEffect::Update => Effect::Update,
            DeclaredEffect::CompareAndSet => Effect::CompareAndSet,
            DeclaredEffect::Take => Effect::Take,
            DeclaredEffect::Transaction => Effect::Transaction,
        };
        let returns = match self.returns {
            None => Returns::Unknown,
            Some(DeclaredResult::Nothing) => Returns::Nothing,
            Some(DeclaredResult::Number) => Returns::Number,
            Some(DeclaredResult::NumberOrNull) => Returns::NumberOrNull,
            Some(DeclaredResult::List) => Returns::List,
            Some(DeclaredResult::Map) => Returns::Map,
            Some(DeclaredResult::Any) => Returns::Any,
        };

        let mut operation = Operation::new(name, effect).returning(returns);
        operation.refusable = self
            .refusable
            .or((effect == Effect::CompareAndSet).then_some(true));
        operation.repeatable = self.repeatable;
        operation
    }
}

/// Returns how the keys of a declaration contradict each other, if they do.
pub(super) fn contradiction(operation: Operation) -> Option<&'static str> {
    let may_return_steps = matches!(
        operation.returns,
        Returns::Unknown | Returns::Any | Returns::List
    );

    if operation.effect == Effect::Transaction && !may_return_steps {
        Some("is a transaction, which returns the list of its steps; change `effect` or `returns`")
    } else if operation.returns_data() && operation.returns == Returns::Nothing {
        Some("reads data, but returns nothing; change `effect` or `returns`")
    } else if operation.never_updates() && operation.repeatable == Some(false) {
        Some("is a read, which can always be repeated; change `effect` or `repeatable`")
    } else if operation.effect == Effect::CompareAndSet && operation.must_succeed() {
        Some("is a compare-and-set, which can always be refused; change `effect` or `refusable`")
    } else {
        None
    }
}
