//! Tables that number the parts of states, and remember their transitions.
//!
//! A million states of Raft contain only a few hundred different states of nodes. So a state is a few numbers, and a step
//! is two lookups. The code of nodes and properties runs only when one of them misses:
//!
//! ```text
//! node state 17, step 5 (`deliver n1→n2 RequestVote`)  →  edge 40: node state 23, sends packet 9
//! monitor 3, edge 40                                   →  monitor 8, tests vote-once
//! ```
//!
//! Each thread has its own tables, and replaces them by empty ones when they are full. So numbers are local. Fingerprints
//! and the order of actions never depend on them, and any thread can rebuild a state from its [route](crate::route).

pub(super) mod cluster;
pub(super) mod environments;
pub(super) mod histories;
pub(super) mod judgements;
pub(super) mod nodes;
pub(super) mod steps;
pub(super) mod table;
#[cfg(test)]
mod tests;
pub(super) mod variants;
