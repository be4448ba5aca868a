//! Audits of programs that speak Maelstrom's protocol, which is a JSON object on each line of standard input and
//! output. The programs need no changes.
//!
//! | file | what is there |
//! |---|---|
//! | `message`, `members`, `exact`, `error_code`, `service` | the protocol: messages, names, values, errors, and the services that nodes may use |
//! | `process` | a node's process |
//! | `world`, `step` | all nodes and the messages between them, and the steps that change them |
//! | `cluster`, `network`, `real_time` | when each step is taken |
//! | `violation` | violations of the protocol, and how they are reported |
//! | `codec`, `topology` | the clients' requests, and the meaning of the answers |
//! | `audit` | the options of an audit, and the plans that follow from them |
//! | `setup`, `plan`, `trial`, `run` | the plan of runs, a trial run, and a single run |
//! | `exam`, `recovery`, `judge` | the exam after the faults, and the verdict on a run |
//! | `script`, `shrink`, `narrative`, `investigate` | a run's steps: replayed, reduced, described |
//! | `solo`, `explore` | one node alone in virtual time, and the model checker that is built on it |
//!
//! This crate is internal: only the items that `tribunal` re-exports are stable.

#![allow(missing_docs, reason = "the crate is internal")]

pub mod audit;
mod cluster;
pub mod codec;
mod command;
mod convergence;
mod error_code;
mod exact;
mod exam;
pub mod explore;
mod features;
mod judge;
mod members;
mod message;
mod narrative;
mod network;
pub mod omissions;
mod plan;
mod process;
mod real_time;
mod recovery;
mod run;
mod script;
mod service;
mod service_name;
mod setup;
mod shrink;
mod solo;
mod step;
mod subject;
mod topology;
mod trial;
mod violation;
mod world;

pub use members::Members;
pub use network::{Distribution, Latency};
pub use plan::{Faults, Plan};
pub use recovery::EXAM_TIME;
pub use script::{SUBJECT, ScriptError, replay, table};
pub use setup::{Config, Edition, WorldSetup};
pub use shrink::shrink;
pub use solo::DRIVER;
pub use topology::Topology;
pub use violation::PROTOCOL;
pub use world::run_driver;
