//! Tests distributed systems in simulated time, inside a `#[test]`. Faults are injected, what clients saw is judged, and
//! a failure is shrunk to a few steps.
//!
//! | you have | begin with |
//! |---|---|
//! | a protocol, or a library that does no I/O | [`simulate`], and an [`Actor`](actor::Actor) |
//! | the same, with operations of your own | [`simulate_service`], and a [`Service`](testing::Service) |
//! | asynchronous code for tokio | [`simulate_async`] |
//! | a protocol with properties and planted bugs | [`simulate_nodes`], and a [`Node`](tribunal_protocols::Node) |
//!
//! `use tribunal_simulator::prelude::*` has what an actor needs. This crate is internal: depend on `tribunal`. Only
//! what that re-exports is stable.

pub mod calls;
pub mod claim;
mod conditions;
pub mod explore;
pub mod export;
#[cfg(feature = "cli")]
pub mod exporting;
#[cfg(feature = "cli")]
#[allow(missing_docs, reason = "only the command line uses it")]
pub mod names;
pub mod nearest;
mod no_return;
pub mod omissions;
#[cfg(feature = "cli")]
#[allow(missing_docs, reason = "only the command line uses it")]
pub mod options;
pub mod plan;
pub mod protocol_events;
pub mod replay;
mod run;
pub mod runner;
pub mod runtime;
pub mod scenario;
pub mod shrink;
mod smaller;
#[cfg(feature = "cli")]
#[allow(missing_docs, reason = "only the command line uses it")]
pub mod spread;
pub mod steps;
pub mod testing;

pub use testing::asynchronous::{self, SimulateAsync, simulate_async};
pub use testing::{
    Explore, Simulate, explore, explore_opaque, explore_service, simulate, simulate_nodes,
    simulate_service,
};
pub use tribunal_protocols::{actor, draw, state_machine};

/// What the test of an actor needs.
pub mod prelude {
    pub use crate::actor::{Actor, Context, Event, Request, Running};
    pub use crate::state_machine::{Action, Object, Output, StateMachine};
    pub use crate::testing::{
        Call, Failure, Faults, Reason, Service, explore_service, simulate, simulate_service,
    };
}
