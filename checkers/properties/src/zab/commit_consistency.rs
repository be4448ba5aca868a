//! ZI9: a node that serves in an epoch has delivered the epoch's initial history.

use tribunal_histories::{LogRecord, Phase, SortedMap};

use super::delivery::primaries;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Commit consistency, judged for every node that is in the broadcast phase of an established epoch.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI9",
    name: "commit-consistency",
    statement: "a node in the broadcast phase of an epoch has delivered the initial history of that epoch",
    source: "Zab §5, claim 4; Remix (EuroSys 2025), table 2, I-9",
    gated_by: &["ZB33"],
    watch: || Box::new(CommitConsistency::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct CommitConsistency {
    /// For each epoch, the end of its initial history.
    established: SortedMap<u64, (u64, LogRecord)>,
    /// For each node, the epoch in which it was last found to have the initial history.
    serves: Vec<u64>,
}

impl Property for CommitConsistency {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, view, shown) = (context.now.node, &context.now.view, primaries(context));
        if context.was_elected() {
            let end = (view.log.last_index(), view.log.last());
            self.established.entry(shown.epoch).or_insert(end);
        }

        let known = context.own(&mut self.serves);
        if shown.phase != Phase::Broadcast {
            *known = 0;
            return Ok(false);
        }

        let Some((index, record)) = self.established.get(&shown.epoch).copied() else {
            return Ok(false);
        };
        if *known == shown.epoch {
            return Ok(false);
        }

        // Compacted transactions were delivered before.
        let has = index < view.log.start || view.log.at(index) == Some(record);
        if view.applied_index < index || !has {
            return Err(INFO.broken(format!(
                "{node} serves in epoch {} and has delivered {} transactions, but not the {index} of the initial \
                 history",
                shown.epoch, view.applied_index
            )));
        }

        *known = shown.epoch;
        Ok(true)
    }
}
