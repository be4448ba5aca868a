//! Tests distributed systems in simulated time, inside a `#[test]`. Faults are injected, what clients saw is judged, and
//! a failure is shrunk to a few steps.
//!
//! | you have | begin with |
//! |---|---|
//! | a protocol, or a library that does no I/O | [`simulate`], and an [`Actor`](actor::Actor) |
//! | asynchronous code for tokio | [`simulate_async`] |
//! | a protocol with properties and planted bugs | [`simulate_nodes`], and a [`Node`](tribunal_protocols::Node) |
//!
//! `use tribunal_simulator::prelude::*` has what an actor needs.
//!
//! The other modules are for programs that run many kinds of systems, as Tribunal's own command line does. There, a
//! [`Plan`](plan::Plan) and a seed name a run: generators, workloads and nemeses are pure values, the
//! [simulator](runtime::sim) drives the nodes with them, [`judge`](mod@judge) merges the verdicts, and
//! [`investigate`](mod@investigate) replays, shrinks and explains what fails.

mod compat;
mod conditions;
pub mod explore;
#[doc(hidden)]
pub mod nearest;
mod no_return;
pub mod plan;
pub mod replay;
mod run;
pub mod runner;
pub mod runtime;
pub mod scenario;
pub mod shrink;
mod smaller;
#[doc(hidden)]
pub mod steps;
pub mod testing;

pub use compat::*;
pub use testing::asynchronous::{self, SimulateAsync, simulate_async};
pub use testing::{Explore, Simulate, explore, explore_opaque, page_of, simulate, simulate_nodes};
pub use tribunal_protocols::{actor, draw, state_machine};

/// What the test of an actor needs.
pub mod prelude {
    pub use crate::actor::{Actor, Context, Event, Request, Running};
    pub use crate::state_machine::{Action, Object, Output, StateMachine};
    pub use crate::testing::{Failure, Faults, Reason, simulate};
}
