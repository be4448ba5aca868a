//! The settings that a seed draws for a run in virtual time: its faults, its length and its machines' speed.
//!
//! Every eighth seed, beginning with 0, is *sequential*, like a run in real time: it has a few long faults, one after
//! another. In the others, short faults overlap, system calls trigger some of them, and threads are pre-empted.

pub use tribunal_engine::plan::ablation::Technique;
use tribunal_engine::plan::choices::SeedChoices;
use tribunal_engine::plan::nemesis::{
    AllowedFaults, Capability, Family, Selection, Topology, log_uniform,
};
use tribunal_engine::plan::stream::Stream;
use tribunal_engine::plan::workload;
use tribunal_engine::run::warm;
use tribunal_histories::{NodeId, NodeSet};
use tribunal_virtual_time::nodes::Timing;

use super::Plan;
use crate::Time;

/// The numbers of processors that nodes may see. With more than one, runtimes start more threads.
const PROCESSORS: [u32; 6] = [1, 1, 1, 1, 2, 4];

const TRUE_RATE_PPM: u32 = 1_000_000;

/// The choices that a seed makes before its run begins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RunProfile {
    pub(crate) choices: SeedChoices,
    pub(crate) has_overlap: bool,
    can_race: bool,
    pub(crate) time_limit_us: u64,
    pub(crate) processors: u32,
    pub(crate) timing: Timing,
    /// True if a connection waits for its next retransmission after a partition.
    pub(crate) backs_off: bool,
}

#[derive(Clone, Debug, Default)]
pub struct SearchOptions {
    /// True if the user has not chosen the length of a run, so that runs with overlap may be shorter or longer.
    pub shortens: bool,
    /// True if the user has not chosen the number of clients, so that a burst may have more.
    pub adds_clients: bool,
    pub without: Vec<Technique>,
}

impl SearchOptions {
    pub fn uses(&self, technique: Technique) -> bool {
        !self.without.contains(&technique)
    }
}

/// Returns whether a node must have recovered before any other fault begins. A cluster that loses two disks in a row
/// may lose data, and be correct.
fn needs_recovery(family: &Family) -> bool {
    family.needs.contains(&Capability::Wipe)
}

impl Plan {
    /// Draws the settings of a seed.
    pub(crate) fn profile(&self, seed: u64) -> RunProfile {
        let choices = SeedChoices::of(seed);
        let varies = self.time == Time::Virtual && !choices.is_sequential;
        let has_overlap = varies && self.allows_overlap();
        let is_short = has_overlap && self.search.shortens && self.search.uses(Technique::Overlap);
        let processors = *Stream::PROCESSORS.of(seed).pick(&PROCESSORS);

        // Warm runs extend themselves.
        let timers = self.settings.tables.faults.timers();
        let extension_us = if is_short && timers.is_reserved(choices) && !self.allows_warm_up() {
            timers.stated_wait_us()
        } else {
            0
        };

        RunProfile {
            choices,
            has_overlap,
            can_race: has_overlap && choices.sees_call_sites,
            time_limit_us: (self.options.time_limit_us >> u32::from(is_short)) + extension_us,
            processors: if varies { processors } else { 1 },
            timing: self.timing(seed, varies),
            backs_off: !has_overlap || warm::backs_off(seed),
        }
    }

    /// Returns the speed of each node's clocks, in millionths of the true speed. Leases fail at the extremes, so
    /// some clocks are as slow as the subject allows, and the others as fast.
    pub(crate) fn clock_rates_ppm(&self, seed: u64) -> Vec<u32> {
        let drift_ppm = self.settings.tables.faults.drift.map_or(0, |it| it.ppm);
        let mut draw = Stream::DRIFT.of(seed);
        let slow = match self.nodes {
            0 | 1 => draw.index(2),
            nodes => 1 + draw.index(nodes - 1),
        };

        let mut rates = vec![TRUE_RATE_PPM - drift_ppm; slow];
        rates.resize(self.nodes, TRUE_RATE_PPM + drift_ppm);
        draw.shuffle(&mut rates);
        rates
    }

