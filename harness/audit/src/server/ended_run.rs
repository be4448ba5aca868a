//! What is left of a run when its programs have ended. The judge needs nothing else.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_checkers::Verdict;
use tribunal_engine::judge::RunStats;
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::run::feedback::Feedback;
use tribunal_engine::run::values::Loss;
use tribunal_histories::{EventRecord, NodeSet};

use super::ablation::EvidenceSource;
use super::assertions::Received;
use super::client::error::Details;
use super::crash_copies::CrashCopies;
use super::hang::Stalls;
use super::logs::lines::LogLengths;
use super::plugins::checker::Wait;
use super::retries::Retry;
use super::violations::Violations;
use crate::config::topology::Addresses;
use crate::events::JudgedEvents;

/// How the processes of a node have ended in a run.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct NodeEnds {
    /// The exits, stops and kills at which its status was examined. The final shutdown is one.
    pub(crate) examined: u64,
    /// The faults `stop` after which it exited in time.
    pub(crate) graceful_stops: u64,
    /// 1 if it was started as its new version.
    pub(crate) upgrades: u64,
}

/// A run whose programs have ended, and that was not judged yet.
///
/// A replay runs the recorded build in its world if that is still installed and has the same version of worlds, and this
/// one judges the result. So a new field needs a default, or a new version.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct EndedRun {
    /// What clients saw, and what the nemesis did.
    pub(super) events: Vec<EventRecord>,
    pub(super) error_details: Details,
    /// The kinds of operations that succeed without faults.
    pub(super) working: Vec<String>,
    /// True if the nodes certainly exchanged no message during the workload.
    pub(super) were_isolated: bool,
    /// The nodes without which a fresh copy did not serve.
    pub(super) needed: NodeSet,
    /// The number of events before everything was healed. `None` if that never happened.
    pub(super) healed_after: Option<usize>,
    /// The number of events between that and the final operations.
    pub(super) probe_events: usize,
    pub(super) took_us: u64,
    /// Whether the run was completed, or why not.
    pub(super) ending: Verdict,
    /// True if a crash or a protocol event has ended the workload early. The final operations have still run.
    pub(super) was_shortened: bool,
    /// What went wrong while the programs ran. The judge adds what the history and the output show.
    pub(super) violations: Violations,
    /// The ends of each node.
    pub(super) ends: Vec<NodeEnds>,
    /// Spare nodes with empty data directories.
    pub(super) unused: NodeSet,
    pub(super) stalls: Stalls,
    /// The acknowledged values that have left the nodes' disks, and that an operation has missed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) losses: Vec<Loss>,
    /// The attempts that `events` lack.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) retries: Vec<Retry>,
    /// The completed waits for checkers that must hold eventually, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) waits: BTreeMap<String, Wait>,
    /// The time for which the output was watched after the faults, if that was long enough to miss a line.
    pub(super) output_waited_us: Option<u64>,
    /// The finding about nodes that communicated in spite of cuts, if there were any.
    pub(super) bypass: Option<Verdict>,
    pub(super) traffic: RunStats,
    pub(super) coverage: Coverage,
    pub(super) log_lengths: LogLengths,
    pub(super) printed: JudgedEvents,
    pub(super) crash_copies: CrashCopies,
    pub(super) addresses: Addresses,
    /// True if a disk has failed, which a node may report in any way.
    pub(super) had_disk_errors: bool,
    /// The arguments of the client that runs a counterexample, if the database is still there.
    #[serde(skip)]
    pub(super) reproducer: Option<Vec<String>>,
    /// For a run in virtual time, what it has reached.
    pub(super) feedback: Option<Feedback>,
    /// The messages of the programs' SDKs.
    pub(super) received: Received,
    pub(super) evidence: Evidence,
}

impl EndedRun {
    /// Returns a complete run in which nothing has happened.
    #[cfg(test)]
    pub(super) fn empty() -> Self {
        Self {
            events: Vec::new(),
            error_details: Details::default(),
            working: Vec::new(),
            were_isolated: false,
            needed: NodeSet::default(),
            healed_after: None,
            probe_events: 0,
            took_us: 0,
            ending: crate::ending::ending(&Default::default()),
            was_shortened: false,
            violations: Violations::default(),
            ends: Vec::new(),
            unused: NodeSet::default(),
            stalls: Stalls::default(),
            losses: Vec::new(),
            retries: Vec::new(),
            waits: BTreeMap::new(),
            output_waited_us: None,
            bypass: None,
            traffic: RunStats::default(),
            coverage: Coverage::default(),
            log_lengths: LogLengths::default(),
            printed: JudgedEvents::default(),
            crash_copies: CrashCopies::default(),
            addresses: Addresses::default(),
            had_disk_errors: false,
            reproducer: None,
            feedback: None,
            received: Received::default(),
            evidence: Evidence::default(),
        }
    }

    /// Removes what a source has reported.
    pub(super) fn discard(&mut self, source: EvidenceSource) {
        match source {
            EvidenceSource::DiskWrites => self
                .evidence
                .counts
                .retain(|it| *it != Obligation::DiskWrites),
            EvidenceSource::Events => self.printed = Default::default(),
            EvidenceSource::Assertions => self.received = Default::default(),
            EvidenceSource::ExitStatuses => self.ends.clear(),
            // These do not run at all.
            EvidenceSource::Checkers | EvidenceSource::FinalOperations => {}
        }
    }
}
