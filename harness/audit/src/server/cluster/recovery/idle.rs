//! Lets the healed system grow old: it is left alone for minutes, so that its long timers expire, and then gets a
//! [soak](tribunal_engine::recovery::soak).
//!
//! For example, a recovery forgets to start the timer that renews a lease. The node serves for 30 s after its restart, and
//! a run ends long before that. After three idle minutes, it refuses the probes.

use tribunal_engine::recovery::{Recoverable, soak};
use tribunal_virtual_time::nodes;

use super::Recovery;
use crate::server::judge::is_violated_so_far;

pub(crate) const IDLE_MAX_US: u64 = 180_000_000;

/// The waits of nodes that idling may cost, which take a second or two of CPU time. Every second run that idles may have
/// twice as many, every fourth four times as many, and so on.
const WAITS: u64 = 12_000;

/// The operations of a soak. Their number doubles like that of the waits, up to this many times.
const SOAK_OPERATIONS: usize = 1_000;
const SOAK_DOUBLINGS_MAX: u32 = 4;

/// The time between two counts of those waits.
const STEP_US: u64 = 5_000_000;

impl Recovery<'_> {
    /// Returns the number of the run among those that idle, if it does and has not failed already. The user's own
    /// operations and checkers may expect data to expire, and so may a session.
    fn idle_turn(&self) -> Option<u64> {
        let (run, plan) = (&self.cluster.run, &self.cluster.run.plan);
        let keeps_data = plan.has_probes()
            && !plan.has_own_workload()
            && plan.settings.tables.checker.is_empty()
            && !plan.declarations().has_sessions()
            && !plan.declarations().has_logs();
        // A script has the later reads, with their times.
        let is_drawn = !run.is_scripted() && plan.trial.is_none();
        let turn = run.profile.choices.idle_turn;
        turn.filter(|_| keeps_data && is_drawn && plan.may_extend())
            .filter(|_| self.can_probe() && run.recovery.stalls.is_empty())
            .filter(|_| !is_violated_so_far(plan, run.log.events(), &[]))
    }

    /// Idles, if this run does that. Returns whether it has.
    pub(super) fn idle(&mut self) -> bool {
        let Some(turn) = self.idle_turn() else {
            return false;
        };

        let waits = || nodes::waits().unwrap_or(u64::MAX);
        let waits_max = waits().saturating_add(WAITS << turn.trailing_ones().min(16));
        let end_us = self.now_us() + IDLE_MAX_US;
        while self.now_us() < end_us && waits() < waits_max && self.can_probe() {
            self.pause(STEP_US);
        }

        self.record_mut().end_streaks();
        self.can_probe()
    }

    /// Makes a soak in a run that idles, unless that could leave workers with a backlog.
    pub(super) fn soak(&mut self) {
        let may_have_backlog = self.cluster.run.plan.may_have_backlog();
        if let Some(turn) = self.idle_turn().filter(|_| !may_have_backlog) {
            let doublings = turn.trailing_ones().min(SOAK_DOUBLINGS_MAX);
            soak::run(self, SOAK_OPERATIONS << doublings);
        }
    }
}
