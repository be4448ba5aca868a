//! Follows the nodes' logs for the properties in `[output]`, and lets the run go on for their `eventually_ms`.

use std::time::Duration;

use tribunal_engine::judge::history_of;
use tribunal_engine::run::system::SystemUnderTest;
use tribunal_engine::run::system::drive::{Driven, End};
use tribunal_histories::NodeId;
use tribunal_virtual_time::nodes::{log_writes, watch_log};

use super::Cluster;
use crate::Time;
use crate::ending::ending;
use crate::platform::hosts::host_of_node;
use crate::platform::process::program::TICK;
use crate::server::keyed::{Output, at_least_once};
use crate::server::logs::lines::Life;
use crate::world::wait_limit_us;

/// The time between two polls of the nodes in a world whose clients have finished.
const IDLE_TICK: Duration = Duration::from_millis(100);

/// The same while that world is idle, and only its output is awaited.
const OUTPUT_TICK: Duration = Duration::from_secs(1);

impl Cluster {
    /// Returns whether a property depends on the order of lines from different nodes.
    fn needs_order(&self) -> bool {
        !self.plan.settings.output.exclusive.is_empty()
    }

    fn nodes_with_watched_logs(&self) -> impl Iterator<Item = NodeId> + use<> {
        let is_watched = self.needs_order() && self.plan.time == Time::Virtual;
        NodeId::all(if is_watched { self.nodes.len() } else { 0 })
    }

    /// Has the world record the order of all lines, if that is needed.
    pub(super) fn watch_log_writes(&mut self) {
        for node in self.nodes_with_watched_logs() {
            self.supervised(watch_log(
                host_of_node(node),
                &self.nodes[node.index()].start.log,
            ));
        }
    }

    /// Records which processes are writing the logs. This must happen between any two starts of a node.
    pub(super) fn follow_logs(&mut self) {
        let now_us = self.run_log.now_ns.unwrap_or_default() / 1_000;
        for node in &self.nodes {
            let is_running = node.is_up() && !node.is_paused && node.stopping.is_none();
            let life = Life {
                offset: node.log_start as usize,
                seen_us: if is_running { now_us } else { 0 },
                was_stopped: node.stopping.is_some(),
            };
            self.log_lengths.note_life(node.id, life);
        }

        if self.needs_order() && self.plan.time != Time::Virtual {
            self.log_lengths.note(self.now_us());
        }
    }

    /// Records the state of the logs at the end of the run.
    pub(super) fn finish_logs(&mut self) {
        self.log_lengths.note(self.now_us());
        for node in self.nodes_with_watched_logs() {
            let writes = self.supervised(log_writes(host_of_node(node)));
            self.log_lengths.writes.push(writes.unwrap_or_default());
        }
    }

    /// Lets the nodes run for a moment after the last operation. Returns false if the run cannot go on.
    pub(super) fn idle(&mut self, stop: &dyn Fn() -> bool) -> bool {
        self.idle_up_to(IDLE_TICK, stop)
    }

    /// Does the same, but lets an idle world run for up to `longest`.
    fn idle_up_to(&mut self, longest: Duration, stop: &dyn Fn() -> bool) -> bool {
        if stop() {
            self.failure.get_or_insert_with(|| {
                ending(&Driven {
                    end: End::Stopped,
                    ..Driven::default()
                })
            });
        }
        let lacks_node = self
            .crashed
            .iter()
            .any(|it| !self.nodes[it.index()].is_up());
        if self.failure.is_some() || lacks_node || !self.recovery.lock().hung.is_empty() {
            return false;
        }

        if self.plan.time != Time::Virtual {
            std::thread::sleep(TICK);
        } else if longest > IDLE_TICK && self.is_idle() {
            self.await_exit(longest);
            self.skip_to_scan();
        } else {
            std::thread::sleep(IDLE_TICK);
        }
        self.poll_nodes();
        self.run_log.now_ns = Some(1_000 * self.now_us());
        self.follow_logs();
        true
    }

    /// Waits until `eventually_ms` of `[output]` is up, or until no further line can change the verdict.
    pub(in crate::server) fn await_output(&mut self, stop: &dyn Fn() -> bool) {
        let settings = &self.plan.settings;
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
            .run_log
            .events()
            .iter()
            .rfind(|it| is_order(&it.function));
        let ordered_us = last_order.and_then(|it| it.time_ns).unwrap_or_default() / 1_000;
        let since_us = self.quiet_since_us().max(ordered_us);

        let mut next_check_us = 0;
        loop {
            let waited_us = self.now_us().saturating_sub(since_us);
            let limit_us = wait_limit_us(1_000 * u64::from(limit_ms.get()));
            if waited_us >= limit_us {
                break;
            }
            if waited_us >= next_check_us {
                if self.is_output_decided() {
                    return;
                }
                next_check_us = waited_us + waited_us / 2;
            }
            let left = Duration::from_micros(limit_us.min(next_check_us) - waited_us);
            if !self.idle_up_to(left.min(OUTPUT_TICK), stop) {
                return;
            }
        }
        self.output_waited_us = Some(self.now_us() - self.run_log.healed_us());
    }

    /// Returns whether all properties are of the kind `at_least_once`, and hold.
    fn is_output_decided(&mut self) -> bool {
        let settings = &self.plan.settings;
        let properties = &settings.output.at_least_once;
        let all = settings.tables.output.names().count() + settings.output.sometimes.len();
        if properties.is_empty() || properties.len() < all {
            return false;
        }

        self.log_lengths.note(self.now_us());
        let (lines, _) = self.log_lengths.lines();
        let output = Output::new(&settings.output, &lines, &[]);
        let history = history_of(self.run_log.events().to_vec());
        properties.iter().all(|it| {
            at_least_once::check(it, &output, &history, None)
                .objection
                .is_none()
        })
    }
}
