//! One function for each row of the table, which runs a trial in that way.

mod actor;
mod asynchronous;
mod maelstrom;
mod protocols;
pub(super) mod server;
mod tickets;

pub(super) use actor::actor;
pub(super) use asynchronous::asynchronous;
pub(super) use maelstrom::{maelstrom_real, maelstrom_stepped, maelstrom_virtual};
pub(super) use protocols::{built_in, live, node};
pub(super) use server::{campaign, compose, pytest, replay, server_real, server_virtual};
