//! Audits of servers that a subject file describes. A server can be any program, and needs no Rust code.
//!
//! | module | job |
//! |---|---|
//! | `config` | reads and validates the subject file, and fills in its placeholders |
//! | `compose` | reads a Compose file in place of a subject file |
//! | `container` | the root folder of a node with an image |
//! | `assertions` | receives the assertions inside programs |
//! | `test_template` | finds test commands, and chooses those of a run |
//! | `process` | starts, watches and kills processes, and sets their clocks |
//! | `network` | gives nodes addresses, and partitions and disturbs their links |
//! | `disk` | disks that lose unsynced changes, slow down, fill up or fail |
//! | `namespaces` | restarts the audit in its own Linux namespaces |
//! | `plugins` | the user's own faults, workloads, models and checkers |
//! | `client` | the built-in client for HTTP and Redis |
//! | `cluster` | the running nodes and clients, as a `SystemUnderTest` |
//! | `logs` | checks the logs of etcd, ZooKeeper and Redis Cluster against protocol properties |
//! | `self_test` | plants bugs in a subject, to see whether its test notices them |
//! | `plan`, `run`, `judge` | the parameters of a run, the run itself, and its verdict |

#![expect(
    clippy::disallowed_methods,
    reason = "external programs run in real time"
)]

mod assertions;
mod client;
mod cluster;
mod command;
mod compose;
mod config;
mod container;
mod disk;
mod earlier_faults;
mod judge;
mod logs;
mod namespaces;
mod network;
mod plan;
mod plugins;
mod process;
mod run;
pub mod self_test;
mod subject;
mod test_template;

pub use client::{CLIENT, run_client};
pub use cluster::codec::operations;
pub use config::built_in;
pub use config::claims::{claimed, needs_disks, register_named};
pub use config::layout::Choices;
pub use config::settings::Settings;
pub use earlier_faults::EarlierFaults;
pub use namespaces::{
    TRIAL, enter, entered_because, has_disks, has_namespaces, inside, try_namespaces,
};
pub use network::NetworkKind;
pub use plan::{Plan, SearchOptions, Technique};
pub use process::clock::has_clocks;
pub use process::failure::PROCESSES;

/// The maximum number of nodes in a cluster.
pub const NODES_MAX: usize = 16;
