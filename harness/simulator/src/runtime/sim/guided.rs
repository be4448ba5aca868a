//! Finds the situation of each step of a guided run, and lets the nemesis strike in those at which it aims.

use tribunal_engine::orchestrator::Orchestrated;
use tribunal_histories::{Cause, NodeId};
use tribunal_protocols::any::{Action, AnyInput};
use tribunal_protocols::cluster::{Body, Packet};

use super::echoes::Kept;
use super::simulation::{NodeEvent, SimEvent, Simulation};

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
        // In a recorded run, positions are lines of the trace.
        let lines = self.lines.as_ref();
        situations.set_position(lines.map_or(self.stats.events, |lines| lines.len() as u64));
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
        if let Some(echoes) = &mut self.echoes {
            for packet in echoes.step(node, situation.is_notable, now_us) {
                self.queue
                    .push(0, SimEvent::Node(node, NodeEvent::Packet(packet)));
            }
        }
        if self.orchestrator.nemesis.is_strike_due(situation, now_us) {
            let context = self.nemesis_context();
            self.orchestrator.nemesis.strike(node, &context);
            self.queue.push(0, SimEvent::NextFault);
        }
    }

    /// Keeps a message as an echo now and then. Returns whether it arrives only as such.
    pub(super) fn is_withheld(&mut self, packet: &Packet) -> bool {
        let now_us = self.now_us();
        let echoes = self.echoes.as_mut();
        let kept = echoes.and_then(|echoes| echoes.keep(packet, now_us));
        if kept == Some(Kept::Copied) {
            self.duplicate(packet);
        }
        kept == Some(Kept::Withheld)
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
