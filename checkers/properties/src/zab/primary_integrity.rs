//! ZI7: a primary that broadcasts has delivered every transaction of earlier epochs that is ever delivered.

use tribunal_histories::sorted::Entry;

use tribunal_histories::{NodeId, SortedMap, Zxid};

use super::delivery::{Deliveries, primaries};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Primary integrity. It covers what any node delivered before the broadcast, and what any node delivers after it. (The
/// published form compares a leader with the followers that are connected to it at that moment.)
///
/// For example, n1 broadcasts 1:1 in epoch 1 and n2 delivers it. If n3 broadcasts in epoch 2 without having delivered
/// 1:1, the two nodes have different sequences.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI7",
    name: "primary-integrity",
    statement: "before it broadcasts, a primary has delivered every transaction of earlier epochs that any node \
                delivers",
    source: "Zab §4, Primary integrity; Remix (EuroSys 2025), table 2, I-7, over the whole run",
    gated_by: &["ZB1", "ZB10", "ZB16", "ZB17", "ZB18"],
    watch: || Box::new(PrimaryIntegrity::default()),
};

/// What a primary had delivered when it first broadcast.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Primary {
    node: NodeId,
    /// The names, by position. `None` if the transaction is in a snapshot.
    delivered: Vec<Option<Zxid>>,
}

impl Primary {
    /// Returns whether the primary had delivered a transaction, as far as that can be known. If it has the position
    /// only from a snapshot, it counts as having delivered what others delivered there.
    fn has(&self, zxid: Zxid, index: usize) -> bool {
        self.delivered.contains(&Some(zxid)) || self.delivered.get(index) == Some(&None)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct PrimaryIntegrity {
    delivered: Deliveries,
    /// For each delivered transaction, its position and the first node that delivered it.
    ever: SortedMap<Zxid, (usize, NodeId)>,
    /// For each epoch, its primary.
    primaries: SortedMap<u64, Primary>,
}

impl Property for PrimaryIntegrity {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        let mut tested = false;
        for index in self.delivered.refresh(context) {
            let Some(zxid) = self.delivered.of(node)[index].zxid else {
                continue;
            };
            if let Entry::Vacant(first) = self.ever.entry(zxid) {
                first.insert((index, node));
                // 1. n1 leads epoch 2 and broadcasts without having delivered 1:7. No other node has delivered 1:7
                //    either.
                // 2. n2 delivers 1:7 now. The primary of epoch 2 should have done so first.
                let mut later = self.primaries.range(zxid.epoch + 1..);
                tested |= later.clone().next().is_some();
                if let Some((epoch, primary)) = later.find(|(_, primary)| !primary.has(zxid, index))
                {
                    return Err(broken(*epoch, primary.node, zxid, node));
                }
            }
        }

        let epoch = primaries(context).epoch;
        let broadcasts = context.leads_on() && context.now.view.log.last_index() > context.kept;
        if !broadcasts || self.primaries.contains_key(&epoch) {
            return Ok(tested);
        }

        let all = self.delivered.of(node).iter();
        let delivered = all.map(|known| known.zxid).collect();
        let primary = Primary { node, delivered };
        let missed = self
            .ever
            .iter()
            .find(|(zxid, (index, _))| zxid.epoch < epoch && !primary.has(**zxid, *index));
        if let Some((zxid, (_, by))) = missed {
            return Err(broken(epoch, node, *zxid, *by));
        }

        self.primaries.insert(epoch, primary);
        Ok(tested || self.ever.keys().any(|it| it.epoch < epoch))
    }
}

fn broken(epoch: u64, primary: NodeId, zxid: Zxid, by: NodeId) -> Violation {
    INFO.broken(format!(
        "{primary} broadcast in epoch {epoch} without having delivered {zxid}, which {by} delivered"
    ))
}
