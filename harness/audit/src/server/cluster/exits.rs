//! Examines how the processes of nodes and clients end.
//!
//! | the process | exit code | SIGABRT or a panic | another fatal signal, or a sanitizer's report |
//! |---|---|---|---|
//! | a running node | crash, unless a policy restarts it | crash | crash |
//! | a node that is being stopped | allowed | crash | crash |
//! | a node with a disk error or a damaged file | allowed | allowed | crash |
//! | a child process of a node | allowed | crash on SIGABRT, unless disks may fail | crash |
//! | a client | allowed | crash on SIGABRT | crash |

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::atomic::Ordering;
use std::time::Instant;

use rustix::process::Signal;
use tribunal_engine::plan::nemesis::Capability;
use tribunal_engine::run::system::Kill;
use tribunal_engine::run::system::SystemUnderTest;
use tribunal_histories::NodeId;
use tribunal_virtual_time::nodes::deaths;

use super::Cluster;
use crate::Time;
use crate::config::group::Probe;
use crate::platform::hosts::host_of_node;
use crate::platform::process::exit::fatal_signal;
use crate::platform::process::node::{NodeExit, Stopped};
use crate::server::crash::{Crash, Occasion, output_since};
use crate::server::failure::{exited_early, failed, went_to_background};
use crate::server::logs::reports::{
    is_deliberate, is_sanitizer_summary, last_words, signal_in_shell_message,
};
use crate::server::violations::Violation;

/// Returns whether a status or a report shows a defect that no disk error excuses.
fn is_inexcusable(status: ExitStatus, output: &str) -> bool {
    let mut reports = output.lines().filter_map(last_words);
    fatal_signal(status).is_some_and(|it| it.0 != Signal::ABORT)
        || reports.any(|report| !is_deliberate(&report))
}

impl Cluster {
    /// Handles the nodes that have exited although no fault killed or stopped them.
    pub(super) fn poll_exits(&mut self) {
        self.follow_logs();
        for node in NodeId::all(self.nodes.len()) {
            let server = &mut self.nodes[node.index()];
            let served = server.is_healthy();
            let Some(end) = server.poll_exit() else {
                continue;
            };
            self.note_crash();

            if self.has_bad_disk(node) {
                self.exited_on_bad_disk(node, end.status);
            } else {
                self.exited(node, served, &end);
            }
            self.damages.was_full.remove(&node);
        }
    }

    fn has_bad_disk(&self, node: NodeId) -> bool {
        let grace = self.damages.was_full.get(&node);
        self.damages.full.contains(&node)
            || self.damages.has_failing_disk(node)
            || grace.is_some_and(|until| Instant::now() < *until)
    }

    /// Returns what a node has printed from an offset on, without the lines that `[output]` ignores.
    fn judged_output(&self, node: NodeId, offset: u64) -> String {
        let output = output_since(&self.nodes[node.index()].start.log, offset);
        let lines = output.lines();
        let lines = lines.filter(|line| !self.plan.settings.output.ignores(line));
        Vec::from_iter(lines).join("\n")
    }

    pub(super) fn record_crash(&mut self, mut crash: Crash) {
        let settings = &self.plan.settings;
        if settings.groups.len() > 1 {
            let node = crash.occasion.node();
            crash.group = node.map(|node| settings.group_of(node).name.clone());
        }
        self.violations.add(self.phase, Violation::Crash(crash));
    }

    fn crashes_of(&self, node: NodeId) -> impl Iterator<Item = &Crash> {
        let crashes = self.violations.crashes();
        crashes.filter(move |it| it.occasion.node() == Some(node))
    }

    /// Lets a node wait until its disk works again.
    fn exited_on_bad_disk(&mut self, node: NodeId, status: ExitStatus) {
        let server = &self.nodes[node.index()];
        let output = self.judged_output(node, server.log_start);
        if is_inexcusable(status, &output) {
            let crash = Crash::new(Occasion::BadDisk(node), status, &server.start.log, &output);
            self.record_crash(crash);
        }

        if self.damages.full.contains(&node) {
            self.damages.awaiting_space.insert(node);
        } else if !self.damages.has_failing_disk(node) {
            self.restart(node);
        }
    }

