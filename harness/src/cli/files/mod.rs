//! The files and run folders that commands share.

pub(crate) mod allowance;
pub(crate) mod clean;
pub(crate) mod corpus;
pub(crate) mod histories;
pub(crate) mod input;
pub(crate) mod keepable;
pub(crate) mod outputs;
pub(crate) mod recording;
pub(crate) mod scratch;
pub(crate) mod status;
pub(crate) mod traces;
