//! The interface of monitors: what they are asked, and what they answer.

use crate::linearizability::record::{NEVER, OpRecords};

/// What a monitor is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Question {
    /// A linearization.
    Order,
    /// Whether there is one.
    Existence,
}

/// What a monitor answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MonitorAnswer {
    /// There is a linearization: operations by the positions of their invocations. Empty if only its existence was
    /// asked for.
    Order(Vec<u32>),
    /// There is none, because some operations contradict each other.
    Conflict(Conflict),
    /// The monitor cannot decide, for this reason.
    Undecided(&'static str),
}

/// Operations that contradict each other whatever the others did, by the positions of their invocations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Conflict {
    /// The operations.
    pub(crate) operations: Vec<u32>,
    /// Operations that would matter if their results were different. No others would.
    pub(crate) helpers: Vec<u32>,
}

impl Conflict {
    pub(super) fn new(operations: Vec<u32>, helpers: Vec<u32>) -> Self {
        let [mut operations, mut helpers] = [operations, helpers].map(|mut list| {
            list.retain(|operation| *operation != NEVER);
            list.sort_unstable();
            list.dedup();
            list
        });
        operations.shrink_to_fit();
        helpers.retain(|operation| operations.binary_search(operation).is_err());
        Self {
            operations,
            helpers,
        }
    }

    /// Returns the position at which the last of the operations returned.
    pub(crate) fn last_return(&self, records: OpRecords<'_>) -> u32 {
        let returns = self.operations.iter().filter_map(|operation| {
            let all = records.op_records;
            let index = all.binary_search_by_key(operation, |record| record.invoked);
            Some(all[index.ok()?].returned)
        });
        returns.filter(|at| *at < records.end).max().unwrap_or(0)
    }

    /// Returns the operations and their helpers, sorted.
    pub(crate) fn positions(&self) -> Vec<usize> {
        let both = self.operations.iter().chain(&self.helpers);
        let mut positions: Vec<_> = both.map(|position| *position as usize).collect();
        positions.sort_unstable();
        positions.dedup();
        positions
    }
}
