//! Finds the final reads of an eventually consistent object, which must have everything.
//!
//! A generator that ends all faults, waits, and then reads calls these reads `final-read`, or marks them with
//! `:final? true`. In a history without such reads, only the last read counts, as in Jepsen.

use tribunal_histories::{History, Operation, Outcome, Value};

/// The names of reads. The last one means a final read.
pub(crate) const READS: &[&str] = &["read", "r", FINAL_READ];

const FINAL_READ: &str = "final-read";

/// The fields with which Jepsen's generators mark final reads.
pub(crate) const MARKS: &[&str] = &["final?", "final"];

/// Returns whether an operation is marked as final: `:final? true`.
pub(crate) fn is_marked(history: &History, operation: &Operation) -> bool {
    // If only completions were recorded, they have the mark.
    let completion = history.pair(operation.invoked);
    let mark = |name: &&str| {
        let of_completion = || history.other_field(completion?, name);
        history
            .other_field(operation.invoked, name)
            .or_else(of_completion)
    };
    MARKS
        .iter()
        .filter_map(mark)
        .any(|mark| mark == Value::Bool(true))
}

/// Returns whether the name or a mark of a read says that it is final.
pub(crate) fn is_declared_final(history: &History, read: &Operation) -> bool {
    history.function(read.function) == FINAL_READ || is_marked(history, read)
}

/// What is known about the final reads of an object.
#[derive(Debug, Default)]
pub(crate) struct FinalReads {
    /// True if some read is marked as final.
    are_named: bool,
    /// The position at which the last answered read began.
    last: Option<usize>,
}

impl FinalReads {
    /// Adds a read.
    pub(crate) fn read(&mut self, history: &History, read: &Operation) {
        self.are_named |= is_declared_final(history, read);
        if read.outcome == Outcome::Ok {
            self.last = self.last.max(Some(read.invoked));
        }
    }

    /// Returns whether some read is marked as final.
    pub(crate) fn are_named(&self) -> bool {
        self.are_named
    }

    /// Returns whether a read is final.
    pub(crate) fn is_final(&self, history: &History, read: &Operation) -> bool {
        if self.are_named {
            is_declared_final(history, read)
        } else {
            self.last == Some(read.invoked)
        }
    }
}
