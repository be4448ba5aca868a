//! One module for each family of faults, after the packages of `jepsen.nemesis.combined`.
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
pub(super) mod corruption;
pub(super) mod disk;
mod full_disk;
pub(super) mod kill;
pub(super) mod late;
pub(super) mod membership;
pub(super) mod packet;
pub(super) mod partition;
mod pause;
mod reset;
pub(super) mod stop;
mod sync_error;
pub(super) mod upgrade;
pub(super) mod user;
mod wipe;

use std::collections::BTreeSet;
use std::fmt;
use std::mem::discriminant;

use super::actions::{Actions, Kind};
use super::context::NemesisContext;
use super::effect::Effects;
use super::family::{Family, PlanRound};
use super::fault::{CorruptionKind, DiskLoss, Fault, MemberChange, ServerFault};
use super::fault_kind::FaultKind;
use super::node_names::NodeNames;

/// The [cause](FaultKind::cause) of all faults that only make something late.
pub(crate) const DELAY_CAUSE: &str = "delay";

/// The behaviour of a family. Each method gets only the family's own faults and ends. The defaults suit a [`ServerFault`].
trait Package {
    fn family(&self) -> &'static Family;

    /// Returns the family and its single variants, if an audit has them only when the user asks for them.
    fn on_request(&self) -> &'static [Family] {
        &[]
    }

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

    /// Says why the family's faults had no effect, if the counts show that more of them would not help.
    fn explain_no_effect(&self, _: &Effects) -> Option<&'static str> {
        None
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

const COMMON: [&dyn Package; FAMILIES.len()] = [
    &clock::Clocks,
    &disk::Disks,
    &full_disk::FullDisks,
    &kill::Kills,
    &late::LateCopies,
    &packet::Packets,
    &partition::Partitions,
    &pause::Pauses,
    &wipe::Wipes,
];

const OF_SERVERS: &[&dyn Package] = &[
    &stop::Stops,
    &upgrade::Upgrades,
    &MemberChange::Add,
    &sync_error::SyncErrors,
    &CorruptionKind::Sector,
    &reset::Resets,
];

/// Lists the built-in families that only servers have.
pub fn server_families() -> impl Iterator<Item = &'static Family> {
    OF_SERVERS.iter().map(|it| it.family())
}

/// Lists the families and variants that an audit has only when the user asks for them.
pub fn families_on_request() -> impl Iterator<Item = &'static Family> {
    OF_SERVERS.iter().flat_map(|it| it.on_request())
}

/// Lists the families whose faults had no effect for a known reason, with that reason.
pub(crate) fn without_effect(
    effects: &Effects,
) -> impl Iterator<Item = (&'static str, &'static str)> {
    OF_SERVERS
        .iter()
        .filter_map(|it| Some((it.family().name, it.explain_no_effect(effects)?)))
}

impl Family {
    /// Returns whether it injects this built-in fault.
    pub fn has(&self, fault: ServerFault) -> bool {
        !self.is_user_defined() && self.strikes.contains(&fault.name())
    }

    pub(super) fn add_actions(&self, actions: &mut Actions<'_>) {
        if let Some(PlanRound::User(fault, _)) = self.variants.first().map(|it| it.plan) {
            return fault.add_actions(actions);
        }

        match COMMON
            .iter()
            .chain(OF_SERVERS)
            .find(|it| it.family().name == self.base_name())
        {
            Some(package) => package.add_actions(actions),
            // A user of the library has put this family together.
            None => actions.add_variants(Kind::Noise),
        }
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
                ServerFault::User(fault) => fault,
                ServerFault::Corruption(kind) => kind,
                ServerFault::Members(change) => change,
                ServerFault::Reset => &reset::Resets,
                ServerFault::Stop => &stop::Stops,
                ServerFault::SyncError => &sync_error::SyncErrors,
                ServerFault::Upgrade => &upgrade::Upgrades,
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
