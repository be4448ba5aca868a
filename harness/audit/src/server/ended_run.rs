//! What is left of a run when its programs have ended. The judge needs nothing else.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_checkers::Verdict;
use tribunal_engine::judge::RunStats;
use tribunal_engine::judge::evidence::{Effect, Evidence};
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::judge::violated::Violated;
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::run::feedback::Feedback;
use tribunal_histories::{EventRecord, NodeSet};

use super::ablation::EvidenceSource;
use super::assertions::Received;
use super::client::error::Details;
use super::crash::EarlierCrash;
use super::crash_copies::CrashCopies;
use super::hang::{EarlierHang, Stalls};
use super::logs::lines::LogLengths;
use super::plugins::checker::Wait;
use super::violations::{Phase, Violation, Violations};
use crate::config::settings::Settings;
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
/// A replay runs the recorded release in its world if that is still installed, and this one judges the result. So a new
/// field needs a default.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
pub struct EndedRun {
    /// What clients saw, and what the nemesis did.
    pub(super) events: Vec<EventRecord>,
    #[serde(default = "Details::missing")]
    pub(super) error_details: Details,
    /// The kinds of operations that succeed without faults.
    #[serde(default)]
    pub(super) working: Vec<String>,
    /// True if the nodes certainly exchanged no message during the workload.
    #[serde(default)]
    pub(super) were_isolated: bool,
    /// The number of events before everything was healed. `None` if that never happened.
    pub(super) healed_after: Option<usize>,
    /// The number of events between that and the final operations.
    #[serde(default)]
    pub(super) probe_events: usize,
    pub(super) took_us: u64,
    /// Whether the run was completed, or why not.
    pub(super) ending: Verdict,
    /// True if a crash or a protocol event has ended the workload early. The final operations have still run.
    #[serde(default)]
    pub(super) was_shortened: bool,
    /// What went wrong while the programs ran. The judge adds what the history and the output show.
    #[serde(default)]
    pub(super) violations: Violations,
    /// The ends of each node. Empty if an earlier release has made the run.
    #[serde(default)]
    pub(super) ends: Vec<NodeEnds>,
    /// Spare nodes with empty data directories.
    #[serde(default)]
    pub(super) unused: NodeSet,
    #[serde(default, skip_serializing, rename = "crashed")]
    pub(super) earlier_crash: Option<EarlierCrash>,
    #[serde(default, skip_serializing, rename = "hang")]
    pub(super) earlier_hang: Option<EarlierHang>,
    #[serde(default)]
    pub(super) stalls: Stalls,
    /// The completed waits for checkers that must hold eventually, by their names.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) waits: BTreeMap<String, Wait>,
    /// The time for which the output was watched after the faults, if that was long enough to miss a line.
    #[serde(default)]
    pub(super) output_waited_us: Option<u64>,
    /// The finding about nodes that communicated in spite of cuts, if there were any.
    pub(super) bypass: Option<Verdict>,
    pub(super) traffic: RunStats,
    pub(super) faults: Coverage,
    pub(super) log_lengths: LogLengths,
    pub(super) printed: JudgedEvents,
    #[serde(default)]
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
    /// Fills in the violations and counts if an earlier release has made the run.
    pub(super) fn convert_earlier_format(&mut self, settings: &Settings, nodes: usize) {
        if let Some(hang) = self.earlier_hang.take() {
            self.stalls = hang.convert(settings);
        }
        if self.error_details.is_missing {
            self.error_details = Details::of_earlier_release(&self.events);
        }
        if !self.ends.is_empty() {
            return;
        }

        // It watched the same sources, but did not count them.
        self.ends.resize_with(nodes, || NodeEnds {
            examined: 1,
            graceful_stops: 0,
            upgrades: 0,
        });
        self.received.is_read = true;
        let changes = self.evidence.effect(Effect::ChangesSeen).unwrap_or(0);
        self.evidence.counts.add(Obligation::DiskWrites, changes);

        if let Some(crash) = self.earlier_crash.take() {
            self.violations
                .add(Phase::Run, Violation::Crash(crash.into()));
            self.was_shortened = true;
        }
        if let Violated::Assertion(message) = Violated::named(&self.ending.checker) {
            let (message, verdict) = (message.to_owned(), self.ending.clone());
            self.violations
                .add(Phase::Run, Violation::Assertion { message, verdict });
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
