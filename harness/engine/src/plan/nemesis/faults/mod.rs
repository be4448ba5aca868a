//! One module for each family of faults that several runtimes have, after the packages of `jepsen.nemesis.combined`.
//!
//! For example, `disk.rs` says all that the engine knows about `kill n2, losing all unsynced writes`:
//!
//! | | |
//! |---|---|
//! | variants | `lose`, `suffix`, `torn` and `reorder` plan such a fault |
//! | end | `restart n2` |
//! | weaker form | `kill n2` |
//! | search | it counts as a crash, and mostly hits one node |
//!
//! The methods of [`Fault`] below only pass a question on to the fault's [`Package`]. A run
//! [injects](crate::run::system::inject) it.

mod clock;
pub(super) mod disk;
mod full_disk;
pub(super) mod kill;
mod late;
pub(super) mod membership;
pub(super) mod packet;
pub(super) mod partition;
mod pause;
pub(super) mod server;
mod wipe;

use std::collections::BTreeSet;
use std::fmt;
use std::mem::discriminant;

use super::actions::Actions;
use super::context::NemesisContext;
use super::family::{Family, FamilyKind};
use super::fault::{DiskLoss, Fault, MemberChange, ServerFault};
use super::fault_kind::FaultKind;
use super::group::Kind;
use super::node_names::NodeNames;

/// The [cause](FaultKind::cause) of all faults that only make something late.
pub(crate) const DELAY_CAUSE: &str = "delay";

/// The behaviour of a family. Each method gets only the family's own faults and ends. The defaults suit a [`ServerFault`].
trait Package {
    /// Returns the kind of a fault. An end has the kind of the fault that it ends.
    fn kind(&self, fault: &Fault) -> FaultKind;

    fn end(&self, fault: &Fault) -> Option<Fault> {
        self.kind(fault)
            .end
            .and(fault.server_fault())
            .map(Fault::ServerEnd)
    }

    /// Returns the fault to try in its place, to see whether a failure needs all of it.
    fn weaker(&self, _: &Fault) -> Option<Fault> {
        None
    }

    fn describe(&self, fault: &Fault, names: NodeNames) -> String {
        match fault {
            Fault::ServerEnd(fault) => format!("end {}", fault.name()),
            _ => fault.name_and_nodes(names),
        }
    }

    /// Removes the nodes that the fault cannot hit now, because another fault has hit them first.
    fn restrict(&self, fault: &mut Fault, context: &NemesisContext) {
        if let Fault::Server { nodes, .. } = fault {
            nodes.retain(|node| context.is_running(*node));
        }
    }

    /// Adds the ways in which a search uses the family.
    fn add_actions(&self, actions: &mut Actions<'_>) {
        actions.add_variants(Kind::Noise);
    }
}

/// The families of faults that any runtime may have.
pub const FAMILIES: &[Family] = &[
    clock::FAMILY,
    disk::FAMILY,
    full_disk::FAMILY,
    kill::FAMILY,
    late::FAMILY,
    packet::FAMILY,
    partition::FAMILY,
    pause::FAMILY,
    wipe::FAMILY,
];

impl Family {
    pub(super) fn add_actions(&self, actions: &mut Actions<'_>) {
        let package: &dyn Package = match &self.kind {
            FamilyKind::Clock => &clock::Clocks,
            FamilyKind::Disk => &disk::Disks,
            FamilyKind::FullDisk => &full_disk::FullDisks,
            FamilyKind::Kill => &kill::Kills,
            FamilyKind::Late => &late::LateCopies,
            FamilyKind::Packet => &packet::Packets,
            FamilyKind::Partition => &partition::Partitions,
            FamilyKind::Pause => &pause::Pauses,
            FamilyKind::Wipe => &wipe::Wipes,
            FamilyKind::Membership => &MemberChange::Add,
            FamilyKind::Server(spec) => spec,
            FamilyKind::User(fault) => fault,
        };
        package.add_actions(actions);
    }
}

impl ServerFault {
    pub fn has_end(self) -> bool {
        self.at(BTreeSet::new()).end().is_some()
    }

