//! Observes how the processes of nodes end, and acts on the [judgement](crate::server::exit_rules) of each end.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tribunal_engine::plan::nemesis::Capability;
use tribunal_histories::NodeId;
use tribunal_virtual_time::nodes::deaths;

use super::hints::start_hint;
use super::{BootstrapState, Nodes};
use crate::Time;
use crate::config::group::{Probe, Restart};
use crate::omissions::{ERROR_EXCUSED, EXIT_UNEXPLAINED};
use crate::platform::hosts::host_of_node;
use crate::platform::process::node::{NodeExit, Stopped};
use crate::server::cluster::context::RunContext;
use crate::server::crash::{Crash, Occasion, output_since};
use crate::server::exit_rules::{
    Exit, Judgement, Manner, Period, Rules, crash_in_stop, is_child_crash, is_recurring,
};
use crate::server::failure::{exited_early, failed, failed_with_log, went_to_background};
use crate::server::logs::reports::signal_in_shell_message;

/// The longest pause before a restart during a long outage.
const OUTAGE_PAUSE_MAX: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Exits {
    /// The exits of each node that no kill or stop has caused.
    recorded: BTreeMap<NodeId, Vec<Exit>>,
    /// The last excused exit of each node, with its time.
    excused: BTreeMap<NodeId, (u64, Crash)>,
    /// The nodes that have crashed during the workload.
    crashed: BTreeSet<NodeId>,
}

impl Nodes {
    /// Handles the nodes that have exited although no fault killed or stopped them.
    pub(crate) fn poll_exits(&mut self, run: &mut RunContext) {
        self.follow_logs(run);
        for node in self.ids() {
            let server = &mut self.servers[node.index()];
            let was_healthy = server.is_healthy();
            if let Some(end) = server.poll_exit() {
                self.ended_count += 1;
                self.exited(run, node, was_healthy, &end);
                self.damage.was_full.remove(&node);
            }
        }
    }

    /// Records the circumstances of an exit. Also returns its description, in case it is judged to be a crash.
    fn observe_exit(
        &mut self,
        run: &mut RunContext,
        node: NodeId,
        end: &NodeExit,
    ) -> (Exit, Crash) {
        let has_bad_disk = self.has_bad_disk(node);
        if !has_bad_disk {
            // An assertion that has failed just before says more.
            self.poll_assertions(run);
        }

        let server = &self.servers[node.index()];
        let (occasion, output) = if has_bad_disk {
            (
                Occasion::BadDisk(node),
                self.judged_output(run, node, server.log_start),
            )
        } else {
            (
                Occasion::Running(node),
                output_since(&server.start.log, server.log_start),
            )
        };
        let period = match (run.has_begun, run.recovery.has_begun()) {
            (false, _) => Period::Setup,
            (true, false) => Period::Faults,
            (true, true) => Period::Recovery,
        };

        let exit = Exit {
            manner: Manner::of(end.status, &output),
            is_success: end.status.success(),
            period,
            at: run.start.elapsed(),
            uptime: server.began.elapsed(),
            failed_starts: server.retries.count(),
            follows_fault: !run.log.injected().is_empty(),
            is_undisturbed: self.is_undisturbed(run, node),
            is_start_disturbed: server.retries.is_allowed(),
            lacks_cluster: run.membership.excuses_exit(node)
                || self.bootstrap_state != BootstrapState::Idle,
            has_bad_disk,
            has_lasting_damage: self.damage.lasting.contains(node),
            has_left_processes: !end.left.is_empty(),
        };
        (
            exit,
            Crash::new(occasion, end.status, &server.start.log, &output),
        )
    }

    /// Returns whether the last process of a node has met no fault, and all other nodes are healthy.
    fn is_undisturbed(&self, run: &RunContext, node: NodeId) -> bool {
        let began = self[node].began.saturating_duration_since(run.start);
        let last_fault = run.log.injected().last();
        let mut others = self.iter().filter(|it| it.id != node && !it.has_completed);

        last_fault.is_none_or(|it| Duration::from_micros(it.0) <= began)
            && run.log.remedies().is_empty()
            && others.all(|it| it.is_healthy() && !it.is_paused)
    }

