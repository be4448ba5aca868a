//! PB-I3: a new primary has all acknowledged operations.

use crate::committed::describe_record;
use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// A change of view loses nothing that a client was told (VR-I1 of viewstamped replication).
pub static INFO: PropertyInfo = PropertyInfo {
    id: "PB-I3",
    name: "new-primary-complete",
    statement: "the primary of a view has every operation that was acknowledged in an earlier view",
    source: "Oki and Liskov 1988, §4.2; Liskov and Cowling 2012, §8",
    gated_by: &["PB2"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    if !context.was_elected() {
        return Ok(false);
    }
    let (node, view, committed) = (context.now.node, &context.now.view, context.committed);

    // By its prefix digest, the last such operation stands for all before it.
    let Some((last, _)) = committed.last_before(view.term) else {
        return Ok(false);
    };
    if committed.agrees(&view.log, last) {
        return Ok(true);
    }

    let index = committed.first_missing(&view.log);
    let acknowledged = committed.at(index).map_or(0, |commit| commit.term);
    Err(INFO.broken(format!(
        "{node}, primary of view {}, has {} instead of the operation acknowledged in view {acknowledged}",
        view.term,
        describe_record(&view.log, index),
    )))
}