    /// Handles a node that had no reason to exit. During the workload that is a finding, and the node is restarted once
    /// so that clients can do their final reads.
    fn exited(&mut self, node: NodeId, served: bool, end: &NodeExit) {
        // An assertion that has failed just before says more.
        self.poll_assertions();
        let status = end.status;
        let server = &self.nodes[node.index()];
        let output = output_since(&server.start.log, server.log_start);
        let mut crash = Crash::new(Occasion::Running(node), status, &server.start.log, &output);

        let has_given_up = status.code().is_some() && !crash.is_defect();
        if has_given_up
            && self.has_begun
            && (self.membership.excuses_exit(node) || self.bootstrap.is_active())
        {
            self.membership
                .excused_exits
                .insert(node, (self.now_us(), crash));
            return self.nodes[node.index()].retries.wait();
        }
        let is_daemon = !self.has_begun && !end.left.is_empty();
        if !crash.is_defect() && !is_daemon {
            if self.restart_by_policy(node, status) {
                return;
            }
            if !status.success() {
                crash.restart_limit = self.plan.settings.group_of(node).restart.limit();
            }
        }

        let group = self.plan.settings.group_of(node);
        let server = &mut self.nodes[node.index()];
        if status.success() && group.may_complete() {
            server.has_completed = true;
            return;
        }

        if !end.left.is_empty() {
            let failure = went_to_background(node, end, &server.start.log);
            self.failure.get_or_insert(failure);
        } else if !self.has_begun {
            self.exited_in_setup(node, served, status, crash);
        } else {
            // A server may refuse to start while it cannot reach the others. It must start once the faults have ended.
            let may_retry = crash.restart_limit.is_none() || !self.run_log.injected().is_empty();
            if has_given_up && may_retry && server.retries.plan() {
                return;
            }

            if self.damages.lasting.contains(node) && !is_inexcusable(status, &output) {
                self.damages.given_up.insert(node);
                return;
            }

            self.record_crash(crash);
            self.is_over.store(true, Ordering::Relaxed);
            // The node was started again once, and has now ended again.
            if !self.crashed.insert(node) {
                let why = format!("{node} exited again after its restart ({status})");
                self.failure.get_or_insert_with(|| failed(why));
            }
        }
    }

    /// Aborts a run that has not begun. A node that has never been healthy is more likely misconfigured than broken.
    fn exited_in_setup(&mut self, node: NodeId, served: bool, status: ExitStatus, crash: Crash) {
        let settings = &self.plan.settings;
        let (group, name) = (settings.group_of(node), settings.label(node));
        let has_probe = !matches!(group.health.probe, Probe::None);

        let what = if !has_probe {
            format!("{name} exited before the run began ({status})")
        } else if served {
            format!("{name} passed its health check and then exited ({status})")
        } else {
            format!("{name} exited before its health check passed ({status})")
        };
        let hint = if group.is_service && status.success() {
            Some("If it is meant to exit, give it `x-tribunal: {job: true}`.".to_owned())
        } else {
            settings.start_hint(group).filter(|_| !served)
        };
        let log = &self.nodes[node.index()].start.log;
        let failure = exited_early(what, status, hint.as_deref(), log);
        self.failure.get_or_insert(failure);

        if has_probe && served && crash.is_defect() {
            self.record_crash(crash);
        }
    }

