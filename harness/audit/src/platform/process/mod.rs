//! The processes of nodes, clients and helper programs, on this machine or on a remote host.

pub(crate) mod clock;
pub(crate) mod exit;
mod guard;
pub(crate) mod lines;
pub(crate) mod netns;
pub(crate) mod node;
pub(crate) mod owner;
pub(crate) mod program;
pub(crate) mod remote;
mod sock_diag;
