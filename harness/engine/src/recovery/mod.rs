//! Judges whether a system has recovered from its faults, by giving it the same exam as a fresh copy of itself.
//!
//! For example, a Raft store has three voters and the read replica n4. Its leader n3 is paused, and n1 takes over.
//!
//! | | fresh copy | after the faults |
//! |---|---|---|
//! | `write x` succeeds at | n3 | n1 |
//! | `read x` succeeds at | n3, n4 | n1, n4 |
//! | a write succeeds without | any one node | any one node |
//!
//! The counts are equal, so the run is valid, although n3 now refuses everything. If n3 had stopped copying the log, the
//! first two rows would be the same, but no write would succeed without n2.
//!
//! | module | job |
//! |---|---|
//! | [`fresh`] | examines a fresh copy, which gives the [`Baseline`] |
//! | [`operations`], [`finals`] | require each kind of operation and each key at as many nodes |
//! | [`reliability`], [`recurring`] | require them to succeed about as often, and without new errors |
//! | [`soak`] | lets leaks and rare errors show before that |
//! | [`outages`] | requires the system to survive as many outages |
//! | [`replicas`], [`background`] | require replicas to catch up, and workers and locks to go on |
//! | [`worn`] | excuses what also stops without faults |
//! | [`progress`], [`stability`] | decide how long to wait |
//!
//! Nothing here runs a program or reads a clock. The tests implement [`Recoverable`] with a store in memory.

pub mod background;
mod baseline;
mod census;
pub mod finals;
pub mod fresh;
pub mod operations;
pub mod outages;
pub mod probes;
pub mod progress;
mod record;
pub mod recurring;
pub mod reliability;
pub mod replicas;
mod shortfall;
pub mod soak;
pub mod stability;
mod stray_errors;
mod survival;
mod system;
#[cfg(test)]
mod tests;
mod trial;
mod unused;
mod verdict;
mod work;
mod workload;
pub mod worn;

pub use self::baseline::Baseline;
pub use self::progress::REPEATING_US;
pub use self::record::Record;
pub use self::survival::{Method, OutagePlan};
pub use self::system::{Hold, Job, Pool, Recoverable};
pub use self::unused::UnusedCalls;
pub use self::work::{Blame, Lock, Part, Stall, Work, error_pattern, take_gaps, text_of};
pub use self::workload::{Ended, Reply, Workload};
