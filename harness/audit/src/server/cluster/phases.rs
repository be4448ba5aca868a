//! The phases of a run, from the start of the nodes to their shutdown.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tribunal_checkers::Verdict;
use tribunal_engine::judge::omission::kinds::no_fresh_copy;
use tribunal_engine::plan::generator::{Call, seq};
use tribunal_engine::plan::nemesis::Nemesis;
use tribunal_engine::plan::workload::witnesses::spare_key;
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::run::system::drive::Driver;
use tribunal_engine::util::log;
use tribunal_histories::{Kind, NodeSet, Value};
use tribunal_virtual_time::hosts;

use super::Cluster;
use super::clients::commands::declare_commands;
use super::context::RunContext;
use super::recovery::Recovery;
use super::triggers::CallTriggers;
use crate::Time;
use crate::config::group::Group;
use crate::config::settings::advice::Change;
use crate::server::ended_run::EndedRun;
use crate::server::failure::{failed, failed_with_log};
use crate::server::plan::{Plan, Technique};
use crate::server::violations::Phase;
use crate::world::RunInput;

/// The time between two attempts of the setup.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

impl Cluster {
    /// Makes the run of a seed. What programs wrote remains in its folder, and is [judged](crate::server::judge) separately.
    ///
    /// # Errors
    /// If there is no cluster that clients could call.
    pub(crate) fn run(
        plan: &Plan,
        seed: u64,
        input: RunInput,
        started: Option<Self>,
        stop: &dyn Fn() -> bool,
    ) -> Result<EndedRun, Box<Verdict>> {
        let _span = log::enter_run(seed);

        // Setup. The cluster of the first run has been started before, to see whether there is anything to audit.
        let mut cluster = match started.filter(|it| it.run.seed == seed) {
            Some(cluster) => cluster,
            None => Self::start(plan, seed, input, stop).map_err(failed)?,
        };
        let (workload, listing) = cluster.prepare_workload()?;
        let setup_us = cluster.run.now_us();
        cluster.begin();
        cluster.apply_baseline();

        // Operations under faults, which end with `SystemUnderTest::recover`.
        let mut options = cluster.drive_options(workload, &listing, setup_us);
        let finals = std::mem::replace(&mut options.final_generator, seq([]));
        if let Some(experiment) = cluster.run.input.experiment.clone() {
            (options.generator, options.nemesis) = (seq([]), Nemesis::from_script([]));
            let mut driver = Driver::start(&mut cluster, options, stop);
            Recovery::new(&mut cluster, &mut driver, &listing, stop).experiment(experiment);
            return Err(failed("a copy has no verdict".to_owned()).into());
        }
        let mut driver = Driver::start(&mut cluster, options, stop);

        // Probes, final operations and late effects.
        let finals = cluster.place_finals(finals);
        let mut recovery = Recovery::new(&mut cluster, &mut driver, &listing, stop);
        let mut driven = recovery.run(finals);

        // Evidence, before the probes that disturb the cluster.
        recovery.cluster.save_script(&driven);
        recovery
            .cluster
            .collect_evidence(&mut driven.coverage, stop);
        recovery.probe_hidden_parts(&driven.coverage);
        driven.end = driver.end().clone();

        let stalls = cluster.take_stalls();
        cluster.read_while_down(stop);

        cluster.stop();
        cluster.nodes.count_repeated_stops(&mut driven.coverage);
        Ok(cluster.into_ended_run(driven, stalls))
    }

    /// Starts the nodes and the clients of a seed.
    pub(crate) fn start(
        plan: &Plan,
        seed: u64,
        input: RunInput,
        stop: &dyn Fn() -> bool,
    ) -> Result<Self, String> {
        let mut cluster = Self::new(plan, seed, input)?;
        cluster.set_up(stop);
        Ok(cluster)
    }

    fn set_up(&mut self, stop: &dyn Fn() -> bool) {
        declare_commands(&self.run, &mut self.nodes);
        self.start_first_nodes(stop);
        self.nodes.start(&mut self.run, stop);
        if self.run.failure.is_none() && !stop() {
            run_setup_command(&mut self.run, stop);
            self.clients.create_table(&mut self.run, stop);
            self.faults
                .set_up(&mut self.run, &mut self.nodes, &mut self.clients, stop);
            self.nodes.watch_leaders(&mut self.run);
            self.clients.run_first(&mut self.run, &mut self.nodes, stop);
            self.warm_up(stop);
            self.nodes.wait_for_leader(&mut self.run, stop);
        }
        self.nodes.poll_assertions(&mut self.run);
    }

