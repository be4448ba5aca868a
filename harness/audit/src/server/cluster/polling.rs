//! Waits for the lines of clients, and decides how often the nodes are polled meanwhile.
//!
//! For example, the last operation ends at 3.05 s, and a partition lasts for another minute. Until 3.55 s, the nodes are
//! polled every 20 ms. Then the world is idle, and they are polled at 3.6 s, 3.8 s and so on, and whenever a program exits.
//! These times depend only on the history, so a script has the same.

use std::mem::take;
use std::time::{Duration, Instant};

use tribunal_engine::run::system::SystemUnderTest;

use super::Cluster;
use crate::Time;
use crate::platform::process::lines::await_readable;
use crate::platform::process::node::ServerNode;
use crate::platform::process::program::TICK;
use crate::world::is_script_due;

/// The number of ticks between two scans of the nodes' logs and child processes.
pub(super) const TICKS_PER_SCAN: u64 = 10;

/// The time without events after which a world can be idle.
const IDLE_AFTER_US: u64 = 500_000;

/// The time without events for which overlapping faults are still planned at each tick. Later ones may begin a poll late.
const PLANNING_US: u64 = 3_000_000;

/// The time between two polls of an idle world. Each of them is a scan.
const IDLE_TICK_US: u64 = TICKS_PER_SCAN * TICK.as_micros() as u64;

/// Returns whether a node is starting, stopping, or waiting for a restart.
fn is_changing(node: &ServerNode) -> bool {
    let is_starting = node.is_up() && node.health.get().is_none();
    is_starting || node.stopping.is_some() || node.retries.is_waiting() || node.retries.is_due()
}

impl Cluster {
    /// Returns the time since the last event of the history.
    fn quiet_us(&self) -> u64 {
        let last_event_ns = self.run_log.events().last().and_then(|it| it.time_ns);
        self.now_us()
            .saturating_sub(last_event_ns.unwrap_or_default() / 1_000)
    }

    /// Returns whether this is a world in which nothing has happened for a while, and nothing needs frequent polls.
    pub(super) fn is_idle(&self) -> bool {
        self.triggers.is_some()
            && self.quiet_us() >= IDLE_AFTER_US
            && !self.has_commands_or_containers()
            && !self.bootstrap.is_active()
            && !self.membership.is_active()
            && self.own_faults.orders.is_empty()
            && !self.nodes.iter().any(is_changing)
            && self.clients.iter().all(|it| it.untaken_ns.is_none())
    }

    /// Makes the next poll of the nodes a scan.
    pub(super) fn skip_to_scan(&mut self) {
        self.ticks = (self.ticks + 1).next_multiple_of(TICKS_PER_SCAN) - 1;
    }

    pub(super) fn poll_if_due(&mut self) {
        let has_seen_exit = self
            .triggers
            .as_mut()
            .is_some_and(|it| take(&mut it.has_seen_exit));
        if self.is_idle() {
            let polled_us = self.last_poll.duration_since(self.start).as_micros() as u64;
            if polled_us / IDLE_TICK_US == self.now_us() / IDLE_TICK_US && !has_seen_exit {
                return;
            }
            self.skip_to_scan();
        } else if self.last_poll.elapsed() < TICK {
            return;
        }

        self.last_poll = Instant::now();
        self.poll_nodes();
        self.poll_membership();
        self.poll_bootstrap();
    }

    /// Returns the time after which a wait for clients must end.
    pub(super) fn longest_wait(&self) -> Duration {
        if !self.is_idle() {
            return TICK;
        }

        let next_us = (self.now_us() + 1).next_multiple_of(IDLE_TICK_US);
        let left = Duration::from_micros(next_us).saturating_sub(self.start.elapsed());
        let is_planning = self.has_overlap && self.quiet_us() < PLANNING_US;
        if is_planning || is_script_due(next_us) {
            left.min(TICK)
        } else {
            left
        }
    }

    /// Waits until a client or the supervisor has written something, and reads it.
    pub(super) fn receive(&mut self, timeout: Duration) {
        let timeout = if self.lines.is_empty() {
            timeout
        } else {
            Duration::ZERO
        };
        // A world would take repeated polls without a timeout for busy waiting, and delay them.
        if timeout.is_zero() && self.plan.time == Time::Virtual {
            return;
        }

        let clients = self.clients.iter().enumerate();
        let clients = clients.filter_map(|(thread, it)| Some((Some(thread), it.output.as_ref()?)));
        let supervisor = self.triggers.as_ref().map(|it| (None, &it.pipe));
        for source in await_readable(clients.chain(supervisor), timeout) {
            if let Some(thread) = source {
                let client = &mut self.clients[thread];
                let output = client.output.as_mut().expect("it was polled");
                output.read(&mut |line| self.lines.push((thread, client.began, line)));
            } else if let Some(triggers) = &mut self.triggers {
                triggers.read();
            }
        }
    }

    /// Sleeps in a world, but at most until a program exits.
    pub(super) fn await_exit(&mut self, timeout: Duration) {
        if let Some(triggers) = &mut self.triggers
            && !await_readable([((), &triggers.pipe)].into_iter(), timeout).is_empty()
        {
            triggers.read();
        }
    }
}
