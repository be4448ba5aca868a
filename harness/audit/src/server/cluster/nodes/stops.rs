//! Stops nodes gracefully: for the faults `stop` and `upgrade`, and after the run.
//!
//! A node gets the signal of `[stop]`, and is killed if it has not exited in time. It starts again when it has exited
//! and the fault has ended.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rustix::process::Signal;
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::evidence::{Evidence, StopTimeout};
use tribunal_engine::plan::nemesis::STOP;
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::util::quantity::grouped;
use tribunal_histories::NodeId;

use super::Nodes;
use crate::omissions::{STOP_DISTURBED, STOP_TIMED_OUT};
use crate::platform::container;
use crate::server::cluster::context::RunContext;
use crate::server::crash::Occasion;
use crate::server::ended_run::NodeEnds;
use crate::time::Time;

/// The time that the first node has to exit after a run.
const LAST_STOP: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StopReason {
    Stop,
    Upgrade,
    Bootstrap,
}

/// The graceful stops of a run.
#[derive(Default)]
pub(super) struct Stops {
    /// The reason for each node's last stop.
    reasons: BTreeMap<NodeId, StopReason>,
    /// For each node, the number of `stop` faults after which it exited in time.
    completed: BTreeMap<NodeId, u64>,
    /// The nodes that start as their new version the next time.
    pub(super) upgrading: BTreeSet<NodeId>,
    /// The stops that ended in a kill, each with whether other faults disturbed it.
    pub(super) timeouts: Vec<(StopTimeout, bool)>,
    /// The node of the last of those.
    slowest: Option<NodeId>,
}

fn stop_timeout(run: &RunContext, node: NodeId, timeout: Duration) -> StopTimeout {
    StopTimeout {
        at: Duration::from_micros(run.now_us()),
        node: run.plan.settings.label(node),
        timeout,
    }
}

/// Records a stop that ended in a kill. That is a symptom, unless other faults have disturbed the stop.
pub(crate) fn record_stop_timeout(evidence: &mut Evidence, stop: StopTimeout, is_disturbed: bool) {
    let (node, ms) = (&stop.node, grouped(stop.timeout.as_millis() as u64));
    let remedy = "raise timeout_ms in [stop] or stop_grace_period";
    if is_disturbed {
        evidence.omit(STOP_DISTURBED.with(format!(
            "{node} was killed {ms} ms after its stop signal, while other faults were active: to let it finish, {remedy}"
        )));
    } else {
        evidence.omit(STOP_TIMED_OUT.with(format!(
            "{node} had not exited {ms} ms after its stop signal, and was killed: check its handler, or {remedy}"
        )));
    }

    evidence.stop_timeouts.insert(stop);
}

impl Nodes {
    /// Sends its stop signal to a node.
    pub(crate) fn begin_stop(&mut self, run: &mut RunContext, reason: StopReason, node: NodeId) {
        // If the node has just exited unexpectedly, that is a finding.
        self.poll(run);

        let group = self.current_group(run, node);
        let (signal, timeout) = (group.stop_signal, group.stop_timeout);
        self.servers[node.index()].begin_stop(signal, timeout);
        self.follow_logs(run);
        self.stops.reasons.insert(node, reason);
        self.disturb_starts();
    }

    /// Makes a node start as its new version. Returns false if it has none, or was upgraded already.
    pub(crate) fn upgrade_at_next_start(&mut self, node: NodeId) -> bool {
        self.servers[node.index()].upgrade.is_some() && self.stops.upgrading.insert(node)
    }

    pub(crate) fn end_stop(&mut self, run: &mut RunContext, node: NodeId) {
        match &mut self.servers[node.index()].stopping {
            Some(stopping) => stopping.restarts = true,
            None => self.restart(run, node),
        }
    }

