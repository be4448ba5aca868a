//! ZI4: all nodes that deliver a transaction have delivered the same transactions before it.

use tribunal_histories::{Digest, NodeId, SortedMap, Zxid};

use super::delivery::{Deliveries, primaries};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Total order, even of a single transaction: if one node delivered `a` and then `b`, another must not deliver `b`
/// alone. (`Zab.tla`'s `TotalOrder` compares only nodes that delivered at least two.)
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI4",
    name: "total-order",
    statement: "nodes that deliver a transaction have delivered the same ones before it, in the same order",
    source: "Zab §4, Total order; Remix (EuroSys 2025), table 2, I-4, for sequences of every length",
    gated_by: &["ZB32"],
    watch: || Box::new(TotalOrder::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct TotalOrder {
    /// For each transaction, the one delivered directly before it (`None` for the first), and the first node that
    /// delivered it so.
    before: SortedMap<Zxid, (Option<Zxid>, NodeId)>,
    /// For each index, the digest that a node itself shows for what it delivered up to there.
    accounts: SortedMap<u64, (Digest, NodeId)>,
    delivered: Deliveries,
}

impl Property for TotalOrder {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, view) = (context.now.node, &context.now.view);
        let new = self.delivered.refresh(context);
        if new.is_empty() {
            return Ok(false);
        }

        let delivered = self.delivered.of(node);
        for place in new {
            let before = place.checked_sub(1).map(|before| delivered[before].zxid);
            let (Some(zxid), None | Some(Some(_))) = (delivered[place].zxid, before) else {
                continue;
            };
            let before = before.flatten();
            let (other, by) = *self.before.entry(zxid).or_insert((before, node));
            // Two different transactions with the same name break the order of names, and not this property.
            let is_second = || {
                delivered[..place]
                    .iter()
                    .any(|known| known.zxid == Some(zxid))
            };
            if other != before && !is_second() {
                return Err(INFO.broken(format!(
                    "{node} delivered {zxid} after {}, and {by} after {}",
                    named(before),
                    named(other)
                )));
            }
        }

        let (index, count) = (view.applied_index, primaries(context).deliveries);
        if count < index {
            // The node left something out, which breaks local primary order.
            return Ok(true);
        }

        let (account, by) = *self.accounts.entry(index).or_insert((view.state, node));
        if account != view.state {
            return Err(INFO.broken(format!(
                "{node} and {by} delivered different sequences up to number {index}, though their histories may agree"
            )));
        }
        Ok(true)
    }
}

fn named(zxid: Option<Zxid>) -> String {
    zxid.map_or_else(|| "nothing".to_owned(), |zxid| zxid.to_string())
}
