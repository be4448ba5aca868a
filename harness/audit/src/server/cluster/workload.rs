//! Chooses the operations that the engine drives against a cluster.

use std::sync::Arc;

use tribunal_checkers::Verdict;
use tribunal_engine::plan::generator::{
    Call, Generator, on_first, once, phases, reserve, seq, sleep,
};
use tribunal_engine::plan::nemesis::{Nemesis, Pacing};
use tribunal_engine::plan::workload::Workload;
use tribunal_engine::plan::workload::retries::with_retries;
use tribunal_engine::recovery::UnusedCalls;
use tribunal_engine::run::system::drive::{Options, drive};
use tribunal_engine::run::values::tokens::with_tokens;
use tribunal_engine::util::log;
use tribunal_histories::EventRecord;

use super::Cluster;
use super::context::RunContext;
use crate::Time;
use crate::ending::{SCRIPTS, attributed_to};
use crate::server::failure::failed;
use crate::server::plugins::workload::Listing;

/// Pause before a failed final read is retried, in microseconds.
const FINAL_PAUSE_US: u64 = 100_000;

impl Cluster {
    /// Creates the operations of the run. If the user's program for them fails, the cluster is stopped.
    pub(super) fn prepare_workload(&mut self) -> Result<(Workload, Listing), Box<Verdict>> {
        tracing::debug!(target: log::NEMESIS, "{:?}", self.run.profile);
        self.clients.workload(&self.run).map_err(|why| {
            self.stop();
            Box::new(
                self.run
                    .failure
                    .take()
                    .unwrap_or_else(|| attributed_to(SCRIPTS, failed(why))),
            )
        })
    }

    /// Creates the operations again without their pace, if a run without a warm-up has been given rounds.
    fn workload_for_rounds(&mut self) -> Option<Workload> {
        if self.run.input.is_warm || !self.run.input.is_steered() {
            return None;
        }

        Some(self.clients.workload(&self.run).ok()?.0)
    }

    /// Returns the generators and the nemesis of the run, and creates the source of its probes.
    /// `setup_us` is the time that the cluster took to start.
    pub(super) fn drive_options(
        &mut self,
        workload: Workload,
        listing: &Listing,
        setup_us: u64,
    ) -> Options {
        let workload = self.workload_for_rounds().unwrap_or(workload);
        let (plan, seed) = (&self.run.plan, self.run.seed);

        // After the last fault, the system is left alone for a while. Then everything is read.
        let settle = sleep(plan.settings.tables.faults.settle_us());
        let reads = workload.final_generator.back_off(FINAL_PAUSE_US);
        let nemesis = plan.nemesis(seed).expect("the plan was checked");
        let mut options = Options {
            generator: workload.generator.until(Arc::clone(&self.run.is_over)),
            final_generator: phases([settle, reads]),
            concurrency: plan.threads(),
            seed,
            nemesis: nemesis.with_pacing(self.pacing(listing)),
            timeout_us: plan.settings.timeout_us(),
        };

        if self.clients.router.is_some() {
            options.generator = on_first(plan.clients(), options.generator);
        }
        let mut length_us = self.run.profile.time_limit_us;
        let warm = plan.warm_options(
            seed,
            &self.run.input,
            setup_us,
            listing.available(),
            self.clients.start_us,
        );
        // Only warm runs write tokens, but a script may come from one.
        if plan.follows_values() && (warm.is_some() || self.run.is_scripted()) {
            self.values.begin(&self.run);
        }
        if plan.follows_values() && warm.is_some() {
            options.generator = with_tokens(options.generator);
        }
        if plan.retries() {
            options.generator = with_retries(options.generator, plan.declarations());
        }
        if let Some(warm) = warm.clone() {
            options.generator = self.steering.warm(&self.run.input, warm, options.generator);
            options.nemesis = Nemesis::default();
            length_us = u64::MAX;
        }
        if let Some(router) = &self.clients.router {
            options.generator = router.route(&self.run, options.generator, length_us);
        }
        if let Some(warm) = warm.filter(|_| !self.run.is_scripted()) {
            options.generator = self.values.with_ending(&self.run, &warm, options.generator);
        }
        // The recovery finds out whether that retry is ever decided.
        if plan.retries() && plan.draws_faults() && !self.run.is_scripted() {
            let is_stuck = Arc::clone(&self.clients.retries.is_stuck);
            options.generator = options.generator.until(is_stuck);
        }

        let mut options = follow_script(&self.run, options);
        if plan.has_probes() {
            options.generator = self.with_probes(options.generator, listing);
        }
        options
    }

