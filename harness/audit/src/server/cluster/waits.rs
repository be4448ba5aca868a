//! Lets the nodes run on after the last operation: for `eventually_ms` of `[output]`, and until restarted nodes stay up.

use std::time::Duration;

use tribunal_engine::run::system::drive::{Driven, End};

use super::Cluster;
use crate::Time;
use crate::ending::ending;
use crate::platform::process::program::TICK;
use crate::world::wait_limit_us;

/// The time between two polls of the nodes in a world whose clients have finished.
const IDLE_TICK: Duration = Duration::from_millis(100);

/// The same while that world is idle, and only its output is awaited.
const OUTPUT_TICK: Duration = Duration::from_secs(1);

impl Cluster {
    /// Waits until `eventually_ms` of `[output]` is up, or until no further line can change the verdict.
    pub(super) fn await_output(&mut self, stop: &dyn Fn() -> bool) {
        let settings = &self.run.plan.settings;
        let Some(limit_ms) = settings.tables.output.eventually_ms else {
            return;
        };

        // A final operation may be an order too.
        let is_order = |name: &str| {
            settings
                .output
                .at_least_once
                .iter()
                .any(|it| it.operation == name)
        };
        let last_order = self
            .run
            .log
            .events()
            .iter()
            .rfind(|it| is_order(&it.function));
        let ordered_us = last_order.and_then(|it| it.time_ns).unwrap_or_default() / 1_000;
        let since_us = self.run.quiet_since_us().max(ordered_us);

        let mut next_check_us = 0;
        loop {
            let waited_us = self.run.now_us().saturating_sub(since_us);
            let limit_us = wait_limit_us(1_000 * u64::from(limit_ms.get()));
            if waited_us >= limit_us {
                break;
            }
            if waited_us >= next_check_us {
                if self.nodes.is_output_decided(&self.run) {
                    return;
                }
                next_check_us = waited_us + waited_us / 2;
            }
            let left = Duration::from_micros(limit_us.min(next_check_us) - waited_us);
            if !self.idle_up_to(left.min(OUTPUT_TICK), stop) {
                return;
            }
        }
        self.output_waited_us = Some(self.run.now_us() - self.run.log.healed_us());
    }

    /// Waits until each node that has exited during the run has stayed up for a while, or has crashed.
    pub(super) fn await_steady_nodes(&mut self, stop: &dyn Fn() -> bool) {
        let mut pending = Vec::from_iter(self.nodes.ids());
        loop {
            pending.retain(|node| self.nodes.is_unsteady(&self.run, *node));
            if pending.is_empty() || self.nodes.has_crashed() || !self.idle_up_to(IDLE_TICK, stop) {
                return;
            }
        }
    }

    /// Lets the nodes run for a moment, or an idle world for up to `longest`. Returns false if the run cannot go on.
    fn idle_up_to(&mut self, longest: Duration, stop: &dyn Fn() -> bool) -> bool {
        if stop() {
            self.run.failure.get_or_insert_with(|| {
                ending(&Driven {
                    end: End::Stopped,
                    ..Driven::default()
                })
            });
        }
        if self.run.failure.is_some()
            || self.nodes.is_crashed_node_down()
            || !self.run.recovery.lock().hung.is_empty()
        {
            return false;
        }

        if self.run.plan.time != Time::Virtual {
            std::thread::sleep(TICK);
        } else if longest > IDLE_TICK && self.is_idle() {
            self.await_exit(longest);
            self.nodes.skip_to_scan();
        } else {
            std::thread::sleep(IDLE_TICK);
        }
        self.nodes.poll(&mut self.run);
        self.run.log.now_ns = Some(1_000 * self.run.now_us());
        self.nodes.follow_logs(&self.run);
        true
    }
}
