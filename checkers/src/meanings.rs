//! Options about which tools disagree, and which of them matter for a history.

use serde::Serialize;
use tribunal_histories::{History, Outcome, Value};

use crate::model::any::AnyModel;
use crate::model::{FailedCas, NilRead, Recorded, Semantics};
use crate::request::CheckRequest;

/// How many operations in a history would mean something else with another option.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Meanings {
    /// Reads of nil: see [`NilRead`].
    pub nil_reads: u64,
    /// Failed compare-and-sets: see [`FailedCas`].
    pub failed_cas: u64,
}

/// A function that makes a model with an initial value.
pub(crate) type MakeModel = fn(&Value, Semantics) -> Result<AnyModel, &'static str>;

/// Counts these operations for a model.
pub(crate) fn of_model(make: MakeModel, history: &History, request: &CheckRequest) -> Meanings {
    let semantics = request.semantics();
    let nil_read = match semantics.nil_read {
        NilRead::Absent => NilRead::Unconstrained,
        NilRead::Unconstrained => NilRead::Absent,
    };

    let failed_cas = match semantics.failed_cas {
        FailedCas::DidNotHappen => FailedCas::ObservedOther,
        FailedCas::ObservedOther => FailedCas::DidNotHappen,
    };

    let make = |semantics| make(&request.initial(), semantics).ok();
    let models = (
        make(semantics),
        make(Semantics {
            nil_read,
            ..semantics
        }),
        make(Semantics {
            failed_cas,
            ..semantics
        }),
    );
    let mut meanings = Meanings::default();
    let (Some(chosen), Some(other_nil), Some(other_cas)) = models else {
        return meanings;
    };

    // An operation counts if the two options give it different meanings. For example, a counter ignores reads of nil
    // with both, but a register does not.
    for operation in history.operations() {
        match operation.outcome {
            Outcome::Ok if operation.output.is_small_integer() => {}
            Outcome::Ok
                if history
                    .values()
                    .stored(operation.output)
                    .is_some_and(|it| !has_nil(it)) => {}
            Outcome::Ok if has_nil(&history.value(operation.output)) => {
                let recorded = Recorded::of(history, &operation, true);
                let differs = chosen.operation(&recorded) != other_nil.operation(&recorded);
                meanings.nil_reads += u64::from(differs);
            }
            Outcome::Fail => {
                let recorded = Recorded::of(history, &operation, true);
                let differs = chosen.failed(&recorded) != other_cas.failed(&recorded);
                meanings.failed_cas += u64::from(differs);
            }
            Outcome::Ok | Outcome::Info => {}
        }
    }
    meanings
}

/// Returns whether a value is nil or a list that contains nil, such as a transaction with a read of nil.
fn has_nil(value: &Value) -> bool {
    match value {
        Value::Nil => true,
        Value::List(items) => items.iter().any(has_nil),
        _ => false,
    }
}
