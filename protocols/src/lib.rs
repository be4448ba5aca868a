//! Protocols as pure state machines, and the cluster as a value.
//!
//! To test a protocol of your own, implement [`actor::Actor`]. To add one to the command line, implement the larger
//! interface of [`contract::Node`], which uses no clock, socket, disk or randomness of its own, and put it into the
//! [`registry`].
//!
//! The other modules run protocols. [`host`] carries out a node's effects on a [`disk`], and [`any`] erases its types.
//! The same code then runs in a [`cluster`] (a whole cluster as one value with named steps), in the simulator, and in
//! live processes. Each built-in protocol has a folder with its planted bugs; its scenarios are in `scenarios/`.
//!
//! The eight protocols of this crate need the feature `protocols`. Tests of other protocols do not have to compile
//! them.
//!
//! Three nodes elect a leader, step by named step:
//!
//! ```
//! use tribunal_histories::{NodeId, Role};
//! use tribunal_protocols::contract::Configuration;
//! use tribunal_protocols::raft::{Config, Raft};
//! use tribunal_protocols::world::{SyncMode, World};
//!
//! let mut world = World::<Raft>::fresh(Config::of(3), SyncMode::Immediate, &mut ());
//! for name in [
//!     "fire n1 election",
//!     "deliver n1→n2 PreRequestVote t1 log 0@0",
//!     "deliver n2→n1 PreVote t1 granted",
//!     "deliver n1→n2 RequestVote t1 log 0@0",
//!     "deliver n2→n1 Vote t1 granted",
//! ] {
//!     let step = world.find(name)?;
//!     world.take(&step, &mut ())?;
//! }
//! assert_eq!(world.view(NodeId(0)).role, Role::Leader);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![cfg_attr(
    not(feature = "protocols"),
    allow(
        dead_code,
        unused_imports,
        unused_macros,
        reason = "some helpers serve only the built-in protocols"
    )
)]

#[cfg(feature = "protocols")]
pub mod gossip;
#[cfg(feature = "protocols")]
mod local_reads;
mod macros;
#[cfg(feature = "protocols")]
pub mod membership;
#[cfg(feature = "protocols")]
pub mod multi_paxos;
#[cfg(feature = "protocols")]
pub mod paxos;
#[cfg(feature = "protocols")]
pub mod primary_backup;
pub mod quorum;
#[cfg(feature = "protocols")]
pub mod raft;
pub mod registry;
pub mod scenario;
mod settings;
#[cfg(test)]
mod testing;
#[cfg(feature = "protocols")]
pub mod two_phase_commit;
#[cfg(feature = "protocols")]
pub mod zab;

pub use tribunal_core::variation;
#[doc(inline)]
pub use tribunal_core::{
    actor, any, bugs, cluster, contract, disk, draw, explored, host, planted_bugs, rules,
    state_machine, transaction, versioned_store, world,
};
use tribunal_core::{listed, staged};
// Only its features are needed: see the manifest.
#[cfg(feature = "protocols")]
use tribunal_properties as _;

#[doc(inline)]
pub use any::implementation;
pub use bugs::{Bug, Bugs, FoundBy};
pub use cluster::{Address, Cluster, Step};
pub use contract::{ClientId, Context, Datum, Durable, Effect, Input, Node, Reply, TimerRange};
pub use disk::{CrashLoss, Disk};
pub use host::Host;
pub use staged::Staged;
pub use world::World;

/// Returns up to which index a leader of the built-in ZAB counts each node's history as stored. Its view does not show
/// that. The list is empty for any other state.
pub fn zab_acknowledgements(state: &dyn std::any::Any) -> Vec<(tribunal_histories::NodeId, u64)> {
    #[cfg(feature = "protocols")]
    if let Some(node) = state.downcast_ref::<zab::Zab>() {
        return node.acknowledgements();
    }
    let _ = state;
    Vec::new()
}
