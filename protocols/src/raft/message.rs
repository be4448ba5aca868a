//! Messages between Raft nodes, and their answers to clients.
//!
//! A trace names a message by its text, so messages that print alike must be equal.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tribunal_histories::{MessageKind, NodeId};

use super::log::{Entry, Index, Snapshot, Term};
use crate::listed::listed;
use crate::state_machine::{Object, Output};

/// Why a node asks for votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Campaign {
    /// It wants to know whether it could win (dissertation §9.6).
    PreVote,
    /// It wants to lead.
    Election,
    /// It wants to lead because the leader asked it to (dissertation §3.10).
    Transfer,
}

/// A candidate asks for a vote, or a node asks before it becomes a candidate whether it would get one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestVote {
    /// The term of the election. In a pre-vote, the sender's own term is one less.
    pub term: Term,
    /// The index of the candidate's last entry.
    pub last_index: Index,
    /// The term of the candidate's last entry.
    pub last_term: Term,
    /// Why it asks.
    pub campaign: Campaign,
}

/// New entries of the leader. Without any, this is a heartbeat.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Append {
    pub term: Term,
    /// The index of the entry before the new ones.
    pub prev_index: Index,
    pub prev_term: Term,
    pub entries: Vec<Entry>,
    pub commit: Index,
    /// The leader's round of reads: see [`reads`](super::reads).
    pub round: u64,
}

/// A follower rejects entries, because its log lacks the entry before them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Refused {
    pub term: Term,
    /// The index of that entry.
    pub prev_index: Index,
    /// Where the leader should continue: at the first index of `conflict_term`, or at the end of a short log. 0 if the
    /// message was rejected because of its term.
    pub conflict_index: Index,
    /// The follower's term at `prev_index`; 0 if its log is too short.
    pub conflict_term: Term,
    /// The round of the message that this answers.
    pub round: u64,
}

/// A message between Raft nodes (Raft paper, Figure 2).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    RequestVote(RequestVote),
    /// The answer to [`Message::RequestVote`].
    Vote {
        /// The voter's term. If a pre-vote is granted, the term of the request.
        term: Term,
        /// True if the vote is granted.
        granted: bool,
        /// True if it answers a pre-vote.
        pre: bool,
    },
    Append(Append),
    /// A leader sends its snapshot, because the follower's next entries are compacted (paper §7, InstallSnapshot, in
    /// one piece).
    Install {
        term: Term,
        snapshot: Arc<Snapshot>,
        /// The leader's round of reads.
        round: u64,
    },
    /// A follower has appended the entries. Its log now equals the leader's up to `match_index`.
    Appended {
        term: Term,
        /// The last index that the message covered.
        match_index: Index,
        /// The round of the message that this answers.
        round: u64,
    },
    Refused(Refused),
    /// The leader asks a follower that has its whole log to start an election at once (dissertation §3.10).
    TimeoutNow {
        term: Term,
    },
}

impl Message {
    pub fn term(&self) -> Term {
        match self {
            Self::RequestVote(RequestVote { term, .. })
            | Self::Vote { term, .. }
            | Self::Append(Append { term, .. })
            | Self::Install { term, .. }
            | Self::Appended { term, .. }
            | Self::Refused(Refused { term, .. })
            | Self::TimeoutNow { term } => *term,
        }
    }

    /// Returns what properties see of the message when it arrives.
    pub(super) fn kind(&self) -> MessageKind {
        match *self {
            Self::RequestVote(RequestVote {
                last_term,
                last_index,
                campaign: Campaign::PreVote,
                ..
            }) => MessageKind::PreVoteRequest {
                last: (last_term, last_index),
            },
            // A rejection without a conflict answers a message of an earlier term.
            Self::Appended { round, .. }
            | Self::Refused(Refused {
                conflict_index: 1..,
                round,
                ..
            }) => MessageKind::Answer { round },
            _ => MessageKind::Other,
        }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RequestVote(RequestVote {
                term,
                last_index,
                last_term,
                campaign,
            }) => {
                let (before, after) = match campaign {
                    Campaign::PreVote => ("Pre", ""),
                    Campaign::Election => ("", ""),
                    Campaign::Transfer => ("", " by transfer"),
                };
                write!(
                    f,
                    "{before}RequestVote t{term} log {last_index}@{last_term}{after}"
                )
            }
            Self::Vote { term, granted, pre } => {
                let answer = if *granted { "granted" } else { "denied" };
                write!(f, "{}Vote t{term} {answer}", if *pre { "Pre" } else { "" })
            }
            Self::Append(Append {
                term,
                prev_index,
                prev_term,
                entries,
                commit,
                round,
            }) => {
                write!(f, "Append t{term} after {prev_index}@{prev_term} ")?;
                write!(f, "[{}] commit {commit} round {round}", listed(entries))
            }
            Self::Install {
                term,
                snapshot,
                round,
            } => write!(f, "Install t{term} {snapshot} round {round}"),
            Self::Appended {
                term,
                match_index,
                round,
            } => {
                write!(f, "Appended t{term} match {match_index} round {round}")
            }
            Self::Refused(Refused {
                term,
                prev_index,
                conflict_index,
                conflict_term,
                round,
            }) => {
                write!(
                    f,
                    "Refused t{term} after {prev_index} try {conflict_index}@{conflict_term} round {round}"
                )
            }
            Self::TimeoutNow { term } => write!(f, "TimeoutNow t{term}"),
        }
    }
}

/// The timers of a Raft node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Timer {
    /// No leader was heard, or an election was not won.
    Election,
    /// The leader sends its next heartbeat.
    Heartbeat,
    /// The leader checks whether a quorum has answered it.
    CheckQuorum,
    /// The leader gives up on new members that do not catch up.
    CatchUp,
    /// The leader gives up on a transfer.
    Transfer,
    /// One of the leader's two leases ends.
    Lease(u8),
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Election => "election",
            Self::Heartbeat => "heartbeat",
            Self::CheckQuorum => "check-quorum",
            Self::CatchUp => "catch-up",
            Self::Transfer => "transfer",
            Self::Lease(0) => "lease",
            Self::Lease(_) => "other-lease",
        })
    }
}

/// The answer to a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Response {
    /// The result of a command, or what a local read found.
    Answer(Output),
    /// The result of a read. It includes everything that was committed before the read.
    Read {
        object: Object,
        /// The term of the leader that answered.
        term: Term,
        /// The last entry that the result must include.
        index: Index,
    },
    /// The change is complete.
    Changed,
    /// This leader cannot do it at the moment, because another change is in progress, or this one took too long.
    NotNow,
    /// There can be no such configuration.
    Impossible,
    /// This node is not the leader, and may know which one is. It did nothing. But if the client has also asked other
    /// nodes, the command may still be applied.
    NotLeader(Option<NodeId>),
    /// The command was not applied. Only a planted bug answers this, because a node cannot know it.
    Abandoned,
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Answer(output) => output.fmt(f),
            Self::Read {
                object,
                term,
                index,
            } => write!(f, "value {object} of {index}@{term}"),
            Self::Changed => f.write_str("changed"),
            Self::NotNow => f.write_str("not now"),
            Self::Impossible => f.write_str("impossible"),
            Self::Abandoned => f.write_str("abandoned"),
            Self::NotLeader(None) => f.write_str("not leader"),
            Self::NotLeader(Some(node)) => write!(f, "not leader, try {node}"),
        }
    }
}
