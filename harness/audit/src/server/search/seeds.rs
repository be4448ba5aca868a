//! The settings that a seed draws for a run in virtual time: its mix of faults, its length and its machines' speed.

use tribunal_engine::nemesis::{Capability, Family, Selection};
use tribunal_engine::workload;
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_virtual_time::nodes::{Timing, sees_call_sites};

use super::ingredients::Ingredients;
use super::mix::spread;
use crate::Time;
use crate::server::plan::Plan;

/// One in this many seeds is patient.
const PATIENT_EVERY: u64 = 8;

/// A part of the search that can be switched off, to measure what it gains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Technique {
    /// Writes and syncs take time
    Latency,
    /// Timed faults overlap and vary in length
    Overlap,
    /// Faults are aimed at calls, and threads are pre-empted
    Aim,
    /// Runs branch where they reach something new
    Feedback,
}

#[derive(Clone, Debug, Default)]
pub struct SearchOptions {
    /// True if the user has not chosen the length of a run, so that mixed runs may be shorter.
    pub shortens: bool,
    pub without: Vec<Technique>,
}

impl SearchOptions {
    pub fn uses(&self, technique: Technique) -> bool {
        !self.without.contains(&technique)
    }
}

/// Returns whether a node must have recovered before any other fault begins. A cluster that loses two disks in a row
/// may lose data, and be correct.
fn needs_patience(family: &Family) -> bool {
    let mut needs = family.needs.iter();
    needs.any(|need| [Capability::Wipe, Capability::Space].contains(need))
}

impl Plan {
    /// Returns whether a seed varies more than a run in real time can.
    fn varies(&self, seed: u64) -> bool {
        self.time == Time::Virtual && !seed.is_multiple_of(PATIENT_EVERY)
    }

    /// Returns whether the faults of a seed come from a mix.
    pub(crate) fn is_mixed(&self, seed: u64) -> bool {
        self.varies(seed)
            && self.schedule.is_empty()
            && self.repeated.is_none()
            && self.trial.is_none()
            && !self.nemesis.is_for_leaders()
            && !self.nemesis.families().into_iter().any(needs_patience)
    }

    /// Returns the options of the workload for a seed.
    pub(crate) fn options_of(&self, seed: u64) -> workload::Options {
        let is_short =
            self.search.shortens && self.is_mixed(seed) && self.search.uses(Technique::Overlap);
        workload::Options {
            time_limit_us: self.options.time_limit_us >> u32::from(is_short),
            ..self.options
        }
    }

    /// Returns the families of a mixed seed that the nemesis runs. The user's own faults keep their usual pace.
    pub(crate) fn unmixed(&self, seed: u64) -> Option<Selection> {
        if !self.is_mixed(seed) || !self.search.uses(Technique::Overlap) {
            return None;
        }
        let chosen = self
            .nemesis
            .chosen(&self.capabilities(), seed)
            .ok()?
            .into_iter();
        let own = chosen
            .map(|(family, _)| family)
            .filter(|family| family.needs.contains(&Capability::Own));
        Some(Selection::Families(own.collect()))
    }

    pub(super) fn ingredients(&self, seed: u64) -> Option<Ingredients> {
        let mut families = self.nemesis.chosen(&self.capabilities(), seed).ok()?;
        families.retain(|(family, _)| {
            !needs_patience(family) && !family.needs.contains(&Capability::Own)
        });
        let scale_us = self.settings.pace.fault_us.1;
        let is_limited = self.settings.tables.faults.last_ms.is_some();
        self.is_mixed(seed).then(|| Ingredients {
            families,
            needs_all: !matches!(self.nemesis, Selection::All),
            nodes: self.settings.exposed_nodes().max(1),
            scale_us,
            longest_us: if is_limited { scale_us } else { u64::MAX },
            operation_us: 1_000_000 / u64::from(self.options.rate_per_s.max(1)),
            end_us: self.options_of(seed).time_limit_us,
            has_timed: self.search.uses(Technique::Overlap),
            has_aimed: self.search.uses(Technique::Aim),
            can_race: sees_call_sites(seed),
        })
    }

    pub(super) fn timing(&self, seed: u64) -> Timing {
        let mut draw = Draw::keyed(seed, Domain::Disk, u64::MAX, 0);
        let (write_us, sync_us) = match (self.search.uses(Technique::Latency), self.varies(seed)) {
            (false, _) => (0, 0),
            (true, false) => (20, 500),
            (true, true) => (spread(&mut draw, 4, 1_024), spread(&mut draw, 250, 16_000)),
        };

        let mut draw = Draw::keyed(seed, Domain::Order, u64::MAX, 0);
        let preempts = self.varies(seed) && self.search.uses(Technique::Aim);
        Timing {
            write_us,
            sync_us,
            preemption_every: if preempts {
                *draw.pick(&[0, 16, 64, 256])
            } else {
                0
            },
            preemption_us: spread(&mut draw, 1_000, 128_000),
        }
    }

    /// Returns the number of processors that the nodes of a seed see. With more than one, runtimes start more threads.
    pub(crate) fn processors(&self, seed: u64) -> u32 {
        let mut draw = Draw::keyed(seed, Domain::Order, u64::MAX, 1);
        if self.varies(seed) {
            *draw.pick(&[1, 1, 1, 1, 2, 4])
        } else {
            1
        }
    }
}
