//! The rules that every history must keep.

use std::sync::Arc;

use crate::event::{Kind, Process};
use crate::value::Value;

/// A broken rule, with the line that broke it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RuleBroken {
    /// A process began an operation before its last one had ended.
    #[error(
        "line {line}: client {process} invokes `{function}` while its `{pending}` from line {pending_line} is still \
         in flight; give concurrent operations different `process` values"
    )]
    InvokedTwice {
        /// The number of the line, from 1.
        line: u64,
        /// The client.
        process: Process,
        /// The operation that it began.
        function: Arc<str>,
        /// The operation that was in flight.
        pending: Arc<str>,
        /// The line on which that operation began.
        pending_line: u64,
    },
    /// There is a completion without an invocation, or a second completion.
    #[error(
        "line {line}: client {process} completes `{function}` ({kind}) with no operation in flight; each ok, fail or \
         info needs its own invoke", kind = kind.name()
    )]
    NotInvoked {
        /// The number of the line, from 1.
        line: u64,
        /// The client.
        process: Process,
        /// The operation that it completed.
        function: Arc<str>,
        /// The kind of the completion.
        kind: Kind,
    },
    /// A completion names another operation than the one in flight.
    #[error(
        "line {line}: client {process} completes `{function}` but invoked `{pending}` (line {pending_line}); a \
         completion must have the name of its invocation"
    )]
    OtherFunction {
        /// The number of the line, from 1.
        line: u64,
        /// The client.
        process: Process,
        /// The operation that it completed.
        function: Arc<str>,
        /// The operation that was in flight.
        pending: Arc<str>,
        /// The line on which that operation began.
        pending_line: u64,
    },
    /// A completion has another key than its invocation.
    #[error(
        "line {line}: client {process} completes key {key} but invoked key {pending} (line {pending_line})"
    )]
    OtherKey {
        /// The number of the line, from 1.
        line: u64,
        /// The client.
        process: Process,
        /// The completion's key.
        key: Value,
        /// The invocation's key.
        pending: Value,
        /// The line on which that operation began.
        pending_line: u64,
    },
    /// A process began an operation after one had ended in `info`.
    #[error(
        "line {line}: client {process} invokes `{function}` after its operation in line {info_line} ended in info, \
         which retires a client; use `--process-reuse allow` to permit this"
    )]
    Retired {
        /// The number of the line, from 1.
        line: u64,
        /// The client.
        process: Process,
        /// The operation that it began.
        function: Arc<str>,
        /// The line on which that operation ended in `info`.
        info_line: u64,
    },
    /// There are more different operation names than any workload has.
    #[error(
        "line {line}: more than 65,535 different operation names; is `f` really the operation's name?"
    )]
    TooManyFunctions {
        /// The number of the line, from 1.
        line: u64,
    },
    /// There are more events than the index of pairs can number.
    #[error("line {line}: more than 4,294,967,294 events; split the history by key")]
    TooLong {
        /// The number of the line, from 1.
        line: u64,
    },
}
