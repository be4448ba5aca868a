//! Views: what a node shows of its state. Cluster properties may look at nothing else.
//!
//! A view borrows from the node, so taking one costs nothing. That matters because properties run after every step.

use std::any::Any;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::digest::Digest;
use crate::input::{InputView, RuleCheck};
use crate::node::NodeId;
use crate::node_set::NodeSet;
use crate::primaries::{HistoryClaim, PrimariesView, Zxid};
use crate::protocol_events::ProtocolEvent;
use crate::quorum::Quorum;
use crate::transaction::{CommitmentView, TransactionId};
use crate::value::Value;
use crate::voters::{Voters, VotersRecord};

/// The role of a node in its group.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// It follows a leader or waits for one.
    #[default]
    Follower,
    /// It asks whether it could win an election, without starting one.
    PreCandidate,
    /// It asks for votes.
    Candidate,
    /// It leads.
    Leader,
    /// It lost its disk, and takes no part until it has relearned what it needs (Viewstamped Replication Revisited,
    /// §4.3: status *recovering*).
    Recovering,
}

/// A log entry as a property sees it.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct LogRecord {
    /// The term (epoch, ballot) under which the entry was created.
    pub term: u64,
    /// A digest of this entry and all before it: equal digests mean equal prefixes.
    pub prefix: Digest,
}

/// A log, with the entries `start + 1 ..= start + records.len()`. The entries before these are compacted into `base`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogView<'a> {
    /// The index of the last compacted entry, or 0 if nothing was compacted.
    pub start: u64,
    /// The last compacted entry.
    pub base: LogRecord,
    /// The entries after it.
    pub records: &'a [LogRecord],
}

impl LogView<'_> {
    /// Returns the index of the last entry, or 0 if the log is empty.
    pub fn last_index(&self) -> u64 {
        self.start + self.records.len() as u64
    }

    /// Returns the last entry.
    pub fn last(&self) -> LogRecord {
        self.records.last().copied().unwrap_or(self.base)
    }

    /// Returns the entry at an index, which may be the compacted base. Entries before the base are gone.
    pub fn at(&self, index: u64) -> Option<LogRecord> {
        if index == self.start {
            return Some(self.base);
        }
        let offset = index.checked_sub(self.start + 1)?;
        self.records.get(usize::try_from(offset).ok()?).copied()
    }
}

/// What a leader knows about a peer.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct PeerProgress {
    /// The peer's log is known to equal the leader's up to this index.
    pub match_index: u64,
    /// The index of the next entry to send to the peer.
    pub next_index: u64,
}

/// What a node shows of its state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct View<'a> {
    /// Its role.
    pub role: Role,
    /// Its term, epoch or ballot.
    pub term: u64,
    /// The node that it voted for in this term.
    pub voted_for: Option<NodeId>,
    /// Its log.
    pub log: LogView<'a>,
    /// The last index that it knows to be committed.
    pub commit_index: u64,
    /// The last index that its state machine has applied.
    pub applied_index: u64,
    /// For each node, what it knows about that peer. Empty unless it leads.
    pub peers: &'a [PeerProgress],
    /// A digest of its state machine's state at `applied_index`. The default if the node does not show it.
    pub state: Digest,
    /// What it shows in addition, depending on the kind of protocol.
    pub facet: Facet<'a>,
}

