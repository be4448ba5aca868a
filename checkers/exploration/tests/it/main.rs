//! Searches of small clusters, against each other and against what specifications count.

mod appends;
mod beginnings;
mod grains;
mod recovery;
mod reductions;
mod searched;
mod specifications;
mod state_counts;
mod symmetry;
mod walks;
