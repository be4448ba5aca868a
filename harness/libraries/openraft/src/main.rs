//! `tribunal-openraft`: the command line of Tribunal with openraft in addition to our own protocols.
//!
//! openraft is asynchronous, so it has its own kind of simulated cluster. `runtime` runs its tasks on madsim, `network`
//! and `storage` are its links and disks, and `world` is what they share. `system` is the cluster against which clients
//! (`client`) and a nemesis run, and `runs` makes the run of a seed.
//!
//! A seed always gives the same run. Tasks, timers and random numbers come from madsim, and so does the clock that
//! tokio's instants read. The random decisions of links and disks depend only on the seed and a key. To check this,
//! `simulate` repeats one run in twenty and compares the two.

mod client;
mod config;
mod disk;
mod network;
mod runs;
mod runtime;
mod storage;
mod system;
mod types;
mod world;

use std::panic::catch_unwind;
use std::process::ExitCode;

use tribunal::cli::exit::Exit;
use tribunal_checkers::properties::{PropertyInfo, raft};
use tribunal_engine::util::command::program_is;
use tribunal_protocols::registry::Protocol;
use tribunal_simulator::runner::{Execution, Registration, Runner, register};

/// The properties of Raft that can be checked with what openraft shows. A term together with its leader's name counts
/// as a term, because in this release a term may have several leaders.
const PROPERTIES: &[&PropertyInfo] = &[
    &raft::election_safety::INFO,
    &raft::log_matching::INFO,
    &raft::leader_completeness::INFO,
    &raft::state_machine_safety::INFO,
    &raft::commit_durable::INFO,
    &raft::quorum_log::INFO,
    &raft::same_state::INFO,
];

static PROTOCOL: Protocol = Protocol {
    name: runs::NAME,
    about: "openraft, with its tasks on madsim, and our network, disks and service.",
    bugs: config::BUGS,
    probes: &[],
};

fn main() -> ExitCode {
    program_is(env!("CARGO_BIN_NAME"));
    register(&[Registration {
        protocol: &PROTOCOL,
        runner: Runner {
            name: runs::NAME,
            workloads: runs::WORKLOADS,
            execution: Execution::Seeds(&runs::Openraft),
        },
        properties: PROPERTIES,
    }]);
    // The panic was already reported when it arrives here.
    catch_unwind(tribunal::cli::main).unwrap_or_else(|_| Exit::Internal.into())
}
