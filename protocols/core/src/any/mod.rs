//! Hides the types of protocols, so that simulator, search, replay and live processes are ordinary code.
//!
//! A [`Node`](crate::contract::Node) has types of its own for messages, timers, requests and disks. Whatever runs a
//! cluster sees an [`AnyNode`]: a node with its disk, which can be started and crashed, gets inputs, and asks for
//! [`Action`]s. Messages, requests, responses and timers are [`AnyDatum`]s, which can be compared, hashed and printed.
//! An [`Implementation`] makes nodes and parses texts. Only this module has generic code, which is compiled once for
//! each protocol.

mod config;
mod datum;
mod implementation;
mod node;

pub use config::{AnyConfig, Erasable};
pub use datum::AnyDatum;
pub use implementation::varied;
pub use implementation::{Implementation, Part, implementation, renamed};
pub use node::{Action, AnyInput, AnyNode, Nodes};
