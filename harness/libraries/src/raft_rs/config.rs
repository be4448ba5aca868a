//! How an application sets up raft-rs.

use serde::{Deserialize, Serialize};
use tribunal_protocols::bugs::{Bugs, FoundBy, planted_bugs};
use tribunal_protocols::contract::Configuration;

/// How reads are answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Reads {
    /// Through the log.
    Log,
    /// `ReadOnlyOption::Safe`: the leader asks a quorum whether it still leads.
    Safe,
    /// `ReadOnlyOption::LeaseBased`: the leader asks nobody.
    Lease,
}

/// The configuration of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Config {
    pub(crate) nodes: usize,
    /// A tick, in microseconds.
    pub(crate) tick_us: u64,
    /// The shortest election timeout in ticks. The longest is less than twice as many.
    pub(crate) election_ticks: u64,
    /// The number of ticks between two heartbeats of a leader.
    pub(crate) heartbeat_ticks: u64,
    pub(crate) pre_vote: bool,
    pub(crate) check_quorum: bool,
    /// The most bytes of entries in a message. With 0, each message has a single entry.
    pub(crate) max_size_per_msg: u64,
    pub(crate) max_inflight_msgs: usize,
    pub(crate) reads: Reads,
    /// True if a follower forwards requests to its leader. Otherwise, it names the leader.
    pub(crate) forwards: bool,
    /// True if every node answers reads itself, with an index from its leader. The context of a read names the client's
    /// request, so a request that is repeated or duplicated reaches the leader twice with the same context.
    #[serde(default)]
    pub(crate) follower_reads: bool,
    /// True if the application relies on `Ready::must_sync`. What need not be synced is then written after the messages
    /// are sent.
    pub(crate) trusts_must_sync: bool,
    /// After this many applied entries since its last snapshot, a node takes another, and removes the entries in it.
    pub(crate) snapshot_after: u64,
    /// True if a step rule requires the next index of each peer to be above its match index. raft-rs may lower it further
    /// (tikv/raft-rs#555).
    pub(crate) shows_next_index: bool,
    #[serde(default, with = "as_ids")]
    pub(crate) bugs: Bugs,
}

impl Configuration for Config {
    fn of(nodes: usize) -> Self {
        Self {
            nodes,
            tick_us: 30_000,
            election_ticks: 5,
            heartbeat_ticks: 2,
            pre_vote: true,
            check_quorum: true,
            max_size_per_msg: 1 << 20,
            max_inflight_msgs: 256,
            reads: Reads::Safe,
            forwards: false,
            follower_reads: false,
            trusts_must_sync: false,
            snapshot_after: 1_000,
            shows_next_index: false,
            bugs: Bugs::NONE,
        }
    }

    fn with_bugs(self, bugs: Bugs) -> Self {
        Self { bugs, ..self }
    }

    fn varied(self, below: &mut dyn FnMut(u64) -> u64) -> Self {
        Self {
            pre_vote: below(3) > 0,
            check_quorum: below(3) > 0,
            max_size_per_msg: if below(3) == 0 { 0 } else { 1 << 20 },
            max_inflight_msgs: if below(3) == 0 { 2 } else { 256 },
            reads: if below(2) == 0 {
                Reads::Log
            } else {
                Reads::Safe
            },
            forwards: below(3) == 0,
            trusts_must_sync: below(2) == 0,
            snapshot_after: [3, 10, 1_000][usize::try_from(below(3)).unwrap_or_default()],
            ..self
        }
    }

    fn nodes(&self) -> usize {
        self.nodes
    }

    fn bugs(&self) -> Bugs {
        self.bugs
    }

    fn patience_us(&self) -> u64 {
        self.tick_us * self.election_ticks * 2
    }
}

planted_bugs! {
    /// A way in which an application may misuse the library, planted as a bug.
    Misuse:
    SendsBeforePersisting "LR1" "sends-before-persisting"
        "The application sends a follower's messages before it has persisted the entries and the hard state of the same \
         Ready."
        breaks ["EV2", "EV3"], minimum "3 nodes, a power failure",
        source "raft-rs, documentation of the crate: messages of followers are to be sent after persisting",
        found by [FoundBy::Simulation];
    HardStateForgotten "LR2" "hard-state-forgotten"
        "The application persists the entries of a Ready and not its hard state."
        breaks ["RI2", "RI9"], minimum "3 nodes, a crash",
        source "raft-rs, documentation of the crate: the hard state must be persisted", found by [FoundBy::Simulation];
}
