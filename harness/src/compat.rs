//! Paths of earlier releases, for items that have moved to other crates.

#[cfg(feature = "audit-core")]
pub use crate::cli::run::mutation;
#[cfg(feature = "audit-core")]
pub use tribunal_audit::{live::cross_replay, relay};
pub use tribunal_simulator::{
    command, coverage, deadline, experiment, generator, investigate, judge, nearest, nemesis,
    orchestrator, plan, quantity, replay, runner, scenario, shrink, spelling, sweep, totals,
    workload,
};

/// The interface between the engine and a running system, which is also in `tribunal::audit`.
#[cfg(feature = "audit-core")]
pub(crate) mod system {
    pub use tribunal_audit::Availability;
    pub use tribunal_engine::run::system::{
        self as subject, CannotInject, Cut, Damage, Disturb, Kill, Pause, RunLog, RunOwnFault,
        SetClock, SystemUnderTest, drive, inject,
    };

    /// The former name of [`RunLog`].
    #[deprecated(note = "renamed to `RunLog`")]
    pub type Ledger = RunLog;

    /// The former name of [`SystemUnderTest`].
    #[doc(hidden)]
    pub use tribunal_engine::run::system::SystemUnderTest as Subject;
}

/// The runtimes of protocol nodes: simulated, and as real processes.
pub mod runtime {
    #[cfg(feature = "audit-core")]
    pub use tribunal_audit::live;
    pub use tribunal_simulator::runtime::{env, sim};
}