    pub fn name(self) -> &'static str {
        self.at(BTreeSet::new()).name()
    }
}

impl Fault {
    fn package(&self) -> &dyn Package {
        match self {
            Self::Partition(_) | Self::Heal => &partition::Partitions,
            Self::Kill { loss, .. } => match loss {
                DiskLoss::Nothing => &kill::Kills,
                DiskLoss::Disk => &wipe::Wipes,
                _ => &disk::Disks,
            },
            Self::Restart { .. } => &kill::Kills,
            Self::Pause { .. } | Self::Resume { .. } => &pause::Pauses,
            Self::ClockRate { .. } | Self::ClockBump { .. } | Self::ClockReset => &clock::Clocks,
            Self::Packet(_) | Self::PacketCalm => &packet::Packets,
            Self::Late { .. } | Self::LateOver => &late::LateCopies,
            Self::DiskSlow { .. } | Self::DiskFast => &disk::Disks,
            Self::DiskFull { .. } | Self::DiskSpace => &full_disk::FullDisks,
            Self::Server { fault, .. } | Self::ServerEnd(fault) => match fault {
                ServerFault::User(fault) | ServerFault::Stored(fault) => fault,
                ServerFault::BuiltIn(spec) => spec,
                ServerFault::Members(change) => change,
            },
        }
    }

    /// Returns its kind, or that of the fault which it ends.
    pub fn kind(&self) -> FaultKind {
        self.package().kind(self)
    }

    /// Returns its name in histories and in counts.
    pub fn name(&self) -> &'static str {
        let kind = self.kind();
        kind.end.filter(|_| self.is_end()).unwrap_or(kind.name)
    }

    /// Returns the name under which it is claimed and counted: `corruption` for any damage to a file.
    pub fn family_name(&self) -> &'static str {
        match self.server_fault() {
            Some(ServerFault::BuiltIn(spec)) => spec.family_name(),
            _ => self.kind().family,
        }
    }

    /// Returns the event that ends this fault, if it has one.
    pub fn end(&self) -> Option<Self> {
        if self.is_end() {
            return None;
        }
        self.package().end(self)
    }

    /// Like [`end`](Self::end), but `None` for a kill or a pause, whose nodes may come back one by one.
    pub fn remedy(&self) -> Option<Self> {
        self.end().filter(|end| end.nodes().is_none())
    }

    /// Returns whether this ends faults of the same kind as `other`, at whichever nodes.
    pub fn ends(&self, other: &Self) -> bool {
        self.is_end()
            && other.end().is_some_and(|end| {
                discriminant(&end) == discriminant(self)
                    && end.server_fault() == self.server_fault()
            })
    }

    /// Returns the weaker form of a fault or an end: a kill for a power failure, or a stop for an upgrade.
    pub fn weaker(&self) -> Option<Self> {
        self.package().weaker(self)
    }

    /// Reduces the fault to what is possible now: for example, a node that is down cannot be killed. Returns `None` if
    /// nothing is left.
    pub fn possible(self, context: &NemesisContext) -> Option<Self> {
        let mut reduced = self.clone();
        self.package().restrict(&mut reduced, context);

        let is_empty = match &reduced {
            Self::Partition(grudge) => grudge.is_empty(),
            _ => reduced.nodes().is_some_and(BTreeSet::is_empty),
        };
        (!is_empty).then_some(reduced)
    }

    /// Like `to_string`, with these names for the nodes.
    pub fn describe(&self, names: NodeNames) -> String {
        self.package().describe(self, names)
    }

    /// Returns a description such as `pause n1 n2`.
    fn name_and_nodes(&self, names: NodeNames) -> String {
        format!(
            "{} {}",
            self.name(),
            names.list(self.nodes().unwrap_or(&BTreeSet::new()))
        )
    }
}

/// Writes the fault as a line of a trace: `kill n2, losing all unsynced writes`.
impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(NodeNames::FromOne))
    }
}

#[cfg(test)]
mod tests;
