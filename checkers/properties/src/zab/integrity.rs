//! ZI2: every delivered transaction was broadcast.

use tribunal_histories::{SortedSet, Zxid};

use super::delivery::{Deliveries, appended_zxids, primaries};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Integrity. What a node has on its disk when it is first seen was broadcast before the run.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI2",
    name: "integrity",
    statement: "a transaction is delivered only if a primary broadcast it",
    source: "Zab §4, Integrity; Remix (EuroSys 2025), table 2, I-2",
    gated_by: &["ZB31"],
    watch: || Box::new(Integrity::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Integrity {
    broadcast: SortedSet<Zxid>,
    seen: Vec<bool>,
    delivered: Deliveries,
}

impl Property for Integrity {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        // What is on a disk when the run begins was broadcast before it.
        if !std::mem::replace(context.own(&mut self.seen), true) {
            self.broadcast
                .extend(primaries(context).zxids.iter().copied());
        } else if context.leads_on() && context.log_changed() {
            self.broadcast
                .extend(appended_zxids(context).iter().copied());
        }

        let new = self.delivered.refresh(context);
        let tested = !new.is_empty();
        for delivery in &self.delivered.of(node)[new] {
            if let Some(zxid) = delivery.zxid.filter(|zxid| !self.broadcast.contains(zxid)) {
                return Err(INFO.broken(format!(
                    "{node} delivered {zxid}, which no primary broadcast"
                )));
            }
        }
        Ok(tested)
    }
}
