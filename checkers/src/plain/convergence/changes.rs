//! Decides quickly whether a read of a register is right, even if there are many changes.
//!
//! A process never forgets what it knows. So of all visible changes of a process, it is enough to ask the last one
//! whether it has overwritten another change.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use tribunal_histories::{Process, Value};

use super::causality::Past;
use super::{Op, knew};

/// The changes of a register. Each list is sorted by invocation.
#[derive(Debug, Default)]
pub(super) struct RegisterChanges<'a> {
    by_value: FxHashMap<&'a Value, Vec<&'a Op>>,
    by_process: Vec<Vec<&'a Op>>,
}

impl<'a> RegisterChanges<'a> {
    pub(super) fn of(ops: &[&'a Op]) -> Self {
        let (mut changes, mut by_process) = (Self::default(), BTreeMap::<Process, Vec<_>>::new());
        for op in ops.iter().copied() {
            if let Some(value) = op.gives() {
                changes.by_value.entry(value).or_default().push(op);
                let process = op.operation.process;
                by_process.entry(process).or_default().push(op);
            }
        }
        changes.by_process = by_process.into_values().collect();
        changes
    }

    /// For each process, returns its last change for which `is_visible` is true. It must be true for all earlier ones,
    /// too.
    pub(super) fn last(&self, is_visible: impl Fn(&Op) -> bool) -> Vec<&'a Op> {
        let all = self.by_process.iter();
        all.filter_map(|changes| last_visible(changes, &is_visible))
            .collect()
    }

    /// Returns whether a read may return a value, given which changes are visible to it.
    pub(super) fn allow(
        &self,
        read: &Op,
        value: &Value,
        is_visible: impl Fn(&Op) -> bool,
        pasts: &BTreeMap<usize, Past>,
    ) -> bool {
        let has_begun = |change: &Op| Some(change.operation.invoked) < read.operation.returned;
        let is_overwritten = |source: &Op| {
            // Each timeout makes a new process, and few were active between the write and the read.
            let is_later = |change: &Op| change.operation.invoked > source.operation.invoked;
            let active = self
                .by_process
                .iter()
                .filter(|it| has_begun(it[0]) && is_later(it[it.len() - 1]));
            let mut visible = active.filter_map(|changes| last_visible(changes, &is_visible));
            visible.any(|change| knew(pasts, change, source))
        };

        // Later changes are less likely to be overwritten, so they are tried first.
        let sources = self.by_value.get(value).map_or(&[][..], Vec::as_slice);
        let mut sources = sources[..sources.partition_point(|it| has_begun(it))]
            .iter()
            .rev();
        value.is_nil() && self.last(&is_visible).is_empty() || sources.any(|it| !is_overwritten(it))
    }
}

fn last_visible<'a>(changes: &[&'a Op], is_visible: impl Fn(&Op) -> bool) -> Option<&'a Op> {
    let visible = changes.partition_point(|change| is_visible(change));
    changes[..visible].last().copied()
}
