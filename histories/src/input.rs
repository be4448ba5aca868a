//! The input of a step, for properties that check a rule at the step where it applies.
//!
//! For example, a Raft node in term 3 gets `TimeoutNow` of term 2 and starts an election. Its views before and after
//! look like those of any timeout. Only the input shows that the node obeyed a deposed leader.

use crate::node::NodeId;
use crate::node_set::NodeSet;

/// The message, timer or request that a node has just processed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InputView {
    /// A message from a node.
    Message {
        /// The sender.
        from: NodeId,
        /// The term in the message, or 0 if it has none.
        term: u64,
        /// Its content.
        kind: MessageKind,
    },
    /// A linearizable read that does not go through the log.
    Read,
    /// The timer on which a leader checks whether a quorum has answered it.
    QuorumCheck,
    /// The timer after which a node is no longer bound by the leases that it has granted.
    GrantExpires,
    /// A request to change the voters.
    Change {
        /// The nodes that are to be voters.
        add: NodeSet,
        /// The nodes that are not.
        remove: NodeSet,
    },
    /// Any other timer or request.
    Other,
}

/// The content of a received message, as far as properties need it.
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
    /// A heartbeat that asks for a lease.
    LeaseRequest,
    /// A request for a promise that would endanger a lease.
    Candidacy,
    /// A vote for a leader, or the name of the leader that the sender already has.
    Supports(NodeId),
    /// Gossip about members.
    Gossip {
        /// True if it answers a ping.
        is_pong: bool,
        /// The members that the sender suspects or takes for failed.
        suspects: NodeSet,
    },
    /// Any other message.
    Other,
}

/// The result of the rules that a protocol states for a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RuleCheck {
    /// The step kept all of them.
    Kept,
    /// It broke the rule with this statement.
    Broken(&'static str),
}
