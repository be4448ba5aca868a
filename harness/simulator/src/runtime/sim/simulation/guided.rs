//! Classifies each step of a guided run, and lets it trigger faults.

use tribunal_engine::plan::nemesis::Trigger;
use tribunal_engine::run::orchestrator::Orchestrated;
use tribunal_histories::{Cause, NodeId};
use tribunal_protocols::any::{Action, AnyInput};
use tribunal_protocols::cluster::{Body, Packet};

use super::Simulation;
use super::events::{NodeEvent, SimEvent};
use crate::runtime::sim::echoes::Kept;

impl Simulation {
    /// Begins a step with the kind of a node's input.
    pub(super) fn note_input(&mut self, input: &AnyInput) {
        match (&mut self.step_coverage, input) {
            (None, _) => {}
            (Some(coverage), AnyInput::Packet(packet)) => coverage.add(&("gets", kind(packet))),
            (Some(coverage), AnyInput::Timer { timer, .. }) => coverage.add(&timer.variant()),
        }
    }

    /// Completes a step with the node's actions.
    pub(super) fn note_actions(&mut self, node: NodeId, cause: Cause, actions: &[Action]) {
        let Some(coverage) = &mut self.step_coverage else {
            return;
        };
        // In a recorded run, positions are lines of the trace.
        let lines = self.lines.as_ref();
        coverage.set_position(lines.map_or(self.stats.events, |lines| lines.len() as u64));
        coverage.add(&(cause as u8));
        for action in actions {
            match action {
                Action::Send { packet, .. } => coverage.add(&kind(packet)),
                Action::Note(probe) => coverage.add(probe),
                Action::SetTimer { .. } | Action::CancelTimer(_) => {}
            }
        }
        let class = coverage.end_step(node, &self.nodes[node].view());

        let now_us = self.now_us();
        if let Some(echoes) = &mut self.echoes {
            for packet in echoes.step(node, class.is_notable, now_us) {
                self.queue
                    .push(0, SimEvent::Node(node, NodeEvent::Packet(packet)));
            }
        }
        if self.orchestrator.nemesis.is_triggered_by(class, now_us) {
            let context = self.nemesis_context();
            self.orchestrator
                .nemesis
                .trigger(Trigger::Step(node), &context);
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
