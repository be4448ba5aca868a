//! The parts of an audit that tests and benchmarks can switch off.

/// A source of evidence, without which an audit must not pass.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, serde::Serialize, serde::Deserialize,
)]
#[serde(rename_all = "kebab-case")]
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
