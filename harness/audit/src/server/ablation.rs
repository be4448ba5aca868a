//! Switches off a source of evidence, to test that an audit cannot pass without it.

use tribunal_engine::obligation::Obligation;

use super::ended_run::EndedRun;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum EvidenceSource {
    /// The disk model sees no write
    DiskWrites,
    /// No printed protocol event is read
    Events,
    /// No assertion is read
    Assertions,
    /// No exit status is examined
    ExitStatuses,
    /// No checker judges the history
    Checkers,
    /// Clients do nothing after the faults
    FinalOperations,
}

impl EndedRun {
    /// Removes what a source has reported.
    pub(super) fn discard(&mut self, source: EvidenceSource) {
        match source {
            EvidenceSource::DiskWrites => self.evidence.counts.remove(&Obligation::DiskWrites),
            EvidenceSource::Events => self.printed = Default::default(),
            EvidenceSource::Assertions => self.received = Default::default(),
            EvidenceSource::ExitStatuses => self.ends.clear(),
            // These do not run at all.
            EvidenceSource::Checkers | EvidenceSource::FinalOperations => {}
        }
    }
}
