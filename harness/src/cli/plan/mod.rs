//! Turns flags, variables and profiles into plans.

pub(crate) mod command_line;
#[cfg(test)]
pub(crate) mod flag_reference;
pub(crate) mod help;
#[cfg(test)]
mod omission_reference;
pub(crate) mod pinned;
pub(crate) mod profile;
pub(crate) mod secrets;
pub(crate) mod tips;
