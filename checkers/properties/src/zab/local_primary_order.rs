//! ZI5: the transactions of a primary are delivered in the order of its broadcasts, without gaps.

use super::delivery::{Deliveries, primaries};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Local primary order, for all transactions. (The published `LocalPrimaryOrder` of `Zab.tla` only asks for some two
/// transactions that are delivered in order, and any transaction forms such a pair with itself.) The transactions of a
/// primary are numbered from 1. So directly before each of them, a node must have delivered the previous one. Before
/// the first, it must have delivered one of an earlier primary, or nothing.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI5",
    name: "local-primary-order",
    statement: "a node delivers the transactions of a primary in the order of their broadcasts, without gaps",
    source: "Zab §4, Local primary order; Remix (EuroSys 2025), table 2, I-5, with ∀ for ∃",
    gated_by: &["ZB24", "ZB25"],
    watch: || Box::new(LocalPrimaryOrder::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct LocalPrimaryOrder {
    delivered: Deliveries,
}

impl Property for LocalPrimaryOrder {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        let new = self.delivered.refresh(context);
        let (applied, count) = (
            context.now.view.applied_index,
            primaries(context).deliveries,
        );
        if !new.is_empty() && count < applied {
            return Err(INFO.broken(format!(
                "{node} delivered the transaction at index {applied}, and {count} in all"
            )));
        }

        let delivered = self.delivered.of(node);
        let mut tested = false;
        for index in new {
            let before = index.checked_sub(1).map(|before| delivered[before].zxid);
            // After a snapshot it is not known which transaction was the last.
            let (Some(zxid), None | Some(Some(_))) = (delivered[index].zxid, before) else {
                continue;
            };
            let before = before.flatten();
            let of_same = before.filter(|before| before.epoch == zxid.epoch);
            tested |= of_same.is_some();
            if zxid.counter != of_same.map_or(1, |before| before.counter + 1) {
                let before = before.map_or_else(|| "nothing".to_owned(), |zxid| zxid.to_string());
                return Err(INFO.broken(format!("{node} delivered {zxid} after {before}")));
            }
        }
        Ok(tested)
    }
}
