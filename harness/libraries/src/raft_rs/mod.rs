//! raft-rs (`raft` on crates.io, by TiKV): a `RawNode` with an application around it.
//!
//! The library does no I/O, and is deterministic with one exception: it takes its election timeouts from
//! `rand::thread_rng`. So every tick comes with a number that our driver derives from the seed. After every event, that
//! number becomes the timeout (by `set_randomized_election_timeout`, which is public but hidden from the
//! documentation). Then runs can be repeated exactly and replayed.
//!
//! The application does what the crate's documentation demands. A leader's messages are sent at once. A follower's
//! messages are sent after the entries, the hard state and the snapshot of their `Ready` are on disk. Releases from 0.6
//! on are told about that afterwards (`advance_append_async`, `on_persist_ready`). Older releases get no other input in
//! between.
//!
//! Raft's properties are checked on the protocol events that `events.rs` emits.
//!
//! Each release is a crate with its own types, so `node.rs` is compiled once for each, with that crate as `raft`.

#![expect(
    clippy::duplicate_mod,
    reason = "`node.rs` is compiled once for each release"
)]

pub(crate) mod config;
mod disk;
mod events;
mod storage;
mod v0_4;
mod v0_6;
mod v0_7;

use crate::recalled::Recalled;

pub(crate) type Raft0_7 = Recalled<v0_7::node::RaftRs>;
pub(crate) type Raft0_6 = Recalled<v0_6::node::RaftRs>;
pub(crate) type Raft0_4 = Recalled<v0_4::node::RaftRs>;
