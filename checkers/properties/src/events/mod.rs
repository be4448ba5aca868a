//! Checks the properties of Raft, Paxos and ZAB on [protocol events](tribunal_histories::protocol_events).
//!
//! ```text
//! n1  append index 2 term 1 value a        n2  append index 2 term 1 value b
//! ```
//!
//! These two events violate log matching, whichever is read first. Each check records facts that hold forever, and
//! fails if two of them contradict each other. So it needs only the order of each node's own events, and a missing
//! event can hide a violation but not cause one. The exceptions count quorums, and wait for a common clock.
//!
//! The properties in the other modules share their names and statements with these checks. They cannot judge events,
//! because they need the complete state of a node after each step, in one global order, and remember the whole run.

mod applied;
mod bookkeeping;
mod checker;
mod configurations;
mod context;
mod coverage;
mod cursor;
mod family;
mod groups;
mod index;
mod node_coverage;
mod paxos;
mod raft;
mod reader;
mod replica;
mod rules;
mod scopes;
mod sequence;
#[cfg(test)]
mod tests;
mod zab;

pub use checker::{Breach, EventChecker, EventError};
pub use context::Origin;
pub use coverage::{EventCoverage, SkippedCheck};
pub use node_coverage::{ENTRY_EVENTS, LAG_MAX, NodeCoverage};
pub use reader::{EventReader, next_line};
pub use replica::ReplicaPosition;
pub use rules::{Rule, assumption, properties, rules};
