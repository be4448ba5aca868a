//! Stops nodes gracefully: for the faults `stop` and `upgrade`, and after the run.
//!
//! A node gets the signal of `[stop]`, and is killed if it has not exited in time. It starts again when it has exited
//! and the fault has ended. Such a timeout may be due to other faults, so the node is stopped first after the run, and that
//! stop decides.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::advice::FileFormat;
use tribunal_engine::judge::evidence::{Evidence, StopTimeout};
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::plan::nemesis::{Fault, STOP};
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::util::quantity::grouped;
use tribunal_histories::{NodeId, NodeSet};

use super::Nodes;
use crate::omissions::{STOP_DISTURBED, STOP_TIMED_OUT};
use crate::platform::container;
use crate::server::cluster::context::RunContext;
use crate::server::crash::Occasion;
use crate::server::ended_run::NodeEnds;
use crate::time::Time;

/// The time that a node has to exit after a run, unless its file states one that it has exceeded before.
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
    /// The stops that ended in a kill.
    pub(super) timeouts: Vec<Timeout>,
    /// The nodes of those, in the same order.
    slow: Vec<NodeId>,
    /// The slow nodes that have exited in time when they were stopped again after the run.
    cleared: NodeSet,
    /// For each node, the number of faults and ends of faults before its last stop.
    faults_before: BTreeMap<NodeId, usize>,
}

/// A stop that ended in a kill.
pub(crate) struct Timeout {
    stop: StopTimeout,
    /// True if the node cannot have needed the time.
    is_symptom: bool,
    /// The key that sets the time.
    key: &'static str,
}

impl Timeout {
    fn new(run: &RunContext, node: NodeId, timeout: Duration, is_symptom: bool) -> Self {
        let settings = &run.plan.settings;
        let table = settings.tables.group.get(&*settings.group_of(node).name);
        let has_own_table = table.is_some_and(|it| it.stop.is_some());

        Self {
            stop: StopTimeout {
                at: Duration::from_micros(run.now_us()),
                node: settings.label(node),
                timeout,
            },
            is_symptom,
            key: match settings.format() {
                FileFormat::Toml if has_own_table => "timeout_ms in its group's `stop`",
                FileFormat::Toml => "timeout_ms in [stop]",
                FileFormat::Compose => "its stop_grace_period",
            },
        }
    }

    pub(crate) fn record(self, evidence: &mut Evidence) {
        let Self { stop, key, .. } = &self;
        let (node, ms) = (&stop.node, grouped(stop.timeout.as_millis() as u64));
        if self.is_symptom {
            evidence.omit(STOP_TIMED_OUT.with(format!(
                "{node} had not exited {ms} ms after its stop signal, and was killed: check its handler, or raise {key}"
            )));
        } else if !evidence.has(&STOP_TIMED_OUT) {
            evidence.omit(STOP_DISTURBED.with(format!(
                "a fault killed {node} {ms} ms after its stop signal: to let it finish, raise {key}"
            )));
        }

        evidence.stop_timeouts.insert(self.stop);
    }
}

/// Returns whether any fault but a stop was active at some time from the fault at this position on.
fn has_other_faults(faults: &[(u64, Fault)], first: usize) -> bool {
    let is_other = |it: &&Fault| {
        !matches!(it, Fault::Server { .. } | Fault::ServerEnd(_)) || it.kind().name != STOP
    };
    let (earlier, later) = faults.split_at(first.min(faults.len()));

    let mut active: Vec<&Fault> = Vec::new();
    for fault in earlier.iter().map(|it| &it.1).filter(is_other) {
        active.retain(|it| !fault.ends(it));
        active.extend((fault.kind().end.is_some() && !fault.is_end()).then_some(fault));
    }
    !active.is_empty() || later.iter().any(|it| is_other(&&it.1))
}

impl Stops {
    /// Returns whether a `stop` fault has ended in a kill of this node, which other faults may explain.
    fn was_delayed(&self, node: NodeId) -> bool {
        let mut timeouts = self.slow.iter().zip(&self.timeouts);
        self.reasons.get(&node) == Some(&StopReason::Stop)
            && timeouts.any(|(slow, timeout)| *slow == node && !timeout.is_symptom)
    }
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
        self.stops
            .faults_before
            .insert(node, run.log.injected().len());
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
            let is_disturbed = self.is_stop_disturbed(run, node);
            if !stopped.has_timed_out {
                let is_stop = self.stops.reasons.get(&node) == Some(&StopReason::Stop);
                *self.stops.completed.entry(node).or_default() += u64::from(is_stop);
            } else if !is_paused {
                self.note_timeout(run, node, is_disturbed);
            }

