//! The time that a subject gets to start, to answer and to recover.

use std::time::Duration;

use super::{JOB_TIMEOUT, SETUP_WAIT, Settings};

/// Progress and further probes can make a recovery last this many times its limit.
const RECOVERY_WAITS_MAX: u64 = 8;

/// The outage of each node may add a rest, a failover and its return.
const WAITS_PER_OUTAGE: u64 = 3;

impl Settings {
    /// Returns the longest timeout of a health check.
    pub(crate) fn health_timeout(&self) -> Duration {
        self.groups
            .iter()
            .map(|it| it.health.timeout)
            .max()
            .unwrap_or_default()
    }

    /// Returns the time for which a run in virtual time waits for stated timers, and until the system works again.
    pub fn recovery_limit(&self) -> Duration {
        Duration::from_micros(
            (RECOVERY_WAITS_MAX + WAITS_PER_OUTAGE * self.nodes as u64) * self.recovery_limit_us()
                + self.tables.faults.timers().stated_wait_us(),
        )
    }

    /// Returns the time within which each part must make progress. It covers every wait that the file asks for.
    pub(crate) fn recovery_limit_us(&self) -> u64 {
        let faults = &self.tables.faults;
        let waits_us = faults.settle_us().max(self.eventually_us());
        let waits_us = waits_us.max(faults.timers().stated_wait_us());
        waits_us.max(faults.recovery_us())
    }

    /// Returns the time for which a run in real time waits, if the file says how long the system may need.
    pub(crate) fn declared_recovery_us(&self) -> Option<u64> {
        let faults = &self.tables.faults;
        let declared_us = faults.declared_recovery_us().unwrap_or_default();
        let limit_us = declared_us.max(self.eventually_us());
        (limit_us > 0).then(|| limit_us.max(faults.settle_us()))
    }

    fn eventually_us(&self) -> u64 {
        u64::try_from(self.eventually_limit().as_micros()).unwrap_or(u64::MAX)
    }

    /// Returns the longest time for which a run waits for its checkers and the properties of its output.
    pub(crate) fn eventually_limit(&self) -> Duration {
        let limits_ms = self
            .tables
            .checker
            .values()
            .filter_map(|it| it.eventually_ms)
            .chain(self.tables.output.eventually_ms);
        Duration::from_millis(limits_ms.max().map_or(0, |it| it.get().into()))
    }

    /// Returns the longest possible time of a run outside its time limit, as far as the file decides it.
    pub fn start_limit(&self) -> Duration {
        let setup = self.tables.setup.as_ref();
        let setup_ms = setup.map_or(0, |setup| *setup.timeout_ms.get_ref());
        let groups = self.groups.iter().map(|it| {
            if it.is_job {
                JOB_TIMEOUT
            } else if it.may_be_job {
                it.health.timeout + SETUP_WAIT
            } else {
                it.health.timeout
            }
        });
        // A run may wait for the end of the setup, for its first command, for its drivers, and for its last command.
        let commands =
            self.tables.template.timeout() * if self.templates.is_empty() { 0 } else { 4 };
        groups.sum::<Duration>()
            + self.health_timeout()
            + Duration::from_millis(setup_ms)
            + commands + self.operator_limit()
            + self.eventually_limit()
            + self.groups.iter().map(|it| it.restart.wait_max()).max().unwrap_or_default()
            // The system may settle both before and after the probes.
            + 2 * Duration::from_micros(self.tables.faults.settle_us())
            + Duration::from_micros(RECOVERY_WAITS_MAX * self.declared_recovery_us().unwrap_or_default())
            + Duration::from_millis(self.tables.checker.values().filter_map(|it| it.stable_ms).max().unwrap_or(0).into())
    }

    /// Returns how long a client waits for an answer, in microseconds.
    pub(crate) fn timeout_us(&self) -> u64 {
        self.tables.client.get_ref().timeout_ms.get_ref() * 1_000
    }
}
