//! ZI1: an epoch has one primary.

use tribunal_histories::{NodeId, SortedMap};

use super::delivery::primaries;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Primary uniqueness, over the whole run: a primary that is gone is still the primary of its epoch.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI1",
    name: "primary-uniqueness",
    statement: "at most one node is ever established as the primary of an epoch",
    source: "Zab §5, claim 1; Remix (EuroSys 2025), table 2, I-1",
    gated_by: &["ZB34"],
    watch: || Box::new(PrimaryUniqueness::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct PrimaryUniqueness {
    primaries: SortedMap<u64, NodeId>,
}

impl Property for PrimaryUniqueness {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        if !context.was_elected() {
            return Ok(false);
        }
        let (node, epoch) = (context.now.node, primaries(context).epoch);
        let first = *self.primaries.entry(epoch).or_insert(node);
        if first != node {
            return Err(INFO.broken(format!(
                "{node} was established in epoch {epoch}, in which {first} had been established"
            )));
        }
        Ok(true)
    }
}
