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
    by_process: BTreeMap<Process, Vec<&'a Op>>,
}

impl<'a> RegisterChanges<'a> {
    pub(super) fn of(ops: &[&'a Op]) -> Self {
        let mut changes = Self::default();
        for op in ops.iter().copied() {
            if let Some(value) = op.gives() {
                changes.by_value.entry(value).or_default().push(op);
                let process = op.operation.process;
                changes.by_process.entry(process).or_default().push(op);
            }
        }
        changes
    }

    /// For each process, returns its last change for which `is_visible` is true. It must be true for all earlier ones,
    /// too.
    pub(super) fn last(&self, is_visible: impl Fn(&Op) -> bool) -> Vec<&'a Op> {
        let all = self.by_process.values();
        let last = all.filter_map(|changes| {
            let visible = changes.partition_point(|change| is_visible(change));
            changes[..visible].last().copied()
        });
        last.collect()
    }

    /// Returns whether a read may return a value, given the last visible changes.
    pub(super) fn allow(
        &self,
        read: &Op,
        value: &Value,
        visible: &[&Op],
        pasts: &BTreeMap<usize, Past>,
    ) -> bool {
        let sources = self.by_value.get(value).into_iter().flatten();
        // Later changes are less likely to be overwritten, so they are tried first.
        let mut sources = sources
            .rev()
            .filter(|source| Some(source.operation.invoked) < read.operation.returned);
        let is_overwritten = |source: &Op| visible.iter().any(|change| knew(pasts, change, source));
        value.is_nil() && visible.is_empty() || sources.any(|source| !is_overwritten(source))
    }
}
