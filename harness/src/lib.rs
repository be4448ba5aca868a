//! Tribunal runs workloads against clusters, injects faults, and judges the results with checkers.
//!
//! This library is the command line of the `tribunal` binary.

pub mod cli;
mod compat;
pub mod engine;

pub use compat::*;