    /// Judges an exit, and acts on the judgement.
    fn exited(&mut self, run: &mut RunContext, node: NodeId, was_healthy: bool, end: &NodeExit) {
        let (exit, mut crash) = self.observe_exit(run, node, end);
        let rules = exit_rules(run, node);
        let earlier = self.exits.recorded.entry(node).or_default();
        let judgement = rules.judge(&exit, earlier);
        earlier.push(exit);

        let server = &mut self.servers[node.index()];
        match judgement {
            Judgement::DiskFault { is_crash } => {
                if is_crash {
                    run.record_crash(crash);
                }
                self.restart_when_disk_works(run, node);
            }
            Judgement::Excused => {
                run.membership.keep_down_if_spare(node);
                self.exits.excused.insert(node, (run.now_us(), crash));
                server.retries.wait();
            }
            Judgement::RestartByPolicy => self.restart_by_policy(run, node, &exit, end.status),
            Judgement::KeepsSucceeding => {
                let label = run.plan.settings.label(node);
                let why = format!(
                    "{label} keeps exiting with code 0; if that is normal, run it in a loop"
                );
                run.abort(failed_with_log([why], &server.start.log));
            }
            Judgement::Completed => server.has_completed = true,
            Judgement::Daemonized => run.abort(went_to_background(node, end, &server.start.log)),
            Judgement::FailedSetup => {
                self.exited_in_setup(run, node, was_healthy, end.status, crash)
            }
            Judgement::RetryStart => {
                server.retries.wait();
                run.evidence.omit(ERROR_EXCUSED.case(
                    "start-retried",
                    format!(
                        "{node} exited ({status}) after a restart, and was started again because a fault may have \
                         disturbed it: see its log",
                        node = run.plan.settings.label(node),
                        status = end.status
                    ),
                ));
            }
            Judgement::StaysDown => {
                self.damage.given_up.insert(node);
            }
            Judgement::Crash { restart_limit } => {
                crash.restart_limit = restart_limit;
                if !exit.was_steady() {
                    crash.failed_starts = exit.failed_starts;
                }
                run.record_crash(crash);
                run.is_over.store(true, Ordering::Relaxed);

                // A crashed node is restarted once, so that clients can do their final reads.
                if !self.exits.crashed.insert(node) {
                    run.abort(failed(format!(
                        "{node} exited again after its restart ({})",
                        end.status
                    )));
                }
            }
        }
    }

    fn restart_when_disk_works(&mut self, run: &mut RunContext, node: NodeId) {
        if self.damage.full.contains(&node) {
            self.damage.awaiting_space.insert(node);
        } else if !self.damage.has_failing_disk(node) {
            self.restart(run, node);
        }
    }

    fn restart_by_policy(
        &mut self,
        run: &mut RunContext,
        node: NodeId,
        exit: &Exit,
        status: ExitStatus,
    ) {
        let retries = &mut self.servers[node.index()].retries;
        if exit.was_steady() {
            retries.reset_count();
        }
        retries.wait();
        if !status.success() {
            retries.postpone(outage_pause(run));
        }

        let is_recurring = is_recurring(&self.exits.recorded[&node]);
        let node = run.plan.settings.label(node);
        if is_recurring {
            run.evidence.omit(EXIT_UNEXPLAINED.with(format!(
                "{node} exited again and again without a fault ({status}), and only its restart policy hid that: see its log"
            )));
        } else if run.has_begun || !status.success() {
            run.evidence.omit(ERROR_EXCUSED.case(
                "restarted-by-policy",
                format!(
                    "{node} exited ({status}) and was restarted by its policy: without `restart`, that is a failure"
                ),
            ));
        }
    }

    /// Aborts a run that has not begun. A node that has never been healthy is more likely misconfigured than broken.
    fn exited_in_setup(
        &self,
        run: &mut RunContext,
        node: NodeId,
        was_healthy: bool,
        status: ExitStatus,
        crash: Crash,
    ) {
        let settings = &run.plan.settings;
        let (group, name) = (settings.group_of(node), settings.label(node));
        let has_probe = !matches!(group.health.probe, Probe::None);

        let what = if !has_probe {
            format!("{name} exited before the run began ({status})")
        } else if was_healthy {
            format!("{name} passed its health check and then exited ({status})")
        } else {
            format!("{name} exited before its health check passed ({status})")
        };
        let hint = if group.is_service && status.success() {
            Some("If it is meant to exit, give it `x-tribunal: {job: true}`.".to_owned())
        } else {
            start_hint(run, node).filter(|_| !was_healthy)
        };
        let log = &self.servers[node.index()].start.log;
        let failure = exited_early(what, status, hint.as_deref(), log);
        run.abort(failure);

        if has_probe && was_healthy && crash.is_defect() {
            run.record_crash(crash);
        }
    }

    /// Records a crash if a node, or a process below it, has crashed after its stop signal.
    pub(super) fn examine_stop(
        &self,
        run: &mut RunContext,
        node: NodeId,
        occasion: Occasion,
        stopped: &Stopped,
    ) {
        // A child that has crashed earlier is reaped only when its parent exits.
        let is_known_child = |status| {
            crashes_of(run, node)
                .any(|it| it.occasion == Occasion::Child(node) && it.has_signal_of(status))
        };
        let statuses = stopped.statuses.iter().copied().enumerate();
        let failures = Vec::from_iter(
            statuses
                .filter(|(index, it)| !it.success() && (*index == 0 || !is_known_child(*it)))
                .map(|it| it.1),
        );
        if failures.is_empty() {
            return;
        }

        let output = self.judged_output(run, node, stopped.log_start);
        if let Some(status) =
            crash_in_stop(&failures, stopped.signal, &output, self.has_bad_disk(node))
        {
            let log = &self.servers[node.index()].start.log;
            run.record_crash(Crash::new(occasion, status, log, &output));
        }
    }

