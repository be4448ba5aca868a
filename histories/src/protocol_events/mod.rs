//! Protocol events: what a node of any Raft, Paxos or ZAB implementation reports about itself.
//!
//! A program prints each event as a line of JSON. Rust code under simulation passes it as a value:
//!
//! ```
//! use tribunal_histories::protocol_events::{Payload, Protocol, ProtocolEvent, RaftEvent};
//!
//! let event = RaftEvent::Append { index: 7, term: 2, value: Payload::text("set x 1") };
//! assert_eq!(
//!     ProtocolEvent::from(event).to_json(Protocol::Raft),
//!     r#"{"tribunal":"raft/1","event":"append","index":7,"term":2,"value":"set x 1"}"#
//! );
//! ```
//!
//! `docs/reference/protocol-events.md` defines the format, and when each event must be reported.

mod ballots;
pub mod diagram;
mod fields;
mod names;
mod parse;
mod payload;
mod spelling;

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize, Serializer};

use crate::{NodeId, NodeSet, Role};

#[doc(hidden)]
pub use ballots::{BallotOrder, TieBreaker};
#[doc(hidden)]
pub use names::NodeNames;
#[doc(hidden)]
pub use parse::{EventLine, LineError, has_event, next_event};
pub use payload::Payload;
#[doc(hidden)]
pub use spelling::Scope;

/// The version of the format, which is part of every line.
pub const VERSION: u32 = 1;

/// A family of protocols that has events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Protocol {
    /// Raft.
    Raft,
    /// Paxos and Multi-Paxos.
    #[serde(alias = "multi-paxos")]
    Paxos,
    /// ZooKeeper's atomic broadcast.
    Zab,
}

impl Protocol {
    /// Returns its name in lines, files and flags.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Raft => "raft",
            Self::Paxos => "paxos",
            Self::Zab => "zab",
        }
    }

    /// Returns the names of its events.
    pub const fn events(self) -> &'static [&'static str] {
        match self {
            Self::Raft => &[
                "start",
                "term",
                "vote",
                "role",
                "append",
                "truncate",
                "commit",
                "apply",
                "snapshot",
                "configuration",
                "follow",
                "progress",
                "commit-index",
            ],
            Self::Paxos => &[
                "start",
                "promise",
                "accept",
                "learn",
                "apply",
                "role",
                "snapshot",
                "configuration",
                "commit-index",
            ],
            Self::Zab => &[
                "start",
                "epoch",
                "propose",
                "ack",
                "deliver",
                "apply",
                "snapshot",
                "configuration",
                "progress",
            ],
        }
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Protocol {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        match name {
            "raft" => Ok(Self::Raft),
            "paxos" | "multi-paxos" => Ok(Self::Paxos),
            "zab" => Ok(Self::Zab),
            _ => Err(format!(
                "unknown protocol `{name:.40}`; expected raft, paxos or zab"
            )),
        }
    }
}

/// An event of any protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ProtocolEvent {
    /// The node starts or restarts. Tribunal reports this itself for the nodes that it runs.
    Start {
        /// True if the node has lost its disk, so that its earlier votes and promises no longer bind it.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        wiped: bool,
    },
    /// An event of Raft.
    #[serde(untagged)]
    Raft(RaftEvent),
    /// An event of Paxos or Multi-Paxos.
    #[serde(untagged)]
    Paxos(PaxosEvent),
    /// An event of ZAB.
    #[serde(untagged)]
    Zab(ZabEvent),
}

