//! Messages between the nodes of a library: the library's own bytes, and what people and properties see of them.

use std::fmt;

use serde::{Deserialize, Serialize};
use tribunal_histories::{Digest, MessageView, NodeId};

/// What a message promises for its sender.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub(crate) enum Says {
    /// Nothing that properties are interested in.
    #[default]
    Nothing,
    /// It votes for the receiver.
    Vote,
    /// It is about a term that its sender may not be in.
    Asks,
}

/// A message of a library.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Wire {
    /// Its description. The first word is its kind.
    pub(crate) text: String,
    /// The sender's term or ballot.
    pub(crate) term: u64,
    /// What it promises.
    pub(crate) says: Says,
    /// The sender's life, and the message's number among those that it sent to the receiver in that life. Zeros if the
    /// application does not number messages.
    pub(crate) place: (u64, u64),
    /// The message as the library encodes it.
    pub(crate) bytes: Vec<u8>,
}

/// The text ends with a digest of the bytes, so that messages that print alike are equal.
impl fmt::Display for Wire {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digest = Digest::default().then(&self.place).then(&self.bytes).0 >> 40;
        write!(f, "{} {digest:06x}", self.text)
    }
}

impl Wire {
    /// Returns the message as properties see it.
    pub(crate) fn view(&self, to: NodeId) -> MessageView {
        let is_of_this_term = matches!(self.says, Says::Nothing | Says::Vote);
        MessageView {
            to,
            term: if is_of_this_term { self.term } else { 0 },
            grants_vote: self.says == Says::Vote,
            claims: Vec::new(),
        }
    }
}

/// Returns the node for a number of the library. Returns `None` for 0.
pub(crate) fn node_of(number: u64) -> Option<NodeId> {
    let index = usize::try_from(number).ok()?.checked_sub(1)?;
    Some(NodeId::from_index(index))
}

/// Returns the library's number for a node.
pub(crate) fn number_of(node: NodeId) -> u64 {
    node.index() as u64 + 1
}
