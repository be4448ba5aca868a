//! Takes a cluster apart and puts one together, for a search that keeps each part in a table.

use tribunal_histories::NodeId;

use super::transition::NodeEvent;
use super::{Cluster, SharedPacket, SharedState, Step, SyncMode, Transition};
use crate::any::{AnyDatum, AnyNode};
use crate::contract::TimerRange;

impl Cluster {
    /// Returns the state of a node.
    pub fn node_state(&self, node: NodeId) -> &SharedState {
        &self.node_states[node.index()]
    }

    /// Replaces the state of a node.
    pub fn set_node_state(&mut self, node: NodeId, state: SharedState) {
        self.node_states[node.index()] = state;
    }

    /// Puts a packet in flight.
    pub fn put(&mut self, packet: SharedPacket) {
        self.network.put(packet);
    }
}

impl SharedState {
    /// Returns the node with its disk.
    pub fn node(&self) -> &dyn AnyNode {
        &*self.node
    }

    /// Returns each armed timer with its number of choices and its duration.
    pub fn armed(&self) -> impl Iterator<Item = (&AnyDatum, u64, TimerRange)> {
        let timers = self.timers.iter();
        timers.map(|(timer, armed)| (timer, armed.choices, armed.after))
    }

    /// Takes a step that is enabled for this node on a copy. Calls `observe` wherever a cluster would call its observer.
    pub fn follow(&self, step: &Step, sync: SyncMode, mut observe: impl FnMut(&Self, Transition)) {
        let events = match step {
            Step::CrashDuring {
                step,
                effects,
                loss,
            } => [
                NodeEvent::of(step, Some(usize::from(*effects))),
                Some(NodeEvent::Crash(*loss)),
            ],
            _ => [NodeEvent::of(step, None), None],
        };

        let (mut state, mut count) = (self.clone(), 0);
        for mut next in events {
            while let Some(event) = next {
                let transition = state.change().undergo(&event);
                observe(&state, transition);
                count += 1;
                next = event.then(&state, sync, count);
            }
        }
    }
}