/// What a Raft node did. Indexes begin at 0 or 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum RaftEvent {
    /// Its current term changed, or was recovered from the disk.
    Term {
        /// The current term.
        term: u64,
    },
    /// It voted, and the vote is durable. A pre-vote is not a vote.
    Vote {
        /// The term of the election.
        term: u64,
        /// The node that got the vote.
        #[serde(serialize_with = "as_name")]
        candidate: NodeId,
    },
    /// Its role changed.
    Role {
        /// The current term.
        term: u64,
        /// The new role.
        role: Role,
    },
    /// It added an entry to its log. This replaces a different entry at that index, and all after it.
    Append {
        /// The index of the entry.
        index: u64,
        /// The term in which the entry was created.
        term: u64,
        /// The command.
        #[serde(skip_serializing_if = "Payload::is_unknown")]
        value: Payload,
    },
    /// It removed entries from the end of its log.
    Truncate {
        /// The index of the first removed entry.
        index: u64,
    },
    /// Its commit index rose.
    Commit {
        /// The commit index.
        index: u64,
    },
    /// Its state machine applied an entry.
    Apply {
        /// The index of the entry.
        index: u64,
        /// The command, and any results that must be equal on all nodes.
        value: Payload,
    },
    /// It took, installed or loaded a snapshot.
    Snapshot {
        /// The index of the last entry that the snapshot includes, or 0 if the node starts without one.
        index: u64,
        /// The term of that entry.
        #[serde(skip_serializing_if = "Option::is_none")]
        term: Option<u64>,
    },
    /// It began to use a configuration.
    Configuration {
        /// The nodes whose votes count.
        #[serde(serialize_with = "as_names")]
        voters: NodeSet,
        /// The old voters during joint consensus. Otherwise empty.
        #[serde(serialize_with = "as_names")]
        outgoing: NodeSet,
    },
    /// It learned which node leads a term. That may be itself.
    Follow {
        /// The term.
        term: u64,
        /// Its leader.
        #[serde(serialize_with = "as_name")]
        leader: NodeId,
    },
    /// As the leader, it set or changed its indexes for a follower.
    Progress {
        /// The term that it leads.
        term: u64,
        /// The follower.
        #[serde(serialize_with = "as_name")]
        follower: NodeId,
        /// The last entry that the follower is known to have, or 0.
        match_index: u64,
        /// The next entry to send. `None` if the implementation lets it fall to the match index or below.
        #[serde(skip_serializing_if = "Option::is_none")]
        next_index: Option<u64>,
    },
    /// Its commit index changed in either direction, or it entered a term with it.
    CommitIndex {
        /// The current term.
        term: u64,
        /// The commit index.
        index: u64,
    },
}

/// What a Paxos node did. Single-decree Paxos uses slot 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PaxosEvent {
    /// It promised to accept no lower ballot, and the promise is durable.
    Promise {
        /// The slot, or `None` for all slots.
        #[serde(skip_serializing_if = "Option::is_none")]
        slot: Option<u64>,
        /// The promised ballot.
        ballot: Ballot,
    },
    /// It accepted a proposal, and has stored it durably.
    Accept {
        /// The slot.
        slot: u64,
        /// The ballot of the proposal.
        ballot: Ballot,
        /// The proposed value, or [`Payload::UNKNOWN`] on a witness.
        #[serde(skip_serializing_if = "Payload::is_unknown")]
        value: Payload,
    },
    /// It learned that a value is chosen. Slots may be learned in any order.
    Learn {
        /// The slot.
        slot: u64,
        /// The chosen value.
        value: Payload,
    },
    /// Its state machine applied the value of a slot.
    Apply {
        /// The slot.
        slot: u64,
        /// The command, and any results that must be equal on all nodes.
        value: Payload,
    },
    /// Its role changed. This only directs faults, because Paxos allows several leaders.
    Role {
        /// The new role.
        role: Role,
    },
    /// It took, installed or loaded a snapshot.
    Snapshot {
        /// The last slot that the snapshot includes, or 0 if the node starts without one.
        slot: u64,
    },
    /// It began to use a set of acceptors.
    Configuration {
        /// The acceptors.
        #[serde(serialize_with = "as_names")]
        voters: NodeSet,
        /// How many of them choose a value, or `None` for a majority.
        #[serde(skip_serializing_if = "Option::is_none")]
        quorum: Option<usize>,
    },
    /// Its commit index changed in either direction.
    CommitIndex {
        /// The slot up to which it knows all values to be chosen.
        slot: u64,
    },
}

/// What a ZAB node did. A transaction is identified by its epoch and counter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ZabEvent {
    /// It finished synchronizing with an epoch, and has stored that epoch durably.
    Epoch {
        /// The epoch.
        epoch: u64,
        /// Whether it is the established leader or a follower.
        role: Role,
    },
    /// As the leader, it broadcast a new transaction.
    Propose {
        /// The leader's epoch.
        epoch: u64,
        /// The number of the transaction in that epoch.
        counter: u64,
        /// The transaction.
        value: Payload,
    },
    /// It delivered a committed transaction.
    Deliver {
        /// The epoch in which the transaction was proposed.
        epoch: u64,
        /// The number of the transaction in that epoch.
        counter: u64,
        /// The transaction.
        value: Payload,
    },
    /// It took, installed or loaded a snapshot.
    Snapshot {
        /// The epoch of the last transaction that the snapshot includes, or 0 if the node starts without one.
        epoch: u64,
        /// The number of that transaction in its epoch.
        counter: u64,
    },
    /// It acknowledged its leader's history up to a transaction, which it has stored durably.
    Ack {
        /// The epoch in which the transaction was proposed.
        epoch: u64,
        /// The number of the transaction in that epoch.
        counter: u64,
    },
    /// Its state machine applied a delivered transaction.
    Apply {
        /// The epoch in which the transaction was proposed.
        epoch: u64,
        /// The number of the transaction in that epoch.
        counter: u64,
        /// A digest of the state, or any results that must be equal on all nodes.
        value: Payload,
    },
    /// It began to use a configuration.
    Configuration {
        /// The nodes whose acknowledgements count.
        #[serde(serialize_with = "as_names")]
        voters: NodeSet,
        /// The old voters, while a majority of them is needed too. Otherwise empty.
        #[serde(serialize_with = "as_names")]
        outgoing: NodeSet,
    },
    /// As the leader, it changed how far it counts a follower as having acknowledged its epoch.
    Progress {
        /// The leader's epoch.
        epoch: u64,
        /// The last acknowledged transaction of that epoch, or 0 if the follower has only synchronized.
        counter: u64,
        /// The follower.
        #[serde(serialize_with = "as_name")]
        follower: NodeId,
    },
}

