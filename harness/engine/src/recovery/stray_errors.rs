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
    pub(super) operations: u32,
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

impl StrayErrors {
    /// Records an operation of a kind that a healthy system does not refuse.
    pub(super) fn add(&mut self, ended: &Ended, kind: &'static str) {
        let node = self.0.entry(ended.node).or_default();
        let last = node.last.take();
        let is_calm = node.served_after.take() == Some(ended.faults);
        node.operations += 1;

        match (ended.reply(), last) {
            (Reply::Done, last) => {
                if let Some((pattern, kind)) = last.filter(|_| is_calm) {
                    let count = node.patterns.get(&pattern).map_or(0, |it| it.count) + 1;
                    let at_us = ended.at_us;
                    node.patterns
                        .insert(pattern, StrayError { count, kind, at_us });
                }
                node.served_after = Some(ended.faults);
            }
            (_, None) if is_calm && !ended.is_timeout => {
                node.last = Some((error_pattern(&ended.value), kind));
                node.served_after = Some(ended.faults);
            }
            _ => {}
        }
    }
}
