//! The faults that a test allows.

use std::collections::BTreeSet;

use tribunal_core::draw::Draw;

use super::timers::Timers;
use crate::plan::ablation::Technique;
use crate::plan::nemesis::family::{Family, FamilyKind, Variant};
use crate::plan::nemesis::fault::{DiskLoss, ServerFault};
use crate::plan::nemesis::members::Members;
use crate::plan::nemesis::pace::SHORTEST_US;
use crate::plan::nemesis::targets::Targets;

/// A family with its allowed variants.
pub(super) type AllowedFamily = (&'static Family, Vec<&'static Variant>);

/// The way in which a system's nodes relate to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topology {
    Single,
    Replicas,
    /// Different programs without a leader, such as a database, an API and workers.
    Services,
    /// The nodes of an async service. Regression files name their runs by seeds, so their profiles must not change.
    Tasks,
}

/// The limits within which overlapping faults are drawn.
#[derive(Clone, Debug)]
pub struct AllowedFaults {
    /// The families with their variants.
    pub families: Vec<AllowedFamily>,
    /// True if each family must occur, because the user has named it.
    pub needs_all: bool,
    /// The number of nodes that faults may hit.
    pub nodes: usize,
    pub topology: Topology,
    /// The most nodes that may be down at once.
    pub down_max: usize,
    /// The current members. The nemesis keeps this up to date.
    pub members: Members,
    /// The duration of a fault that the server notices.
    pub noticeable_us: u64,
    /// The duration of the longest fault.
    pub longest_us: u64,
    /// The mean time between two operations.
    pub operation_us: u64,
    /// The time in which the cluster reacts to a fault, if that is known. Otherwise each seed guesses it.
    pub time_scale_us: Option<u64>,
    /// The time that a restarted node needs to serve again, or 0 if that is unknown.
    pub recovery_us: u64,
    /// The shortest and the longest of the user's own faults.
    pub own_fault_us: (u64, u64),
    /// The largest jump of a clock.
    pub jump_max_us: u64,
    /// When the phase with faults begins, and when it ends.
    pub begin_us: u64,
    pub end_us: u64,
    pub timers: Timers,
    /// The parts of the search that an ablation switches off.
    pub without: Vec<Technique>,
    /// True if some lanes may wait for system calls.
    pub has_aimed: bool,
    /// True if triggers can wait for any call of a node with several threads.
    pub can_race: bool,
    /// True if triggers can wait for locks.
    pub has_locks: bool,
    /// True if clients show the progress of the cluster.
    pub has_clients: bool,
}

impl AllowedFaults {
    /// Returns the limits for a runtime that sees no system calls.
    pub fn timed(
        families: Vec<AllowedFamily>,
        nodes: usize,
        noticeable_us: u64,
        end_us: u64,
    ) -> Self {
        Self {
            families,
            needs_all: false,
            nodes,
            topology: if nodes == 1 {
                Topology::Single
            } else {
                Topology::Replicas
            },
            down_max: nodes,
            members: Members::default(),
            noticeable_us,
            longest_us: u64::MAX,
            operation_us: 20_000,
            time_scale_us: None,
            recovery_us: 0,
            own_fault_us: (noticeable_us, noticeable_us),
            jump_max_us: 512_000,
            begin_us: 0,
            end_us,
            timers: Timers::default(),
            without: Vec::new(),
            has_aimed: false,
            can_race: false,
            has_locks: false,
            has_clients: true,
        }
    }

    /// Returns whether a family is selected as a whole.
    pub(crate) fn has(&self, kind: FamilyKind) -> bool {
        self.name_of(kind).is_some()
    }

    /// Returns the name of a family that is selected as a whole.
    pub(super) fn name_of(&self, kind: FamilyKind) -> Option<&'static str> {
        let mut families = self.families.iter().map(|it| it.0);
        Some(families.find(|it| it.kind == kind && it.is_whole())?.name)
    }

    /// Returns whether a family, or a selected variant of it, may hit any single node.
    pub(crate) fn can_hit_one(&self, kind: FamilyKind) -> bool {
        let mut families = self.families.iter().filter(|it| it.0.kind == kind);
        families.any(|(family, _)| match family.selected_targets() {
            Some(Targets::One) => true,
            Some(Targets::Minority) => self.nodes > 2,
            _ => family.is_whole(),
        })
    }

    /// Returns a fault that may reset the connections of any single node.
    pub(super) fn reset_of_one(&self) -> Option<ServerFault> {
        let mut specs = self.families.iter().filter_map(|it| it.0.spec());
        let reset =
            specs.find(|it| it.resets_connections && self.can_hit_one(FamilyKind::Server(it)));
        Some(reset?.fault())
    }

    /// Returns whether a minority can be taken away while clients go on.
    pub(super) fn can_rotate(&self) -> bool {
        let outages = [FamilyKind::Partition, FamilyKind::Pause, FamilyKind::Kill];
        let has_outages = outages.into_iter().any(|it| self.can_hit_one(it));
        // A cold run must have each family that the user has named, and the minority would use up `down_max`.
        let needs_room =
            self.needs_all && self.time_scale_us.is_none() && self.down_max < self.nodes;
        self.nodes >= 3
            && !needs_room
            && self.has_clients
            && has_outages
            && self.uses(Technique::Overlap)
    }

    /// Returns the size of the largest minority of this many members that may be away.
    pub(super) fn minority_of(&self, members: usize) -> usize {
        let is_for_one = self
            .families
            .iter()
            .any(|it| it.0.selected_targets() == Some(Targets::One));
        let most = if is_for_one { 1 } else { self.down_max };
        (members.saturating_sub(1) / 2).min(most).max(1)
    }

    pub(crate) fn guess_time_scale_us(&self, rng: &mut Draw) -> u64 {
        (self.noticeable_us >> rng.between(1, 3)).min((self.end_us - self.begin_us) / 8)
    }

    /// Draws what the disks lose in a crash of all nodes. Returns `None` if there may be no such crash.
    pub(crate) fn crash_of_all(&self, rng: &mut Draw) -> Option<DiskLoss> {
        let mut losses = self.losses();
        losses.extend(self.has(FamilyKind::Kill).then_some(DiskLoss::Nothing));
        (!losses.is_empty()).then(|| *rng.pick(&losses))
    }

    /// Shortens a fault that would last longer than the subject file allows, or than the phase with faults.
    pub(super) fn limited(&self, duration_us: u64, now_us: u64) -> u64 {
        let left_us = self.end_us.saturating_sub(now_us);
        duration_us
            .min(self.longest_us)
            .min(left_us)
            .max(SHORTEST_US)
    }

    pub(crate) fn uses(&self, technique: Technique) -> bool {
        !self.without.contains(&technique)
    }

    pub(crate) fn losses(&self) -> Vec<DiskLoss> {
        let variants = self.families.iter().flat_map(|(_, variants)| variants);
        let losses = BTreeSet::from_iter(variants.filter_map(|it| it.loss()));
        losses.into_iter().collect()
    }
}
