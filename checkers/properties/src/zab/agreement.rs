//! ZI3: of any two nodes, one has delivered a prefix of what the other has delivered.

use tribunal_histories::{Digest, NodeId, SortedMap};

use super::delivery::Deliveries;
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Agreement, over the whole run: what a node delivered before it crashed still counts.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI3",
    name: "agreement",
    statement: "of the sequences that any two nodes deliver, one is a prefix of the other",
    source: "Zab §4, Agreement; Remix (EuroSys 2025), table 2, I-3",
    gated_by: &["ZB8", "ZB26"],
    watch: || Box::new(DeliveryAgreement::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct DeliveryAgreement {
    /// For each index, the digest of what was delivered up to there, and the first node that delivered it.
    first: SortedMap<usize, (Digest, NodeId)>,
    delivered: Deliveries,
}

impl Property for DeliveryAgreement {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        let new = self.delivered.refresh(context);
        let tested = !new.is_empty();
        for index in new {
            let delivery = self.delivered.of(node)[index];
            let Some(prefix) = delivery.prefix else {
                continue;
            };
            let (other, by) = *self.first.entry(index).or_insert((prefix, node));
            if other != prefix {
                let what = delivery
                    .zxid
                    .map_or_else(|| "a snapshot".to_owned(), |zxid| zxid.to_string());
                return Err(INFO.broken(format!(
                    "{node} delivered {what} as number {}, where {by} had delivered something else",
                    index + 1
                )));
            }
        }
        Ok(tested)
    }
}
