//! Interfaces of earlier releases, as adapters. The rest of the engine does not use them.

pub(crate) mod aliases;
pub mod experiment;
pub mod finding;
pub(crate) mod gaps;
pub mod nemesis;
pub mod sweep;
pub mod table;
