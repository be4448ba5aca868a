//! Chooses the operation that stands for a cluster's failure to respond, so that all parts of a report name the same.

use tribunal_histories::{History, Kind, Operation};

use super::operation::asked;

/// An operation that was never answered.
#[derive(Clone, Copy, Debug)]
pub struct Waiting {
    pub operation: Operation,
    /// The position of the event at which its client gave up. `None` if the run ended first.
    pub given_up: Option<usize>,
}

impl Waiting {
    /// Returns the operation that was given up last, or else the oldest one that the end of the run has cut off.
    pub fn of(history: &History) -> Option<Self> {
        let unanswered = history.operations().filter(|it| it.returned.is_none());
        let all: Vec<_> = unanswered
            .map(|operation| Self {
                operation,
                given_up: history.pair(operation.invoked),
            })
            .collect();

        let ends_by_giving_up = history.events().last()?.kind == Kind::Info;
        let cut_off = all.iter().find(|it| it.given_up.is_none());
        let cut_off = cut_off.filter(|_| !ends_by_giving_up);
        cut_off.or(all.iter().max_by_key(|it| it.given_up)).copied()
    }

    /// Describes it: `read x of client 7`.
    pub fn describe(&self, history: &History) -> String {
        let operation = &self.operation;
        format!(
            "{} of client {}",
            asked(history, operation),
            operation.process
        )
    }
}