/// A Paxos ballot: a round, and the number of its proposer to break ties.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct Ballot(pub u64, pub u64);

impl From<u64> for Ballot {
    fn from(number: u64) -> Self {
        Self(number, 0)
    }
}

impl fmt::Display for Ballot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self(round, 0) => write!(f, "{round}"),
            Self(round, proposer) => write!(f, "{round}.{proposer}"),
        }
    }
}

impl ProtocolEvent {
    /// Returns its protocol, unless all protocols have this event.
    pub const fn protocol(&self) -> Option<Protocol> {
        match self {
            Self::Start { .. } => None,
            Self::Raft(_) => Some(Protocol::Raft),
            Self::Paxos(_) => Some(Protocol::Paxos),
            Self::Zab(_) => Some(Protocol::Zab),
        }
    }

    /// Returns its name in lines.
    pub const fn name(&self) -> &'static str {
        use {PaxosEvent as P, RaftEvent as R, ZabEvent as Z};

        match self {
            Self::Start { .. } => "start",
            Self::Raft(R::Term { .. }) => "term",
            Self::Raft(R::Vote { .. }) => "vote",
            Self::Raft(R::Follow { .. }) => "follow",
            Self::Raft(R::Append { .. }) => "append",
            Self::Raft(R::Truncate { .. }) => "truncate",
            Self::Raft(R::Commit { .. }) => "commit",
            Self::Paxos(P::Promise { .. }) => "promise",
            Self::Paxos(P::Accept { .. }) => "accept",
            Self::Paxos(P::Learn { .. }) => "learn",
            Self::Zab(Z::Epoch { .. }) => "epoch",
            Self::Zab(Z::Propose { .. }) => "propose",
            Self::Zab(Z::Ack { .. }) => "ack",
            Self::Zab(Z::Deliver { .. }) => "deliver",
            Self::Raft(R::Role { .. }) | Self::Paxos(P::Role { .. }) => "role",
            Self::Raft(R::Progress { .. }) | Self::Zab(Z::Progress { .. }) => "progress",
            Self::Raft(R::CommitIndex { .. }) | Self::Paxos(P::CommitIndex { .. }) => {
                "commit-index"
            }
            Self::Raft(R::Apply { .. })
            | Self::Paxos(P::Apply { .. })
            | Self::Zab(Z::Apply { .. }) => "apply",
            Self::Raft(R::Configuration { .. })
            | Self::Paxos(P::Configuration { .. })
            | Self::Zab(Z::Configuration { .. }) => "configuration",
            Self::Raft(R::Snapshot { .. })
            | Self::Paxos(P::Snapshot { .. })
            | Self::Zab(Z::Snapshot { .. }) => "snapshot",
        }
    }

    /// Returns the line that a node of a protocol prints for this event, without the line break.
    pub fn to_json(&self, protocol: Protocol) -> String {
        let object = serde_json::to_string(self).expect("an event has only numbers and strings");
        format!(r#"{{"tribunal":"{protocol}/{VERSION}",{}"#, &object[1..])
    }
}

impl From<RaftEvent> for ProtocolEvent {
    fn from(event: RaftEvent) -> Self {
        Self::Raft(event)
    }
}

impl From<PaxosEvent> for ProtocolEvent {
    fn from(event: PaxosEvent) -> Self {
        Self::Paxos(event)
    }
}

impl From<ZabEvent> for ProtocolEvent {
    fn from(event: ZabEvent) -> Self {
        Self::Zab(event)
    }
}

fn as_name<S: Serializer>(node: &NodeId, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(node)
}

fn as_names<S: Serializer>(nodes: &NodeSet, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(nodes.iter().map(|node| node.to_string()))
}