/// What a node shows in addition to a log, with a variant for each kind of protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Facet<'a> {
    /// Nothing.
    #[default]
    None,
    /// The members of its cluster, and what it believes about each.
    Members(MembersView<'a>),
    /// Its copy of a table that all nodes have, sorted by cell.
    Table(&'a [TableEntry]),
    /// The configuration of its group, as far as its log shows it, and what it does as a member.
    Group(GroupView<'a>),
    /// A replica of a state machine.
    Replica(ReplicaView<'a>),
    /// The quorums that it uses, and the values that it has learned (Paxos and similar protocols).
    Ballots(BallotView<'a>),
    /// Its part in transactions that several nodes commit together or not at all.
    Commitment(CommitmentView<'a>),
    /// For the primary of a view, its members. All of them must have an operation on disk before it is acknowledged.
    Replicas(NodeSet),
    /// Its part in a broadcast with primaries, each of which has its own epoch.
    Primaries(PrimariesView<'a>),
    /// Like [`Replicas`](Self::Replicas), for a primary that also serves reads.
    Primary {
        /// The members of its view.
        members: NodeSet,
        /// The round of the last read that it has answered in this view, or 0. Each read begins a round.
        served_round: u64,
    },
}

/// A record of a table that spreads from node to node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TableEntry {
    /// The number of the object.
    pub key: u32,
    /// The only node that may write the record, if there is one, as for a share of a counter.
    pub owner: Option<NodeId>,
    /// The time at which it was written, by its author's clock.
    pub time: u64,
    /// The node that wrote it.
    pub author: NodeId,
    /// A digest of the value. `None` if the record says that the value was deleted.
    pub value: Option<Digest>,
}

/// What a member of a replicated group shows of the group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupView<'a> {
    /// The node that it takes for the leader, if it has heard from a leader recently. If it leads, itself.
    pub leader: Option<NodeId>,
    /// The configuration that was in force before any in the log.
    pub initial: Voters,
    /// The configurations in its log, oldest first.
    pub changes: &'a [VotersRecord],
    /// The configuration by which it acts.
    pub voters: Voters,
    /// The reads that it has received and not yet answered.
    pub reads: &'a [PendingRead],
    /// True if it holds a lease, so that it answers reads without asking other nodes.
    pub lease: bool,
}

/// A read that must wait until its answer is linearizable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PendingRead {
    /// The client that asks.
    pub client: u32,
    /// The number of the operation among the client's operations.
    pub sequence: u32,
    /// The number of the object's key.
    pub key: u32,
    /// The last entry that must be applied before the read is answered.
    pub index: u64,
    /// The number of a round of messages in which the node asks whether it still leads. A quorum must have answered
    /// that round.
    pub round: u64,
}

/// What a replica shows of its state machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplicaView<'a> {
    /// The commands that it has executed since it started, in order. Repeated commands that were only answered again
    /// are not included.
    pub executed: &'a [Execution],
    /// True if it holds a lease, so that it may answer reads without asking other nodes.
    pub holds_lease: bool,
}

/// A client's command that a replica executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Execution {
    /// The index of the log entry or slot that was executed.
    pub index: u64,
    /// The client that asked.
    pub client: u32,
    /// The number of the operation among the client's operations.
    pub sequence: u32,
}

/// What a node of the Paxos family shows: its quorums, and the values that it has learned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BallotView<'a> {
    /// The sets of acceptors whose promises let a ballot propose (phase 1).
    pub prepare_quorum: &'a Quorum,
    /// The sets of acceptors whose acceptances choose a value (phase 2).
    pub accept_quorum: &'a Quorum,
    /// The values that it has learned since it started, in order. Empty if the protocol shows learned values only by
    /// claims ([`Claim::Learned`]).
    pub learned: &'a [Learned],
}

/// A value that a node takes for chosen.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Learned {
    /// The slot of the log, or 0 if there is only one decision.
    pub slot: u64,
    /// The value.
    pub value: Value,
}

/// What a node shows of the membership of its cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MembersView<'a> {
    /// The nodes that it knows, including itself, sorted by name.
    pub members: &'a [MemberView],
    /// How a suspicion is taken back.
    pub retraction: Retraction,
    /// The reports that it has received and kept, in which other nodes say that they suspect a member.
    pub reports: &'a [Report],
    /// Its own time, in ticks since it started.
    pub now: u64,
    /// The number of ticks for which a report counts.
    pub window: u64,
    /// For each slot, its owner.
    pub slots: &'a [Ownership],
}

/// How nodes take back that a member is suspected or gone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Retraction {
    /// Only the member itself can, with a higher incarnation (SWIM).
    #[default]
    Incarnation,
    /// Any node can that hears from the member (Redis Cluster).
    Contact,
}

/// What a node believes about a member of its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MemberView {
    /// The member.
    pub member: NodeId,
    /// The number of the member's life. A member that was removed and joins again begins a new life.
    pub generation: u64,
    /// How often the member has taken back, in this life, that it is suspected, as far as the node knows.
    pub incarnation: u64,
    /// Its status in that incarnation.
    pub status: MemberStatus,
    /// True if it has a vote on whether members are gone (Redis Cluster: a master).
    pub votes: bool,
}

/// Writes `n2 g1.0 alive`: the name, the life and incarnation, and the status. A member without a vote also gets
/// `replica`.
impl fmt::Display for MemberView {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (member, generation, incarnation) = (self.member, self.generation, self.incarnation);
        let role = if self.votes { "" } else { " replica" };
        write!(
            f,
            "{member} g{generation}.{incarnation} {}{role}",
            self.status.name()
        )
    }
}

