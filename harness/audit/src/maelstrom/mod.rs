//! Audits of programs that speak Maelstrom's protocol, which is a JSON object on each line of standard input and
//! output. The programs need no changes.
//!
//! | file | what is there |
//! |---|---|
//! | `message`, `members`, `exact`, `error_code`, `service` | the protocol: messages, names, values, errors, and the services that nodes may use |
//! | `process`, `quiescence` | a node's process, and the check whether it is at rest |
//! | `world`, `step` | all nodes and the messages between them, and the steps that change them |
//! | `cluster`, `network`, `wall_clock` | when each step is taken |
//! | `violation` | violations of the protocol, and how they are reported |
//! | `codec`, `topology` | the clients' requests, and the meaning of the answers |
//! | `setup`, `plan`, `trial`, `run` | the plan of runs, a trial run, and a single run |
//! | `judge` | the verdict on a run |
//! | `script`, `shrink`, `narrative`, `investigate` | a run's steps: replayed, reduced, described |

mod cluster;
pub mod codec;
mod error_code;
mod exact;
mod investigate;
mod judge;
mod members;
mod message;
mod narrative;
mod network;
mod plan;
mod process;
mod quiescence;
mod run;
mod script;
mod service;
mod service_name;
mod setup;
mod shrink;
mod step;
mod topology;
mod trial;
mod violation;
mod wall_clock;
mod world;

pub use members::Members;
pub use network::{Distribution, Latency};
pub use plan::{Faults, Plan};
pub use quiescence::{ProgramActivity, QuiescenceProbe};
pub use script::{SUBJECT, ScriptError, replay, table};
pub use setup::{Config, Edition, WorldSetup};
pub use shrink::shrink;
pub use topology::Topology;
pub use violation::PROTOCOL;
