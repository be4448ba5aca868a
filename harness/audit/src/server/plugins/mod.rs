//! The user's own programs: faults, workloads, models, checkers, and the program that reports the leader.

pub(super) mod checker;
pub(super) mod fault;
pub(super) mod leader;
pub(super) mod model;
pub(super) mod workload;