    /// Starts the nodes that others join, and waits until one of them accepts a write.
    fn start_first_nodes(&mut self, stop: &dyn Fn() -> bool) {
        let settings = Arc::clone(&self.run.plan.settings);
        let groups = settings.groups.iter().filter(|it| it.waits_for_first);
        let Some(first) = groups.clone().flat_map(Group::ids).next() else {
            return;
        };
        self.nodes.held = groups.flat_map(|it| it.ids().skip(1)).collect();
        self.nodes.wait_until_healthy(&mut self.run, stop);

        let (began, timeout) = (Instant::now(), settings.health_timeout());
        let write = Call::new("write", spare_key(&Value::Nil), 0);
        while self.run.failure.is_none() && !stop() {
            let events = self.call_unrecorded(vec![write.clone()], stop);
            if events.iter().any(|it| it.kind == Kind::Ok) {
                break;
            }
            if began.elapsed() >= timeout {
                let errors = events
                    .iter()
                    .filter(|it| self.run.error_details.of(it).is_some());
                let error = errors
                    .filter_map(|it| it.error.as_name())
                    .next()
                    .unwrap_or("no reply");
                let why = format!(
                    "{first} accepted no write within {} s ({error}); check [operation.write], or remove `wait_for_first` if it needs the others for a quorum",
                    timeout.as_secs_f64()
                );
                self.run.abort(failed_with_log(
                    [why],
                    &self.run.log_path(&first.to_string()),
                ));
            }
            std::thread::sleep(RETRY_PAUSE);
        }
        self.nodes.held = NodeSet::EMPTY;
    }

    /// Takes the error of a setup that has failed. A failed assertion or a crash is left, because that is a finding of the run.
    pub(crate) fn take_setup_error(&mut self) -> Option<Verdict> {
        self.run.failure.take_if(|_| self.run.violations.is_empty())
    }

    /// Ends the setup, and restarts the clock.
    fn begin(&mut self) {
        self.nodes.read_setup_events();
        self.run.has_begun = true;
        self.run.setup_messages = self.run.network.traffic().between_nodes;
        if self.run.plan.time == Time::Virtual {
            let begun = self.run.input.begin_test(super::server_faults());
            self.run.supervisor_result(begun);
            self.triggers = self
                .run
                .supervisor_result(CallTriggers::begin(self.run.profile.timing));
            self.run.has_tcp_timers = self.run.input.script.as_ref().map_or_else(
                || self.run.plan.search.uses(Technique::TcpTimers),
                |it| it.has_tcp_timers,
            );
            self.run.supervisor_result(hosts::back_off(
                self.run.has_tcp_timers && self.run.profile.backs_off,
            ));
            self.run.has_overlap = self.run.profile.has_overlap;
            if self.run.has_overlap {
                self.steering.feedback.branches_until = self.run.profile.time_limit_us;
            }
        }
        self.nodes.begin(&mut self.run);
    }

    /// Takes over what the audit's fresh copy has shown.
    fn apply_baseline(&mut self) {
        let run = &mut self.run;
        if run.plan.time != Time::Virtual {
            return;
        }

        match run.input.baseline.clone() {
            Some(Some(baseline)) => {
                run.evidence.fresh_copies.extend(baseline.summary());
                run.recovery.baseline = baseline;
            }
            Some(None) => run.evidence.omit(no_fresh_copy()),
            None => {}
        }
        self.clients.asks_all_nodes = run.is_copy() || run.recovery.baseline.do_all_answer();
    }

    /// Collects the evidence of nodes and faults.
    fn collect_evidence(&mut self, coverage: &mut Coverage, stop: &dyn Fn() -> bool) {
        self.nodes.collect_evidence(&mut self.run, coverage);
        self.faults.collect_evidence(&mut self.run, coverage);
        self.values.collect_evidence(&mut self.run);
        self.nodes.finish_logs(&mut self.run);
        self.count_faults(coverage);

        self.nodes.await_late_setup(&mut self.run, stop);
    }

    /// Kills the clients, stops the nodes as `[stop]` specifies, and reads what they have reported meanwhile.
    pub(crate) fn stop(&mut self) {
        self.clients.stop(&mut self.run);
        self.nodes.stop_helpers();
        self.faults.stop();

        self.run.phase = Phase::Shutdown;
        self.nodes.shut_down(&mut self.run);
    }
}

fn run_setup_command(run: &mut RunContext, stop: &dyn Fn() -> bool) {
    let settings = Arc::clone(&run.plan.settings);
    let Some(setup) = &settings.tables.setup else {
        return;
    };
    let timeout = Duration::from_millis(*setup.timeout_ms.get_ref());
    let start = run.program(None, setup.command.get_ref(), &BTreeMap::new(), "setup");
    let deadline = Instant::now() + timeout;
    let ended = start.and_then(|start| {
        let mut ended = start.run(timeout);
        while setup.retry
            && ended.is_err()
            && Instant::now() + 2 * RETRY_PAUSE < deadline
            && !stop()
        {
            std::thread::sleep(RETRY_PAUSE);
            ended = start.run(deadline.saturating_duration_since(Instant::now()));
        }
        ended
    });

    if let Err(why) = ended {
        let mut sentences = vec![format!("[setup] failed: {why}")];
        let mut words = setup.command.get_ref().iter();
        sentences.extend(words.find_map(|word| settings.path_hint(word.get_ref())));
        if sentences.len() == 1 && !setup.retry && run.plan.nodes > 1 {
            let advice = settings.advise(Change::RetrySetup);
            sentences.push(format!("If it needs a leader, {advice}."));
        }
        run.failure = Some(run.script_failed(sentences, &run.log_path("setup")));
    }
}
