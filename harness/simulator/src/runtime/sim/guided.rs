//! Finds the situation of each step of a guided run, and lets the nemesis strike in those at which it aims.

use tribunal_histories::{Cause, NodeId};
use tribunal_protocols::any::{Action, AnyInput};
use tribunal_protocols::cluster::{Body, Packet};

use super::simulation::{SimEvent, Simulation};
use crate::orchestrator::Orchestrated;

impl Simulation {
    /// Begins a situation with the kind of a node's input.
    pub(super) fn note_input(&mut self, input: &AnyInput) {
        match (&mut self.situations, input) {
            (None, _) => {}
            (Some(situations), AnyInput::Packet(packet)) => situations.add(&("gets", kind(packet))),
            (Some(situations), AnyInput::Timer { timer, .. }) => situations.add(&timer.variant()),
        }
    }

    /// Completes a situation with what the node does.
    pub(super) fn note_actions(&mut self, node: NodeId, cause: Cause, actions: &[Action]) {
        let Some(situations) = &mut self.situations else {
            return;
        };
        situations.add(&(cause as u8));
        for action in actions {
            match action {
                Action::Send { packet, .. } => situations.add(&kind(packet)),
                Action::Note(probe) => situations.add(probe),
                Action::SetTimer { .. } | Action::CancelTimer(_) => {}
            }
        }
        let situation = situations.end_step(node, &self.nodes[node].view());

        let now_us = self.now_us();
        if self.orchestrator.nemesis.is_strike_due(situation, now_us) {
            let context = self.nemesis_context();
            self.orchestrator.nemesis.strike(node, &context);
            self.queue.push(0, SimEvent::NextFault);
        }
    }
}

/// Returns the kind of a packet. All requests are of one kind.
fn kind(packet: &Packet) -> (u8, u64) {
    match &packet.body {
        Body::Message(message) => (0, message.variant()),
        Body::Request { .. } => (1, 0),
        Body::Response { response, .. } => (2, response.variant()),
    }
}