    /// Returns the pacing of the faults, if they are drawn and there are updates to wait for.
    fn pacing(&self, listing: &Listing) -> Option<Pacing> {
        let (plan, seed) = (&self.run.plan, self.run.seed);
        let declarations = plan.declarations();
        let has_updates = if plan.has_own_workload() {
            let mut functions = listing.functions.iter();
            functions.any(|it| !declarations.of(it).never_updates())
        } else {
            plan.has_clients() && declarations.any(|it| !it.never_updates())
        };
        if !plan.draws_faults() || !has_updates && !self.clients.has_drivers() {
            return None;
        }

        if !plan.may_extend() {
            Some(Pacing::within(self.run.profile.time_limit_us, seed))
        } else if self.clients.router.is_some() {
            Some(Pacing::extending(seed).extending_after_first_update())
        } else {
            Some(Pacing::extending(seed))
        }
    }

    /// Creates the source of the probes, which must know what these operations have used.
    fn with_probes(
        &mut self,
        generator: Box<dyn Generator>,
        listing: &Listing,
    ) -> Box<dyn Generator> {
        let (plan, seed) = (&self.run.plan, self.run.seed);
        let operations = listing.operations.clone().unwrap_or_else(|| {
            let operations = (plan.workload.operations)(&plan.options_of(seed));
            let nodes = plan
                .settings
                .served_nodes()
                .min(plan.clients() + plan.spare_clients());
            reserve([(plan.clients().max(nodes), operations)], seq([]))
        });
        let calls = UnusedCalls::new(operations, plan.declarations(), plan.has_own_workload());
        let generator = calls.follow(generator, true);
        self.run.recovery.calls = Some(calls);
        generator
    }

    /// Gives the final operations to the clients that the run has needed. Those of a script have their threads.
    pub(super) fn place_finals(&self, finals: Box<dyn Generator>) -> Box<dyn Generator> {
        let is_scripted = self
            .run
            .input
            .script
            .as_ref()
            .is_some_and(|it| it.workload_until_us.is_none() && it.rounds.is_none());
        match &self.clients.router {
            Some(router) if !is_scripted => {
                let finals = on_first(self.clients.final_count(&self.run), finals);
                router.skip_followers(finals, self.run.plan.declarations())
            }
            _ => finals,
        }
    }

    /// Makes each client carry out an operation that is not recorded, if the workload has a harmless one, so that all
    /// clients have started when the run begins.
    pub(super) fn warm_up(&mut self, stop: &dyn Fn() -> bool) {
        if self.run.plan.clients() == 0 {
            return;
        }
        if self.run.input.is_warm && self.clients.router.is_some() {
            self.clients.measure_start(&mut self.run);
        }

        let Some(harmless_call) = self.run.plan.declarations().harmless_call else {
            // Any operation of this workload may change something, so the clients are only started. In a world, that
            // takes no time.
            if self.run.plan.time != Time::Virtual {
                self.clients.start_all(&mut self.run, stop);
            }
            return;
        };
        self.call_unrecorded(vec![harmless_call()], stop);
    }

    /// Makes each client carry out operations that are not part of the history. Returns their events.
    pub(super) fn call_unrecorded(
        &mut self,
        calls: Vec<Call>,
        stop: &dyn Fn() -> bool,
    ) -> Vec<EventRecord> {
        let options = Options {
            generator: seq(calls.into_iter().map(once)).each_thread(),
            final_generator: sleep(0),
            concurrency: self.run.plan.clients(),
            seed: self.run.seed,
            nemesis: Nemesis::from_script([]),
            timeout_us: self.run.plan.settings.timeout_us(),
        };
        let recorded = std::mem::take(&mut self.run.log);
        drive(self, options, stop);
        std::mem::replace(&mut self.run.log, recorded)
            .into_parts()
            .0
    }
}

/// Applies the script of a run, if it has one. Without clients, no operation keeps the run going until its end.
fn follow_script(run: &RunContext, options: Options) -> Options {
    let (plan, mut options) = (&run.plan, run.input.follow_script(options));
    if !plan.has_clients()
        && plan.settings.templates.is_empty()
        && let Some(script) = &run.input.script
    {
        options.generator = seq([sleep(script.healed_us), options.generator]);
    }
    options
}
