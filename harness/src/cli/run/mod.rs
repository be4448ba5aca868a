//! The commands that make runs or search states.

pub(crate) mod audit;
pub(crate) mod bugs;
pub(crate) mod campaign;
pub(crate) mod explore;
pub(crate) mod job;
pub(crate) mod simulate;
pub(crate) mod spread;
