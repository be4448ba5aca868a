//! ZI6: transactions of an earlier primary are delivered before those of a later one.

use super::delivery::Deliveries;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Global primary order: the epochs of a node's deliveries never decrease.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI6",
    name: "global-primary-order",
    statement: "a node delivers the transactions of an earlier epoch before those of a later one",
    source: "Zab §4, Global primary order; Remix (EuroSys 2025), table 2, I-6",
    gated_by: &["ZB25"],
    watch: || Box::new(GlobalPrimaryOrder::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct GlobalPrimaryOrder {
    delivered: Deliveries,
}

impl Property for GlobalPrimaryOrder {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        let new = self.delivered.refresh(context);
        let delivered = self.delivered.of(node);
        let mut tested = false;

        for index in new.filter(|index| *index > 0) {
            let (Some(before), Some(zxid)) = (delivered[index - 1].zxid, delivered[index].zxid)
            else {
                continue;
            };
            tested |= before.epoch != zxid.epoch;
            if before.epoch > zxid.epoch {
                return Err(INFO.broken(format!("{node} delivered {zxid} after {before}")));
            }
        }
        Ok(tested)
    }
}
