//! Audits of subjects that a file describes. They can be any program, and need no Rust code.
//!
//! | file | what is there |
//! |---|---|
//! | `tables`, `fault_tables`, `mistake`, `settings` | the file, and what is wrong in it |
//! | `template` | what its placeholders stand for |
//! | `codec` | requests to clients, and their answers |
//! | `program`, `node`, `guard` | processes, and what ends them if this program is killed |
//! | `owner` | the node or client that a process or connection belongs to |
//! | `network`, `addresses` | the nodes' addresses: all on loopback, or one for each |
//! | `namespaces` | the namespaces in which an audit runs again |
//! | `proxy`, `bypass` | loopback: proxies in front of the nodes' ports, which cut and delay streams, and connections that bypass them |
//! | `host`, `switch` | own addresses: a network namespace for each node, and the switch that carries the packets |
//! | `remote`, `firewall` | other machines: a shell that does what is done to a node, and rules that cut links |
//! | `virtual_links` | virtual time: links that the world itself cuts |
//! | `faults`, `damages`, `disk`, `clock` | faults: killed nodes, disks that lose what was not synced, wrong clocks |
//! | `around` | what nodes logged when something went wrong |
//! | `log_format`, `logs`, `etcd_log`, `zookeeper_log`, `redis_cluster` | the logs of real servers, checked against our properties |
//! | `shipped` | the subjects that come with the program |
//! | `cluster`, `leader`, `client`, `operations` | a running subject: its nodes, its leader, its clients and their operations |
//! | `process_failure` | failures that prevent a run from continuing |
//! | `earlier_faults` | the faults of an earlier run |
//! | `schedule`, `own_fault`, `own_workload`, `own_model`, `checker` | what users define: faults, operations, models, programs that judge |
//! | `plan`, `experiment`, `run` | the plan of runs, its use by a sweep, and a single run |
//! | `judge`, `success`, `tidy` | the verdict on a run, whether any operation succeeded, and the files that remain |

#![expect(
    clippy::disallowed_methods,
    reason = "programs of others run, answer and are looked after in real time"
)]

mod addresses;
mod around;
mod bypass;
mod checker;
mod claims;
mod client;
mod clock;
mod cluster;
mod codec;
mod damages;
mod disk;
mod earlier_faults;
mod etcd_log;
mod experiment;
mod fault_tables;
mod faults;
mod firewall;
mod guard;
mod host;
mod judge;
mod leader;
mod log_format;
mod logs;
mod mistake;
mod namespaces;
mod network;
mod node;
mod operations;
mod own_fault;
mod own_model;
mod own_workload;
mod owner;
mod plan;
mod process_failure;
mod program;
mod proxy;
mod redis_cluster;
mod remote;
mod run;
mod schedule;
mod settings;
pub mod shipped;
mod success;
mod switch;
mod tables;
mod template;
mod tidy;
mod virtual_links;
mod zookeeper_log;

pub use addresses::NODES_MAX;
pub use claims::{claimed, needs_disks};
pub use clock::has_clocks;
pub use codec::operations;
pub use disk::{has_disks, serve_disk};
pub use earlier_faults::EarlierFaults;
pub use experiment::TIME_WAS_REAL;
pub use namespaces::{
    NetworkKind, TRIAL, enter, entered_because, has_namespaces, inside, try_namespaces,
};
pub use plan::Plan;
pub use process_failure::PROCESSES;
pub use settings::Settings;
