//! GI5: what was deleted at a node does not come back there.

use std::collections::BTreeMap;

use tribunal_histories::{Cause, Facet};

use super::tables::{Cell, NamedCell, Stamp, Tables, cell, stamp};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// No resurrection.
///
/// For example, n1 deletes x at time 5. Then n2 comes back from behind a partition and still has the x of time 3. If n1
/// takes that over, the deletion is undone.
///
/// Once a node has shown a tombstone, or has emptied a cell, it shows no value there unless the value is newer. The
/// tombstone itself may come back. If a crash loses a tombstone that had not reached the disk, this property forgets it
/// too.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "GI5",
    name: "no-resurrection",
    statement: "a deleted value never reappears at a node, whether or not it keeps a tombstone",
    source: "Demers et al. (PODC 1987) §2: death certificates, and what happens when they are discarded too early",
    gated_by: &["GD7", "GD8"],
    watch: || Box::new(NoResurrection::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct NoResurrection {
    tables: Tables,
    /// For each node and cell, the newest stamp that was deleted.
    buried: Vec<BTreeMap<Cell, Stamp>>,
}

impl Property for NoResurrection {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let changes = self.tables.changes(context);
        let node = context.now.node;
        let buried = context.own(&mut self.buried);
        if let (Cause::Crash | Cause::Boot, Facet::Table(kept)) =
            (context.now.cause, context.now.view.facet)
        {
            // The crash lost what was only in memory, so the node may show those values again: as far as it knows, they
            // were never deleted.
            let tombstones = kept.iter().filter(|entry| entry.value.is_none());
            *buried = tombstones
                .map(|entry| (cell(entry), stamp(entry)))
                .collect();
            return Ok(false);
        }

        let mut tested = false;
        for change in changes {
            let dead = match (change.before, change.after) {
                (_, Some(after)) if after.value.is_some() => {
                    let Some(newest) = buried.get(&cell(&after)) else {
                        continue;
                    };
                    tested = true;
                    if stamp(&after) <= *newest {
                        let (named, (time, author)) = (NamedCell(cell(&after)), newest);
                        return Err(INFO.broken(format!(
                            "{node} holds {named} with stamp {}@{} again, after it was deleted at {time}@{author}",
                            after.time, after.author
                        )));
                    }
                    continue;
                }
                (_, Some(tombstone)) => tombstone,
                // The node dropped the tombstone, but must still not take the value back.
                (Some(before), None) => before,
                (None, None) => continue,
            };
            let newest = buried.entry(cell(&dead)).or_insert_with(|| stamp(&dead));
            *newest = stamp(&dead).max(*newest);
        }
        Ok(tested)
    }
}
