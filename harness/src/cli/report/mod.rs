//! Checks and replaces outputs, prints errors, and serves results.

pub(crate) mod errors;
pub(crate) mod named;
pub(crate) mod outputs;
pub(crate) mod panics;
pub(crate) mod serve;
