//! What is asked about a history, and why it may be impossible to answer.

use serde::Serialize;
use tribunal_histories::{History, Operation, Value, one_line};

use crate::isolation::{Isolation, Precedence, RequiredLevels};
use crate::model::{FailedCas, Misfit, NilRead, Semantics, Shape};
use crate::verdict::Verdict;

/// The limits of a search. They count states and bytes, not time, so the answer is the same on every machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Limits {
    /// The most configurations for each key.
    pub states_max: u64,
    /// About how much memory the search of each key may use.
    pub memory_bytes_max: usize,
}

impl Default for Limits {
    /// Allows twenty million configurations and one gibibyte.
    fn default() -> Self {
        Self {
            states_max: 20_000_000,
            memory_bytes_max: 1 << 30,
        }
    }
}

impl Limits {
    /// Returns the default for a history of this length. For a long history, the limit grows with the number of events.
    #[must_use]
    pub fn for_events(events: usize) -> Self {
        const EACH: u64 = 50;
        let default = Self::default();
        Self {
            states_max: default.states_max.max(EACH.saturating_mul(events as u64)),
            ..default
        }
    }
}

/// What is asked about a history.
#[derive(Clone, Debug, PartialEq)]
pub struct CheckRequest {
    /// The name or alias of a checker of the [`registry`](fn@crate::registry).
    pub checker: String,
    /// The initial value of the object, or of each register or key. Without one, they are absent or empty.
    pub initial: Option<Value>,
    /// What a read of nil means. By default, it is [`NilRead::Absent`] if there is no initial value, because the object
    /// can then be absent, and [`NilRead::Unconstrained`] if there is one.
    pub nil_read: Option<NilRead>,
    /// What a failed compare-and-set means.
    pub failed_cas: FailedCas,
    /// True if the accounts of a bank may be overdrawn.
    pub negative_balances: bool,
    /// The isolation levels that transactions must have. The default is serializability, with the strongest order that
    /// the history shows.
    pub isolation: Option<RequiredLevels>,
    /// True if the events have no times, and are ordered only within each process.
    pub untimed: bool,
    /// The limits of the search.
    pub limits: Limits,
}

impl CheckRequest {
    /// Makes a request with all defaults. For transactions, the checker's name may include a level: `txn-list-append at
    /// causal`. Any name may include an initial integer: `linearizable-bank from 7`.
    pub fn new(checker: impl Into<String>) -> Self {
        let mut checker = checker.into();
        let mut isolation = None;
        if let Some((name, level)) = checker.split_once(" at ")
            // A name may contain ` at ` for another reason. Then no checker has it, and the error says so.
            // Traces and histories store a level without an order as `plain-LEVEL`.
            && let Ok(level) = level.trim_start_matches("plain-").parse()
        {
            isolation = Some(level);
            checker = name.to_owned();
        }

        let mut initial = None;
        if let Some((name, number)) = checker.split_once(" from ")
            && let Ok(number) = number.parse()
        {
            initial = Some(Value::Int(number));
            checker = name.to_owned();
        }

        Self {
            checker,
            initial,
            nil_read: None,
            failed_cas: FailedCas::default(),
            negative_balances: false,
            isolation,
            untimed: false,
            limits: Limits::default(),
        }
    }

    /// Sets the initial value of the object; nil means none.
    #[must_use]
    pub fn with_initial(self, initial: Value) -> Self {
        let initial = Some(initial).filter(|initial| !initial.is_nil());
        Self { initial, ..self }
    }

    /// Returns the isolation levels for a history of transactions: the requested ones, or serializability with the
    /// strongest order that the history shows.
    pub fn levels(&self, history: &History) -> RequiredLevels {
        let strongest = match self.untimed || history.is_untimed() {
            true => Precedence::Session,
            false => Precedence::RealTime,
        };
        let levels = self.isolation.clone();
        levels.unwrap_or_else(|| Isolation::serializable(strongest).into())
    }

    /// Returns the error for an initial value that does not fit a checker.
    pub(crate) fn wrong_initial(
        &self,
        checker: &'static str,
        expected: &'static str,
    ) -> CheckError {
        CheckError::Initial {
            checker,
            initial: self.initial(),
            expected,
        }
    }

    /// Returns the initial value, or nil if there is none.
    pub fn initial(&self) -> Value {
        self.initial.clone().unwrap_or_default()
    }

    /// Returns the requested meanings, with defaults for the others.
    pub fn semantics(&self) -> Semantics {
        let nil_read = self.nil_read.unwrap_or(if self.initial().is_nil() {
            NilRead::Absent
        } else {
            NilRead::Unconstrained
        });
        Semantics {
            nil_read,
            failed_cas: self.failed_cas,
            negative_balances: self.negative_balances,
        }
    }
}