    pub(super) fn poll_stops(&mut self, run: &mut RunContext) {
        for node in self.ids() {
            let server = &mut self.servers[node.index()];
            let restarts = server.stopping.as_ref().is_some_and(|it| it.restarts);
            let is_paused = server.is_paused;
            let Some(stopped) = server.poll_stop() else {
                continue;
            };

            self.examine_stop(run, node, Occasion::Stop(node), &stopped);
            if !stopped.has_timed_out {
                let is_stop = self.stops.reasons.get(&node) == Some(&StopReason::Stop);
                *self.stops.completed.entry(node).or_default() += u64::from(is_stop);
            } else if !is_paused {
                self.note_timeout(run, node);
            }

            self.ended_count += 1;
            self.disturb_starts();
            if restarts {
                self.restart(run, node);
            }
        }
    }

    /// Records that a stop has ended in a kill. A node may wait for peers that are away, so that must be tried again.
    fn note_timeout(&mut self, run: &RunContext, node: NodeId) {
        let mut others = self
            .servers
            .iter()
            .filter(|it| it.id != node && !it.has_completed);
        let is_disturbed = run.has_overlap
            || others.any(|it| {
                !it.is_up() && !run.membership.outside().contains(it.id) || it.stopping.is_some()
            });
        let timeout = self.current_group(run, node).stop_timeout;
        self.stops.slowest = Some(node);

        let timeout = stop_timeout(run, node, timeout);
        self.stops.timeouts.push((timeout, is_disturbed));
    }

    pub(crate) fn has_stopping_node(&self) -> bool {
        self.servers.iter().any(|node| node.stopping.is_some())
    }

    /// Counts only the `stop` faults that were graceful.
    pub(super) fn count_stops(&self, coverage: &mut Coverage) {
        // The user may have a fault of that name.
        if let Some(stops) = coverage.faults.get_mut(STOP)
            && self
                .stops
                .reasons
                .values()
                .any(|it| *it == StopReason::Stop)
        {
            stops.count = stops.count.min(self.stops.completed.values().sum());
        }
    }

    /// Stops one node after another. Many servers are slow once their peers are gone, so only the first must exit. In
    /// virtual time, it gets longer for that.
    pub(crate) fn shut_down(&mut self, run: &mut RunContext) {
        // The nodes of an aborted run may still be failing to start.
        let is_aborted = run.failure.as_ref().map(Verdict::answer) == Some(Answer::Unknown);
        let is_judged = run.has_begun && !is_aborted;
        if is_judged {
            self.examine_children(run);
        }

        let first = self
            .stops
            .slowest
            .or(self.ids().find(|it| self.servers[it.index()].is_up()));
        for node in first.into_iter().chain(self.ids()) {
            let group = self.current_group(run, node);
            let signal = group.stop_signal.unwrap_or(Signal::TERM);
            let must_exit = is_judged && Some(node) == first && run.plan.time == Time::Virtual;
            let timeout =
                group
                    .stop_timeout
                    .max(if must_exit { LAST_STOP } else { Duration::ZERO });
            let Some(stopped) = self.servers[node.index()]
                .stop(signal, timeout)
                .filter(|_| !is_aborted)
            else {
                continue;
            };

            self.examine_stop(run, node, Occasion::Shutdown(node), &stopped);
            if must_exit && stopped.has_timed_out {
                let timeout = stop_timeout(run, node, timeout);
                record_stop_timeout(&mut run.evidence, timeout, false);
            }
        }

        if is_judged {
            self.examine_children(run);
        }
        self.poll_assertions(run);
        self.events.end(run.event_time());
        self.examine_batches(run);

        self.disks.unmount();
        self.channels.close();
        container::clean_up(&run.folder);
        self.fetch_data();
    }

    /// Counts how the processes of a node have ended.
    pub(super) fn ends_of(&self, run: &RunContext, node: NodeId) -> NodeEnds {
        let server = &self.servers[node.index()];
        let has_upgrade = run.plan.settings.group_of(node).upgrade.is_some();
        NodeEnds {
            examined: server.ends,
            graceful_stops: self.stops.completed.get(&node).copied().unwrap_or(0),
            upgrades: u64::from(has_upgrade && server.upgrade.is_none()),
        }
    }
}