/// The status that a node believes a member to have.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub enum MemberStatus {
    /// It answers.
    #[default]
    Alive,
    /// It does not answer (SWIM: suspect; Redis Cluster: PFAIL).
    Suspect,
    /// The nodes have agreed that it is gone (SWIM: dead; Redis Cluster: FAIL).
    Dead,
    /// It was removed, or it left. This life of it is over.
    Removed,
}

impl MemberStatus {
    /// Returns its name in texts.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Suspect => "suspect",
            Self::Dead => "dead",
            Self::Removed => "removed",
        }
    }
}

/// A report of another node that it suspects a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Report {
    /// The suspected member.
    pub about: NodeId,
    /// The node that sent the report.
    pub by: NodeId,
    /// When the report last arrived, in the receiver's ticks.
    pub at: u64,
}

/// The owner of a slot, which is a share of a cluster's keys, and the epoch of its claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ownership {
    /// The configuration epoch of the owner's claim.
    pub epoch: u64,
    /// The owner.
    pub owner: NodeId,
}

/// A message as a property sees it: the receiver, and what the sender claims.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageView {
    /// The receiver.
    pub to: NodeId,
    /// The sender's term in the message.
    pub term: u64,
    /// True if the message binds the sender to a vote for the receiver in that term. A pre-vote does not.
    pub grants_vote: bool,
    /// What else the sender claims or promises.
    pub claims: Vec<Claim>,
}

impl MessageView {
    /// Returns a message that grants no vote.
    pub fn of(to: NodeId, term: u64, claims: Vec<Claim>) -> Self {
        Self {
            to,
            term,
            grants_vote: false,
            claims,
        }
    }
}

/// What the sender of a message claims or promises, in the steps that a protocol's proof uses.
///
/// A node's message to itself makes claims as well, because one node may have several of a protocol's roles.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Claim {
    /// An acceptor promises to take part in no ballot below this one (Paxos, phase 1b), and reports what it has
    /// accepted.
    Promised {
        /// The ballot.
        ballot: u64,
        /// The first slot that the report covers; it covers all later ones too. 0 if it covers all slots, or if there
        /// is only one decision.
        first_slot: u64,
        /// What it has accepted in these slots: for each slot, the vote of the highest ballot.
        accepted: Vec<Vote>,
    },
    /// Says which slots a promise covers (Multi-Paxos, phase 1b for many slots at once).
    Covers {
        /// The ballot.
        ballot: u64,
        /// The first slot.
        first: u64,
        /// The last slot. `None` if all later slots are covered.
        last: Option<u64>,
    },
    /// A proposer asks acceptors to accept a value (phase 2a).
    Proposed(Vote),
    /// An acceptor has accepted a value (phase 2b).
    Accepted(Vote),
    /// A leader announces the initial history of its epoch (ZAB: NEWLEADER).
    Leads(HistoryClaim),
    /// A follower has the leader's history and epoch on its disk (ZAB: the acknowledgement of NEWLEADER).
    Follows(HistoryClaim),
    /// A primary broadcasts a transaction, perhaps again (ZAB: PROPOSE).
    Broadcasts(HistoryClaim),
    /// A follower has its leader's history on disk, up to a transaction (ZAB: ACK).
    Stored(HistoryClaim),
    /// A leader announces that transactions are committed, up to one (ZAB: COMMIT).
    Commits(HistoryClaim),
    /// A node says that it would vote for the receiver in this term, which binds it to nothing (a pre-vote).
    WouldVote {
        /// The term.
        term: u64,
    },
    /// A leader asks the receiver to replace it as the leader.
    HandedOver,
    /// A leader answers a client's read. Clients are not nodes, so this is a claim of a message to itself.
    ReadServed {
        /// The client.
        client: u32,
        /// The number of the operation among the client's operations.
        sequence: u32,
        /// The term in which the leader leads.
        term: u64,
        /// The answer includes all entries up to this index.
        index: u64,
    },
    /// A node sends a client the value of an object. Like [`ReadServed`](Self::ReadServed), for a protocol whose answers
    /// name no term or index.
    ValueServed,
    /// A learner takes a value for chosen, and announces it.
    Learned(Learned),
    /// A coordinator asks a participant to prepare a transaction.
    Asked {
        /// The transaction.
        transaction: TransactionId,
        /// The nodes that take part.
        participants: NodeSet,
        /// The only node that can decide.
        arbiter: NodeId,
    },
    /// A participant says whether it can commit a transaction. With a yes, it must follow whatever is decided.
    Prepared {
        /// The transaction.
        transaction: TransactionId,
        /// True if it can commit.
        yes: bool,
    },
    /// A transaction is decided.
    Decided {
        /// The transaction.
        transaction: TransactionId,
        /// True if the transaction is to commit.
        commit: bool,
    },
    /// A node says what it believes about a member of its cluster.
    Member(MemberView),
    /// A node tells another that the nodes have agreed that a member is gone. Unlike [`Claim::Member`], this is not
    /// just its own belief.
    Gone {
        /// The member.
        member: NodeId,
        /// The number of the member's life.
        generation: u64,
    },
    /// A node asks another to reach a member on its behalf.
    AskedToReach(NodeId),
    /// A node votes for a leader, and says how new that leader's history is (ZooKeeper: `Notification`).
    Elects {
        /// The round of the election.
        round: u64,
        /// The node that gets the vote.
        leader: NodeId,
        /// The current epoch and the last transaction of that node.
        history: (u64, Zxid),
        /// False if the sender already follows or leads.
        is_looking: bool,
    },
    /// A follower reports the last epoch that it has promised (ZAB: CEPOCH).
    ReportsEpoch(u64),
    /// A follower joins the epoch of the message, and reports its current epoch and last transaction (ZAB: ACK-E).
    ReportsHistory(u64, Zxid),
    /// A backup confirms that it knows of no newer view, in this round of reads.
    ConfirmsRound(u64),
    /// A node lists the nodes that have a tombstone.
    KnowsHolders {
        /// The tombstone.
        tombstone: TableEntry,
        /// The number of nodes that have it.
        holders: usize,
    },
    /// A node that may lose its disk reports disk numbers. A replacement has a higher number than the lost disk.
    Disks {
        /// The number of its own disk.
        own: u32,
        /// The number of the receiver's disk, if the message answers it. Otherwise 0.
        receiver: u32,
        /// The highest number that it knows for each node. Those with number 0 are left out.
        known: Vec<(NodeId, u32)>,
    },
}

