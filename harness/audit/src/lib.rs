//! Audits run real processes with the workloads, faults and checkers of the engine.
//!
//! | module | subject |
//! |---|---|
//! | `server` | any server that a subject file describes |
//! | `maelstrom` | a program that speaks Maelstrom's protocol on standard input and output |
//! | `live` | a built-in protocol, as real processes |
//! | `world` | a server or a Maelstrom program in virtual time |
//!
//! Audits need Linux. On other systems, `unsupported/` replaces the modules that would not compile.
//!
//! This crate is an implementation detail of `tribunal`. Use that instead.

#![cfg_attr(
    not(target_os = "linux"),
    allow(dead_code, unused_imports, reason = "audits of servers are left out")
)]

mod command;
mod compat;
#[doc(hidden)]
pub mod embedded;
mod ending;
#[cfg_attr(not(target_os = "linux"), path = "unsupported/folder.rs")]
mod folder;
#[cfg(target_os = "linux")]
mod image;
pub mod live;
#[doc(hidden)]
pub mod maelstrom;
mod output;
#[cfg_attr(not(target_os = "linux"), path = "unsupported/pinned.rs")]
mod pinned;
mod protobuf;
#[cfg_attr(not(target_os = "linux"), path = "unsupported/quiescence.rs")]
mod quiescence;
pub mod relay;
#[doc(hidden)]
#[cfg_attr(not(target_os = "linux"), path = "unsupported/server.rs")]
pub mod server;
mod time;
#[doc(hidden)]
pub mod timeline;
#[doc(hidden)]
pub mod world;

#[doc(hidden)]
pub use ending::AVAILABILITY;
pub use ending::Availability;
#[doc(hidden)]
pub use time::Time;
