//! The faults that an audit allows, and the lanes of aimed faults that a seed draws from them.

use std::iter::repeat_n;

use tribunal_engine::nemesis::{DiskLoss, Family, Variant};
use tribunal_protocols::draw::Draw;
use tribunal_virtual_time::hosts::NOWHERE;

use super::lanes::{Aim, AimedLane};
use super::mix::{SHORTEST_US, spread};
use super::strikes::{HOLD_THREAD, ISOLATE, STRIKES, Strike};

/// The most operations that may begin while a thread is held in a race.
const RACE_OPERATIONS: u64 = 16;

/// The names of the variants of `disk` that are power failures.
const LOSSES: [(&str, DiskLoss); 4] = [
    ("lose", DiskLoss::All),
    ("suffix", DiskLoss::Suffix),
    ("torn", DiskLoss::Torn),
    ("reorder", DiskLoss::Reorder),
];

/// The choices from which a mix is drawn.
#[derive(Clone, Debug)]
pub(crate) struct Ingredients {
    /// The families with their variants.
    pub(crate) families: Vec<(&'static Family, Vec<&'static Variant>)>,
    /// True if each family must occur, because the user has named it.
    pub(crate) needs_all: bool,
    pub(crate) nodes: usize,
    /// The duration of a fault that the server notices, and that of the longest fault.
    pub(crate) scale_us: u64,
    pub(crate) longest_us: u64,
    /// The mean time between two operations.
    pub(crate) operation_us: u64,
    /// When the phase with faults ends.
    pub(crate) end_us: u64,
    pub(crate) has_timed: bool,
    pub(crate) has_aimed: bool,
    /// True if traps can wait for any call of a node with several threads.
    pub(crate) can_race: bool,
}

/// The kind of bug that a mix looks for. One fault can mask another, so all but the first have hardly any other faults.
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

impl Ingredients {
    /// Returns the focus of a style. They take turns, so that a short search has each.
    pub(super) fn focus(&self, style: u64) -> Focus {
        let can_race = self.can_race && self.allows(&HOLD_THREAD);
        let can_crash = STRIKES.iter().any(|it| it.is_crash() && self.allows(it));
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

    /// Returns whether a strike belongs to the selected faults. Of single variants, only power failures are aimed.
    fn allows(&self, strike: &Strike) -> bool {
        let is_selected = |name: &&str| match *name {
            "disk" => !self.losses().is_empty(),
            "disk:torn" => self.losses().contains(&DiskLoss::Torn),
            "partition" if self.nodes == 1 => false,
            name => self.families.iter().any(|(family, _)| family.name == name),
        };
        self.has_aimed && strike.families.iter().any(is_selected)
    }

    /// Draws the lanes of aimed faults for a mix with this tempo.
    pub(super) fn lanes(
        &self,
        focus: Focus,
        [tempo_us, begin_us]: [u64; 2],
        draw: &mut Draw,
    ) -> Vec<AimedLane> {
        let weights = STRIKES
            .each_ref()
            .map(|it| it.weight * u32::from(self.allows(it)));
        if weights.iter().all(|weight| *weight == 0) {
            return Vec::new();
        }

        let lanes = match focus {
            Focus::Broad => draw.between(2, 4),
            Focus::Crash | Focus::Chase | Focus::Race => 1,
        };
        let lane = |_| match focus {
            Focus::Broad => {
                let strikes = (0..draw.between(1, 2)).map(|_| &STRIKES[draw.weighted(&weights)]);
                let strikes = strikes.collect();
                let rare_ppm = *draw.pick(&[250_000, 750_000, 1_000_000]);
                AimedLane::new(strikes, Aim::Scatter { rare_ppm }, begin_us)
            }
            Focus::Crash => {
                let crashes = STRIKES.iter().zip(weights).filter(|(it, _)| it.is_crash());
                let crashes = crashes.flat_map(|(it, weight)| repeat_n(it, weight as usize));
                AimedLane::new(crashes.collect(), Aim::Crash, begin_us)
            }
            Focus::Chase => {
                // An isolated node keeps its state and its clients, so it disagrees with the others for longest.
                let strike = if self.allows(&ISOLATE) && draw.chance(666_000) {
                    &ISOLATE
                } else {
                    &STRIKES[draw.weighted(&weights)]
                };
                let aim = Aim::Chase {
                    silence_us: spread(draw, tempo_us / 16, tempo_us / 2),
                    point: None,
                    victim: NOWHERE,
                };
                AimedLane::new(vec![strike], aim, begin_us)
            }
            Focus::Race => {
                // Long and frequent holds let more happen in one race, but starve the operations that wait for locks.
                // Bugs need either kind, so each gets half of the races.
                let step_us = self.operation_us.max(4 * SHORTEST_US);
                let most_us = RACE_OPERATIONS * step_us;
                let (longest_us, overlaps) = if draw.chance(500_000) {
                    (spread(draw, 2 * step_us, most_us), [4, 8, 16])
                } else {
                    (spread(draw, step_us / 4, most_us / 2), [2, 4, 8])
                };
                let longest_us = longest_us.min(self.scale_us);
                let aim = Aim::Race {
                    longest_us,
                    mean_us: longest_us / draw.pick(&overlaps),
                };
                AimedLane::new(vec![&HOLD_THREAD], aim, begin_us)
            }
        };
        (0..lanes).map(lane).collect()
    }
}
