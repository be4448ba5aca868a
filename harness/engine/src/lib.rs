//! The engine that every kind of test shares: workloads, faults, the sweep, shrinking and findings.
//!
//! This crate is an implementation detail of `tribunal` and `tribunal-simulator`. Use those instead.

#[doc(hidden)]
pub mod anomaly;
#[doc(hidden)]
pub mod assertions;
#[doc(hidden)]
pub mod command;
#[doc(hidden)]
pub mod compat;
#[doc(hidden)]
pub mod conclusion;
#[doc(hidden)]
pub mod coverage;
#[doc(hidden)]
pub mod culprits;
#[doc(hidden)]
pub mod deadline;
#[doc(hidden)]
pub mod delta;
#[doc(hidden)]
pub mod disk;
#[doc(hidden)]
pub mod divergence;
#[doc(hidden)]
pub mod events;
#[doc(hidden)]
pub mod evidence;
#[doc(hidden)]
pub mod fault_spans;
#[doc(hidden)]
pub mod finding;
#[doc(hidden)]
pub mod generator;
#[doc(hidden)]
pub mod guide;
#[doc(hidden)]
pub mod investigate;
pub mod judge;
pub mod memory;
#[doc(hidden)]
pub mod moment;
pub mod nemesis;
#[doc(hidden)]
pub mod orchestrator;
#[doc(hidden)]
pub mod quantity;
#[doc(hidden)]
pub mod script;
#[doc(hidden)]
pub mod shrinking;
#[doc(hidden)]
pub mod spelling;
#[doc(hidden)]
pub mod steps;
pub mod stored;
#[doc(hidden)]
pub mod subject;
#[doc(hidden)]
pub mod sweep;
pub mod system;
#[doc(hidden)]
pub mod totals;
#[doc(hidden)]
pub mod verdict;
#[doc(hidden)]
pub mod workload;

pub use events as timeline;
pub use events as story;
