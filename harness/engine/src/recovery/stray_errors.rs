//! Counts the errors of a run that no election and no restart explains. [`recurring`](super::recurring) follows them up.

use std::collections::BTreeMap;

use tribunal_histories::NodeId;

use super::work::error_pattern;
use super::workload::{Ended, Reply};

/// The errors that nodes gave between two successes, without a fault beginning or ending meanwhile.
#[derive(Debug, Default)]
pub(super) struct StrayErrors(pub(super) BTreeMap<NodeId, NodeErrors>);

#[derive(Debug, Default)]
pub(super) struct NodeErrors {
    operations: u32,
    /// The number of all errors with each pattern, stray or not.
    totals: BTreeMap<String, u32>,
    /// The number of faults at the last operation, if that was a success, or the only error since one.
    served_after: Option<usize>,
    /// The pattern of that error, and the kind of its operation.
    last: Option<(String, &'static str)>,
    pub(super) patterns: BTreeMap<String, StrayError>,
}

#[derive(Debug)]
pub(super) struct StrayError {
    pub(super) count: u32,
    /// The kind of the operation that got it last, and the time of the next success.
    pub(super) kind: &'static str,
    pub(super) at_us: u64,
}

impl NodeErrors {
    /// Returns the number of operations for each error with a pattern. Those that faults explain count too: a node that
    /// has answered `no leader` 200 times needs no long series for one more.
    pub(super) fn gap(&self, pattern: &str) -> u32 {
        self.operations / self.totals.get(pattern).map_or(1, |it| *it)
    }
}

impl StrayErrors {
    /// Records an operation of a kind that a healthy system does not refuse.
    pub(super) fn add(&mut self, ended: &Ended, kind: &'static str) {
        let node = self.0.entry(ended.node).or_default();
        let last = node.last.take();
        let is_calm = node.served_after.take() == Some(ended.faults);
        node.operations += 1;

        if ended.reply() == Reply::Done {
            if let Some((pattern, kind)) = last.filter(|_| is_calm) {
                let count = node.patterns.get(&pattern).map_or(0, |it| it.count) + 1;
                let at_us = ended.at_us;
                node.patterns
                    .insert(pattern, StrayError { count, kind, at_us });
            }
            node.served_after = Some(ended.faults);
            return;
        }

        let pattern = error_pattern(&ended.value);
        *node.totals.entry(pattern.clone()).or_default() += 1;
        if last.is_none() && is_calm && !ended.is_timeout {
            node.last = Some((pattern, kind));
            node.served_after = Some(ended.faults);
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{Kind, Value};

    use super::*;
    use crate::plan::generator::Call;

    #[test]
    fn the_errors_of_an_outage_shorten_the_gap_of_their_own_pattern() {
        let mut replies = vec![None; 200];
        replies[10..50].fill(Some("no leader"));
        (replies[100], replies[150]) = (Some("no leader"), Some("closed"));

        let mut errors = StrayErrors::default();
        for (at_us, error) in (0..).zip(replies) {
            let ended = Ended {
                thread: 0,
                node: NodeId(0),
                call: Call::new("write", Value::Nil, 0),
                kind: error.map_or(Kind::Ok, |_| Kind::Fail),
                value: error.map_or(Value::Nil, Value::text),
                is_timeout: false,
                has_reply: Some(true),
                at_us,
                faults: 0,
            };
            errors.add(&ended, "write");
        }

        let node = &errors.0[&NodeId(0)];
        let counts = node
            .patterns
            .iter()
            .map(|(it, error)| (error.count, node.gap(it)));
        assert_eq!(Vec::from_iter(counts), [(1, 200), (1, 4)]);
    }
}
