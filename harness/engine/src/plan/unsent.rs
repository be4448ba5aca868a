//! Operations that a workload generates, but that the built-in client cannot send.

use tribunal_histories::{History, Operation, Outcome};

/// The beginning of the error of an operation that the subject file does not describe. Histories store it.
pub const NO_TABLE: &str = "the subject file has no [operation.";

/// Returns false for an operation that failed in the client, because the subject file has no request for it.
pub fn was_sent(history: &History, operation: &Operation) -> bool {
    let failure = operation
        .returned
        .filter(|_| operation.outcome == Outcome::Fail);
    let error = failure.map(|event| history.record(event).error);
    !error.is_some_and(|error| error.as_name().is_some_and(|it| it.starts_with(NO_TABLE)))
}
