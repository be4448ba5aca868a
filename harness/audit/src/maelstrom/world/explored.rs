//! The nodes of a trace that `explore` has found. They have no lasting process: for each step, the node
//! [runs alone](super::super::solo) with all its inputs so far.

use std::fs::File;
use std::io::Write;
use std::sync::PoisonError;
use std::time::Duration;

use tribunal_histories::fingerprint;

use super::super::members::Node;
use super::super::solo::{Input, Output, execute};
use super::nodes::Progress;
use super::{EarlyEnd, MaelstromWorld};

#[derive(Debug, Default)]
pub(super) struct ExploredNode {
    inputs: Vec<Input>,
    /// The common time of its last step. A node may have started at any time, so this is unknown until its next step.
    time: Option<Duration>,
}

impl ExploredNode {
    pub(super) fn is_up(&self) -> bool {
        self.inputs
            .last()
            .is_some_and(|input| *input != Input::Kill)
    }
}

impl MaelstromWorld {
    pub(in super::super) fn inputs_of(&self, node: Node) -> &[Input] {
        &self.programs[node.index()].explored.inputs
    }

    /// Gives a node an input. With a common time, its clock catches up before it gets a message.
    pub(super) fn run_alone(&mut self, node: Node, input: Input) {
        let (now, before) = (self.common_time, self.programs[node.index()].explored.time);
        if let (Input::Deliver(_), Some(now), Some(before)) = (&input, now, before)
            && now > before
        {
            self.apply(node, Input::Wait(now - before));
        }

        let elapsed = self.apply(node, input.clone());
        let after = match input {
            Input::Start | Input::Kill => None,
            Input::Timeout => before.map(|time| time + elapsed).or(now),
            Input::Deliver(_) | Input::Wait(_) => now,
        };
        self.programs[node.index()].explored.time = after;
        self.common_time = now.max(after);

        if input == Input::Kill {
            self.kill(node);
        }
    }

    /// Adds the output of one more input to the world, and returns how long the node took.
    fn apply(&mut self, node: Node, input: Input) -> Duration {
        self.programs[node.index()].explored.inputs.push(input);
        let output = self.last_output(node).unwrap_or_else(|why| {
            self.fail(why);
            Output::default()
        });

        for wire in &output.sent {
            let message = wire.to_message(self.members());
            self.send(message.from, message.to, message.body);
        }
        self.programs[node.index()].progress = if output.is_ready {
            Progress::Ready
        } else {
            Progress::Starting
        };

        let path = self.setup.stderr_path(node);
        let log = File::options().create(true).append(true).open(&path);
        if let Err(error) = log.and_then(|mut log| log.write_all(output.stderr.as_bytes())) {
            self.fail(format!("cannot write {}: {error}", path.display()));
        }
        self.events.after_step(node.id);

        if let Some(sentences) = output.violation {
            self.end
                .get_or_insert(EarlyEnd::Violation { node, sentences });
        }
        output.elapsed
    }

    fn last_output(&self, node: Node) -> Result<Output, String> {
        let known = || {
            self.setup
                .executions
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        let inputs = self.inputs_of(node);
        let key = fingerprint(&(node.index(), inputs));
        if let Some(output) = known().get(&key) {
            return Ok(output.clone());
        }

        let output = execute(&self.setup, node.id, inputs, &|| false)?
            .pop()
            .unwrap_or_default();
        known().insert(key, output.clone());
        Ok(output)
    }
}
