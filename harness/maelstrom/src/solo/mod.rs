//! Runs one node alone in virtual time, so that its behaviour depends only on its inputs.
//!
//! For example, the inputs `start, timeout, vote from n1` give a Raft node three outputs: nothing, two requests for votes,
//! and two heartbeats. Its clock advances only during the timeout.
//!
//! A node runs in a world of its own, whose first program is the [driver](super::run_driver). A [`Pool`] keeps these worlds.

mod history;
mod input;
mod pool;
mod waiting;

pub(super) use history::History;
pub(super) use input::{
    Command, Input, JOB_FILE, Job, Output, Reply, WAITS_MAX, Wire, printed_state,
};
pub use input::{DRIVER, HORIZON};
pub(super) use pool::Pool;
