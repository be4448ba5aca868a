//! The parts of the platform that Maelstrom programs and worlds need to compile outside Linux.

pub(crate) mod folder;
#[path = "../platform/hosts.rs"]
pub mod hosts;
pub mod pinned;
pub mod quiescence;
pub mod sandbox;
#[path = "../platform/signals.rs"]
pub(crate) mod signals;
