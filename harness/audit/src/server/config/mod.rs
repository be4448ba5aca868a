//! Subject files: their tables, validation and placeholders, and the built-in servers.

pub mod built_in;
pub(super) mod claims;
pub(super) mod client;
pub(super) mod container;
pub(super) mod error;
mod fault_tables;
pub(super) mod group;
mod hints;
mod hosts;
pub(super) mod layout;
pub(super) mod output;
pub(super) mod schedule;
pub(super) mod settings;
pub(super) mod tables;
pub(super) mod template;
pub(super) mod workload;
