//! Audits run real processes with the workloads, faults and checkers of the engine.
//!
//! | module | subject |
//! |---|---|
//! | `server` | any server that a subject file describes |
//! | `maelstrom` | a program that speaks Maelstrom's protocol on standard input and output |
//! | `live` | a built-in protocol, as real processes |
//! | `world` | a server or a Maelstrom program in virtual time |
//!
//! This crate is an implementation detail of `tribunal`. Use that instead.

mod command;
mod compat;
mod ending;
pub mod live;
#[doc(hidden)]
pub mod maelstrom;
mod moment;
mod output;
mod pinned;
mod protobuf;
mod quiescence;
pub mod relay;
#[doc(hidden)]
pub mod server;
mod time;
#[doc(hidden)]
pub mod world;

#[doc(hidden)]
pub use ending::AVAILABILITY;
pub use ending::Availability;
#[doc(hidden)]
pub use time::Time;