            // The stop after the run has no load, so a search also tries one during the workload.
            let group = run.plan.settings.group_of(node);
            if group.promises_stop
                && run.plan.draws_faults()
                && stopped.has_timed_out == is_disturbed
            {
                let first = NodeId::from_index(group.nodes.start);
                let node = run.plan.settings.label(first);
                run.evidence
                    .counts
                    .add(Obligation::CalmStop { node }, u64::from(!is_disturbed));
            }

            self.ended_count += 1;
            self.disturb_starts();
            if restarts {
                self.restart(run, node);
            }
        }
    }

    /// Returns whether other faults may have delayed a stop. A node may also wait for peers that are away.
    fn is_stop_disturbed(&self, run: &RunContext, node: NodeId) -> bool {
        let mut others = self
            .servers
            .iter()
            .filter(|it| it.id != node && !it.has_completed);
        let first = self.stops.faults_before.get(&node).copied().unwrap_or(0);

        run.profile.has_overlap
            || has_other_faults(run.log.injected(), first)
            || others.any(|it| {
                !it.is_up() && !run.membership.outside().contains(it.id) || it.stopping.is_some()
            })
    }

    /// Records that a stop has ended in a kill.
    fn note_timeout(&mut self, run: &RunContext, node: NodeId, is_disturbed: bool) {
        let group = self.current_group(run, node);
        let timeout = Timeout::new(
            run,
            node,
            group.stop_timeout,
            group.promises_stop && !is_disturbed,
        );
        self.stops.timeouts.push(timeout);
        self.stops.slow.push(node);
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

    /// Also counts those that only other faults have delayed, as the stop after the run has shown.
    pub(crate) fn count_repeated_stops(&self, coverage: &mut Coverage) {
        if let Some(stops) = coverage.faults.get_mut(STOP) {
            stops.count += self.stops.cleared.len() as u64;
        }
    }

    /// Returns the nodes whose last stops are judged. Many servers are slow once their peers are gone, so that is at most one
    /// of each program: one that has timed out before. If there is none, it is the first node, in virtual time.
    fn judged_stops(&self, run: &RunContext) -> Vec<NodeId> {
        let is_up = |node: &NodeId| self.servers[node.index()].is_up();
        let slow_one = |replicas: &Vec<NodeId>| {
            let mut slow = self.stops.slow.iter().copied().filter(is_up);
            slow.rfind(|it| replicas.contains(it))
        };

        // Later groups may depend on earlier ones.
        let sets = run.plan.replica_sets(NodeSet::EMPTY);
        let mut nodes = Vec::from_iter(sets.iter().rev().filter_map(slow_one));
        if nodes.is_empty() && run.plan.time == Time::Virtual {
            nodes.extend(self.ids().find(is_up));
        }
        nodes
    }

    /// Stops one node after another.
    pub(crate) fn shut_down(&mut self, run: &mut RunContext) {
        // The nodes of an aborted run may still be failing to start.
        let is_aborted = run.failure.as_ref().map(Verdict::answer) == Some(Answer::Unknown);
        let is_judged = run.has_begun && !is_aborted;
        if is_judged {
            self.examine_children(run);
        }

        let judged = self.judged_stops(run);
        for node in judged.iter().copied().chain(self.ids()) {
            let group = self.current_group(run, node);
            let signal = group.stop_signal.unwrap_or(Signal::TERM);
            let must_exit = is_judged && judged.contains(&node);
            let repeats_promise = group.promises_stop && self.stops.slow.contains(&node);
            let timeout = if must_exit && !repeats_promise {
                group.stop_timeout.max(LAST_STOP)
            } else {
                group.stop_timeout
            };
            let deadline = Instant::now() + group.stop_timeout;
            let Some(stopped) = self.servers[node.index()]
                .stop(signal, timeout)
                .filter(|_| !is_aborted)
            else {
                continue;
            };

            self.examine_stop(run, node, Occasion::Shutdown(node), &stopped);
            if must_exit && stopped.has_timed_out {
                Timeout::new(run, node, timeout, true).record(&mut run.evidence);
            } else if must_exit && self.stops.was_delayed(node) && Instant::now() <= deadline {
                self.stops.cleared.insert(node);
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
