//! GM-I5: no two nodes own a slot under the same epoch.

use tribunal_histories::{NodeId, Ownership, SortedMap};

use super::beliefs::members;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// A slot has at most one owner in an epoch, over the whole run. Until a node restarts, it replaces the owner that it
/// knows only by one of a higher epoch.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "GM-I5",
    name: "epoch-unique",
    statement: "a slot has one owner in an epoch, and the higher epoch wins",
    source: "Redis Cluster specification, Configuration epoch: last failover wins",
    gated_by: &["GM11"],
    watch: || Box::new(EpochUnique::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct EpochUnique {
    /// For each slot and epoch, its owner, and the node that showed it first.
    owners: SortedMap<(usize, u64), (NodeId, NodeId)>,
    /// For each node, what it showed last.
    before: Vec<Vec<Ownership>>,
}

impl Property for EpochUnique {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let Some(view) = members(context.now) else {
            return Ok(false);
        };
        let node = context.now.node;
        let before = context.own(&mut self.before);
        if context.restarted() {
            before.clear();
        }

        if before == view.slots {
            return Ok(false);
        }
        for (slot, claim) in view.slots.iter().enumerate() {
            let Ownership { epoch, owner } = *claim;
            // An owner that was seen once counts forever, even if no node believes in it any more.
            let (first, by) = *self.owners.entry((slot, epoch)).or_insert((owner, node));
            if first != owner {
                return Err(INFO.broken(format!(
                    "{node} assigns slot s{slot} to {owner} in epoch {epoch}, but {by} assigned it to {first} in that \
                     epoch"
                )));
            }
            if let Some(known) = before.get(slot)
                && known.epoch > epoch
            {
                return Err(INFO.broken(format!(
                    "{node} gave slot s{slot} from {} in epoch {} back to {owner} in epoch {epoch}",
                    known.owner, known.epoch
                )));
            }
        }

        let tested = !before.is_empty();
        before.clear();
        before.extend_from_slice(view.slots);
        Ok(tested)
    }
}
