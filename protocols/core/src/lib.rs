//! The contract of a protocol's node, and the cluster as a value, without any protocol.
//!
//! The engine depends only on this crate, so an edit to a protocol does not rebuild it.
//!
//! This crate is internal: `tribunal` re-exports what is stable.

pub mod actor;
pub mod any;
pub mod bugs;
pub mod cluster;
pub mod contract;
pub mod disk;
pub mod draw;
mod event_barrier;
pub mod explored;
pub mod host;
pub mod listed;
pub mod rules;
pub mod staged;
pub mod state_machine;
pub mod surroundings;
pub mod transaction;
pub mod variation;
pub mod versioned_store;
pub mod world;

#[doc(inline)]
pub use any::implementation;
pub use bugs::{Bug, Bugs, FoundBy};
pub use cluster::{Address, Cluster, Step};
pub use contract::{ClientId, Context, Datum, Durable, Effect, Input, Node, Reply, TimerRange};
pub use disk::{CrashLoss, Disk};
pub use host::Host;
pub use staged::Staged;
pub use world::World;