/// A value in a slot under a ballot, which is what nodes vote for in Paxos (`Voting.tla`: `votes`).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Vote {
    /// The ballot.
    pub ballot: u64,
    /// The slot of the log, or 0 if there is only one decision.
    pub slot: u64,
    /// The value.
    pub value: Value,
}

/// Why a node is observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// It started, for the first time or after a crash. Its volatile state is new.
    Boot,
    /// It took a step.
    Step,
    /// Some of its writes reached the disk.
    Sync,
    /// It crashed. The view shows only what is on its disk.
    Crash,
}

/// The logs of the whole group, for properties that compare nodes. Also the states of the nodes, for properties that
/// know their type, and their last inputs.
pub trait Logs {
    /// Returns the number of nodes.
    fn nodes(&self) -> usize;

    /// Returns a node's log in memory or, if the node is down, the log on its disk.
    fn log(&self, node: NodeId) -> LogView<'_>;

    /// Returns the part of a node's log that would survive a crash now.
    fn durable_log(&self, node: NodeId) -> LogView<'_>;

    /// Returns whether a node is known to have writes that a power failure could discard.
    fn has_unsynced_writes(&self, node: NodeId) -> bool {
        let _ = node;
        false
    }

    /// Returns the state of a running node, in its protocol's own type. Returns `None` if only the logs are known.
    fn state(&self, node: NodeId) -> Option<&dyn Any> {
        let _ = node;
        None
    }

    /// Returns the input of a node that has just taken a [step](Cause::Step), if its protocol shows inputs.
    fn input(&self, node: NodeId) -> Option<InputView> {
        let _ = node;
        None
    }

    /// Returns the result of the rules for a node's last start, step or sync, if it had any.
    fn rule_check(&self, node: NodeId) -> Option<RuleCheck> {
        let _ = node;
        None
    }

    /// Returns the protocol events that a node's last start, step, sync or crash has released.
    fn protocol_events(&self, node: NodeId) -> &[ProtocolEvent] {
        let _ = node;
        &[]
    }
}

/// What can be seen after a node did something.
///
/// Properties see every observation of a run, in order. What they have to remember (ghost state), they store
/// themselves.
#[derive(Clone, Copy)]
pub struct Observation<'a> {
    /// The node that did something.
    pub node: NodeId,
    /// Why it is observed.
    pub cause: Cause,
    /// What it shows now.
    pub view: View<'a>,
    /// The messages that it has just sent, in order.
    pub sent: &'a [MessageView],
    /// The logs of all nodes.
    pub logs: &'a dyn Logs,
}
