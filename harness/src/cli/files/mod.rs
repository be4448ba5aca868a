//! The files and run folders that commands share.

pub(crate) mod clean;
pub(crate) mod recording;
