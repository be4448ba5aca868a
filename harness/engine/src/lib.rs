//! The engine that every kind of test shares: workloads, faults, the sweep, shrinking and findings.
//!
//! This crate is internal: depend on `tribunal`. Only what that re-exports is stable.

#![allow(missing_docs, reason = "the crate is internal")]

pub mod anomaly;
pub mod assertions;
pub mod command;
pub mod compat;
pub mod conclusion;
pub mod coverage;
pub mod culprits;
pub mod deadline;
pub mod delta;
pub mod disk;
pub mod divergence;
pub mod events;
pub mod evidence;
pub mod fault_spans;
pub mod finding;
pub mod generator;
pub mod guide;
pub mod investigate;
pub mod judge;
pub mod memory;
pub mod moment;
pub mod nemesis;
pub mod obligation;
pub mod orchestrator;
pub mod quantity;
pub mod regression;
pub mod script;
pub mod shrinking;
pub mod spelling;
pub mod steps;
pub mod subject;
pub mod sweep;
pub mod system;
pub mod totals;
pub mod verdict;
pub mod warm;
pub mod workload;

pub use tribunal_histories::stored;
