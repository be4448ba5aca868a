//! GI4: a stamp names one value, at all nodes and forever.

use std::collections::BTreeMap;

use tribunal_histories::{Cause, Digest, Facet, NodeId};

use super::tables::{Cell, NamedCell, Stamp, Tables, cell, stamp};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// The observable part of the rule that a merge is a join.
///
/// A merge takes one of the two records as it is, and never makes a third. So nodes that have heard of the same updates
/// are equal, in whatever order and however often they heard of them. Tests of the merge function itself check that it
/// is idempotent, commutative and associative. In a run, only this can be seen: equal stamps mean equal values. After a
/// crash, a stamp that no other node has heard of may be used again.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "GI4",
    name: "one-value-a-stamp",
    statement: "records of a cell with the same stamp have the same value",
    source: "Shapiro et al. (SSS 2011) theorem 1: a merge that is a join makes replicas converge",
    gated_by: &["GD10", "GD11", "GD12"],
    watch: || Box::new(OneValueAStamp::default()),
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct ShownRecords {
    value: Option<Digest>,
    by: NodeId,
    /// True if a node other than its author has held it.
    spread: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct OneValueAStamp {
    tables: Tables,
    shown: BTreeMap<(Cell, Stamp), ShownRecords>,
}

impl Property for OneValueAStamp {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        if context.now.cause == Cause::Crash {
            self.forget_what_nobody_heard(context);
        }

        let mut tested = false;
        for entry in self
            .tables
            .changes(context)
            .iter()
            .filter_map(|change| change.after)
        {
            // 1. n1 writes `x = a` under stamp 1, and crashes before anybody hears of it or it is on disk.
            // 2. It starts again with its old clock, and writes `x = b` under stamp 1. That is right: no other node has
            //    ever seen `a`.
            let spread = entry.author != node;
            let shown = self
                .shown
                .entry((cell(&entry), stamp(&entry)))
                .or_insert(ShownRecords {
                    value: entry.value,
                    by: node,
                    spread,
                });
            tested |= shown.by != node;
            shown.spread |= spread;
            if shown.value != entry.value {
                let (named, time, author) = (NamedCell(cell(&entry)), entry.time, entry.author);
                let other = if shown.by == node {
                    "its earlier self".to_owned()
                } else {
                    shown.by.to_string()
                };
                return Err(INFO.broken(format!(
                    "{node} and {other} hold different values of {named} with the same stamp {time}@{author}"
                )));
            }
        }
        Ok(tested)
    }
}

impl OneValueAStamp {
    fn forget_what_nobody_heard(&mut self, context: &StepContext<'_>) {
        let Facet::Table(kept) = context.now.view.facet else {
            return;
        };
        let node = context.now.node;
        self.shown.retain(|(index, when), shown| {
            let on_disk = || {
                kept.iter()
                    .any(|entry| cell(entry) == *index && stamp(entry) == *when)
            };
            when.1 != node || shown.spread || on_disk()
        });
    }
}
