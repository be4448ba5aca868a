//! Prints errors, and serves results.

pub(crate) mod errors;
pub(crate) mod panics;
pub(crate) mod serve;
