//! ZI10: of any two nodes that take part in an epoch, one has a prefix of the other's history.

use tribunal_histories::{Digest, NodeId, Phase, SortedMap};

use super::delivery::primaries;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// History consistency: nodes in the broadcast phase of an epoch have accepted the same transactions, delivered or not.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI10",
    name: "history-consistency",
    statement: "of the histories of any two nodes in the broadcast phase of an epoch, one is a prefix of the other",
    source: "Zab §5, claim 5; Remix (EuroSys 2025), table 2, I-10",
    gated_by: &["ZB6", "ZB10", "ZB22"],
    watch: || Box::new(HistoryConsistency::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct HistoryConsistency {
    /// For each epoch and index, the digest of the history up to there, and the first node that had it.
    first: SortedMap<(u64, u64), (Digest, NodeId)>,
    /// For each node, the epoch in whose broadcast phase it was last seen.
    seen: Vec<u64>,
}

impl Property for HistoryConsistency {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, log, shown) = (context.now.node, context.now.view.log, primaries(context));
        let known = context.own(&mut self.seen);
        if shown.phase != Phase::Broadcast {
            *known = 0;
            return Ok(false);
        }

        // When a node joins an epoch, its whole history is compared. After that, only what it appends.
        let from = if *known == shown.epoch {
            context.kept
        } else {
            log.start
        };
        *known = shown.epoch;
        let indexes = from.max(log.start) + 1..=log.last_index();
        let tested = !indexes.is_empty();
        for index in indexes {
            let Some(record) = log.at(index) else {
                continue;
            };
            let place = (shown.epoch, index);
            let (prefix, other) = *self.first.entry(place).or_insert((record.prefix, node));
            if prefix != record.prefix {
                return Err(INFO.broken(format!(
                    "{node} and {other} took part in epoch {} with different transactions at index {index}",
                    shown.epoch
                )));
            }
        }
        Ok(tested)
    }
}
