//! Describes where the threads of a host wait, for the report of a hang.

use std::net::SocketAddr;
use std::{fs, io};

use serde::{Deserialize, Serialize};

use crate::hosts::{self, Host, Order};
use crate::nodes::{NodeOrder, REPLY};

/// A thread at the moment of a [`list`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ThreadState {
    pub process: i32,
    pub program: String,
    pub thread: i32,
    pub name: String,
    /// The system call that it is in, if any.
    pub call: Option<String>,
    pub waits_for: WaitsFor,
    /// The time since it made its last call.
    pub waited_us: u64,
    /// The time until its call times out, if it ever does.
    pub timeout_us: Option<u64>,
    /// The functions on its stack that have symbols, innermost first.
    pub functions: Vec<String>,
}

/// The event that a thread waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WaitsFor {
    /// It is ready to run.
    Nothing,
    /// Its process is paused.
    Resumption,
    Time,
    Signal,
    Child,
    /// A mutex, a condition variable or the like, at this address.
    Futex(u64),
    /// A change of memory, in a loop without calls.
    Memory,
    /// A lock on this file.
    FileLock(String),
    /// Any of these.
    Descriptors(Vec<Resource>),
    /// The end of an injected delay.
    Delay,
    /// A System V semaphore.
    Semaphore,
}

/// The object behind a descriptor. Unix sockets have no addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Resource {
    Connection {
        peer: Option<Host>,
        address: Option<SocketAddr>,
    },
    Listener(Option<SocketAddr>),
    Datagrams(Option<SocketAddr>),
    Pipe,
    Epoll,
    Timer,
    Other,
}

/// Lists the threads of a host, in the order of their ids. They do not notice it.
pub fn list(host: Host) -> io::Result<Vec<ThreadState>> {
    hosts::order(&Order::Nodes(NodeOrder::ListThreads(host)))?;
    Ok(serde_json::from_slice(&fs::read(REPLY)?)?)
}
