//! MP6: replicas that have applied the same number of slots are in the same state.

use tribunal_histories::{Digest, NodeId};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// The state machine is deterministic: its state depends only on what was applied, on every replica and after every
/// restart.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "MP6",
    name: "same-state",
    statement: "replicas that have applied the same number of values are in the same state",
    source: "Schneider, \"Implementing Fault-Tolerant Services Using the State Machine Approach\" (1990); Lamport, \
             Paxos Made Simple (2001) §3",
    gated_by: &["MP18"],
    watch: || Box::new(SameReplicaState::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct SameReplicaState {
    /// For each number of applied slots, the state, and the first node that was in it.
    states: Vec<Option<(Digest, NodeId)>>,
}

impl Property for SameReplicaState {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let (node, view) = (context.now.node, &context.now.view);
        let news = context.restarted() || view.applied_index != context.before.applied_index;
        // A node that shows no state cannot be compared.
        if !news || view.state == Digest::default() {
            return Ok(false);
        }

        let place = usize::try_from(view.applied_index).unwrap_or(usize::MAX);
        if place >= self.states.len() {
            self.states.resize(place + 1, None);
        }

        let (state, first) = *self.states[place].get_or_insert((view.state, node));
        if state != view.state {
            let who = if first == node {
                "its earlier self".to_owned()
            } else {
                first.to_string()
            };
            return Err(INFO.broken(format!(
                "{node} and {who} are in different states after applying {place} values"
            )));
        }
        Ok(first != node)
    }
}
