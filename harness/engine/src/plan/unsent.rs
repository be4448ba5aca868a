//! Operations that a workload generates, but that the client does not have.

use tribunal_histories::{History, Operation, Outcome, Value};

/// The beginning of the error of an operation that the subject file does not describe. Histories store it.
pub const NO_TABLE: &str = "the subject file has no [operation.";

/// The error with which a client program says that it does not have an operation.
pub const UNSUPPORTED: &str = "unsupported";

/// Returns whether the error of a failed operation says that the client does not have it.
pub fn is_lacking(error: &Value) -> bool {
    let text = error.as_name();
    text.is_some_and(|it| it == UNSUPPORTED || it.starts_with(NO_TABLE))
}

/// Returns false for an operation that failed in the client, because that does not have it.
pub fn was_sent(history: &History, operation: &Operation) -> bool {
    let failure = operation
        .returned
        .filter(|_| operation.outcome == Outcome::Fail);
    !failure.is_some_and(|event| is_lacking(&history.record(event).error))
}
