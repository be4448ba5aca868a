//! ZI13: every transaction that a node delivers is committed, so a quorum has it on disk.

use tribunal_histories::{LogView, NodeId, NodeSet};

use super::delivery::{delivery_at, primaries};
use crate::{Property, PropertyInfo, StepContext, Violation};

/// Only committed transactions are delivered. This is judged whenever a node delivers something. It needs no memory:
/// what a quorum has acknowledged stays on the disks of some quorum, because every later primary begins with it. What a
/// disk has compacted counts as held.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "ZI13",
    name: "quorum-delivery",
    statement: "a node delivers a transaction only when a quorum has it on its disks, with all that comes before it",
    source: "Zab §4 and §5, steps l.2.2 and l.3.2: a transaction is committed when a quorum has acknowledged it",
    gated_by: &["ZB21", "ZB26", "ZB34"],
    watch: || Box::new(QuorumDelivery),
};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct QuorumDelivery;

impl Property for QuorumDelivery {
    fn concerns(&self, context: &StepContext<'_>) -> bool {
        // A node that restarts delivers again what it had delivered before.
        !context.restarted() && context.now.view.applied_index > context.before.applied_index
    }

    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, view, shown) = (context.now.node, &context.now.view, primaries(context));
        let Some(quorum) = shown.quorum else {
            return Ok(false);
        };
        let is_committed =
            |index: &u64| quorum.is_reached(holders(context, &view.log, *index), context.nodes());
        // A node that holds a transaction also holds those before it.
        if is_committed(&view.applied_index) {
            return Ok(true);
        }

        let mut new = context.before.applied_index + 1..=view.applied_index;
        let first = new.find(|index| !is_committed(index));
        let first = first.unwrap_or(view.applied_index);
        let zxid = delivery_at(&view.log, shown.zxids, first).zxid;
        Err(INFO.broken(format!(
            "{node} delivered {} as number {first} when it was only on the disks of {}",
            zxid.map_or_else(|| "a snapshot".to_owned(), |zxid| zxid.to_string()),
            holders(context, &view.log, first),
        )))
    }
}

/// Returns the nodes whose disks have the same transactions as a log up to an index.
fn holders(context: &StepContext<'_>, log: &LogView<'_>, index: u64) -> NodeSet {
    let holds = |node: &NodeId| {
        let disk = context.now.logs.durable_log(*node);
        index < disk.start
            || log
                .at(index)
                .is_none_or(|record| disk.at(index) == Some(record))
    };
    NodeId::all(context.nodes()).filter(holds).collect()
}
