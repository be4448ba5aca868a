//! The faults that an audit allows, and the lanes of call triggers that a seed draws from them.

use std::iter::repeat_n;

use tribunal_protocols::draw::Draw;

use super::call_faults::{CallFault, FAULTS, HOLD_THREAD, ISOLATE};
use super::call_lanes::{CallLane, Strategy};
use crate::nemesis::family::{Family, Variant};
use crate::nemesis::fault::DiskLoss;
use crate::nemesis::pace::{SHORTEST_US, log_uniform};

/// The most operations that may begin while a thread is held in a race.
const RACE_OPERATIONS: u64 = 16;

/// The names of the variants of `disk` that are power failures.
const LOSSES: [(&str, DiskLoss); 4] = [
    ("lose", DiskLoss::All),
    ("suffix", DiskLoss::Suffix),
    ("torn", DiskLoss::Torn),
    ("reorder", DiskLoss::Reorder),
];

/// The limits within which overlapping faults are drawn.
#[derive(Clone, Debug)]
pub struct AllowedFaults {
    /// The families with their variants.
    pub families: Vec<(&'static Family, Vec<&'static Variant>)>,
    /// True if each family must occur, because the user has named it.
    pub needs_all: bool,
    /// The number of nodes that faults may hit.
    pub nodes: usize,
    /// The duration of a fault that the server notices.
    pub noticeable_us: u64,
    /// The duration of the longest fault.
    pub longest_us: u64,
    /// The mean time between two operations.
    pub operation_us: u64,
    /// When the phase with faults ends.
    pub end_us: u64,
    /// True if some lanes may wait for times.
    pub has_timed: bool,
    /// True if some lanes may wait for system calls.
    pub has_aimed: bool,
    /// True if triggers can wait for any call of a node with several threads.
    pub can_race: bool,
}

/// The kind of bug that a run looks for. One fault can mask another, so all but the first have hardly any other faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Focus {
    /// Faults of several kinds overlap.
    Broad,
    /// Nodes crash often, and restart quickly.
    Crash,
    /// One kind of fault follows a role from node to node.
    Chase,
    /// Threads are held.
    Race,
}

impl AllowedFaults {
    /// Returns the focus of a style. They take turns, so that a short search has each.
    pub(super) fn focus(&self, style: u64) -> Focus {
        let can_race = self.can_race && self.allows(&HOLD_THREAD);
        let can_crash = FAULTS.iter().any(|it| it.is_crash() && self.allows(it));
        match (style % 8, self.nodes > 1 && self.has_aimed) {
            (3 | 7, _) | (5, false) if can_race => Focus::Race,
            (4, _) | (2, false) if can_crash => Focus::Crash,
            (2 | 6 | 7, true) => Focus::Chase,
            _ => Focus::Broad,
        }
    }

    pub(super) fn losses(&self) -> Vec<DiskLoss> {
        let disks = self
            .families
            .iter()
            .filter(|(family, _)| family.name.split(':').next() == Some("disk"));
        let variants: Vec<_> = disks.flat_map(|(_, variants)| variants).collect();
        let losses = LOSSES
            .iter()
            .filter(|(name, _)| variants.iter().any(|it| it.name == *name));
        losses.map(|(_, loss)| *loss).collect()
    }

    /// Returns whether a fault belongs to the selected faults. Of single variants, only power failures are aimed.
    fn allows(&self, fault: &CallFault) -> bool {
        let is_selected = |name: &&str| match *name {
            "disk" => !self.losses().is_empty(),
            "disk:torn" => self.losses().contains(&DiskLoss::Torn),
            "partition" if self.nodes == 1 => false,
            name => self.families.iter().any(|(family, _)| family.name == name),
        };
        self.has_aimed && fault.families.iter().any(is_selected)
    }

    /// Draws the lanes of call triggers for a run with this time scale.
    pub(super) fn lanes(
        &self,
        focus: Focus,
        [time_scale_us, begin_us]: [u64; 2],
        rng: &mut Draw,
    ) -> Vec<CallLane> {
        let weights = FAULTS
            .each_ref()
            .map(|it| it.weight * u32::from(self.allows(it)));
        if weights.iter().all(|weight| *weight == 0) {
            return Vec::new();
        }

        let lanes = match focus {
            Focus::Broad => rng.between(2, 4),
            Focus::Crash | Focus::Chase | Focus::Race => 1,
        };
        let lane = |_| match focus {
            Focus::Broad => {
                let faults = (0..rng.between(1, 2)).map(|_| &FAULTS[rng.weighted(&weights)]);
                let faults = faults.collect();
                let rare_ppm = *rng.pick(&[250_000, 750_000, 1_000_000]);
                CallLane::new(faults, Strategy::Scatter { rare_ppm }, begin_us)
            }
            Focus::Crash => {
                let crashes = FAULTS.iter().zip(weights).filter(|(it, _)| it.is_crash());
                let crashes = crashes.flat_map(|(it, weight)| repeat_n(it, weight as usize));
                CallLane::new(crashes.collect(), Strategy::Crash, begin_us)
            }
            Focus::Chase => {
                // An isolated node keeps its state and its clients, so it disagrees with the others for longest.
                let fault = if self.allows(&ISOLATE) && rng.chance(666_000) {
                    &ISOLATE
                } else {
                    &FAULTS[rng.weighted(&weights)]
                };
                let strategy = Strategy::Chase {
                    silence_us: log_uniform(rng, time_scale_us / 16, time_scale_us / 2),
                    point: None,
                    victim: None,
                };
                CallLane::new(vec![fault], strategy, begin_us)
            }
            Focus::Race => {
                // Long and frequent holds let more happen in one race, but starve the operations that wait for locks.
                // Bugs need either kind, so each gets half of the races.
                let step_us = self.operation_us.max(4 * SHORTEST_US);
                let most_us = RACE_OPERATIONS * step_us;
                let (longest_us, overlaps) = if rng.chance(500_000) {
                    (log_uniform(rng, 2 * step_us, most_us), [4, 8, 16])
                } else {
                    (log_uniform(rng, step_us / 4, most_us / 2), [2, 4, 8])
                };
                let longest_us = longest_us.min(self.noticeable_us);
                let strategy = Strategy::Race {
                    longest_us,
                    mean_us: longest_us / rng.pick(&overlaps),
                };
                CallLane::new(vec![&HOLD_THREAD], strategy, begin_us)
            }
        };
        (0..lanes).map(lane).collect()
    }
}
