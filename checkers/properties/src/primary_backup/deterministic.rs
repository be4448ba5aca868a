//! PB-I5: the same operations lead to the same state.

use tribunal_histories::{Digest, NodeId, SortedMap};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// Replaying operations is deterministic.
///
/// The same initial state and the same operations must give the same state. That holds if an operation depends on
/// nothing else: no clock, no random number, and not the node that executes it.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "PB-I5",
    name: "deterministic",
    statement: "replicas that have applied the same operations are in the same state",
    source: "Schneider, Implementing Fault-Tolerant Services (1990), §2; Ongaro's dissertation, chapter 11",
    gated_by: &["PB8"],
    watch: || Box::new(Deterministic::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Deterministic {
    /// For each sequence of applied operations, the state, and the first node that was in it.
    states: SortedMap<(u64, Digest), (Digest, NodeId)>,
}

impl Property for Deterministic {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, view) = (context.now.node, &context.now.view);
        let index = view.applied_index;
        let unchanged = !context.restarted() && index == context.before.applied_index;
        let Some(record) = view.log.at(index).filter(|_| index > 0 && !unchanged) else {
            return Ok(false);
        };
        let entry = self.states.entry((index, record.prefix));
        let (state, first) = *entry.or_insert((view.state, node));
        if state != view.state {
            return Err(INFO.broken(format!(
                "{node} and {first} are in different states after the same {index} operations"
            )));
        }
        Ok(true)
    }
}