    /// Lists the speeds of the clocks for a report, if they drift.
    pub(crate) fn describe_drift(&self, seed: u64) -> Option<String> {
        self.settings
            .tables
            .faults
            .drift
            .filter(|_| self.time == Time::Virtual)?;
        let rates = NodeId::all(self.nodes).zip(self.clock_rates_ppm(seed));
        let rates = rates
            .map(|(node, ppm)| format!("{node} at {}", f64::from(ppm) / f64::from(TRUE_RATE_PPM)));
        Some(format!(
            "The clocks drifted: {}.",
            Vec::from_iter(rates).join(", ")
        ))
    }

    /// Returns whether any seed tests the installation. Few entry points and `first_` commands sync what they install.
    pub(crate) fn can_test_installation(&self) -> bool {
        self.settings.templates.is_empty() && !self.settings.has_containers()
    }

    /// Returns whether the faults of any seed overlap.
    pub(super) fn allows_overlap(&self) -> bool {
        self.time == Time::Virtual
            && self.schedule.is_empty()
            && self.repeated.is_none()
            && self.trial.is_none()
            && !self.nemesis.is_for_leaders()
            && !self.nemesis.families().into_iter().any(needs_recovery)
    }

    /// Returns the options of the workload for a seed.
    pub(crate) fn options_of(&self, seed: u64) -> workload::Options {
        workload::Options {
            time_limit_us: self.profile(seed).time_limit_us,
            ..self.options
        }
    }

    pub(crate) fn allowed_faults(&self, seed: u64) -> Option<AllowedFaults> {
        let mut families = self
            .nemesis
            .chosen(&self.catalog, &self.capabilities(), seed)
            .ok()?;
        families.retain(|(family, _)| !needs_recovery(family));
        let noticeable_us = self.settings.pace.fault_us.1;
        let nodes = self.settings.exposed_nodes().max(1);
        let is_limited = self.settings.tables.faults.last_ms.is_some();
        let profile = self.profile(seed);
        profile.has_overlap.then(|| AllowedFaults {
            families,
            needs_all: !matches!(self.nemesis, Selection::All),
            nodes,
            topology: self.topology(),
            down_max: self
                .settings
                .tables
                .faults
                .down_max
                .map_or(nodes, |it| it.among(nodes)),
            members: Default::default(),
            noticeable_us,
            longest_us: if is_limited { noticeable_us } else { u64::MAX },
            operation_us: self.gap_us(),
            time_scale_us: None,
            recovery_us: 0,
            own_fault_us: self.settings.pace.fault_us,
            jump_max_us: self.jump_max_us(),
            begin_us: 0,
            end_us: profile.time_limit_us,
            timers: self.settings.tables.faults.timers(),
            without: self.search.without.clone(),
            has_aimed: self.search.uses(Technique::Aim),
            can_race: profile.can_race,
            has_locks: self.search.uses(Technique::Locks),
            has_clients: self.has_clients(),
        })
    }

    pub(super) fn topology(&self) -> Topology {
        let tables = &self.settings.tables;
        if self.settings.exposed_nodes() <= 1 {
            Topology::Single
        } else if self.settings.watches_leader()
            || tables.events.is_some()
            || self.replica_sets(NodeSet::EMPTY).len() == 1
        {
            Topology::Replicas
        } else {
            Topology::Services
        }
    }

    fn timing(&self, seed: u64, varies: bool) -> Timing {
        let mut draw = Stream::DISK_LATENCY.of(seed);
        let (write_us, sync_us) = match (self.search.uses(Technique::Latency), varies) {
            (false, _) => (0, 0),
            (true, false) => (20, 500),
            (true, true) => (
                log_uniform(&mut draw, 4, 1_024),
                log_uniform(&mut draw, 250, 16_000),
            ),
        };

        let rare_work_us = u64::from(sync_us > 0 && varies) * warm::rare_work_us(seed);

        let mut draw = Stream::PREEMPTION.of(seed);
        // The first number decides on the interval.
        draw.next_u64();
        let preempts = varies && self.search.uses(Technique::Aim);
        Timing {
            write_us,
            sync_us,
            rare_work_us,
            preemption_every: if preempts {
                warm::preemption_every(seed)
            } else {
                0
            },
            preemption_us: log_uniform(&mut draw, 1_000, 128_000),
        }
    }
}
