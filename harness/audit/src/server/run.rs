//! Makes the run of a seed: starts the nodes, and runs clients and a nemesis against them. The run is judged
//! [separately](super::judge).

use std::sync::Arc;

use tribunal_checkers::Verdict;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::plan::choices::unrestricted_seed;
use tribunal_engine::plan::generator::{phases, seq, sleep};
use tribunal_engine::plan::nemesis::Nemesis;
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::run::fault_coverage::longest_outage_us;
use tribunal_engine::run::system::SystemUnderTest;
use tribunal_engine::run::system::drive::{Options, drive};
use tribunal_engine::util::log;

use super::ablation::EvidenceSource;
use super::cluster::Cluster;
use super::earlier_faults;
use super::ended_run::EndedRun;
use super::failure::failed;
use super::plan::Plan;
use crate::embedded;
use crate::ending::{SCRIPTS, attributed_to};
use crate::world::{as_scripted, given_script, keep_script};

/// How long clients wait at the end before they repeat a read that did not succeed, in microseconds.
const FINAL_PAUSE_US: u64 = 100_000;

/// Makes the run of a seed. What programs wrote remains in its folder.
///
/// # Errors
///
/// If there is no cluster that clients could call.
pub(super) fn make(
    plan: &Plan,
    seed: u64,
    stop: &dyn Fn() -> bool,
) -> Result<EndedRun, Box<Verdict>> {
    let _span = log::enter_run(seed);
    let mut cluster = started(plan, seed, stop).map_err(|why| Box::new(failed(why)))?;
    tracing::debug!(target: log::NEMESIS, "{:?}", cluster.profile);
    let (workload, listing) = match cluster.workload() {
        Ok(workload) => workload,
        Err(why) => {
            cluster.stop();
            let own = attributed_to(SCRIPTS, failed(why));
            return Err(Box::new(cluster.failure.unwrap_or(own)));
        }
    };

    let start_us = cluster.now_us();
    cluster.begin();

    // After the last fault, the system is left alone for a while. Then everything is read.
    let settle = sleep(plan.settings.tables.faults.settle_us());
    let reads = workload.final_generator.back_off(FINAL_PAUSE_US);
    let mut options = Options {
        generator: workload.generator.until(Arc::clone(&cluster.is_over)),
        final_generator: phases([settle, reads]),
        concurrency: plan.threads(),
        seed,
        nemesis: plan.nemesis(seed).expect("the plan was checked"),
        timeout_us: plan.settings.timeout_us(),
    };

    if let Some(warm) = plan.warm_options(seed, start_us, listing.available()) {
        options.generator = cluster.steering.warm(warm, options.generator);
        options.nemesis = Nemesis::default();
    }
    let mut options = follow_script(plan, options);
    options.final_generator = cluster.recovery.extend(options.final_generator);
    // The final operations of a Rust test already continue until each kind has succeeded.
    if plan.has_clients() && embedded::host().is_none() {
        let is_over = Arc::clone(&cluster.is_over);
        options = cluster
            .recovery
            .add_probes(options, plan, &listing, is_over);
    }
    note_script(&mut cluster);
    options.final_generator = cluster.until_checkers_are_due(options.final_generator);
    if plan.without_evidence == Some(EvidenceSource::FinalOperations) {
        options.final_generator = seq([]);
    }

    let mut driven = drive(&mut cluster, options, stop);
    let folder = plan.directory.join(seed.to_string());
    earlier_faults::keep(
        &folder,
        cluster.run_log.injected(),
        cluster.damages.starts_synced,
    );
    keep_script(
        plan.time,
        &folder,
        &cluster
            .run_log
            .without(&cluster.recovery.lock().unscripted_us()),
        &driven,
        plan.threads(),
        cluster.steering.warm_up,
        cluster.damages.starts_synced,
    );

    if driven.healed_after.is_some() {
        let begun = cluster.recovery.lock().ended_before_heal;
        cluster.evidence.omissions.extend(listing.omission(begun));
        cluster.await_output(stop);
        cluster.await_steady_nodes(stop);
    }
    cluster.end(&mut driven.faults);
    count_faults(&mut cluster, &driven.faults);
    cluster.await_late_setup(stop);
    cluster.read_while_down(stop);
    cluster.stop();
    Ok(EndedRun::new(cluster, driven))
}

/// Applies the script of this world, if it has one. Without clients, no operation keeps the run going until its end.
fn follow_script(plan: &Plan, options: Options) -> Options {
    let mut options = as_scripted(plan.time, options);
    if !plan.has_clients()
        && plan.settings.templates.is_empty()
        && let Some(script) = given_script(plan.time)
    {
        options.generator = seq([sleep(script.healed_us), options.generator]);
    }
    options
}

/// Records which classes of faults a run has tried, and which stated timers it has outlasted. Only the kinds
/// that were `effective` count.
fn count_faults(cluster: &mut Cluster, effective: &Coverage) {
    let mut faults = cluster.run_log.injected().to_vec();
    faults.retain(|(_, it)| {
        it.is_end()
            || effective
                .faults
                .get(it.name())
                .is_some_and(|kind| kind.count > 0)
    });

    // A sequential seed has the limits of the next one, in which faults overlap.
    if let Some(allowed) = cluster.plan.allowed_faults(unrestricted_seed(cluster.seed)) {
        cluster.steering.classify(&allowed, &faults);
        let can_extend = cluster.plan.search.shortens && cluster.plan.allows_warm_up();
        cluster.steering.feedback.faults.is_limited = !can_extend || allowed.longest_us < u64::MAX;
    }

    for timer_us in cluster.plan.settings.tables.faults.timers().stated_us {
        if longest_outage_us(&faults) > timer_us {
            cluster.evidence.counts.add(
                Obligation::Timer {
                    duration_ms: timer_us / 1_000,
                },
                1,
            );
        }
    }
}

/// Tells the cluster whether a script has its faults, and its operations.
fn note_script(cluster: &mut Cluster) {
    let script = given_script(cluster.plan.time);
    cluster.tolerance.is_scripted = script.is_some();
    cluster.recovery.lock().is_scripted = script.is_some_and(|it| it.workload_until_us.is_none());
}

/// Returns the cluster of a seed with all its programs running. It may have been started before.
fn started(plan: &Plan, seed: u64, stop: &dyn Fn() -> bool) -> Result<Cluster, String> {
    if let Some(cluster) = plan.first.take(seed) {
        return Ok(cluster);
    }
    let mut cluster = Cluster::new(plan, seed)?;
    cluster.start(stop);
    Ok(cluster)
}