/// Why a history cannot be judged as requested. The mistake is in the request, and says nothing about the history.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckError {
    /// There is no checker with this name.
    #[error("unknown model `{name}`; the models are {known}")]
    UnknownChecker {
        /// The requested name.
        name: String,
        /// The known names.
        known: String,
    },
    /// The initial value does not fit the checker.
    #[error("model {checker} does not accept the initial value {initial}; expected {expected}")]
    Initial {
        /// The checker.
        checker: &'static str,
        /// The initial value.
        initial: Value,
        /// What would fit.
        expected: &'static str,
    },
    /// The checker cannot judge a growing history.
    #[error("model {checker} checks only complete histories; remove `--follow`")]
    WholeOnly {
        /// The checker.
        checker: &'static str,
    },
    /// The checker has no isolation levels.
    #[error(
        "model {checker} has no isolation levels; they apply to txn-list-append, txn-rw-register, register, \
         cas-register and kv"
    )]
    NoLevels {
        /// The checker.
        checker: &'static str,
    },
    /// The history lacks something that the checker needs.
    #[error(
        "the history has only completions, but model {checker} needs invocations to know the real-time order{remedy}"
    )]
    NoRealTime {
        /// The checker.
        checker: &'static str,
        /// What can be asked instead.
        remedy: &'static str,
    },
    /// An operation does not fit the checker.
    #[error(
        "event {event}: model {checker} does not support client {process}'s `{function}`{what}; its operations are \
         {expected}"
    )]
    Misfit {
        /// The checker.
        checker: &'static str,
        /// The number of the event in the history, from 1.
        event: usize,
        /// The process of the operation.
        process: String,
        /// The operation's name.
        function: String,
        /// What does not fit.
        what: String,
        /// The operations that the checker knows.
        expected: String,
    },
}

impl CheckError {
    /// Returns the error for an operation that does not fit.
    pub(crate) fn misfit(
        entry: (&'static str, &[Shape]),
        history: &History,
        operation: &Operation,
        misfit: Misfit,
    ) -> Self {
        let function = history.function(operation.function);
        // The argument is in the invocation, and the result in the completion.
        let (event, what) = match misfit {
            Misfit::Function => (operation.invoked, String::new()),
            Misfit::Input => {
                let input = history.value(operation.input);
                (operation.invoked, format!(" of {input}"))
            }
            Misfit::Output => {
                let output = history.value(operation.output);
                let returned = operation.returned.unwrap_or(operation.invoked);
                (returned, returning(entry.1, function, &output))
            }
        };

        Self::Misfit {
            checker: entry.0,
            event: event + 1,
            process: operation.process.to_string(),
            function: one_line(function).into_owned(),
            what,
            expected: describe(entry.1),
        }
    }
}

/// Describes a result that does not fit. Explains what is expected of an operation without a result.
pub(crate) fn returning(shapes: &[Shape], function: &str, output: &Value) -> String {
    let shape = shapes.iter().find(|shape| shape.names.contains(&function));
    match shape {
        Some(shape) if shape.output.is_empty() => {
            format!(" returning {output} (expected nil, true or its argument)")
        }
        _ => format!(" returning {output}"),
    }
}

/// Describes shapes: `read → value, write value, cas [from to]`.
pub(crate) fn describe(shapes: &[Shape]) -> String {
    let one = |shape: &Shape| {
        let mut text = shape.names[0].to_owned();
        if !shape.input.is_empty() {
            text = text + " " + shape.input;
        }
        if !shape.output.is_empty() {
            text = text + " → " + shape.output;
        }
        text
    };
    shapes.iter().map(one).collect::<Vec<_>>().join(", ")
}

/// A function that returns whether to stop. It is called often, and only from the thread that called the checker. So
/// the caller decides about time limits and interrupts.
pub type Stop<'a> = &'a dyn Fn() -> bool;

/// Calls `stop` now and then, and returns an undecided verdict if it is true. Plain checkers call this for each
/// operation.
pub(crate) fn stopped(checker: &str, count: usize, stop: Stop<'_>) -> Option<Verdict> {
    const CANCEL_CHECK_INTERVAL: usize = 4096;
    let is_stopped = count.is_multiple_of(CANCEL_CHECK_INTERVAL) && stop();
    let left = || vec!["the whole history".to_owned()];
    is_stopped.then(|| Verdict::unknown(checker, "the check was stopped", left()))
}

/// Returns the verdict on a history without operations.
pub(crate) fn nothing_to_check(checker: &'static str) -> Verdict {
    let why = "the history has no client operations, so there is nothing to check";
    Verdict::unknown(checker, why, Vec::new())
}
