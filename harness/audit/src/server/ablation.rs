//! Switches off a source of evidence, to test that an audit cannot pass without it.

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
