//! GI1: every value that a node holds was written by its author.

use std::collections::BTreeSet;

use tribunal_histories::{Cause, Digest, NodeId};

use super::tables::{Cell, NamedCell, Tables, cell};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Validity.
///
/// If a node holds a value that names another node as its author, the author held it before. What is on a disk from the
/// start counts as written.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "GI1",
    name: "validity",
    statement: "every value that a node holds was written by its author",
    source: "Demers et al. (PODC 1987) §1.1: updates are injected at a single site and spread from there",
    gated_by: &["GD10"],
    watch: || Box::new(GossipValidity::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct GossipValidity {
    tables: Tables,
    written: BTreeSet<(Cell, NodeId, Digest)>,
}

impl Property for GossipValidity {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        let given = matches!(context.now.cause, Cause::Boot | Cause::Crash);
        let mut tested = false;
        for change in self.tables.changes(context) {
            let Some(entry) = change.after else { continue };
            let Some(value) = entry.value else { continue };
            let written = (cell(&entry), entry.author, value);
            // A value first appears at its author, or is there from the start.
            if given || entry.author == node {
                self.written.insert(written);
                continue;
            }
            tested = true;
            if !self.written.contains(&written) {
                let (named, time, author) = (NamedCell(cell(&entry)), entry.time, entry.author);
                return Err(INFO.broken(format!(
                    "{node} holds a value of {named} with stamp {time}@{author} that {author} never wrote"
                )));
            }
        }
        Ok(tested)
    }
}
