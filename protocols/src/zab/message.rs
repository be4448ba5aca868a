//! Messages between ZAB nodes, and their answers to clients.
//!
//! A trace names a message by its text, so messages that print alike must be equal.
//!
//! ZAB assumes channels that lose nothing and keep the order of messages (paper §3). This network does neither. So
//! every message says to which epoch or transaction it refers, does no harm if it arrives twice, and is repeated until
//! it is answered.

use std::fmt;

use serde::{Deserialize, Serialize};
use tribunal_histories::{Claim, NodeId, Zxid};

use super::history::{Epoch, Index, Snapshot, Transaction};
use crate::listed::listed;

/// A vote for a node, with how new that node's history is (ZooKeeper: `Vote`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Vote {
    /// The current epoch of that node.
    pub epoch: Epoch,
    /// Its last transaction.
    pub zxid: Zxid,
    pub leader: NodeId,
}

impl fmt::Display for Vote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (e{}, {})", self.leader, self.epoch, self.zxid)
    }
}

/// What the sender of a vote is doing (ZooKeeper: `ServerState`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ServerState {
    /// It looks for a leader.
    Looking,
    /// It follows the node that it votes for.
    Following,
    /// It leads.
    Leading,
}

/// A position in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Place {
    pub zxid: Zxid,
    pub index: Index,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.zxid, self.index)
    }
}

/// What makes a follower's history equal to the leader's.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Sync {
    /// DIFF: transactions to append.
    Diff(Vec<Transaction>),
    /// TRUNC: remove everything after this transaction. The follower then reports where its history ends.
    Trunc(Zxid),
    /// SNAP: replace everything.
    Snap(Box<Snapshot>, Vec<Transaction>),
}

impl fmt::Display for Sync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Diff(transactions) => write!(f, "Diff [{}]", listed(transactions)),
            Self::Trunc(to) => write!(f, "Trunc to {to}"),
            Self::Snap(snapshot, transactions) => {
                let Snapshot { zxid, index, .. } = &**snapshot;
                write!(f, "Snap {zxid} at {index} [{}]", listed(transactions))
            }
        }
    }
}

/// A vote, as it is sent to all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Notification {
    /// The round of the election (`logicalclock`).
    pub round: u64,
    pub vote: Vote,
    /// What the sender is doing.
    pub standing: ServerState,
}

impl Notification {
    /// Returns the vote as properties see it.
    pub(super) fn claim(&self) -> Claim {
        Claim::Elects {
            round: self.round,
            leader: self.vote.leader,
            history: (self.vote.epoch, self.vote.zxid),
            is_looking: self.standing == ServerState::Looking,
        }
    }
}

/// ACK-E: a follower joins an epoch, and reports how new its history is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AckEpoch {
    pub epoch: Epoch,
    /// The follower's current epoch.
    pub current: Epoch,
    /// Its last transaction.
    pub last: Zxid,
    /// True if it promises this leader not to follow leaders of earlier epochs. It promises that to only one leader in
    /// each epoch.
    pub promises: bool,
}

/// PROPOSE: a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Propose {
    pub epoch: Epoch,
    /// The transaction before it.
    pub after: Zxid,
    pub transaction: Transaction,
    /// Its position in the history.
    pub place: Place,
}

/// A message between ZAB nodes: ZooKeeper's votes in phase 0, then the messages of the paper under ZooKeeper's names.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    Notification(Notification),
    /// CEPOCH: a follower reports the last epoch that it has promised.
    FollowerInfo {
        /// That epoch.
        accepted: Epoch,
    },
    /// NEWEPOCH: the leader's epoch (ZooKeeper: LEADERINFO).
    NewEpoch {
        epoch: Epoch,
    },
    AckEpoch(AckEpoch),
    /// What a follower needs to have the leader's history.
    Sync {
        epoch: Epoch,
        /// The follower's current epoch and last transaction when this was computed. If they have changed since, the
        /// follower ignores the message.
        answers: (Epoch, Zxid),
        how: Sync,
    },
    /// NEWLEADER: a follower whose history ends here follows the leader.
    NewLeader {
        epoch: Epoch,
        /// The end of the history.
        last: Place,
    },
    /// The follower has that history on disk, and the leader's epoch as its current one.
    AckNewLeader {
        epoch: Epoch,
        /// The end of the history.
        last: Place,
    },
    /// The leader is established, so followers may deliver what is committed (the paper's COMMIT of NEWLEADER).
    UpToDate {
        epoch: Epoch,
        /// The last committed position.
        committed: Place,
    },
    Propose(Propose),
    /// ACK: everything up to this transaction is on the sender's disk.
    Ack {
        epoch: Epoch,
        last: Place,
    },
    /// COMMIT: everything up to this transaction may be delivered.
    Commit {
        epoch: Epoch,
        committed: Place,
    },
    /// A leader's heartbeat (ZooKeeper: `Leader.lead` calls `LearnerHandler.ping`).
    Ping {
        epoch: Epoch,
        /// The last committed position.
        committed: Place,
    },
    /// The answer to a heartbeat, which also counts as an [`Message::Ack`].
    Pong {
        epoch: Epoch,
        /// The end of the follower's history.
        last: Place,
    },
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Notification(Notification {
                round,
                vote,
                standing,
            }) => {
                let standing = match standing {
                    ServerState::Looking => "looking",
                    ServerState::Following => "following",
                    ServerState::Leading => "leading",
                };
                write!(f, "Notification r{round} {vote} {standing}")
            }
            Self::FollowerInfo { accepted } => write!(f, "FollowerInfo e{accepted}"),
            Self::NewEpoch { epoch } => write!(f, "NewEpoch e{epoch}"),
            Self::AckEpoch(AckEpoch {
                epoch,
                current,
                last,
                promises,
            }) => {
                let promises = if *promises { "" } else { " without a promise" };
                write!(f, "AckEpoch e{epoch} from e{current} {last}{promises}")
            }
            Self::Sync {
                epoch,
                answers,
                how,
            } => write!(f, "Sync e{epoch} from e{} {}: {how}", answers.0, answers.1),
            Self::NewLeader { epoch, last } => write!(f, "NewLeader e{epoch} {last}"),
            Self::AckNewLeader { epoch, last } => write!(f, "AckNewLeader e{epoch} {last}"),
            Self::UpToDate { epoch, committed } => write!(f, "UpToDate e{epoch} {committed}"),
            Self::Propose(Propose {
                epoch,
                after,
                transaction,
                ..
            }) => write!(f, "Propose e{epoch} {transaction} after {after}"),
            Self::Ack { epoch, last } => write!(f, "Ack e{epoch} {last}"),
            Self::Commit { epoch, committed } => write!(f, "Commit e{epoch} {committed}"),
            Self::Ping { epoch, committed } => write!(f, "Ping e{epoch} {committed}"),
            Self::Pong { epoch, last } => write!(f, "Pong e{epoch} {last}"),
        }
    }
}

/// The timers of a ZAB node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Timer {
    /// A message was not answered and is repeated: a vote, or a follower's part of phases 1 and 2.
    Retry,
    /// No better vote has come since a quorum agreed (ZooKeeper: `finalizeWait`).
    Decide,
    /// A follower has not heard from its leader in time.
    Leader,
    /// The leader sends its next heartbeat.
    Ping,
    /// The leader checks whether a quorum has answered; at first, whether it is established.
    Quorum,
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Retry => "retry",
            Self::Decide => "decide",
            Self::Leader => "leader",
            Self::Ping => "ping",
            Self::Quorum => "quorum",
        })
    }
}
