//! What is left of a run when its programs have ended. The judge needs nothing else.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_checkers::Verdict;
use tribunal_engine::coverage::Coverage;
use tribunal_engine::evidence::Evidence;
use tribunal_engine::guide::Feedback;
use tribunal_engine::judge::RunStats;
use tribunal_engine::system::drive::Driven;
use tribunal_histories::EventRecord;

use super::assertions::Received;
use super::cluster::Cluster;
use super::failure::Crash;
use super::hang::Hang;
use super::logs::lines::LogLengths;
use super::plan::Technique;
use super::plugins::checker::Wait;
use crate::config::topology::Addresses;
use crate::ending::ending;
use crate::events::JudgedEvents;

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

impl EndedRun {
    pub(super) fn new(cluster: Cluster, mut driven: Driven) -> Self {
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
