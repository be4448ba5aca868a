//! Audits of servers that a subject file describes. A server can be any program, and needs no Rust code.
//!
//! | module | job |
//! |---|---|
//! | `options`, `audit` | what the user asks for, and the plans that follow from it |
//! | `run` | chooses the kind of time, and hands the plans to the driver |
//! | `assertions` | receives the assertions inside programs |
//! | `codec` | the protocol between the audit and its clients |
//! | `plugins` | the user's own faults, workloads, models and checkers |
//! | `client` | the built-in client for HTTP, Redis, PostgreSQL, MySQL and S3 |
//! | `cluster` | makes a run: its nodes, clients and faults |
//! | `logs` | checks the logs of etcd, ZooKeeper and Redis Cluster against protocol properties |
//! | `crash_copies` | keeps the files of crashed nodes, for dumps from the middle of a run |
//! | `keyed` | checks at-least-once, at-most-once and mutual exclusion in the nodes' output |
//! | `hang` | reports the parts that do not work again after the faults |
//! | `self_test` | plants bugs in a subject, to see whether its test notices them |
//! | `violations`, `crash` | the record of everything that went wrong in a run |
//! | `exit_rules` | judges how a process has ended |
//! | `plan`, `judge` | the parameters of a run, and its verdict |

#![expect(
    clippy::disallowed_methods,
    reason = "external programs run in real time"
)]

mod ablation;
mod assertions;
mod audit;
mod client;
mod cluster;
mod codec;
mod command;
mod controls;
mod crash;
mod crash_copies;
mod earlier_faults;
mod ended_run;
mod exit_rules;
mod failure;
mod hang;
mod judge;
mod keyed;
mod logs;
mod options;
mod plan;
mod plugins;
mod real_time;
mod retries;
mod run;
mod self_test;
mod subject;
mod violations;

pub use self::ablation::EvidenceSource;
pub use self::audit::{Audit, Machine};
pub use self::client::{CLIENT, run_client};
pub use self::cluster::{faults_on_request, server_faults};
pub use self::earlier_faults::EarlierFaults;
pub use self::options::{Options, SUBJECT_EXTENSIONS};
pub use self::plan::{Plan, SearchOptions, Technique};
pub use self::real_time::InRealTime;
pub use crate::config::built_in;
pub use crate::config::database::running::{REPLICA_PASSWORD, URL_PASSWORD, write_subject};
pub use crate::config::database::url::{is_connection_string, is_url, split_password};
pub use crate::config::network_kind::NetworkKind;
pub use crate::config::operations::operations;
pub use crate::config::settings::Settings;
pub use crate::config::sql_isolation::SqlIsolation;
pub use crate::config::topology::NODES_MAX;
pub use crate::platform::namespaces::{TRIAL, has_disks, has_namespaces, inside, try_namespaces};
pub use crate::platform::process::clock::has_clocks;

/// The properties that every run checks, besides crashes and liveness. A verdict names them only if they are violated.
pub const IMPLICIT_PROPERTIES: &[&str] = &[
    client::results::RESULTS,
    violations::MEMBERS,
    judge::duplicates::EXACTLY_ONCE,
];
