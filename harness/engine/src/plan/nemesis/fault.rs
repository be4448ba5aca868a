//! Faults as plain data: their behaviour is in [`faults`](super::faults).

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use tribunal_histories::{NodeId, NodeSet};

use super::grudge::Grudge;
use super::own_fault::OwnFault;
use super::spec::FaultSpec;

/// What a runtime must be able to do, so that certain faults can be injected.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize,
)]
pub enum Capability {
    /// Change the rate of a node's clock, and make it jump.
    Clock,
    /// Lose unsynced writes of a node, and delay its syncs.
    Disk,
    /// Kill nodes and restart them.
    Kill,
    /// Deliver copies of messages seconds later.
    Late,
    /// Lose, duplicate, delay and reorder messages.
    Packet,
    /// Inject the faults of servers, built-in or a user's.
    Own,
    /// Cut links, in one direction or in both.
    Partition,
    /// Pause nodes and resume them.
    Pause,
    /// Fill up disks.
    Space,
    /// Lose the whole disks of nodes, if the protocol claims to survive that.
    Wipe,
}

impl fmt::Display for Capability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Clock => "skew clocks",
            Self::Disk => "lose unsynced writes",
            Self::Kill => "kill nodes",
            Self::Late => "deliver late copies of messages",
            Self::Own => "run the programs of a subject file",
            Self::Packet => "disturb packets",
            Self::Partition => "partition the network",
            Self::Pause => "pause nodes",
            Self::Space => "fill disks",
            Self::Wipe => "wipe disks",
        })
    }
}

/// What a kill does to the disk of a node. The runtime draws which unsynced writes are lost, if there is a choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum DiskLoss {
    /// Nothing is lost: only the process died, and the operating system still has the writes.
    Nothing,
    /// All unsynced writes are lost: the power failed.
    All,
    /// Some of the last unsynced writes are lost.
    Suffix,
    /// Some of the last unsynced writes are lost, and the one before them was written only in part.
    Torn,
    /// Any unsynced writes may be lost, because the disk did not write in order.
    Reorder,
    /// The whole disk is lost, and an empty one takes its place.
    Disk,
}

impl fmt::Display for DiskLoss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nothing => "keeping all writes",
            Self::All => "losing all unsynced writes",
            Self::Suffix => "losing the last unsynced writes",
            Self::Torn => "losing the last unsynced writes and tearing one",
            Self::Reorder => "losing any unsynced writes",
            Self::Disk => "losing the whole disk",
        })
    }
}

/// How often a disturbed network loses, duplicates or delays messages, per million.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct PacketRates {
    /// Messages that are lost.
    pub loss_ppm: u32,
    /// Messages that arrive twice.
    pub duplicate_ppm: u32,
    /// Messages that overtake those sent before them on their link, or are overtaken.
    pub reorder_ppm: u32,
    /// The longest extra latency of a message. The actual one is uniform between 0 and this.
    pub delay_us_max: u64,
}

impl fmt::Display for PacketRates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rates = [
            ("lose", self.loss_ppm),
            ("duplicate", self.duplicate_ppm),
            ("reorder", self.reorder_ppm),
        ];
        let mut parts: Vec<String> = rates
            .iter()
            .filter(|(_, ppm)| *ppm > 0)
            .map(|(verb, ppm)| format!("{verb} {}.{:02} %", ppm / 10_000, ppm / 100 % 100))
            .collect();
        if self.delay_us_max > 0 {
            parts.push(format!("delay up to {} us", self.delay_us_max));
        }
        f.write_str(&parts.join(", "))
    }
}

/// The way in which a fault separates nodes from the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OutageKind {
    Crash,
    Partition,
    Pause,
}

/// A change of one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MemberChange {
    /// A node joins with the data that it has.
    Add,
    /// A node joins without any data.
    AddEmpty,
    Remove,
}

/// A fault that only audits of servers have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ServerFault {
    User(OwnFault),
    BuiltIn(&'static FaultSpec),
    Members(MemberChange),
    /// A name that was read from a file. It has no traits until it is [resolved](super::ServerFaults::resolve).
    Stored(OwnFault),
}

impl ServerFault {
    pub fn at(self, nodes: BTreeSet<NodeId>) -> Fault {
        Fault::Server { fault: self, nodes }
    }
}

