//! The simulated runtime: a whole cluster in one thread. A seed always gives the same run.
//!
//! [`Simulation`] has everything except the nodes: network, disks, timers, clients and faults, with simulated time.
//! There are two ways to run it, with the same steps: [`plain`] is a loop, and [`madsim`](mod@madsim) has a task for
//! each node. `scripted` replays the steps of a `Cluster` with nodes under madsim.

mod driver;
mod echoes;
mod ending;
mod event_queue;
mod network;
mod node_clock;
mod pace;
mod run_observer;
mod settings;
mod simulation;
mod standstill;

#[cfg(madsim)]
pub mod madsim;
pub mod plain;
#[cfg(madsim)]
pub mod scripted;

pub(crate) use driver::Scheduler;
pub(crate) use echoes::Echoes;
pub use ending::{End, Unanswered};
pub use event_queue::Choice;
pub use pace::Pace;
pub(crate) use pace::USUAL_US;
pub use run_observer::RunObserver;
pub(crate) use settings::SYNC_MAX_US;
pub use settings::Settings;
pub use simulation::Simulation;
pub(crate) use simulation::{Settling, longest_wait_us};
pub(crate) use standstill::TURNS_MAX;
pub use tribunal_engine::judge::RunStats;

/// What runs a simulated cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Driver {
    /// The madsim runtime. This is the default, and uses the same host loop as live processes.
    Madsim,
    /// The plain loop, which is faster and takes the same steps.
    Plain,
}

impl Driver {
    /// Returns the name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Madsim => "madsim",
            Self::Plain => "plain",
        }
    }
}

/// Runs a cluster to its end and returns it. The run also ends when `stop` returns true, which is called now and then.
pub fn run(mut cluster: Simulation, driver: Driver, stop: &dyn Fn() -> bool) -> (Simulation, End) {
    match driver {
        #[cfg(madsim)]
        Driver::Madsim => {
            let seed = cluster.settings.seed;
            madsim::run(cluster, seed, stop)
        }
        // A build without madsim has only the plain loop. The command line reports that earlier.
        _ => {
            let end = plain::run(&mut cluster, stop);
            (cluster, end)
        }
    }
}