    /// Records a crash for each node that has survived the fatal signal of a process below it. In real time, only the
    /// message of a shell shows that.
    pub(super) fn examine_children(&self, run: &mut RunContext) {
        let may_abort = self.damage.had_errors || run.plan.claimed.contains(&Capability::Space);

        for node in self.ids() {
            let mut signals = if run.plan.time == Time::Virtual {
                run.supervisor_result(deaths(host_of_node(node)))
                    .unwrap_or_default()
            } else {
                let output = self.judged_output(run, node, 0);
                output
                    .lines()
                    .filter_map(signal_in_shell_message)
                    .map(Signal::as_raw)
                    .collect()
            };
            let stop_signal = self
                .current_group(run, node)
                .stop_signal
                .map(Signal::as_raw);
            signals.retain(|signal| Some(*signal) != stop_signal);

            for status in signals
                .into_iter()
                .map(ExitStatus::from_raw)
                .filter(|status| is_child_crash(*status, may_abort))
            {
                // The node itself may be the process that has died.
                if crashes_of(run, node).any(|it| it.has_signal_of(status)) {
                    continue;
                }
                let log = &self.servers[node.index()].start.log;
                run.record_crash(Crash::new(Occasion::Child(node), status, log, ""));
            }
        }
    }

    /// Returns whether a node that its policy has restarted must still show that it can stay up.
    pub(crate) fn is_unsteady(&self, run: &RunContext, node: NodeId) -> bool {
        let server = &self.servers[node.index()];
        let is_steady = server.is_up() && server.began.elapsed() >= Restart::STEADY;
        let exits = self.exits.recorded.get(&node);
        exits.is_some_and(|exits| exit_rules(run, node).is_suspect(exits))
            && !is_steady
            && !server.has_completed
            && !run.membership.excuses_exit(node)
    }

    /// Returns whether any node has crashed during the workload.
    pub(crate) fn has_crashed(&self) -> bool {
        !self.exits.crashed.is_empty()
    }

    pub(crate) fn is_crashed_node_down(&self) -> bool {
        self.exits
            .crashed
            .iter()
            .any(|it| !self.servers[it.index()].is_up())
    }

    /// Reports the last excused exit of a node as a crash after all, unless it came before this time.
    pub(crate) fn report_excused_exit(
        &mut self,
        run: &mut RunContext,
        node: NodeId,
        since_us: u64,
    ) {
        if let Some((at_us, crash)) = self.exits.excused.remove(&node)
            && at_us >= since_us
        {
            run.record_crash(crash);
        }
    }

    fn has_bad_disk(&self, node: NodeId) -> bool {
        let grace = self.damage.was_full.get(&node);
        self.damage.full.contains(&node)
            || self.damage.has_failing_disk(node)
            || grace.is_some_and(|until| Instant::now() < *until)
    }

    /// Returns what a node has printed from an offset on, without the lines that `[output]` ignores.
    fn judged_output(&self, run: &RunContext, node: NodeId, offset: u64) -> String {
        let output = output_since(&self.servers[node.index()].start.log, offset);
        let lines = output.lines();
        let lines = lines.filter(|line| !run.plan.settings.output.ignores(line));
        Vec::from_iter(lines).join("\n")
    }
}

fn exit_rules(run: &RunContext, node: NodeId) -> Rules {
    let settings = &run.plan.settings;
    let group = settings.group_of(node);
    Rules {
        policy: group.restart,
        may_complete: group.may_complete(),
        recovery: Duration::from_micros(
            settings
                .tables
                .faults
                .declared_recovery_us()
                .unwrap_or_default(),
        ),
    }
}

/// Returns a pause that grows with the current fault. Otherwise a minute of futile starts could take up a search.
fn outage_pause(run: &RunContext) -> Duration {
    match run.log.injected().last() {
        Some((at_us, fault)) if run.has_overlap && !fault.is_end() => {
            Duration::from_micros(run.now_us().saturating_sub(*at_us)).min(OUTAGE_PAUSE_MAX)
        }
        _ => Duration::ZERO,
    }
}

fn crashes_of(run: &RunContext, node: NodeId) -> impl Iterator<Item = &Crash> {
    let crashes = run.violations.crashes();
    crashes.filter(move |it| it.occasion.node() == Some(node))
}
