//! Divides a search that is too large for one machine into shards, for any system that runs many jobs.
//!
//! The result of a shard depends only on this program, the plan and the shard's number. The shard writes a single file,
//! either completely or not at all. So it may run twice, on any machine that sees the plan's directory. [`merged`]
//! combines the files in any order.
//!
//! The shards of a divided search run as workers where they can reach each other. They then need to run at the same time.
//!
//! This crate is internal: only the items that `tribunal` re-exports are stable.

#![allow(missing_docs, reason = "the crate is internal")]

mod claims;
mod limits;
pub mod merged;
pub mod numbers;
pub mod omissions;
pub mod part;
pub mod plan;
mod programs;
pub mod schedulers;
pub mod shard;
pub mod test;
