//! The inputs of one node, with a key for each prefix.

use tribunal_histories::fingerprint;

use super::super::members::Node;
use super::input::Input;

#[derive(Clone, Debug)]
pub(in crate::maelstrom) struct History {
    pub(in crate::maelstrom) node: Node,
    inputs: Vec<Input>,
    /// The fingerprint of the node and each prefix, from the empty one on.
    keys: Vec<u64>,
}

impl History {
    pub(in crate::maelstrom) fn new(node: Node) -> Self {
        Self {
            node,
            inputs: Vec::new(),
            keys: vec![fingerprint(&node.index())],
        }
    }

    pub(in crate::maelstrom) fn inputs(&self) -> &[Input] {
        &self.inputs
    }

    pub(in crate::maelstrom) fn key(&self) -> u64 {
        self.keys[self.inputs.len()]
    }

    /// Returns the key of the prefix with this length.
    pub(in crate::maelstrom) fn key_at(&self, length: usize) -> u64 {
        self.keys[length]
    }

    pub(in crate::maelstrom) fn prefix(&self, length: usize) -> Self {
        Self {
            node: self.node,
            inputs: self.inputs[..length].to_vec(),
            keys: self.keys[..=length].to_vec(),
        }
    }

    pub(in crate::maelstrom) fn push(&mut self, input: Input) {
        self.keys.push(fingerprint(&(self.key(), &input)));
        self.inputs.push(input);
    }

    pub(in crate::maelstrom) fn then<'a>(
        &self,
        inputs: impl IntoIterator<Item = &'a Input>,
    ) -> Self {
        let mut longer = self.clone();
        inputs
            .into_iter()
            .for_each(|input| longer.push(input.clone()));
        longer
    }
}
