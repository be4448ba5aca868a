//! What surrounds a test of any kind: the options that all share, the run folder, progress, Ctrl-C, and the report.
//!
//! | module | job |
//! |---|---|
//! | `options`, `invocation` | the seeds and the output that the user asks for, and the command that reports quote |
//! | `sweep` | runs a test that has seeds, and reports it |
//! | `publish` | stores and prints any report |
//! | `outcome` | the result of a test, for the process that has started it |
//! | `files`, `input` | run folders, corpora and outputs; compressed inputs, with limits on reading them |
//! | `interrupt`, `parallel` | ends work on Ctrl-C, and spreads it over threads |
//!
//! This crate is internal: only the items that `tribunal` re-exports are stable.

#![allow(missing_docs, reason = "the crate is internal")]

pub mod files;
pub mod input;
pub mod interrupt;
pub mod invocation;
pub mod options;
pub mod outcome;
pub mod parallel;
pub mod publish;
pub mod sweep;

pub use invocation::Invocation;
