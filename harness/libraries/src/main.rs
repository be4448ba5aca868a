//! `tribunal-libraries`: the command line of Tribunal with consensus libraries of other authors, in addition to our own
//! protocols.
//!
//! Every library is a protocol like any other: `tribunal-libraries simulate raft-rs-0.7.0`, `list protocols`, `replay`,
//! `shrink`. Each library has its own folder. `recalled` turns a library's node into one of ours, `application` is the
//! application around it, `journal` its disk, and `wire` its messages.

mod application;
mod journal;
mod omnipaxos;
mod raft_rs;
mod recalled;
mod wire;

use std::panic::catch_unwind;
use std::process::ExitCode;

use tribunal::cli::exit::Exit;
use tribunal_checkers::properties::{PropertyInfo, common, raft};
use tribunal_engine::util::command::program_is;
use tribunal_protocols::any::implementation;
use tribunal_protocols::bugs::Bug;
use tribunal_protocols::explored::Explored;
use tribunal_protocols::registry::Protocol;
use tribunal_simulator::runner::{Registration, Runner, register};

/// The properties that hold for any replicated log with one leader for each ballot, and so for Sequence Paxos too. Its
/// entries have no terms.
const SEQUENCE_PAXOS: &[&PropertyInfo] = &[
    &raft::election_safety::INFO,
    &raft::vote_once::INFO,
    &raft::leader_append_only::INFO,
    &raft::leader_completeness::INFO,
    &raft::state_machine_safety::INFO,
    &raft::commit_durable::INFO,
    &raft::monotonic::INFO,
    &raft::index_bounds::INFO,
    &raft::quorum_log::INFO,
    &raft::same_state::INFO,
];

/// Registers a library, with its description, the misuses that can be planted, and the properties that must hold.
fn library<N: Explored>(
    about: &'static str,
    bugs: &'static [Bug],
    properties: &'static [&PropertyInfo],
) -> Registration {
    let protocol = Protocol {
        name: N::NAME,
        about,
        bugs,
        probes: &[],
    };
    Registration {
        // The registry needs it until the program ends.
        protocol: Box::leak(Box::new(protocol)),
        runner: Runner::of(implementation::<N>()),
        properties,
    }
}

fn main() -> ExitCode {
    program_is(env!("CARGO_BIN_NAME"));
    register(&[
        library::<omnipaxos::Omnipaxos>(
            "omnipaxos: Sequence Paxos with ballot leader election. A ballot is a term, a promise a vote.",
            omnipaxos::config::BUGS,
            SEQUENCE_PAXOS,
        ),
        library::<omnipaxos::OmnipaxosWithoutSnapshots>(
            "The same, with entries whose type says that snapshots are not used: nodes are brought up to date by entries.",
            omnipaxos::config::BUGS,
            SEQUENCE_PAXOS,
        ),
        library::<raft_rs::Raft0_7>(
            "raft-rs (crate `raft`), the current release, behind an application that does what its documentation demands.",
            raft_rs::config::BUGS,
            common::PROPERTIES,
        ),
        library::<raft_rs::Raft0_6>(
            "raft-rs (crate `raft`), an old release, behind the same application.",
            raft_rs::config::BUGS,
            common::PROPERTIES,
        ),
        library::<raft_rs::Raft0_4>(
            "raft-rs (crate `raft`), a release of 2018, behind the same application.",
            raft_rs::config::BUGS,
            common::PROPERTIES,
        ),
    ]);

    // The panic was already reported when it arrives here.
    catch_unwind(tribunal::cli::main).unwrap_or_else(|_| Exit::Internal.into())
}
