//! GI2: what a node holds only ever gets newer.

use tribunal_histories::Cause;

use super::tables::{NamedCell, Tables, cell, stamp};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Monotonicity.
///
/// While a node runs, no record is replaced by one with a lower stamp. A crash may take the table back to what is on
/// the disk. What happens to a cell after it was emptied is judged by GI5.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "GI2",
    name: "monotone",
    statement: "while a node runs, the stamp of a cell never decreases",
    source: "Shapiro et al. (SSS 2011) definition 4: the state only ever grows in the order of the semilattice",
    gated_by: &["GD2"],
    watch: || Box::new(Monotone::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Monotone {
    tables: Tables,
}

impl Property for Monotone {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let changes = self.tables.changes(context);
        // A crash may lose records that were only in memory, and the node then has older ones again.
        if matches!(context.now.cause, Cause::Boot | Cause::Crash) {
            return Ok(false);
        }

        let mut tested = false;
        for change in changes {
            let (Some(before), Some(after)) = (change.before, change.after) else {
                continue;
            };
            tested = true;
            if stamp(&after) < stamp(&before) {
                let (node, named) = (context.now.node, NamedCell(cell(&after)));
                let text = |(time, author)| format!("{time}@{author}");
                return Err(INFO.broken(format!(
                    "{node} stored a record of {named} with stamp {}, replacing stamp {}",
                    text(stamp(&after)),
                    text(stamp(&before)),
                )));
            }
        }
        Ok(tested)
    }
}
