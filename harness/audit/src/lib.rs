//! Audits run real processes with the workloads, faults and checkers of the engine.
//!
//! | module | subject |
//! |---|---|
//! | `server` | any server that a subject file describes |
//! | `world` | a server, or any other subject that runs processes, in virtual time |
//!
//! They are built on two layers: `config` is the description of a subject, and `platform` has processes, networks,
//! disks and containers.
//!
//! The crates for Maelstrom programs and live clusters use `world`, `relay` and the other public modules.
//!
//! Audits need Linux. On other systems, `unsupported/` replaces the modules that would not compile.
//!
//! This crate is internal: only the items that `tribunal` re-exports are stable.

#![allow(missing_docs, reason = "the crate is internal")]
#![cfg_attr(
    not(target_os = "linux"),
    allow(dead_code, unused_imports, reason = "audits of servers are left out")
)]
#![cfg_attr(
    not(all(feature = "databases", feature = "fuse")),
    allow(
        dead_code,
        reason = "shared modules have items that only these features use"
    )
)]

pub mod assertions;
pub mod clock;
pub mod command;
#[cfg_attr(not(target_os = "linux"), path = "unsupported/config.rs")]
mod config;
pub mod date;
mod digests;
pub mod embedded;
pub mod ending;
pub mod events;
mod hindrance;
pub mod interference;
pub mod load;
pub mod log_check;
mod neighbours;
pub mod nodes;
pub mod omissions;
pub mod output;
#[cfg_attr(not(target_os = "linux"), path = "unsupported/platform.rs")]
pub mod platform;
pub mod programs;
mod protobuf;
pub mod relay;
#[cfg_attr(not(target_os = "linux"), path = "unsupported/server.rs")]
pub mod server;
mod sources;
mod sql_script;
mod statement_log;
pub mod stored;
mod time;
pub mod timeline;
pub mod world;

pub use ending::Availability;
pub use events::{quote_line, stored as stored_logs};
pub use sources::Sources;
pub use time::Time;
