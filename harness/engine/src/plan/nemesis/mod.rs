//! Nemeses decide which faults happen, and when.
//!
//! For example, `--faults partition,kill` with seed 7:
//!
//! | ms | family | round | fault |
//! |---|---|---|---|
//! | 120 | partition | 1, `halves` | cut `n1 n2` off from `n3 n4 n5` |
//! | 260 | kill | 1, `one` | kill `n4` |
//! | 410 | partition | 1 | heal the network |
//! | 590 | kill | 1 | restart `n4` |
//!
//! Each [`Family`] of faults has variants, which plan one round: a fault and its end. A [`Nemesis`] runs the rounds of
//! all its families at the same time. A round depends only on the seed, the family and the number of the round, so
//! without `kill`, the partitions would be the same. The [`NemesisContext`] tells the nemesis the state of the cluster,
//! and it leaves out what is impossible: a node that is down cannot be killed. [`Nemesis::end_all`] ends all faults.
//!
//! A round begins at a time, or at a [`Trigger`]: a step of a simulated node, or a system call of a real one.
//!
//! After `jepsen.nemesis` and `jepsen.nemesis.combined`; the subsets of [`Selection::Swarm`] after Groce and others,
//! "Swarm testing" (ISSTA 2012).

mod actions;
mod catalog;
mod context;
mod effect;
mod family;
mod fault;
mod fault_kind;
mod faults;
pub mod group;
mod grudge;
mod lane;
mod leases;
mod members;
mod node_names;
mod outline;
mod own_fault;
mod pace;
mod pacing;
mod packets;
mod patience;
mod pick;
mod planning;
pub mod recorded;
mod scheduled;
mod scheduler;
mod selection;
mod shape;
mod spec;
mod stored;
mod targets;
mod triggers;

pub use catalog::Catalog;
pub(crate) use context::Outcome;
pub use context::{NemesisContext, Progress};
pub use effect::{Effect, Effects};
pub use family::{Family, FamilyKind, Variant};
use family::{Plan, RoundContext};
pub use fault::{Capability, DiskLoss, Fault, MemberChange, OutageKind, PacketRates, ServerFault};
pub use fault_kind::FaultKind;
pub(crate) use faults::DELAY_CAUSE;
pub use faults::FAMILIES;
pub use faults::disk::POWER_FAILURE;
pub use faults::kill::RESTART;
pub use faults::membership::{MEMBERSHIP, MEMBERSHIP_FAMILY};
pub use faults::packet::WITHOUT_COPIES;
pub use faults::server::STOP;
pub use grudge::Grudge;
pub use lane::NextFault;
pub use leases::LeftOut;
pub use members::Members;
pub use node_names::NodeNames;
pub(crate) use outline::FamilyOutline;
pub use own_fault::OwnFault;
pub(crate) use own_fault::USER_PREFIX;
pub use pace::{Pace, log_uniform};
pub use pacing::Pacing;
pub use packets::PacketFaults;
pub use patience::RealTime;
pub use scheduled::{ScheduledRound, Target};
pub use scheduler::Nemesis;
pub use selection::{MissingCapability, NotASelection, SELECTIONS, Selection};
pub use shape::Shape;
pub use spec::{FaultSpec, Rounds, ServerFaults};
pub use targets::Targets;
pub use triggers::{
    AllowedFaults, CallFilter, CallTrigger, Ending, RotationRound, RoundScript, Sites, StepClass,
    StepTriggers, SystemCall, Timers, Topology, Trigger,
};
pub(crate) use triggers::{FaultProfile, Request};

#[cfg(test)]
mod tests;
