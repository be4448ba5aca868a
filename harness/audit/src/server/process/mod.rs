//! The processes of nodes, clients and helper programs, on this machine or on a remote host.

pub(super) mod clock;
pub(super) mod failure;
mod guard;
pub(super) mod netns;
pub(super) mod node;
pub(super) mod owner;
pub(super) mod program;
pub(super) mod remote;