/// A fault, or the end of one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Fault {
    /// These links are cut, and no others.
    Partition(Grudge),
    /// All links are restored.
    Heal,
    /// These nodes are killed. They lose their volatile state, and `loss` says what their disks lose.
    Kill {
        nodes: BTreeSet<NodeId>,
        loss: DiskLoss,
    },
    /// These nodes restart from their disks.
    Restart { nodes: BTreeSet<NodeId> },
    /// These nodes are paused. Messages to them and their timers wait.
    Pause { nodes: BTreeSet<NodeId> },
    /// These paused nodes continue.
    Resume { nodes: BTreeSet<NodeId> },
    /// The clocks of these nodes run at another rate, in millionths: 2,000,000 is twice as fast.
    ClockRate {
        nodes: BTreeSet<NodeId>,
        rate_ppm: u32,
    },
    /// The clocks of these nodes jump, so their timers fire earlier by this time, or later if it is negative.
    ClockBump {
        nodes: BTreeSet<NodeId>,
        ahead_us: i64,
    },
    /// All clocks run at the correct rate again.
    ClockReset,
    /// The network mistreats messages at these rates.
    Packet(PacketRates),
    /// The network treats messages well again.
    PacketCalm,
    /// Copies of some messages arrive seconds later.
    Late { copies_ppm: u32 },
    /// No more copies are made, but existing ones still arrive.
    LateOver,
    /// Each sync of these nodes takes longer.
    DiskSlow {
        nodes: BTreeSet<NodeId>,
        delay_us: u64,
    },
    /// All disks have their normal speed again.
    DiskFast,
    /// The disks of these nodes are full, and no others.
    DiskFull { nodes: BTreeSet<NodeId> },
    /// All disks have space again.
    DiskSpace,
    /// A fault of servers begins at these nodes.
    Server {
        fault: ServerFault,
        nodes: BTreeSet<NodeId>,
    },
    /// That fault ends at all nodes.
    ServerEnd(ServerFault),
}

impl Fault {
    /// Returns whether this only ends other faults.
    pub fn is_end(&self) -> bool {
        matches!(
            self,
            Self::Heal
                | Self::Restart { .. }
                | Self::Resume { .. }
                | Self::ClockReset
                | Self::PacketCalm
                | Self::LateOver
                | Self::DiskFast
                | Self::DiskSpace
                | Self::ServerEnd(_)
        )
    }

    /// Returns the nodes that it hits, if it names any.
    pub fn nodes(&self) -> Option<&BTreeSet<NodeId>> {
        match self {
            Self::Kill { nodes, .. }
            | Self::Restart { nodes }
            | Self::Pause { nodes }
            | Self::Resume { nodes }
            | Self::ClockRate { nodes, .. }
            | Self::ClockBump { nodes, .. }
            | Self::DiskSlow { nodes, .. }
            | Self::DiskFull { nodes }
            | Self::Server { nodes, .. } => Some(nodes),
            _ => None,
        }
    }

    pub fn nodes_mut(&mut self) -> Option<&mut BTreeSet<NodeId>> {
        match self {
            Self::Kill { nodes, .. }
            | Self::Restart { nodes }
            | Self::Pause { nodes }
            | Self::Resume { nodes }
            | Self::ClockRate { nodes, .. }
            | Self::ClockBump { nodes, .. }
            | Self::DiskSlow { nodes, .. }
            | Self::DiskFull { nodes }
            | Self::Server { nodes, .. } => Some(nodes),
            _ => None,
        }
    }

    /// Returns the fault of servers that this begins or ends.
    pub fn server_fault(&self) -> Option<ServerFault> {
        match self {
            Self::Server { fault, .. } | Self::ServerEnd(fault) => Some(*fault),
            _ => None,
        }
    }

    /// Returns whether its [kind](Self::kind) has all its traits.
    pub fn is_resolved(&self) -> bool {
        !matches!(self.server_fault(), Some(ServerFault::Stored(_)))
    }

    pub fn member_change(&self) -> Option<MemberChange> {
        match self.server_fault()? {
            ServerFault::Members(change) => Some(change),
            _ => None,
        }
    }

    /// Returns the nodes that the others have to do without during this fault, in a cluster of `count` nodes. Its
    /// spares belong to no majority.
    pub(crate) fn absent(&self, count: usize, spares: NodeSet) -> BTreeSet<NodeId> {
        match self {
            Self::Kill { nodes, .. } | Self::Pause { nodes } => nodes.clone(),
            Self::Partition(grudge) => grudge.cut_off(count, spares),
            _ => BTreeSet::new(),
        }
    }
}