    /// Records a crash if a node, or a process below it, has answered its stop signal with one.
    pub(super) fn examine_stop(&mut self, node: NodeId, occasion: Occasion, stopped: &Stopped) {
        let is_fatal =
            |status: &&ExitStatus| fatal_signal(**status).is_some_and(|it| it.0 != stopped.signal);
        // A child that has crashed earlier is reaped only when its parent exits.
        let is_earlier = |index, status| {
            let mut children = self
                .crashes_of(node)
                .filter(|it| it.occasion == Occasion::Child(node));
            index > 0 && children.any(|it| it.has_signal_of(status))
        };
        let statuses = stopped.statuses.iter().enumerate();
        let failures = Vec::from_iter(
            statuses
                .filter(|(index, it)| !it.success() && !is_earlier(*index, **it))
                .map(|it| it.1),
        );
        let fatal = failures.iter().copied().find(is_fatal);
        // The script around a server comes first, and says least.
        let Some(&status) = fatal.or(failures.last().copied()) else {
            return;
        };

        let output = self.judged_output(node, stopped.log_start);
        let is_defect = fatal.is_some() || last_words(&output).is_some();
        if is_defect && (!self.has_bad_disk(node) || is_inexcusable(status, &output)) {
            let log = &self.nodes[node.index()].start.log;
            self.record_crash(Crash::new(occasion, status, log, &output));
        }
    }

    /// Records a crash for each node that has survived the fatal signal of a process below it. In real time, only the
    /// message of a shell shows that.
    pub(super) fn examine_children(&mut self) {
        let may_abort = self.damages.had_errors || self.plan.claimed.contains(&Capability::Space);
        let is_defect = |status: &ExitStatus| {
            fatal_signal(*status).is_some_and(|it| it.0 != Signal::ABORT || !may_abort)
        };

        for node in NodeId::all(self.nodes.len()) {
            let mut signals = if self.plan.time == Time::Virtual {
                self.supervised(deaths(host_of_node(node)))
                    .unwrap_or_default()
            } else {
                let output = self.judged_output(node, 0);
                output
                    .lines()
                    .filter_map(signal_in_shell_message)
                    .map(Signal::as_raw)
                    .collect()
            };
            let stop_signal = self.current_group(node).stop_signal.map(Signal::as_raw);
            signals.retain(|signal| Some(*signal) != stop_signal);

            for status in signals
                .into_iter()
                .map(ExitStatus::from_raw)
                .filter(is_defect)
            {
                // The node itself may be the process that has died.
                if self.crashes_of(node).any(|it| it.has_signal_of(status)) {
                    continue;
                }
                let log = &self.nodes[node.index()].start.log;
                self.record_crash(Crash::new(Occasion::Child(node), status, log, ""));
            }
        }
    }

    /// Records a crash if the program of a client has ended with one.
    pub(super) fn examine_client(&mut self, thread: usize, status: Option<ExitStatus>) {
        // Clients that cannot even start are a mistake in the subject file.
        if self.silent_exits.is_some() && self.failure.is_some() {
            let is_client = |it: &Crash| matches!(it.occasion, Occasion::Client(_));
            self.violations
                .retain(|it| !matches!(it, Violation::Crash(crash) if is_client(crash)));
            return;
        }
        let Some(status) = status.filter(|it| !it.success()) else {
            return;
        };

        let number = self.clients[thread].process;
        let log = self.client_log(thread);
        let output = output_since(&log, 0);
        // A script may turn the crash of its command into an ordinary exit.
        let reported = output.lines().find_map(signal_in_shell_message);
        let status = match (fatal_signal(status), reported) {
            (None, Some(signal)) => ExitStatus::from_raw(signal.as_raw()),
            _ => status,
        };
        if fatal_signal(status).is_none() && !output.lines().any(is_sanitizer_summary) {
            return;
        }

        let table = self.plan.settings.tables.client.get_ref();
        if table.program(self.plan.workload.name).is_some() {
            self.record_crash(Crash::new(Occasion::Client(number), status, &log, &output));
        } else {
            let why = format!("the built-in client crashed ({status}); this is a bug in Tribunal");
            self.failure.get_or_insert_with(|| failed(why));
        }
    }

    /// Examines the program of a client that is about to be killed, in case it has already ended.
    pub(super) fn examine_old_client(&mut self, thread: usize) {
        let program = self.clients[thread].program.as_mut();
        let status = program.and_then(|it| it.child.try_wait().ok().flatten());
        self.examine_client(thread, status);
    }
}
