//! The operations, keys and log lines that a violation in the nodes' output is about.
//!
//! For example, no worker has processed orders 7 and 9. The incident has both operations, the keys `7` and `9`, and the
//! time at which order 7 was acknowledged. A report shows that order, and an accepted failure counts a damage of two.

use serde::{Deserialize, Serialize};
use tribunal_histories::{History, NodeId, Value};

use super::Verdict;

/// The details of a violation that its counterexample has no fields for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    /// The time of the first operation's acknowledgement, of the line that completes the violation, or of a stuck part's
    /// last progress.
    pub at_us: u64,
    /// The affected operations, by the positions of their invocations. The report is about the first.
    pub operations: Vec<usize>,
    /// The affected keys, in the same order.
    pub keys: Vec<String>,
    /// The lines that show the violation for the first key. Empty if a line is missing.
    pub lines: Vec<Quote>,
}

/// A line in the log of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quote {
    /// The node.
    pub node: NodeId,
    /// The line.
    pub text: String,
    /// The number of equal lines before it in that log.
    pub repetition: usize,
}

impl Incident {
    /// Returns the incident of the violation that has decided a verdict, if it has one.
    pub fn of(verdict: &Verdict) -> Option<&Self> {
        let mut parts = verdict.parts.iter();
        let own = verdict.incident.as_deref();
        own.or_else(|| Self::of(parts.find(|it| it.answer() == verdict.answer())?))
    }

    /// Returns the key and the value of each affected operation, or else the affected keys.
    pub fn damage(&self, history: &History) -> Vec<(Value, Value)> {
        if self.operations.is_empty() {
            return Vec::from_iter(self.keys.iter().map(|key| (Value::text(key), Value::Nil)));
        }

        let operations = self
            .operations
            .iter()
            .filter_map(|it| history.operation(*it));
        let items = operations.zip(&self.keys).map(|(it, key)| {
            // Operations without an argument may differ only in their results.
            let value = if it.input.is_nil() {
                Value::text(key)
            } else {
                history.value(it.input)
            };
            (history.value(it.key), value)
        });
        items.collect()
    }
}
