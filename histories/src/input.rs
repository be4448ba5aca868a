//! The input of a step, for properties that check a rule at the step where it applies.
//!
//! For example, a Raft node in term 3 gets `TimeoutNow` of term 2 and starts an election. Its views before and after
//! look like those of any timeout. Only the input shows that the node obeyed a deposed leader.

use crate::node::NodeId;

/// What a node has just processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InputView {
    /// A message from a node.
    Message {
        /// The sender.
        from: NodeId,
        /// The term in the message, or 0 if it has none.
        term: u64,
        /// What it says.
        kind: MessageKind,
    },
    /// A linearizable read that does not go through the log.
    Read,
    /// The timer on which a leader checks whether a quorum has answered it.
    QuorumCheck,
    /// Any other timer or request.
    Other,
}

/// What a received message says, as far as properties need it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MessageKind {
    /// A request for a pre-vote.
    PreVoteRequest {
        /// The term and the index of the sender's last entry.
        last: (u64, u64),
    },
    /// A follower's answer to its leader.
    Answer {
        /// The round of the message that it answers.
        round: u64,
    },
    /// A vote for a leader, or the name of the leader that the sender already has.
    Supports(NodeId),
    /// The answer to a ping.
    Pong,
    /// Any other message.
    Other,
}
