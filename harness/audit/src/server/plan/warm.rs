//! The settings of a server's [warm runs](tribunal_engine::run::warm).

use tribunal_engine::plan::lineage::Depth;
use tribunal_engine::plan::nemesis::Capability;
use tribunal_engine::run::values::tokens;
use tribunal_engine::run::warm::WarmOptions;

use super::{Plan, RunProfile, Technique};
use crate::Time;
use crate::world::RunInput;
use crate::world::{ValueLimit, ValueProbe};

/// The most updates in the warm-up of containers. They have no snapshots, so each run pays for it.
const UPDATES_WITHOUT_SNAPSHOT: u64 = 100;

impl Plan {
    /// Returns whether a search may choose warm runs. Test commands have phases of their own, and a required share of
    /// successes would be met by the warm-up alone. Without clients, a warm-up is only useful for long waits.
    pub(crate) fn allows_warm_up(&self) -> bool {
        self.allows_overlap()
            && (self.has_clients() || self.search.shortens)
            && self.settings.templates.is_empty()
            && self.availability.is_none()
            && self.search.uses(Technique::Overlap)
            && self.search.uses(Technique::WarmUp)
    }

    /// Returns the profile with which a run begins. A warm-up has the speed of a sequential run,
    /// and no backoff, which would distort its measurements.
    pub(crate) fn initial_profile(&self, seed: u64, input: &RunInput) -> RunProfile {
        let mut profile = self.profile(seed);
        if input.is_warm {
            (profile.timing, profile.backs_off) = (self.profile(0).timing, false);
        }
        profile
    }

    /// Returns the options of a run, if it is warm or follows rounds. `listed` limits the number of its operations.
    pub(crate) fn warm_options(
        &self,
        seed: u64,
        input: &RunInput,
        start_us: u64,
        listed: Option<usize>,
        client_start_us: u64,
    ) -> Option<WarmOptions> {
        if !input.is_steered() {
            return None;
        }

        let mut depth = self.profile(seed).choices.warm_up_depth;
        if !self.search.uses(Technique::Depth) {
            depth = Depth::default();
        } else if self.settings.has_mounts() {
            depth.updates = UPDATES_WITHOUT_SNAPSHOT;
        }

        Some(WarmOptions {
            faults: self.allowed_faults(seed)?,
            clients: self.client_nodes(),
            placed: self.placed_threads(client_start_us),
            declarations: self.declarations(),
            depth,
            operations_max: self.options.operations.min(listed.unwrap_or(usize::MAX)),
            start_us,
            keeps_rate: self.may_have_backlog(),
            may_extend: self.search.shortens,
        })
    }

    /// Returns whether a checker may expect background work to be done in time. A higher rate would leave a backlog.
    pub(crate) fn may_have_backlog(&self) -> bool {
        let tables = &self.settings.tables;
        let waits = tables.faults.settle_ms.is_some() || self.settings.has_names();
        waits && !tables.checker.is_empty() || !self.settings.eventually_limit().is_zero()
    }

    /// Returns whether warm runs write tokens, and [follow them to the disks](tribunal_engine::run::values).
    pub(crate) fn follows_values(&self) -> bool {
        let bytes_max = self.settings.tables.faults.value_bytes_max;
        self.time == Time::Virtual
            && self.declarations().large_write.is_some()
            && bytes_max.is_none_or(|it| it == 0 || it >= tokens::DIGITS as u64)
            && self.capabilities().contains(&Capability::Kill)
            && self.search.uses(Technique::Values)
    }

    pub(crate) fn limit_of_values(&self) -> ValueLimit {
        let tables = &self.settings.tables;
        let Some(write) = self.declarations().large_write else {
            return ValueLimit::Known(0);
        };
        match tables.faults.value_bytes_max {
            Some(bytes) => ValueLimit::Known(bytes),
            // The user's programs may expect numbers in histories and logs.
            None if !tables.checker.is_empty() || tables.events.is_some() => ValueLimit::Known(0),
            None if tables.output.eventually_ms.is_some() => ValueLimit::Known(0),
            None => ValueLimit::Probed(ValueProbe {
                write,
                key: (self.workload.keys)(&self.options).remove(0),
                readers: self.clients().min(self.settings.served_nodes()),
            }),
        }
    }
}
