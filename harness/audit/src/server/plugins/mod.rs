//! The user's own programs: faults, workloads, models, checkers, and the program that reports the leader.

mod checker;
pub(super) mod fault;
pub(super) mod leader;
mod model;
pub(super) mod workload;
