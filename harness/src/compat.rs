//! Paths of earlier releases, for items that have moved to other crates.

pub use crate::cli::mutation;
pub use tribunal_audit::live::cross_replay;
pub use tribunal_audit::relay;
pub use tribunal_simulator::{
    Simulate, command, coverage, deadline, draw, experiment, explore, generator, investigate,
    judge, nearest, nemesis, orchestrator, plan, quantity, replay, runner, scenario, shrink,
    simulate, simulate_nodes, spelling, sweep, testing, totals, workload,
};

/// The interface between the engine and a running system.
pub mod audit {
    pub use tribunal_audit::Availability;
    pub use tribunal_engine::system::{
        self as subject, CannotInject, Cut, Damage, Disturb, Kill, Pause, RunLog, RunOwnFault,
        SetClock, SystemUnderTest, drive, inject,
    };

    /// The former name of [`RunLog`].
    #[deprecated(note = "renamed to `RunLog`")]
    pub type Ledger = RunLog;

    /// The former name of [`SystemUnderTest`].
    #[doc(hidden)]
    pub use tribunal_engine::system::SystemUnderTest as Subject;
}

/// The runtimes of protocol nodes: simulated, and as real processes.
pub mod runtime {
    pub use tribunal_audit::live;
    pub use tribunal_simulator::runtime::{env, sim};
}
