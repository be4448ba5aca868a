//! Makes the run of a seed: starts the nodes, and runs clients and a nemesis against them. The run is judged
//! [separately](super::judge).

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tribunal_checkers::Verdict;
use tribunal_engine::coverage::Coverage;
use tribunal_engine::evidence::Evidence;
use tribunal_engine::generator::{phases, sleep};
use tribunal_engine::guide::Feedback;
use tribunal_engine::judge::RunStats;
use tribunal_engine::nemesis::Nemesis;
use tribunal_engine::system::SystemUnderTest;
use tribunal_engine::system::drive::{Driven, Options, drive};
use tribunal_histories::{EventRecord, Kind};

use super::assertions::Received;
use super::cluster::Cluster;
use super::earlier_faults;
use super::failure::{Crash, failed};
use super::hang::Hang;
use super::logs::lines::LogLengths;
use super::plan::{Plan, Technique};
use super::plugins::checker::Wait;
use crate::config::topology::Addresses;
use crate::ending::{SCRIPTS, attributed_to, ending};
use crate::events::JudgedEvents;
use crate::world::{as_scripted, keep_script};

/// How long clients wait at the end before they repeat a read that did not succeed, in microseconds.
const FINAL_PAUSE_US: u64 = 100_000;

/// A run whose programs have ended, and that was not judged yet.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct EndedRun {
    /// What clients saw, and what the nemesis did.
    pub(super) events: Vec<EventRecord>,
    /// The number of events before everything was healed. `None` if that never happened.
    pub(super) healed_after: Option<usize>,
    pub(super) took_us: u64,
    /// Whether the run was completed, or why not.
    pub(super) ending: Verdict,
    /// The first node that exited unexpectedly, if any did.
    pub(super) crashed: Option<Crash>,
    pub(super) hang: Option<Hang>,
    /// The completed waits for checkers that must hold eventually, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) waits: BTreeMap<String, Wait>,
    /// The finding about nodes that communicated in spite of cuts, if there were any.
    pub(super) bypass: Option<Verdict>,
    pub(super) traffic: RunStats,
    pub(super) faults: Coverage,
    pub(super) log_lengths: LogLengths,
    pub(super) printed: JudgedEvents,
    pub(super) addresses: Addresses,
    /// True if a disk has failed, which a node may report in any way.
    pub(super) had_disk_errors: bool,
    /// For a run in virtual time, what it has reached.
    pub(super) feedback: Option<Feedback>,
    /// The messages of the programs' SDKs.
    pub(super) received: Received,
    /// The name of the violation, if the `ending` is an assertion or a test command that has failed.
    pub(super) violated: Option<String>,
    pub(super) evidence: Evidence,
}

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
    let mut cluster = started(plan, seed, stop).map_err(|why| Box::new(failed(why)))?;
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
    let settle = sleep(1_000 * plan.settings.tables.faults.settle_ms.unwrap_or(1_000));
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
    let mut options = as_scripted(plan.time, options);
    options.final_generator =
        cluster.until_checkers_hold(cluster.recovery.extend(options.final_generator));

    let mut driven = drive(&mut cluster, options, stop);
    let folder = plan.directory.join(seed.to_string());
    earlier_faults::keep(&folder, cluster.run_log.faults());
    keep_script(
        plan.time,
        &folder,
        &cluster.run_log,
        &driven,
        plan.threads(),
        cluster.steering.warm_up,
    );

    if let Some(healed_after) = driven.healed_after {
        let events = cluster.run_log.events()[..healed_after].iter();
        let begun = events.filter(|event| event.kind == Kind::Invoke).count();
        cluster.evidence.omissions.extend(listing.omission(begun));
    }
    cluster.end(&mut driven.faults);
    cluster.await_late_setup(stop);
    cluster.read_while_down(stop);
    cluster.stop();
    Ok(EndedRun::new(cluster, driven))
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

impl EndedRun {
    fn new(cluster: Cluster, mut driven: Driven) -> Self {
        // Overlapping faults are short on purpose.
        if cluster.plan.has_overlap(cluster.seed) {
            for fault in driven.faults.faults.values_mut() {
                fault.too_short = 0;
            }
        }

        let mut feedback = cluster.steering.feedback;
        if !cluster.plan.search.uses(Technique::Feedback) {
            feedback.branches_until = 0;
        }

        let ports = &cluster.plan.settings.ports;
        let bypass = cluster.network.bypass(ports);
        let bypass = bypass.map(|why| Verdict::unknown("cuts", why, vec!["partitions".to_owned()]));

        Self {
            healed_after: driven.healed_after,
            took_us: cluster.run_log.now_ns.unwrap_or_default() / 1_000,
            ending: cluster.failure.unwrap_or_else(|| ending(&driven)),
            crashed: cluster.first_crash,
            hang: cluster.hang,
            waits: cluster.waits,
            had_disk_errors: cluster.damages.had_errors,
            feedback: cluster.triggers.map(|_| feedback),
            received: cluster.channels.received,
            violated: cluster.violated,
            evidence: cluster.evidence,
            bypass,
            traffic: cluster.network.traffic().into(),
            faults: driven.faults,
            log_lengths: cluster.log_lengths,
            printed: cluster.events.judged(),
            addresses: cluster.network.addresses,
            events: cluster.run_log.into_parts().0,
        }
    }
}
